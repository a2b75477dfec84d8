// The top-level index of all routing candidates (candidate.ts), keyed by host name.
import { type Candidate, hostsOf } from './candidate.ts'
import {
  type CandidateList,
  type ListGrowth,
  searchList,
  withCandidate,
  withoutCandidate,
} from './candidate-list.ts'
import { type NamePattern, nameCharsMax } from './name-pattern.ts'
import { PathTable } from './path-table.ts'
import type { Search } from './route-search.ts'
import { ShardedMap } from './sharded-map.ts'
import type { TableLimits } from './table-limits.ts'

type Lists = ShardedMap<string, CandidateList>

export class HostTable {
  readonly #growth: ListGrowth
  readonly #lists: Readonly<Record<NamePattern['kind'], Lists>>
  /** Candidates of routes without hosts. */
  #hostless: CandidateList | undefined

  constructor(limits: TableLimits) {
    this.#growth = { listMax: limits.listMax, createTable: () => new PathTable(limits) }
    this.#lists = {
      exact: new ShardedMap(limits.mapMax),
      ending: new ShardedMap(limits.mapMax),
      beginning: new ShardedMap(limits.mapMax),
    }
  }

  insert(candidate: Candidate): void {
    const entries = this.#entriesOf(candidate)
    if (entries.length === 0) this.#hostless = withCandidate(this.#hostless, candidate, this.#growth)
    for (const { lists, text } of entries)
      lists.set(text, withCandidate(lists.get(text), candidate, this.#growth))
  }

  /** Only for a candidate that was inserted. */
  remove(candidate: Candidate): void {
    const entries = this.#entriesOf(candidate)
    if (entries.length === 0) this.#hostless = this.#hostless && withoutCandidate(this.#hostless, candidate)
    for (const { lists, text } of entries) {
      const remaining = withoutCandidate(lists.get(text) as CandidateList, candidate)
      if (remaining) lists.set(text, remaining)
      else lists.delete(text)
    }
  }

  /**
   * All lists that fit the host have to be searched: a wildcard, or no host at all, can win over the exact
   * name.
   */
  search(search: Search): void {
    const { hostName } = search.request
    if (hostName !== undefined) {
      const { exact, ending, beginning } = this.#lists
      searchIn(exact, hostName, search)
      if (ending.size > 0 || beginning.size > 0) {
        for (let dot = hostName.indexOf('.'); dot >= 0; dot = hostName.indexOf('.', dot + 1)) {
          if (hostName.length - dot <= nameCharsMax) searchIn(ending, hostName.slice(dot), search)
          if (dot < nameCharsMax) searchIn(beginning, hostName.slice(0, dot + 1), search)
        }
      }
    }
    if (this.#hostless) searchList(this.#hostless, search)
  }

  *lists(): Generator<CandidateList> {
    for (const lists of Object.values(this.#lists)) yield* lists.values()
    if (this.#hostless) yield this.#hostless
  }

  /** Returns where a candidate is stored. Hosts that differ only in their port share one entry. */
  #entriesOf(candidate: Candidate): { lists: Lists; text: string }[] {
    const entries: { lists: Lists; text: string }[] = []
    for (const { kind, text } of hostsOf(candidate)) {
      const lists = this.#lists[kind]
      if (!entries.some((entry) => entry.lists === lists && entry.text === text))
        entries.push({ lists, text })
    }
    return entries
  }
}

function searchIn(lists: Lists, text: string, search: Search): void {
  const list = lists.get(text)
  if (list) searchList(list, search)
}
