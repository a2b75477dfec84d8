// Sums the findings of a shadow run (a comparison of live requests against a planned configuration): in a
// worker, in a node, and for the cluster.
import { lacksOperation } from '../../reports/shadow-groups.ts'
import type { ShadowFindings, ShadowGroup, ValidatedRequests } from '../../reports/shadow-report.ts'
import { sumOfGroups, UnmatchedPaths } from './unmatched-paths.ts'

/**
 * A global plugin can produce a group for each of 10,000 routes. Beyond this number, the groups of one kind
 * are merged, so that no kind is lost and the reply fits in one message between nodes.
 */
const groupsMax = 100
/** Further operations are counted together, so that the reply fits in one message between nodes. */
const operationsMax = 200
/** The limits of a group's `other_examples`, for the same reason. */
const examplesMax = { count: 3, characters: 200 }

export class ShadowTally {
  readonly counts = { requests: 0, compared: 0, represented: 0, waiting: 0, skipped_bodies: 0 }
  readonly #groups = new Map<string, ShadowGroup>()
  readonly #unmatched = new UnmatchedPaths()
  readonly #unknown = new Set<string>()
  readonly #unjudged = new Set<string>()
  readonly #limited: Record<string, number> = {}
  readonly #validated = new Map<string, ValidatedRequests>()
  readonly #routes = new Set<string>()

  add(findings: Partial<ShadowFindings>): void {
    for (const name of ['requests', 'compared', 'represented', 'waiting', 'skipped_bodies'] as const)
      this.counts[name] += findings[name] ?? 0
    for (const group of findings.groups ?? []) this.#addGroup(group)
    for (const name of findings.unknown ?? []) this.#unknown.add(name)
    for (const name of findings.unjudged ?? []) this.#unjudged.add(name)
    for (const [id, requests] of Object.entries(findings.limited ?? {}))
      this.#limited[id] = (this.#limited[id] ?? 0) + requests
    for (const counts of findings.validated ?? []) this.#addValidated(counts)
    for (const id of findings.routes ?? []) this.#routes.add(id)
  }

  /** Returns the sums. It resets only the routes, which can be too many to send again and again. */
  report(): ShadowFindings {
    const routes = [...this.#routes]
    this.#routes.clear()
    return {
      ...this.counts,
      groups: [...this.#unmatched.groups, ...this.#groups.values()],
      unknown: [...this.#unknown],
      unjudged: [...this.#unjudged],
      limited: { ...this.#limited },
      validated: [...this.#validated.values()],
      checks_thresholds: true,
      lists_paths: true,
      routes,
    }
  }

  #addGroup(group: ShadowGroup): void {
    const unlisted = lacksOperation(group) && group.path ? this.#unmatched.add(effectOf(group), group) : group
    if (!unlisted) return
    this.#mergeGroup(lacksOperation(unlisted) ? { ...unlisted, method: '', path: '' } : unlisted)
  }

  #mergeGroup(group: ShadowGroup): void {
    const { kind, before, without } = group
    const exactKey = effectOf(group)
    const isMixed = group.is_mixed || (this.#groups.size >= groupsMax && !this.#groups.has(exactKey))
    // The key of a merged group keeps everything that determines whether the group stops the run.
    const key = isMixed ? [kind, before.status === null, without.length > 0].join() : exactKey
    const known = this.#groups.get(key) ?? { ...group, requests: 0, is_mixed: isMixed }
    this.#groups.set(key, { ...sumOfGroups(known, group), ...examplesOf(known, group) })
  }

  #addValidated(counts: ValidatedRequests): void {
    const keyOf = ({ plugin, route, operation }: ValidatedRequests) => [plugin, route, operation].join('\n')
    const hasCapacity = this.#validated.size < operationsMax || this.#validated.has(keyOf(counts))
    const sums = hasCapacity ? { ...counts } : { ...counts, route: null, operation: null }
    const known = this.#validated.get(keyOf(sums))
    for (const name of ['compared', 'requests', 'bodies', 'skipped'] as const)
      sums[name] += known?.[name] ?? 0
    this.#validated.set(keyOf(sums), sums)
  }
}

function effectOf({ kind, before, after, without, differs, validation }: ShadowGroup): string {
  return JSON.stringify([kind, before, after, without, differs, validation])
}

/** Merges the examples of two groups. Another method says more than another path, so it is preferred. */
function examplesOf(known: ShadowGroup, added: ShadowGroup): Partial<ShadowGroup> {
  const { method, path } = known.path || known.is_mixed ? known : added
  const all = [known, added]
    .flatMap((group) => [
      ...(group.path ? [`${group.method} ${group.path}`] : []),
      ...(group.other_examples ?? []),
    ])
    .map((example) => example.slice(0, examplesMax.characters).toWellFormed())
  const byMethod = [...Map.groupBy(all, (example) => example.split(' ', 1)[0]).values()]
  const distinct = [...new Set([...byMethod.flatMap((examples) => examples.slice(0, 1)), ...all])]
  const others = distinct.slice(path ? 1 : 0).slice(0, examplesMax.count)
  return { method, path, ...(others.length > 0 && { other_examples: others }) }
}
