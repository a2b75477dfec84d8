// All candidates, found by the name of the host.
import { type Candidate, hostsOf } from './candidate.ts'
import {
  type CandidateList,
  type Growth,
  searchList,
  withCandidate,
  withoutCandidate,
} from './candidate-list.ts'
import { type NamePattern, nameCharsMax } from './name-pattern.ts'
import { PathTable } from './path-table.ts'
import type { RouteSearch } from './route-search.ts'
import { ShardedMap } from './sharded-map.ts'
import type { TableLimits } from './table-limits.ts'

type Lists = ShardedMap<string, CandidateList>

export class HostTable {
  readonly #growth: Growth
  readonly #lists: Readonly<Record<NamePattern['kind'], Lists>>
  /** Candidates of routes without hosts. */
  #hostless: CandidateList | undefined

  constructor(limits: TableLimits) {
    this.#growth = { listMax: limits.listMax, makeTable: () => new PathTable(limits) }
    this.#lists = {
      exact: new ShardedMap(limits.mapMax),
      ending: new ShardedMap(limits.mapMax),
      beginning: new ShardedMap(limits.mapMax),
    }
  }

  insert(candidate: Candidate): void {
    const places = this.#placesOf(candidate)
    if (places.length === 0) this.#hostless = withCandidate(this.#hostless, candidate, this.#growth)
    for (const { lists, text } of places)
      lists.set(text, withCandidate(lists.get(text), candidate, this.#growth))
  }

  /** Only for a candidate that was inserted. */
  remove(candidate: Candidate): void {
    const places = this.#placesOf(candidate)
    if (places.length === 0) this.#hostless = this.#hostless && withoutCandidate(this.#hostless, candidate)
    for (const { lists, text } of places) {
      const left = withoutCandidate(lists.get(text) as CandidateList, candidate)
      if (left) lists.set(text, left)
      else lists.delete(text)
    }
  }

  /** All of them have to be searched: a wildcard, or no host at all, can win over the exact name. */
  search(search: RouteSearch): void {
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

  /** Values that differ only in their port are one place. */
  #placesOf(candidate: Candidate): { lists: Lists; text: string }[] {
    const places: { lists: Lists; text: string }[] = []
    for (const { kind, text } of hostsOf(candidate)) {
      const lists = this.#lists[kind]
      if (!places.some((place) => place.lists === lists && place.text === text)) places.push({ lists, text })
    }
    return places
  }
}

function searchIn(lists: Lists, text: string, search: RouteSearch): void {
  const list = lists.get(text)
  if (list) searchList(list, search)
}
