// An index of many routing candidates (candidate.ts) with the same path prefix, keyed by a header value. A
// typical case is a thousand tenants whose routes differ in nothing else.
import type { Candidate } from './candidate.ts'
import {
  type CandidateList,
  type CandidateTable,
  searchList,
  withCandidate,
  withoutCandidate,
} from './candidate-list.ts'
import { headerValues } from './header-condition.ts'
import type { Search } from './route-search.ts'
import { ShardedMap } from './sharded-map.ts'
import type { TableLimits } from './table-limits.ts'

interface HeaderLists {
  readonly key: string
  readonly byValue: ShardedMap<string, CandidateList>
}

export class HeaderTable implements CandidateTable {
  readonly #limits: TableLimits
  readonly #headers: HeaderLists[] = []
  /**
   * The candidates that cannot be indexed, because they have no header condition that consists only of
   * literal values.
   */
  #others: CandidateList | undefined

  constructor(limits: TableLimits) {
    this.#limits = limits
  }

  get isEmpty(): boolean {
    return this.#headers.length === 0 && this.#others === undefined
  }

  insert(candidate: Candidate): void {
    const condition = plainCondition(candidate)
    if (!condition) {
      this.#others = withCandidate(this.#others, candidate)
      return
    }
    const { byValue } = this.#headers.find(({ key }) => key === condition.key) ?? this.#add(condition.key)
    for (const value of new Set(condition.values))
      byValue.set(value, withCandidate(byValue.get(value), candidate))
  }

  remove(candidate: Candidate): void {
    const condition = plainCondition(candidate)
    if (!condition) {
      this.#others = this.#others && withoutCandidate(this.#others, candidate)
      return
    }
    const i = this.#headers.findIndex(({ key }) => key === condition.key)
    const { byValue } = this.#headers[i] as HeaderLists
    for (const value of new Set(condition.values)) {
      const remaining = withoutCandidate(byValue.get(value) as CandidateList, candidate)
      if (remaining) byValue.set(value, remaining)
      else byValue.delete(value)
    }
    if (byValue.size === 0) this.#headers.splice(i, 1)
  }

  search(search: Search): void {
    for (const { key, byValue } of this.#headers) {
      for (const value of headerValues(search.request.headers, key)) {
        const list = byValue.get(value.toLowerCase())
        if (list) searchList(list, search)
      }
    }
    if (this.#others) searchList(this.#others, search)
  }

  *lists(): Generator<CandidateList> {
    for (const { byValue } of this.#headers) yield* byValue.values()
    if (this.#others) yield this.#others
  }

  #add(key: string): HeaderLists {
    const header = { key, byValue: new ShardedMap<string, CandidateList>(this.#limits.mapMax) }
    this.#headers.push(header)
    return header
  }
}

function plainCondition({ further }: Candidate) {
  return further?.headers.find(({ values, regexes }) => values.length > 0 && regexes.length === 0)
}
