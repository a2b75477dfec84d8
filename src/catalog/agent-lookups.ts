// Resolves the lookups that reach the agent (the main thread): from its cache, the key filter, the local copy
// or the datastore, in that order.
import { type Clock, withTimeout } from '../base/clock.ts'
import type { Keyring } from '../base/keyring.ts'
import type { Logger } from '../base/logs/logger.ts'
import type { FoundRows } from '../datastore/rows/store.ts'
import type { AppliedHistory } from './applied-history.ts'
import { type CachedValue, toCachedValue } from './apply.ts'
import type { Cache, Entry, FlightResult, LoadAttempt, SingleFlight } from './cache/cache.ts'
import { type CatalogCopy, copyFirstLimitMs } from './catalog-copy.ts'
import type { CheckedReads } from './checked-reads.ts'
import { requireDecrypted } from './decrypted-rows.ts'
import { LookupTimeout, LookupUnavailable } from './errors.ts'
import type { KeyFilter } from './key-filter.ts'
import { cacheKey, isStorableKey, type Query } from './keys.ts'
import { batchedLookupsMax } from './lookup-batcher.ts'
import { LookupFallback } from './lookup-fallback.ts'

/** The position of a lookup's result is never above the one that this node has applied. */
export type LookupResult = FlightResult<CachedValue>

export interface LookupLimits {
  /**
   * The time that a lookup may take, retries included. Default 10,000, which is above the store's own limits.
   */
  readonly lookupMs?: number
  /** The maximum number of waiting lookups. Default 20,000. */
  readonly waitersMax?: number
}

export interface AgentLookupsDeps {
  readonly cache: Cache<CachedValue>
  readonly filter: () => KeyFilter | undefined
  readonly copy: CatalogCopy | undefined
  readonly reads: CheckedReads
  readonly history: AppliedHistory
  readonly keyring: Keyring
  readonly clock: Clock
  readonly logger: Logger
}

export class AgentLookups {
  readonly flights: SingleFlight<CachedValue, Query>
  readonly #deps: AgentLookupsDeps
  readonly #fallback: LookupFallback
  readonly #lookupMs: number

  constructor(deps: AgentLookupsDeps, { lookupMs = 10_000, waitersMax = 20_000 }: LookupLimits) {
    const { cache, history } = deps
    const applied = () => (history.isLoaded ? history.stamp : undefined)
    this.#deps = deps
    this.#lookupMs = lookupMs
    this.#fallback = new LookupFallback({ ...deps, applied })
    this.flights = cache.createSingleFlight({
      position: () => applied()?.position ?? 0,
      send: (attempt) => void this.#read(attempt),
      flightsMax: batchedLookupsMax,
      waitersMax,
    })
  }

  /** See `AgentCatalog.find`. */
  async find(query: Query, isWaiting: () => boolean): Promise<LookupResult> {
    const { cache, filter, history, clock, logger } = this.#deps
    const { lookup, values } = query
    const { position } = history.stamp
    if (!isStorableKey(values)) return { value: lookup.many ? [] : null, position, isStale: false }
    const key = cacheKey(lookup, values)
    const entry = cache.get(key)
    if (entry && entry.position <= position) return { value: entry.value, position, isStale: false }
    if (filter()?.isAbsent(lookup, values)) {
      cache.countAbsence()
      return { value: null, position, isStale: false }
    }
    let isPending = true
    try {
      const load = this.#load(key, query, () => isPending && isWaiting())
      const limited = withTimeout(clock, this.#lookupMs, load, () => new LookupTimeout(this.#lookupMs))
      return await this.#fallback.withFallback(key, query, limited)
    } catch (cause) {
      logger.debug('lookup failed', { family: lookup.prefix, error: cause })
      throw new LookupUnavailable(key, cause)
    } finally {
      isPending = false
    }
  }

  /** Returns a value only once its position is applied, so that no worker sees two positions at once. */
  async #load(key: string, query: Query, isWaiting: () => boolean): Promise<LookupResult> {
    const { cache, history } = this.#deps
    while (isWaiting()) {
      const { resets } = history
      const entry = cache.peek(key)
      const found = entry ? this.#resultOf(entry) : await this.flights.load(key, query, isWaiting)
      if (found.position > history.stamp.position) await history.waitForPosition(found.position, resets)
      if (resets === history.resets) return found
    }
    throw new LookupTimeout(this.#lookupMs)
  }

  /** Events keep entries correct, so the value is also correct at the position that is applied now. */
  #resultOf({ value, position }: Entry<CachedValue>): LookupResult {
    return { value, position: Math.max(position, this.#deps.history.stamp.position), isStale: false }
  }

  async #read(attempt: LoadAttempt<CachedValue, Query>): Promise<void> {
    const { history, keyring } = this.#deps
    try {
      await history.load.promise
      const { value: rows, stamp } = await this.#readAnySource(attempt)
      requireDecrypted(keyring, attempt.query.entity.name, rows)
      attempt.resolve(toCachedValue(attempt.key, attempt.query.lookup, rows), stamp.position)
    } catch (error) {
      attempt.reject(error)
    }
  }

  async #readAnySource({ key, query, round }: LoadAttempt<CachedValue, Query>): Promise<FoundRows> {
    const { copy, reads, history, logger } = this.#deps
    if (copy?.isFirstFor(query.entity, key)) {
      const copied = await copy.find(query, copyFirstLimitMs)
      // A purge may have come during the read.
      if (copied && copy.isFirstFor(query.entity, key)) return copied
    }
    const { resets } = history
    try {
      const found = await reads.find(query, round)
      this.#storeRelated(found, resets).catch((error) => logger.debug('related rows not stored', { error }))
      return found
    } catch (error) {
      this.#fallback.report(query, error)
      const replicated = await reads.findInReplica(query, 'replica-only').catch(() => undefined)
      if (!replicated) throw error
      return replicated
    }
  }

  /**
   * Stores the related rows that a lookup also returned. Their keys were unknown during the read, so no
   * minimum position has tracked events for them. They are therefore stored only while their stamp is the
   * applied one. Otherwise a later lookup reads them.
   */
  async #storeRelated({ related = [], stamp }: FoundRows, resets: number): Promise<void> {
    const { cache, history, keyring } = this.#deps
    if (related.length === 0) return
    if (stamp.position > history.stamp.position) await history.waitForPosition(stamp.position, resets)
    if (resets !== history.resets || stamp.digest !== history.stamp.digest) return
    for (const { entity, lookup, key: value, rows } of related) {
      requireDecrypted(keyring, entity.name, rows)
      const key = cacheKey(lookup, [value])
      if (!cache.peek(key)) cache.fill(key, toCachedValue(key, lookup, rows), stamp.position, stamp)
    }
  }
}
