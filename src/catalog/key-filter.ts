// Contains the keys of all rows, so that made-up keys of clients cost the datastore no reads.
//
// A thread that has applied position p reports a key as absent only if no row had it at p. A key that the
// filter contains may have no row; it is looked up as usual.
import type { Lookup, Table } from '../model/tables/define.ts'
import { KeySet } from './key-set.ts'
import { cacheKey, type KeyValues } from './keys.ts'

export interface SharedFilter {
  readonly buffer: SharedArrayBuffer
  /** The filter has all keys of these prefixes. */
  readonly prefixes: readonly string[]
}

export class KeyFilter {
  readonly #keys: KeySet
  readonly #prefixes: ReadonlySet<string>

  constructor({ buffer, prefixes }: SharedFilter) {
    this.#keys = KeySet.open(buffer)
    this.#prefixes = new Set(prefixes)
  }

  isAbsent(lookup: Lookup, values: KeyValues): boolean {
    return (
      this.#prefixes.has(lookup.prefix) && !values.includes(null) && !this.#keys.has(cacheKey(lookup, values))
    )
  }
}

/**
 * Returns the lookups by values that clients send. Ids come from other rows and lists belong to rows that
 * were found, so made-up keys don't reach either.
 */
export function filteredLookups(entity: Table): readonly Lookup[] {
  if (entity.logged === false) return []
  return entity.lookups.filter(({ by, many }) => !many && !by.includes('id'))
}
