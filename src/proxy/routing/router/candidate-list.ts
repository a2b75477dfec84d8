// A list of routing candidates (candidate.ts), sorted best first. Most lists have one element, which is then
// stored without an array. A long list is converted into a table.
import { type Candidate, compareCandidates } from './candidate.ts'
import type { Search } from './route-search.ts'

export type CandidateList = Candidate | readonly Candidate[] | CandidateTable

export interface CandidateTable {
  readonly isEmpty: boolean
  insert(candidate: Candidate): void
  /** Only for a candidate that was inserted. */
  remove(candidate: Candidate): void
  /** Offers `search` every candidate that could match, and possibly some that cannot. */
  search(search: Search): void
  /** A candidate can be in several lists. */
  lists(): Iterable<CandidateList>
}

export interface ListGrowth {
  /** Longer lists turn into a table. */
  readonly listMax: number
  readonly createTable: () => CandidateTable
}

export function withCandidate(
  list: CandidateList | undefined,
  candidate: Candidate,
  growth?: ListGrowth,
): CandidateList {
  if (list === undefined) return candidate
  if (isTable(list)) {
    list.insert(candidate)
    return list
  }
  const candidates = isArray(list) ? list : [list]
  // Unlike `splice`, this allocates no spare capacity, which would be half of a small array.
  const longer = candidates.toSpliced(sortedIndexOf(candidates, candidate), 0, candidate)
  if (!growth || longer.length <= growth.listMax) return longer
  const table = growth.createTable()
  for (const one of longer) table.insert(one)
  return table
}

/** Returns undefined when nothing is left. */
export function withoutCandidate(list: CandidateList, candidate: Candidate): CandidateList | undefined {
  if (isTable(list)) {
    list.remove(candidate)
    return list.isEmpty ? undefined : list
  }
  if (!isArray(list)) return undefined
  const index = sortedIndexOf(list, candidate)
  return list.length > 2 ? list.toSpliced(index, 1) : list[1 - index]
}

export function searchList(list: CandidateList, search: Search): void {
  if (isArray(list)) {
    for (let i = 0; i < list.length; i++) if (search.offer(list[i] as Candidate)) return
  } else if (isTable(list)) list.search(search)
  else search.offer(list)
}

export function forEachCandidate(
  lists: Iterable<CandidateList>,
  visit: (candidate: Candidate) => void,
): void {
  for (const list of lists) {
    if (isArray(list)) list.forEach(visit)
    else if (isTable(list)) forEachCandidate(list.lists(), visit)
    else visit(list)
  }
}

function isArray(list: CandidateList): list is readonly Candidate[] {
  return Array.isArray(list)
}

function isTable(list: CandidateList): list is CandidateTable {
  return 'search' in list
}

/** Returns the index of an equal candidate, else the one to insert at. */
function sortedIndexOf(candidates: readonly Candidate[], candidate: Candidate): number {
  let from = 0
  let to = candidates.length
  while (from < to) {
    const middle = (from + to) >>> 1
    if (compareCandidates(candidates[middle] as Candidate, candidate) < 0) from = middle + 1
    else to = middle
  }
  return from
}
