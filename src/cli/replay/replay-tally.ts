// Counts the verdicts of a replay in bounded memory. Its report has no query and no header.
import type { JsonObject } from '../../base/json.ts'
import { escapeControls } from '../../base/text.ts'
import type { Difference, Verdict } from './record-comparer.ts'

/** The maximum number of difference groups in a replay report. Further differences are only counted. */
const groupsMax = 1000
const textLengthMax = 200

interface Counted {
  count: number
  /** The number of the first such line of the log. */
  readonly line: number
}

export interface DifferenceGroup extends Difference, Counted {
  /** The method and the path of the first request. */
  readonly method: string
  readonly path: string
}

export interface ReasonGroup extends Counted {
  readonly reason: string
}

/** The output of `--json`. Lists begin with their largest group. */
export type ReplayReport = ReturnType<ReplayTally['report']>

export class ReplayTally {
  readonly #counts = { records: 0, same: 0, different: 0, not_judged: 0, unreadable_lines: 0, omitted: 0 }
  readonly #differences = new Map<string, DifferenceGroup>()
  readonly #notJudged = new Map<string, ReasonGroup>()
  readonly #unreadable = new Map<string, ReasonGroup>()

  get records(): number {
    return this.#counts.records
  }

  add(verdict: Verdict, record: JsonObject, line: number): void {
    this.#counts.records++
    if (verdict === undefined) this.#counts.same++
    else if (typeof verdict === 'string') {
      this.#counts.not_judged++
      countReason(this.#notJudged, verdict, line)
    } else this.#addDifference(verdict, record.request as JsonObject, line)
  }

  addUnreadable(reason: string, line: number): void {
    this.#counts.unreadable_lines++
    countReason(this.#unreadable, reason, line)
  }

  report() {
    return {
      ...this.#counts,
      differences: largestFirst(this.#differences),
      not_judged_reasons: largestFirst(this.#notJudged),
      unreadable_reasons: largestFirst(this.#unreadable),
    }
  }

  #addDifference({ kind, ...texts }: Difference, { method, uri }: JsonObject, line: number): void {
    this.#counts.different++
    const [route = null, before = null, after = null] = [texts.route, texts.before, texts.after].map(
      (text) => text && shown(text),
    )
    const key = JSON.stringify([kind, route, before, after])
    const group = this.#differences.get(key)
    if (group) group.count++
    else if (this.#differences.size === groupsMax) this.#counts.omitted++
    else {
      // Session ids follow a semicolon.
      const path = shown(String(uri).replace(/[?#;].*/s, ''))
      const example = { method: shown(String(method)), path, line }
      // The clone has strings of its own. A slice would keep the whole of a long string in memory.
      this.#differences.set(key, structuredClone({ kind, route, before, after, count: 1, ...example }))
    }
  }
}

function countReason(groups: Map<string, ReasonGroup>, reason: string, line: number): void {
  const group = groups.get(reason)
  if (group) group.count++
  else groups.set(reason, { reason, count: 1, line })
}

function shown(text: string): string {
  return escapeControls(text.length > textLengthMax ? `${text.slice(0, textLengthMax)}…` : text)
}

function largestFirst<Group extends Counted>(groups: ReadonlyMap<string, Group>): Group[] {
  return [...groups.values()].sort((a, b) => b.count - a.count)
}
