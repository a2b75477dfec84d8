// Counts calls for all nodes. It sends one batch at a time to the datastore or to Redis, collects further
// calls for the next one, and caches results briefly.
import QuickLRU from 'quick-lru'
import { type PerPeriod, periods, perPeriod } from '../../../base/calendar.ts'
import type { Clock, Timer } from '../../../base/clock.ts'
import { LogThrottle } from '../../../base/logs/log-throttle.ts'
import type { Logger } from '../../../base/logs/logger.ts'
import { roomOf, type WindowCount, withAdded } from '../../../base/window-count.ts'
import type { Ask, Counting, Tally } from '../../api/host.ts'
import type { PluginCounters } from '../../api/plugin-counters.ts'
import type { WindowAsk, WindowCounting, WindowTally } from '../../api/shipped.ts'
import { type CountBatch, type Counter, type CountRequest, type CountResult, counterKey } from './batch.ts'
import { CachedCounts } from './cached-counts.ts'
import { CountersAway } from './errors.ts'
import { windowCounterOf, windowCountsOf } from './window-batch.ts'

/**
 * Lifetime of a result. Longer means fewer requests for clients above their limit, and later notice of calls
 * that passed at other workers.
 */
const leastCachedMs = 1000

const usualCollectMs = 100

/** Counters per batch. Further ones wait for the next batch. */
const batchSizeMax = 200

/** Cached results, at about 500 bytes each. */
const cachedMax = 10_000

type LimitWait = <T>(result: Promise<T>) => Promise<T>

export interface ClusterCountersOptions {
  readonly count: CountBatch
  /** Bounds the wait of one call. Default: it waits until its batch has ended. */
  readonly limitWait?: LimitWait
  readonly clock: Clock
  readonly logger: Logger
  readonly pluginCounters?: PluginCounters | undefined
  /**
   * Time to collect calls that passed before they were counted. Longer means fewer batches and later notice
   * at other workers. Default: 100.
   */
  readonly collectMs?: number
}

export class ClusterCounters implements Counting, WindowCounting {
  readonly #count: CountBatch
  readonly #limitWait: LimitWait
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #pluginCounters: PluginCounters | undefined
  readonly #logThrottle: LogThrottle
  readonly #collectMs: number
  readonly #cachedMs: number
  /** Requests for the next batches, by counter and limits. */
  readonly #pending = new Map<string, PendingRequest>()
  readonly #cached = new QuickLRU<string, CachedCounts>({ maxSize: cachedMax })
  /** Calls that wait for a result. */
  #waiting = 0
  #sending: Promise<void> | undefined
  #timer: Timer | undefined

  constructor({
    count,
    limitWait,
    clock,
    logger,
    pluginCounters,
    collectMs = usualCollectMs,
  }: ClusterCountersOptions) {
    this.#count = count
    this.#limitWait = limitWait ?? ((result) => result)
    this.#clock = clock
    this.#logger = logger
    this.#pluginCounters = pluginCounters
    this.#logThrottle = new LogThrottle(clock)
    this.#collectMs = collectMs
    // The next batch has to arrive before the last result is too old.
    this.#cachedMs = Math.max(leastCachedMs, 2 * collectMs)
  }

