// The format of cache keys. Events find the entries that they change by these keys, and /cache shows them.

import type { Row } from '../base/json.ts'
import type { Lookup, Table } from '../model/tables/define.ts'

/** The values of the columns `lookup.by`, in that order. */
export type KeyValues = readonly (string | null)[]

export interface Query {
  readonly entity: Table
  readonly lookup: Lookup
  readonly values: KeyValues
}

/** Leaves out nulls at the end: `plugins:<api>`. */
export function cacheKey(lookup: Lookup, values: KeyValues): string {
  if (values.length === 1) return values[0] == null ? lookup.prefix : `${lookup.prefix}:${values[0]}`
  let last = values.length
  while (last > 0 && values[last - 1] == null) last--
  let key = lookup.prefix
  for (let i = 0; i < last; i++) key += `:${escapePart(values[i] as string | null)}`
  return key
}

/** Does the same as `cacheKey`, but returns undefined for values that no row can have. */
export function findableKey(lookup: Lookup, values: KeyValues): string | undefined {
  return isStorableKey(values) ? cacheKey(lookup, values) : undefined
}

/** The inverse of `cacheKey`. Returns undefined for a string that is not a key of this lookup. */
export function parseKey(lookup: Lookup, key: string): KeyValues | undefined {
  const { prefix, by } = lookup
  const text = key.startsWith(`${prefix}:`) ? key.slice(prefix.length + 1) : undefined
  const parts = by.length === 1 ? [text ?? null] : (text?.split(':').map(parsePart) ?? [])
  const values = by.map((_, i) => parts[i] ?? null)
  return cacheKey(lookup, values) === key ? values : undefined
}

/**
 * Returns the prefix of the key's lookup. Logs and errors show nothing else of a key: the rest can be a
 * secret.
 */
export function keyPrefix(key: string): string {
  return key.split(':', 1)[0] as string
}

export function keyOfRow(lookup: Lookup, row: Row): string {
  return cacheKey(
    lookup,
    lookup.by.map((column) => (row[column] == null ? null : String(row[column]))),
  )
}

/** Returns the keys under which the local copy has the rows for `key`. */
export function copiedKeys({ prefix, everywhere }: Lookup, key: string): readonly string[] {
  return everywhere && key !== prefix ? [key, prefix] : [key]
}

export function isInAllLists({ everywhere = false, by }: Lookup, row: Row): boolean {
  return everywhere && by.every((column) => row[column] == null)
}

export function isCachedUnder(key: string, lookup: Lookup, row: Row): boolean {
  return keyOfRow(lookup, row) === key || isInAllLists(lookup, row)
}

/**
 * False for values that no text in Postgres can equal: U+0000 and half of a surrogate pair. The driver
 * rejects the first and sends U+FFFD for the second, which could find a row of another key.
 */
export function isStorableKey(values: KeyValues): boolean {
  for (const value of values)
    if (value !== null && (!value.isWellFormed() || value.includes('\0'))) return false
  return true
}

/** Escapes the separator, so that different values have different keys. */
function escapePart(value: string | null): string {
  if (value === null) return '%'
  return /[%:]/.test(value) ? value.replaceAll('%', '%25').replaceAll(':', '%3A') : value
}

function parsePart(part: string): string | null {
  return part === '%' ? null : part.replaceAll('%3A', ':').replaceAll('%25', '%')
}
