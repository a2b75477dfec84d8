// A map that never blocks the thread for long. Growing a `Map` copies all of it: 7 ms at 131,072 entries.
// Above a limit this map is split into many small maps.

const shards = 128

export class ShardedMap<K extends string | number, V> {
  readonly #limit: number
  #map: Map<K, V> | undefined = new Map()
  #shards: Map<K, V>[] = []
  #size = 0

  /** @param limit  the size above which the single map is split into shards */
  constructor(limit: number) {
    this.#limit = limit
  }

  get size(): number {
    return this.#size
  }

  get(key: K): V | undefined {
    return this.#mapOf(key).get(key)
  }

  /** Yields at least every value that is present during the entire iteration. */
  *values(): Generator<V> {
    for (const map of this.#map ? [this.#map] : this.#shards) yield* map.values()
  }

  set(key: K, value: V): void {
    const map = this.#mapOf(key)
    const { size } = map
    map.set(key, value)
    this.#size += map.size - size
    if (this.#map && this.#size > this.#limit) this.#split(this.#map)
  }

  delete(key: K): void {
    if (this.#mapOf(key).delete(key)) this.#size--
  }

  #mapOf(key: K): Map<K, V> {
    return this.#map ?? (this.#shards[shardOf(key)] as Map<K, V>)
  }

  #split(map: Map<K, V>): void {
    this.#shards = Array.from({ length: shards }, () => new Map())
    this.#map = undefined
    for (const [key, value] of map) this.#mapOf(key).set(key, value)
  }
}

function shardOf(key: string | number): number {
  let hash = 0
  if (typeof key === 'number') hash = key
  else for (let i = 0; i < key.length; i++) hash = mixHash(hash, key.charCodeAt(i))
  return (hash ^ (hash >>> 15)) & (shards - 1)
}

/**
 * One step of FNV-1a, with 0 as the initial value. Only configuration is hashed into tables, so clients can't
 * cause collisions.
 */
export function mixHash(hash: number, code: number): number {
  return Math.imul(hash ^ code, 0x01000193)
}