  take(ask: Ask): Tally | Promise<Tally> {
    const counter = counterOf(ask)
    const { limits } = counter
    const key = counterKey(counter)
    const now = this.#clock.monotonic()
    const cached = this.#cached.get(key)
    if (cached && cached.ageMs(now) < this.#cachedMs) {
      if (cached.isLimitReached(limits, now)) return { counted: false, used: cached.used(now) }
      if (ask.ahead && cached.covers(limits, now)) {
        cached.add()
        this.#force(key, counter, 1)
        this.#sendLater()
        return { counted: true, used: cached.used(now) }
      }
    }
    return this.#take(key, counter, ask, (result, counted, after) => ({
      counted,
      used: perPeriod(result.used.map((used) => used - after)),
    }))
  }

  read(ask: Ask): Promise<PerPeriod<number>> {
    return this.#read(counterOf(ask), ({ used }) => perPeriod(used))
  }

  add(ask: Ask, times: number): void {
    const counter = counterOf(ask)
    const key = counterKey(counter)
    this.#cached.get(key)?.add(times)
    this.#force(key, counter, times)
    queueMicrotask(() => this.#send())
  }

  takeWindows(ask: WindowAsk): WindowTally | Promise<WindowTally> {
    const counter = windowCounterOf(ask)
    const key = counterKey(counter)
    const now = this.#clock.monotonic()
    const cached = ask.ahead && this.#cached.get(key)
    if (cached && cached.ageMs(now) < this.#cachedMs && cached.covers(counter.limits, now)) {
      const counts = cached.windowCounts(counter.sizes, now)
      if (roomOf(counts, ask.windows) < 1) return { counted: false, counts }
      cached.add()
      this.#force(key, counter, 1)
      this.#sendLater()
      return { counted: true, counts: withAdded(counts, 1) }
    }
    return this.#take(key, counter, ask, (result, counted, after) => ({
      counted,
      counts: withAdded(windowCountsOf(counter.sizes, result), -after),
    }))
  }

  readWindows(ask: WindowAsk): Promise<readonly WindowCount[]> {
    const counter = windowCounterOf(ask)
    return this.#read(counter, (result) => windowCountsOf(counter.sizes, result))
  }

  /** Resolves once all passed calls are counted, or could not be. */
  async stop(): Promise<void> {
    while (this.#sending || this.#pending.size > 0) {
      this.#send()
      await this.#sending
    }
  }

  #take<T>(key: string, counter: Counter, ask: Ask | WindowAsk, toTally: OnCounted<T>): Promise<T> {
    const { failsClosed = false } = ask
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const waiter: Waiter = { resolve: (...outcome) => resolve(toTally(...outcome)), reject, failsClosed }
    this.#collect(key, counter).waiters.push(waiter)
    this.#waiting++
    this.#send()
    return this.#limitWait(promise).catch((error) => {
      waiter.isRefused = failsClosed
      throw error
    })
  }

  #read<T>(counter: Counter, toCounts: (result: CountResult) => T): Promise<T> {
    const counts = new Promise<T>((resolve, reject) => {
      this.#collect(counterKey(counter), counter).readers.push({
        resolve: (result) => resolve(toCounts(result)),
        reject,
      })
      this.#waiting++
      // A plugin that reads several counters needs only one batch.
      queueMicrotask(() => this.#send())
    })
    return this.#limitWait(counts)
  }

  #force(key: string, counter: Counter, times: number): void {
    const pending = this.#collect(key, counter)
    pending.forced += times
    pending.passed++
  }

  #collect(key: string, counter: Counter): PendingRequest {
    const pending = this.#pending.get(key) ?? { key, counter, waiters: [], readers: [], forced: 0, passed: 0 }
    this.#pending.set(key, pending)
    return pending
  }

  #sendLater(): void {
    this.#timer ??= this.#clock.after(this.#collectMs, () => {
      this.#timer = undefined
      this.#send()
    })
  }

  /** Sends a batch unless one is pending. */
  #send(): void {
    if (this.#sending || this.#pending.size === 0) return
    this.#timer?.cancel()
    this.#timer = undefined
    const batch = this.#pending.values().take(batchSizeMax).toArray()
    for (const { key, waiters, readers } of batch) {
      this.#pending.delete(key)
      this.#waiting -= waiters.length + readers.length
    }
    this.#sending = this.#sendBatch(batch.map(withoutRefused)).finally(() => {
      this.#sending = undefined
      if (this.#waiting > 0) this.#send()
      else if (this.#pending.size > 0) this.#sendLater()
    })
  }

  async #sendBatch(batch: readonly PendingRequest[]): Promise<void> {
    const requestedAtMs = this.#clock.monotonic()
    const hasBacklog = this.#pending.size > 0
    try {
      const results = await this.#count(batch.map(toCountRequest))
      for (const [i, pending] of batch.entries()) {
        const result = results[i]
        if (result) this.#resolve(pending, result, requestedAtMs)
        else this.#reject(pending, new CountersAway('the database did not count the requests'))
      }
    } catch (error) {
      for (const pending of batch) this.#reject(pending, error)
      if (hasBacklog) this.#rejectBacklog(error)
    }
  }

  #reject(pending: PendingRequest, error: unknown): void {
    rejectCalls(pending, error)
    this.#pluginCounters?.add('uncountedRequests', pending.passed)
    this.#logThrottle.log('failed', (keptBack) =>
      this.#logger.warn('requests could not be counted', { error, keptBack }),
    )
  }

  /** Calls beyond a full batch would otherwise wait for one time limit after the other. */
  #rejectBacklog(error: unknown): void {
    for (const pending of this.#pending.values()) {
      this.#waiting -= rejectCalls(pending, error)
      if (pending.forced === 0) this.#pending.delete(pending.key)
    }
  }

  /** Of the waiting calls, the first ones were counted. */
  #resolve({ key, waiters, readers }: PendingRequest, result: CountResult, requestedAtMs: number): void {
    for (const [i, { resolve }] of waiters.entries()) {
      const counted = i < result.granted
      const after = counted ? result.granted - 1 - i : 0
      resolve(result, counted, after)
    }
    for (const { resolve } of readers) resolve(result)
    const since = this.#pending.get(key)?.forced ?? 0
    this.#cached.set(key, new CachedCounts(result, requestedAtMs, since))
  }
}

/** @param after  the calls of the same batch that were counted after this one */
type OnCounted<T> = (result: CountResult, counted: boolean, after: number) => T

interface Waiter {
  readonly resolve: OnCounted<void>
  reject(error: unknown): void
  readonly failsClosed: boolean
  isRefused?: boolean
}

interface PendingRequest {
  readonly key: string
  readonly counter: Counter
  readonly waiters: Waiter[]
  readonly readers: { resolve(result: CountResult): void; reject(error: unknown): void }[]
  /** Calls that have passed before they were counted. */
  forced: number
  /** The requests behind `forced`. A response can use up more than one call. */
  passed: number
}

/** A call that has timed out before its batch is sent counts only if its request was served. */
function withoutRefused(pending: PendingRequest): PendingRequest {
  return { ...pending, waiters: pending.waiters.filter(({ isRefused }) => !isRefused) }
}

/** Rejects the calls that wait, and returns their number. */
function rejectCalls({ waiters, readers }: PendingRequest, error: unknown): number {
  const calls = [...waiters.splice(0), ...readers.splice(0)]
  for (const { reject } of calls) reject(error)
  return calls.length
}

function counterOf({ table, api, identifier, limits }: Ask): Counter {
  return { table, api, identifier, limits: periods.map((period) => limits[period] ?? null) }
}

function toCountRequest({ counter, waiters, forced }: PendingRequest): CountRequest {
  const failingClosed = waiters.filter(({ failsClosed }) => failsClosed).length
  return { ...counter, wanted: waiters.length, failingClosed, forced }
}
