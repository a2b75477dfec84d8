// Lets rows share equal values: most rows of a table have the same protocols, tags or configuration as
// others.
import QuickLRU from 'quick-lru'
import { type Json, textLengthOf } from '../base/json.ts'

/**
 * Bounds each LRU cache of shared values. Frequent values stay in it, since every row that has one renews it.
 */
const valuesMax = 1000

/** Longer values are left alone. Together with `valuesMax`, this bounds the keys to some megabytes. */
const lengthMax = 2000

export class SharedValues {
  readonly #strings = new QuickLRU<string, string>({ maxSize: valuesMax })
  /** Lists and objects by their JSON. */
  readonly #values = new QuickLRU<string, Json>({ maxSize: valuesMax })

  /** Returns an equal value, which another row may have. */
  share(value: Json): Json {
    if (typeof value === 'string') return findOrAdd(this.#strings, value, value)
    if (typeof value !== 'object' || value === null || textLengthOf(value) > lengthMax) return value
    return findOrAdd(this.#values, JSON.stringify(value), value)
  }
}

function findOrAdd<T extends Json>(values: QuickLRU<string, T>, key: string, value: T): T {
  const known = values.get(key)
  if (known === undefined && key.length <= lengthMax) values.set(key, value)
  return known ?? value
}
