// The cache of one thread: values by key, each with the position of the log at which it is correct.
//
// Events keep the entries correct, so nothing expires. Two rules keep an old value from replacing a newer
// one:
//
//   - An event changes only entries below its own position (`invalidate` and `update`).
//   - A loaded value is stored only if it was read at or above the minimum position of its flight, the load
//   in progress for its key (`fill`; see single-flight.ts).

import type { Position } from '../../base/stamp.ts'
import { SharedCounters } from '../../base/threads/shared-counters.ts'
import type { Entry } from './entry.ts'
import { entryBytes } from './entry-size.ts'
import { type MinPosition, MinPositions } from './min-position.ts'
import {
  type FlightResult,
  type LoadAttempt,
  SingleFlight,
  type SingleFlightOptions,
} from './single-flight.ts'

export type { Entry, FlightResult, LoadAttempt, SingleFlight }

export interface CacheOptions {
  /** Bounds the estimated size of all entries. More means fewer reads of the datastore and a larger heap. */
  readonly maxBytes: number
  /** Other threads may read the counters from this memory. It has `cacheCounterNames.length` numbers. */
  readonly counters?: Float64Array | undefined
}

/**
 * `bytes` and `entries` are current totals; the other counters only increase. `absences` counts the misses
 * that the key filter resolved without a load, `refusedByFloor` the loaded values that were below their
 * minimum position, and `oversized` the values that were too large to store.
 */
export const cacheCounterNames = [
  'hits',
  'misses',
  'absences',
  'fills',
  'refusedByFloor',
  'evictions',
  'oversized',
  'purges',
  'bytes',
  'entries',
] as const
export type CacheCounter = (typeof cacheCounterNames)[number]
export type CacheCounters = Readonly<Record<CacheCounter, number>>

interface StoredEntry<T> extends Entry<T> {
  readonly bytes: number
  /** The entry is stale if this is below the cache's epoch. */
  readonly epoch: number
  /** `#moves` had this value when the entry was last moved to the end of the map. */
  movedAt: number
}

/**
 * Eviction frees a few percent at once: each pass over a Map also scans the slots of entries deleted before.
 */
const evictionTarget = 0.97

/** Below this fraction of `maxBytes` no eviction is near, and hits need not keep the order of use. */
const lruFromFraction = 0.5

/**
 * A larger entry, as a fraction of `maxBytes`, is not stored: its eviction would leave the cache too empty.
 */
const entryFractionMax = 0.1

/** Bounds the entries for keys without a value, so that made-up keys cannot evict real ones. */
const negativeFractionMax = 0.1

/**
 * V8's Map throws at 2^24 slots, deleted ones included. With half of that in use it can always compact
 * itself.
 */
const entriesMax = 2 ** 23

export class Cache<T> {
  readonly minPositions = new MinPositions()
  readonly #maxBytes: number
  /** The least recently used entry comes first, approximately: see `#markUsed`. */
  readonly #entries = new Map<string, StoredEntry<T>>()
  /** Holds the keys of the entries without a value, the oldest first. */
  readonly #negativeKeys = new Set<string>()
  #negativeBytes = 0
  /** Holds the cached keys of each prefix that `updateAll` was called with. */
  readonly #keysByPrefix = new Map<string, Set<string>>()
  #epoch = 1
  #staleEntries = 0
  #moves = 0
  readonly #counts: SharedCounters<CacheCounter>
  /** The cells of these two counters are cached in fields, since every cache hit uses them. */
  readonly #hits: Float64Array
  readonly #bytes: Float64Array

  constructor({ maxBytes, counters }: CacheOptions) {
    this.#maxBytes = maxBytes
    this.#counts = new SharedCounters(cacheCounterNames, counters)
    this.#hits = this.#counts.cell('hits')
    this.#bytes = this.#counts.cell('bytes')
    // The memory may hold the numbers of a thread that has ended.
    this.#clearTotals()
  }

  get counters(): CacheCounters {
    return this.#counts.all()
  }

  createSingleFlight<Q>(options: SingleFlightOptions<T, Q>): SingleFlight<T, Q> {
    return new SingleFlight(this, options)
  }

