// The conditions and orders of datastore/rows/postgres-reader.ts and datastore/rows/row-search.ts, for rows
// in memory.
import type { Json, Row } from '../../base/json.ts'
import type { Filter, IdPage, SearchRequest } from '../../datastore/rows/store.ts'
import type { Table } from '../../model/tables/define.ts'
import { idOf } from '../apply.ts'

export function hasValues({ fields }: Table, row: Row, where: Filter): boolean {
  return Object.entries(where).every(([column, wanted]) => {
    const value = row[column] ?? null
    if (wanted === null || value === null) return wanted === value
    return String(value) === (fields[column]?.type === 'id' ? String(wanted).toLowerCase() : String(wanted))
  })
}

export function tagsOf({ tags }: Row): readonly string[] | undefined {
  return Array.isArray(tags) ? tags : undefined
}

/** A row without a list of tags matches no condition on them, not even an empty one. */
export function hasTags(row: Row, wanted: IdPage['tags']): boolean {
  if (!wanted) return true
  const rowTags = tagsOf(row)
  if (!rowTags) return false
  const has = (tag: string) => rowTags.includes(tag)
  return 'some' in wanted ? wanted.some.some(has) : wanted.every.every(has)
}

export function containsWord(value: Json | undefined, word: string): boolean {
  if (value === null || value === undefined) return false
  const text = typeof value === 'string' ? value : JSON.stringify(value)
  return text.toLowerCase().includes(word.toLowerCase())
}

/** Ranked rows come first, and rows without a value last, in either direction. */
export function orderOf({ ranked = [], sort }: SearchRequest): (a: Row, b: Row) => number {
  const ranks = new Map(ranked.map((id, rank) => [id, rank]))
  const rankOf = (row: Row) => ranks.get(idOf(row)) ?? ranked.length
  const direction = sort.isDescending ? -1 : 1
  return (a, b) => {
    const [first, second] = [a[sort.column] ?? null, b[sort.column] ?? null]
    const byValue =
      first === null || second === null
        ? Number(first === null) - Number(second === null)
        : direction * compareValues(first as string | number, second as string | number)
    return rankOf(a) - rankOf(b) || byValue || compareValues(idOf(a), idOf(b))
  }
}

/** Columns of text have the collation "C". */
export function compareValues(a: string | number, b: string | number): number {
  return Number(a > b) - Number(a < b)
}
