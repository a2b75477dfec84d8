// An index of many routing candidates (candidate.ts) of one host, keyed by path prefix. The request's path is
// hashed once, character by character. At each length that some candidate's prefix has, the hash so far is
// looked up. A search also finds the prefixes that differ only in case, or by a final slash.
import { foldCode } from '../../../base/letter-case.ts'
import type { Candidate } from './candidate.ts'
import {
  type CandidateList,
  type CandidateTable,
  type ListGrowth,
  searchList,
  withCandidate,
  withoutCandidate,
} from './candidate-list.ts'
import { HeaderTable } from './header-table.ts'
import type { Search } from './route-search.ts'
import { mixHash, ShardedMap } from './sharded-map.ts'
import type { TableLimits } from './table-limits.ts'

const slash = 0x2f

export class PathTable implements CandidateTable {
  readonly #growth: ListGrowth
  /**
   * Keyed by the hash of the prefix. Collisions are harmless, since each candidate compares its own prefix.
   */
  readonly #lists: ShardedMap<number, CandidateList>
  /**
   * The number of candidates for each prefix length. The last element is never 0, so no path needs hashing
   * beyond that length.
   */
  readonly #lengths: number[] = []

  constructor(limits: TableLimits) {
    this.#growth = { listMax: limits.samePathMax, createTable: () => new HeaderTable(limits) }
    this.#lists = new ShardedMap(limits.mapMax)
  }

  get isEmpty(): boolean {
    return this.#lengths.length === 0
  }

  insert(candidate: Candidate): void {
    const { length } = candidate.path
    while (this.#lengths.length <= length) this.#lengths.push(0)
    this.#lengths[length] = (this.#lengths[length] as number) + 1
    const hash = hashOf(candidate.path)
    this.#lists.set(hash, withCandidate(this.#lists.get(hash), candidate, this.#growth))
  }

  remove(candidate: Candidate): void {
    const { length } = candidate.path
    this.#lengths[length] = (this.#lengths[length] as number) - 1
    while (this.#lengths.at(-1) === 0) this.#lengths.pop()
    const hash = hashOf(candidate.path)
    const remaining = withoutCandidate(this.#lists.get(hash) as CandidateList, candidate)
    if (remaining) this.#lists.set(hash, remaining)
    else this.#lists.delete(hash)
  }

  search(search: Search): void {
    const { path } = search.request
    const lengths = this.#lengths
    const last = Math.min(path.length + 1, lengths.length - 1)
    let hash = 0
    for (let i = 0; i <= last; i++) {
      if (lengths[i] !== 0) {
        const list = this.#lists.get(hash)
        if (list) searchList(list, search)
      }
      if (i < last) hash = mixHash(hash, i < path.length ? foldCode(path.charCodeAt(i)) : slash)
    }
  }

  lists(): Iterable<CandidateList> {
    return this.#lists.values()
  }
}

function hashOf(path: string): number {
  let hash = 0
  for (let i = 0; i < path.length; i++) hash = mixHash(hash, foldCode(path.charCodeAt(i)))
  return hash
}