  /** Returns undefined for a stale entry, too. */
  get(key: string): Entry<T> | undefined {
    const entry = this.#entries.get(key)
    if (entry === undefined || entry.epoch < this.#epoch) {
      this.#counts.add('misses')
      return undefined
    }
    this.#hits[0] = (this.#hits[0] as number) + 1
    this.#markUsed(key, entry)
    return entry
  }

  countAbsence(): void {
    this.#counts.add('absences')
  }

  /** Does the same as `get`, but counts nothing and keeps no entry from eviction. */
  peek(key: string): Entry<T> | undefined {
    const entry = this.#entries.get(key)
    return entry?.epoch === this.#epoch ? entry : undefined
  }

  /**
   * Returns a stale entry only. Events keep it correct, but it may be used only if the datastore is
   * unreachable.
   */
  peekStale(key: string): Entry<T> | undefined {
    const entry = this.#entries.get(key)
    return entry && entry.epoch < this.#epoch ? entry : undefined
  }

  /** Includes stale entries. If the cache changes meanwhile, a key may come twice. */
  keys(): MapIterator<string> {
    return this.#entries.keys()
  }

  /**
   * Stores the result of a flight.
   * @param isStale  whether the value was stale where it comes from; it is then stored as stale
   * @returns        what is cached now, which may be newer; undefined if the result must not be used
   */
  fill(
    key: string,
    value: T | null,
    position: Position,
    minPosition: MinPosition,
    isStale = false,
  ): Entry<T> | undefined {
    if (position < minPosition.position) {
      this.#counts.add('refusedByFloor')
      return undefined
    }
    const cached = this.#entries.get(key)
    if (cached && cached.position >= position && (isStale || cached.epoch === this.#epoch)) return cached
    this.#counts.add('fills')
    this.#remove(key, cached)
    this.#insert(key, value, position, isStale ? this.#epoch - 1 : this.#epoch)
    return { value, position }
  }

  /** Applies an event that does not contain the new value. */
  invalidate(key: string, position: Position): void {
    this.minPositions.raise(key, position)
    const entry = this.#entries.get(key)
    if (entry && entry.position < position) this.#remove(key, entry)
  }

  /** Invalidates all keys that start with `prefix`. It scans the whole cache. */
  invalidateAll(prefix: string, position: Position): void {
    this.minPositions.raiseAll(position, prefix)
    for (const [key, entry] of this.#entries) {
      if (key.startsWith(prefix) && entry.position < position) this.#remove(key, entry)
    }
  }

  /** Applies an event that specifies how the value changes. A key that is not cached stays so. */
  update(key: string, revise: (value: T | null) => T | null, position: Position): void {
    this.minPositions.raise(key, position)
    const entry = this.#entries.get(key)
    if (entry === undefined || entry.position >= position) return
    const value = revise(entry.value)
    const bytes = entryBytes(key, value)
    if (this.#isOversized(bytes)) {
      this.#remove(key, entry)
      return
    }
    // The entry keeps its place in the order: a change is not a use.
    const updated = { value, position, bytes, epoch: entry.epoch, movedAt: entry.movedAt }
    this.#addToTotals(key, entry, -1)
    this.#entries.set(key, updated)
    this.#addToTotals(key, updated, 1)
    this.#evict()
  }

  /**
   * Applies `update` to all keys that start with `prefix`. Only the first call for a prefix scans the whole
   * cache.
   */
  updateAll(prefix: string, revise: (value: T | null) => T | null, position: Position): void {
    this.minPositions.raiseAll(position, prefix)
    for (const key of [...this.#keysUnder(prefix)]) this.update(key, revise, position)
  }

  /**
   * Adds a value that an event created and no caller has requested. It is stale, so it is the first to be
   * evicted.
   */
  addStale(key: string, value: T, position: Position): void {
    if (!this.#entries.has(key)) this.#insert(key, value, position, this.#epoch - 1)
  }

  delete(key: string): void {
    this.#remove(key, this.#entries.get(key))
  }

  /**
   * Makes all entries stale, so that each is loaded again when it is needed. They are also the first to be
   * evicted.
   */
  purge(position: Position): void {
    this.#epoch++
    this.#staleEntries = this.#entries.size
    this.#counts.add('purges')
    this.minPositions.raiseAll(position)
  }

  /** Evicts the oldest entries until at most `bytes` are left. Open flights stay valid. */
  evictDownTo(bytes: number): void {
    for (const [key, entry] of this.#entries) {
      if (this.#counts.get('bytes') <= bytes) break
      this.#evictOne(key, entry)
    }
  }

  /**
   * Deletes everything and rejects the results of open flights: positions of another history cannot be
   * compared with these.
   */
  reset(): void {
    this.#entries.clear()
    this.#clearTotals()
    this.minPositions.discardAll()
  }

  /**
   * Most hits move nothing: an entry is moved to the end only from the older half of a cache that is half
   * full.
   */
  #markUsed(key: string, entry: StoredEntry<T>): void {
    if ((this.#bytes[0] as number) < this.#maxBytes * lruFromFraction) return
    if (this.#moves - entry.movedAt <= this.#entries.size / 2) return
    entry.movedAt = ++this.#moves
    this.#entries.delete(key)
    this.#entries.set(key, entry)
  }

  #insert(key: string, value: T | null, position: Position, epoch: number): void {
    const bytes = entryBytes(key, value)
    if (this.#isOversized(bytes)) return
    const entry = { value, position, bytes, epoch, movedAt: ++this.#moves }
    this.#entries.set(key, entry)
    this.#addToTotals(key, entry, 1)
    this.#evict()
  }

  #remove(key: string, entry: StoredEntry<T> | undefined): void {
    if (entry === undefined) return
    this.#entries.delete(key)
    this.#addToTotals(key, entry, -1)
  }

  #keysUnder(prefix: string): ReadonlySet<string> {
    let keys = this.#keysByPrefix.get(prefix)
    if (!keys) {
      keys = new Set(this.keys().filter((key) => key.startsWith(prefix)))
      this.#keysByPrefix.set(prefix, keys)
    }
    return keys
  }

  #addToTotals(key: string, { value, bytes, epoch }: StoredEntry<T>, sign: 1 | -1): void {
    this.#counts.add('bytes', sign * bytes)
    this.#counts.add('entries', sign)
    if (epoch < this.#epoch) this.#staleEntries += sign
    for (const [prefix, keys] of this.#keysByPrefix) {
      if (!key.startsWith(prefix)) continue
      if (sign > 0) keys.add(key)
      else keys.delete(key)
    }
    if (value !== null) return
    this.#negativeBytes += sign * bytes
    if (sign > 0) this.#negativeKeys.add(key)
    else this.#negativeKeys.delete(key)
  }

  #clearTotals(): void {
    this.#counts.clear('bytes')
    this.#counts.clear('entries')
    this.#negativeKeys.clear()
    this.#negativeBytes = 0
    this.#staleEntries = 0
    this.#keysByPrefix.clear()
  }

  #evict(): void {
    if (this.#negativeBytes > this.#maxBytes * negativeFractionMax) this.#evictNegative()
    if (this.#isWithin(1)) return
    if (this.#staleEntries > 0) this.#evictOldest(({ epoch }) => epoch < this.#epoch)
    this.#evictOldest(() => true)
  }

  #evictNegative(): void {
    for (const key of this.#negativeKeys) {
      if (this.#negativeBytes <= this.#maxBytes * negativeFractionMax * evictionTarget) break
      this.#evictOne(key, this.#entries.get(key))
    }
  }

  #evictOldest(isCandidate: (entry: StoredEntry<T>) => boolean): void {
    for (const [key, entry] of this.#entries) {
      if (this.#isWithin(evictionTarget)) break
      if (isCandidate(entry)) this.#evictOne(key, entry)
    }
  }

  #evictOne(key: string, entry: StoredEntry<T> | undefined): void {
    this.#remove(key, entry)
    this.#counts.add('evictions')
  }

  #isOversized(bytes: number): boolean {
    if (bytes <= this.#maxBytes * entryFractionMax) return false
    this.#counts.add('oversized')
    return true
  }

  #isWithin(fraction: number): boolean {
    return (
      this.#counts.get('bytes') <= this.#maxBytes * fraction && this.#entries.size <= entriesMax * fraction
    )
  }
}
