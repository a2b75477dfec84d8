// Serves a lookup from stale cache entries or the local copy if the datastore fails or is late, whatever the
// reason.
//
// Events keep purged entries and the local copy at the applied position, so these results never miss an
// applied change.

import type { Clock } from '../base/clock.ts'
import { codeOf } from '../base/errors.ts'
import type { Keyring } from '../base/keyring.ts'
import { LogThrottle } from '../base/logs/log-throttle.ts'
import type { Logger } from '../base/logs/logger.ts'
import type { Stamp } from '../base/stamp.ts'
import { type CachedValue, toCachedValue } from './apply.ts'
import type { Cache, FlightResult } from './cache/cache.ts'
import type { CatalogCopy } from './catalog-copy.ts'
import { requireDecrypted } from './decrypted-rows.ts'
import type { Query } from './keys.ts'

type Result = FlightResult<CachedValue>

export interface LookupFallbackDeps {
  readonly cache: Cache<CachedValue>
  readonly copy: CatalogCopy | undefined
  /** Returns undefined during a full reload. Workers and the copy stay at the old position until its end. */
  readonly applied: () => Stamp | undefined
  readonly keyring: Keyring
  readonly clock: Clock
  readonly logger: Logger
}

/**
 * Time after which a lookup is late. It allows for a new connection, or a round trip to another continent.
 */
const fallbackAfterMs = 500

/** The copy gets the time to commit a large transaction first. */
const copyLimitMs = 4000

export class LookupFallback {
  readonly #deps: LookupFallbackDeps
  readonly #logThrottle: LogThrottle
  /**
   * While any load is late, other lookups fall back at once. Otherwise a request would wait `fallbackAfterMs`
   * for each of its lookups.
   */
  readonly #lateLoads = new Set<Promise<Result>>()

  constructor(deps: LookupFallbackDeps) {
    this.#deps = deps
    this.#logThrottle = new LogThrottle(deps.clock)
  }

  /**
   * Returns the result of `load`, or a result from the node's own data. A late load continues, and still
   * fills the cache.
   * @throws the error of `load` if the node has no data for the key
   */
  async withFallback(key: string, query: Query, load: Promise<Result>): Promise<Result> {
    const substitute = this.#whenLate(load).then(async () => (await this.#findLocally(key, query)) ?? load)
    try {
      return await Promise.race([load, substitute])
    } catch (error) {
      const found = await this.#findLocally(key, query)
      if (!found) throw error
      return found
    }
  }

  /** Logs a failed read, since the fallback may hide it from requests. An outage has log lines of its own. */
  report({ lookup }: Query, error: unknown): void {
    if (codeOf(error) === 'datastore-away') return
    this.#logThrottle.log(lookup.prefix, (suppressed) =>
      this.#deps.logger.warn('lookup not answered by the datastore', {
        family: lookup.prefix,
        error,
        keptBack: suppressed,
      }),
    )
  }

  /** Stays pending if `load` ends in time. */
  #whenLate(load: Promise<Result>): Promise<void> {
    const late = Promise.withResolvers<void>()
    if (this.#lateLoads.size > 0) late.resolve()
    const timer = this.#deps.clock.after(fallbackAfterMs, () => {
      this.#lateLoads.add(load)
      late.resolve()
    })
    const onEnd = () => {
      timer.cancel()
      this.#lateLoads.delete(load)
    }
    load.then(onEnd, onEnd)
    return late.promise
  }

  /** The result counts as purged, so the next lookup queries the datastore again. */
  async #findLocally(key: string, query: Query): Promise<Result | undefined> {
    const { cache, copy, applied } = this.#deps
    const purged = cache.peekStale(key)
    const position = applied()?.position ?? 0
    if (purged && purged.position <= position) return { value: purged.value, position, isStale: true }
    const copied = await copy?.find(query, copyLimitMs)
    if (!copied) return undefined
    const { stamp } = copied
    requireDecrypted(this.#deps.keyring, query.entity.name, copied.value)
    const value = toCachedValue(key, query.lookup, copied.value)
    // An event that came during the read may have changed the value.
    if (stamp.digest === applied()?.digest) cache.fill(key, value, stamp.position, stamp, true)
    return { value, position: stamp.position, isStale: true }
  }
}
