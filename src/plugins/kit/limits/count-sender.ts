// Sends a worker's calls (client requests to be counted) to a store in batches, and reconciles what the store
// has counted with what the worker has admitted.
//
// A call belongs to the window in which it was made. For each counter and window, the worker keeps a pending
// count: the calls that it has admitted, minus those that the store has counted (pending-counts.ts). So:
//
// - A call that times out leaves the queue. It becomes a pending count if its request is admitted.
// - A request that was rejected, but counted after all, becomes a negative pending count. So does a grant
//   that covers only a part of a call's cost.
// - The pending counts of a failed batch are restored if the store certainly has not counted it. If the store
//   may have, they are sent again with the same serial numbers (serials.ts). So no call counts twice.
//
// One batch of waiting calls and one of pending counts can be in flight. A batch for which no call waits any
// more delays no other.
import type { Clock, Timer } from '../../../base/clock.ts'
import { describeError } from '../../../base/errors.ts'
import { LogThrottle } from '../../../base/logs/log-throttle.ts'
import type { Logger } from '../../../base/logs/logger.ts'
import type { PluginCounters } from '../../api/plugin-counters.ts'
import {
  type CountBatch,
  type Counter,
  type CountFailure,
  type CountOutcome,
  type CountRequest,
  type CountResult,
  type LowerBound,
  markerUpdatesMax,
  type Serial,
} from './batch.ts'
import { CountersAway } from './errors.ts'
import type { KnownCounts } from './known-counts.ts'
import { type PendingCount, PendingCounts, pendingCountersMax, slotOf } from './pending-counts.ts'
import { Serials } from './serials.ts'
import type { StoreClock } from './store-clock.ts'

/** Requests per batch. Further ones wait for the next batch. */
const batchSizeMax = 200

/**
 * While the store fails, each call has a batch of its own. It includes at most this many unconfirmed
 * requests, at about 20 µs each. More wait for the next flush, or until a batch has succeeded.
 */
const outageResendsMax = 10

/**
 * Time between attempts to flush pending counts to a store that fails. Until one succeeds, other nodes grant
 * too much.
 */
const retryMs = 1000

/**
 * Without calls, the time between attempts grows to this fraction of the time since the last call. The
 * configuration may specify another store or password by now, and a pending count can last for a year.
 */
const idleRetryFraction = 0.1

export interface CountSenderOptions {
  readonly count: CountBatch
  /** Starts the timer that ends the wait of one call. */
  readonly startTimeout: (onTimeout: (message: string) => void) => Timer
  /** Time to collect pending counts before they are flushed. */
  readonly collectMs: number
  /** @param pending  the calls that were admitted since, and are not part of the result */
  readonly onResult: (
    key: string,
    counter: Counter,
    result: CountResult,
    sentMs: number,
    pending: number,
  ) => void
  /** A sender's marker is replaced after this many batches. Default: `markerUpdatesMax`. */
  readonly senderBatchesMax?: number
  readonly known: KnownCounts | undefined
  readonly storeClock: StoreClock
  readonly clock: Clock
  readonly logger: Logger
  readonly pluginCounters?: PluginCounters | undefined
}

export interface CountCall {
  /** False to read the counter only. */
  readonly wants: boolean
  /** As in `Ask`. */
  readonly cost?: number
  /** As in `Ask`. */
  readonly failsClosed?: boolean | undefined
  /** True for a background call that no client request has caused. */
  readonly isBackground?: boolean
  /** A correction. It is sent in place of the node's last known counts. */
  readonly floor?: LowerBound | undefined
}

export interface Reply {
  readonly result: CountResult
  readonly counted: boolean
  /** The calls in `result` that came after this one, or that are refunded to the store. */
  readonly after: number
}

export class CountSender {
  readonly #options: CountSenderOptions
  readonly #storeClock: StoreClock
  readonly #logThrottle: LogThrottle
  /** Calls that wait for a batch, by the key of their counter. */
  readonly #queue = new Map<string, { readonly counter: Counter; readonly calls: Set<QueuedCall> }>()
  readonly #pending = new PendingCounts()
  readonly #serials: Serials<SentEntry>
  /** Calls that are sent and still wait. */
  #awaited = 0
  /** The batches that are in flight and not late. Each resolves when it has ended or is late. */
  readonly #sending = new Set<Promise<void>>()
  #isFlushing = false
  /** True if the last batch had a failure that is worth repeating. */
  #isFailing = false
  /** The last call and the last batch of pending counts, in monotonic time. */
  #calledAtMs = 0
  #flushedAtMs = 0
  #timer: Timer | undefined
  #isStopped = false

  constructor(options: CountSenderOptions) {
    this.#options = options
    this.#serials = new Serials(options.senderBatchesMax ?? markerUpdatesMax)
    this.#storeClock = options.storeClock
    this.#logThrottle = new LogThrottle(options.clock)
  }

  /** The time since the last call of a request. */
  get idleMs(): number {
    return this.#options.clock.monotonic() - this.#calledAtMs
  }

  /** @throws {CountersAway} */
  call(key: string, counter: Counter, options: CountCall): Promise<Reply> {
    const { wants, cost = 1, failsClosed, isBackground, floor } = options
    if (!isBackground) this.#calledAtMs = this.#options.clock.monotonic()
    const { promise, resolve, reject } = Promise.withResolvers<Reply>()
    const timer = this.#options.startTimeout((message) => {
      this.#fail(call, { message, isRepeatable: false })
      queueMicrotask(() => this.#sendCalls())
    })
    const at = this.#options.clock.now()
    const call: QueuedCall = {
      key,
      counter,
      at,
      wants,
      cost,
      failsClosed,
      floor,
      resolve,
      reject,
      timer,
      state: 'queued',
    }
    this.#enqueue(call)
    // A plugin that reads several counters needs only one batch.
    if (wants) this.#sendCalls()
    else queueMicrotask(() => this.#sendCalls())
    return promise
  }

  /**
   * Adds `times` admitted calls to the counter's pending count.
   * @param at  when the calls were made, by this node's clock. Default: now.
   */
  addPending(key: string, counter: Counter, times: number, at?: number): void {
    this.#calledAtMs = this.#options.clock.monotonic()
    this.#enqueuePending(key, counter, {
      at: this.#storeClock.timeOf(at),
      times,
      unreported: times > 0 ? 1 : 0,
    })
    // A long `collectMs` must not use up the capacity that an outage needs.
    if (this.#pending.size > pendingCountersMax / 10) this.flushSoon()
  }

  pendingCounters(): Iterable<readonly [key: string, Counter]> {
    return this.#pending.counters()
  }

  /** Sends the pending counts without collecting further ones, unless the store fails. */
  flushSoon(): void {
    if (!this.#isFailing) queueMicrotask(() => this.#flush())
  }

  /** Resolves once the pending counts are flushed, or the store has failed to accept them. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
    do {
      this.#sendCalls()
      this.#flush()
      while (this.#sending.size > 0) await Promise.all(this.#sending)
    } while (this.#pending.size > 0 && !this.#isFailing)
    for (const [key, counter] of this.#pending.counters()) this.#abandon(this.#takePending(key, counter))
    this.#abandon(this.#takeUnconfirmed())
  }

  #enqueue(call: QueuedCall): void {
    const queued = this.#queue.get(call.key) ?? { counter: call.counter, calls: new Set() }
    this.#queue.set(call.key, queued)
    queued.calls.add(call)
  }

  /**
   * A counter's pending counts go ahead of its calls, since the store must include them when it checks the
   * limits.
   */
  #sendCalls(): void {
    if (this.#awaited > 0 || this.#queue.size === 0) return
    const batch: Entry[] = []
    for (const [key, { counter, calls }] of this.#queue) {
      if (batch.length >= batchSizeMax) break
      this.#queue.delete(key)
      batch.push(...this.#takePending(key, counter))
      const timeOf = ({ at }: QueuedCall) => this.#storeClock.timeOf(at)
      for (const sameSpan of Map.groupBy(calls, (call) => slotOf(counter, timeOf(call))).values())
        batch.push({
          key,
          counter,
          at: timeOf(sameSpan[0] as QueuedCall),
          times: 0,
          unreported: 0,
          calls: sameSpan,
        })
      for (const call of calls) call.state = 'sent'
      this.#awaited += calls.size
    }
    const resends = !this.#isFailing || this.#serials.size <= outageResendsMax
    this.#send([...(resends ? this.#takeUnconfirmed() : []), ...batch], () => this.#sendCalls())
  }

  #flush(): void {
    if (this.#isFlushing) return
    const batch: Entry[] = this.#takeUnconfirmed()
    for (const [key, counter] of this.#pending.counters()) {
      if (batch.length >= batchSizeMax) break
      batch.push(...this.#takePending(key, counter))
    }
    if (batch.length === 0) return
    this.#isFlushing = true
    this.#flushedAtMs = this.#options.clock.monotonic()
    this.#send(batch, () => {
      this.#isFlushing = false
      if (batch.length >= batchSizeMax) this.flushSoon()
      this.#flushLater()
    })
  }

  #flushLater(): void {
    if (this.#timer || this.#isStopped || this.#pending.size + this.#serials.size === 0) return
    const { clock, collectMs } = this.#options
    this.#timer = clock.after(this.#isFailing ? retryMs : collectMs, () => {
      this.#timer = undefined
      const nowMs = clock.monotonic()
      const isTooSoon = nowMs - this.#flushedAtMs < (nowMs - this.#calledAtMs) * idleRetryFraction
      if (this.#isFailing && isTooSoon) this.#flushLater()
      else this.#flush()
    })
  }

  #takePending(key: string, counter: Counter): Entry[] {
    return this.#pending
      .take(key, this.#storeClock.timeOf())
      .map((pendingCount) => ({ key, counter, ...pendingCount, calls: [] }))
  }

  #takeUnconfirmed(): SentEntry[] {
    if (this.#serials.size === 0) return []
    const { due = [], expired = [] } = this.#serials.take(this.#options.clock.monotonic())
    this.#abandon(expired)
    return due
  }

  /** Abandons pending counts. The node's known counts still include them. */
  #abandon(entries: readonly Entry[]): void {
    for (const { counter, at, times } of entries) this.#options.known?.abandon(counter, at, times)
  }

  #enqueuePending(key: string, counter: Counter, pendingCount: PendingCount): void {
    if (pendingCount.times === 0) return
    if (this.#pending.add(key, counter, pendingCount, this.#storeClock.timeOf())) this.#flushLater()
    else {
      this.#options.known?.abandon(counter, pendingCount.at, pendingCount.times)
      this.#report('too many callers to keep their counts for the store', pendingCount.unreported)
    }
  }

  /** @param onDone  called once the batch has ended or is late */
  #send(entries: readonly Entry[], onDone: () => void): void {
    const { count, clock } = this.#options
    const sent = { at: clock.now(), ms: clock.monotonic() }
    const sender = this.#serials.acquire()
    const refunds = new Map<string, number>()
    const batch = entries.map((entry): SentEntry => {
      const { key, counter, at, times, calls } = entry
      const refunded = refunds.get(key) ?? 0
      if (times < 0) refunds.set(key, refunded - times)
      const serial = entry.serial ?? (times !== 0 || wantedOf(calls) > 0 ? sender.next() : undefined)
      return {
        firstSentMs: sent.ms,
        ...entry,
        serial,
        floor: this.#options.known?.lowerBoundOf(counter, at, refunded),
      }
    })
    const done = Promise.withResolvers<void>()
    this.#sending.add(done.promise)
    const finish = () => {
      if (!this.#sending.delete(done.promise)) return
      done.resolve()
      onDone()
    }
    const onLate = (failures: readonly CountFailure[]) => {
      this.#isFailing = true
      for (const [i, { calls }] of batch.entries())
        for (const call of calls) this.#fail(call, failures[i] as CountFailure)
      finish()
    }
    const requests = batch.map(requestOf)
    void count(requests, onLate)
      .catch((error): readonly CountOutcome[] =>
        batch.map(() => ({ message: describeError(error), isRepeatable: false })),
      )
      .then((outcomes) => {
        const failures = outcomes.filter((outcome) => 'message' in outcome)
        this.#isFailing = failures.some((one) => (one.isRepeatable || one.isNumbered) && !one.isRetried)
        if (failures.every(({ isRepeatable }) => isRepeatable)) this.#serials.release(sender)
        for (const [i, entry] of batch.entries()) {
          const outcome = outcomes[i] as CountOutcome
          if ('message' in outcome) this.#settleFailure(entry, outcome)
          else this.#settle(entry, requests[i] as DatedRequest, outcome, sent)
        }
        finish()
      })
  }

  /**
   * The grants go first to the calls that were admitted without a reply, and then in the order of arrival.
   */
  #settle(
    { key, counter, at, calls, floor }: SentEntry,
    request: DatedRequest,
    result: CountResult,
    sent: { at: number; ms: number },
  ): void {
    if (result.now !== undefined) this.#storeClock.adjust(result.now, sent.at)
    if (floor) this.#options.known?.record(request, floor, result)
    let spare = result.granted - passedOf(calls)
    for (const call of calls) {
      if (call.state !== 'sent' && call.state !== 'unknown') continue
      const counted = call.wants && spare >= call.cost
      if (counted) spare -= call.cost
      this.#end(call, 'answered')
      call.resolve({ result, counted, after: call.wants ? Math.max(0, spare) : 0 })
    }
    this.#enqueuePending(key, counter, { at, times: -spare, unreported: 0 })
    if (spare > 0) this.flushSoon()
    this.#options.onResult(key, counter, result, sent.ms, this.#pending.timesSince(key, at))
  }

  #settleFailure(entry: SentEntry, failure: CountFailure): void {
    const { key, counter, at, times, unreported, calls, isResent } = entry
    for (const call of calls)
      if (failure.isRetried && call.state === 'sent') this.#requeue(call)
      else this.#fail(call, failure)
    if (unreported > 0 && !failure.isRetried) this.#report(failure.message, unreported)
    const pendingCount = { at, times: times + passedOf(calls), unreported: 0 }
    if (pendingCount.times === 0) return
    const again = { ...entry, ...pendingCount, calls: [], isResent: true }
    // The rejection of a resent request proves nothing about its first attempt.
    if (failure.isRepeatable && !isResent) this.#enqueuePending(key, counter, pendingCount)
    else if ((failure.isRepeatable || failure.isNumbered) && this.#serials.keep(again)) this.#flushLater()
    else this.#abandon([again])
  }

  #requeue(call: QueuedCall): void {
    this.#awaited--
    call.state = 'queued'
    this.#enqueue(call)
    queueMicrotask(() => this.#sendCalls())
  }

  /** Ends the wait of a call without a result of the store. */
  #fail(call: QueuedCall, { message, usedUp }: CountFailure): void {
    const { key, counter, state, failsClosed } = call
    const at = this.#storeClock.timeOf(call.at)
    if (state !== 'queued' && state !== 'sent') return
    const outcome = usedUp || failsClosed ? 'refused' : failsClosed === false ? 'passed' : 'unknown'
    this.#end(call, outcome)
    if (state === 'queued') this.#enqueuePending(key, counter, { at, times: passedOf([call]), unreported: 0 })
    if (usedUp) call.resolve({ result: usedUp, counted: false, after: 0 })
    else call.reject(new CountersAway(message))
    this.#report(message, 0)
  }

  #end(call: QueuedCall, state: QueuedCall['state']): void {
    call.timer.cancel()
    if (call.state === 'sent') this.#awaited--
    if (call.state === 'queued') {
      const calls = this.#queue.get(call.key)?.calls
      calls?.delete(call)
      if (calls?.size === 0) this.#queue.delete(call.key)
    }
    call.state = state
  }

  #report(message: string, uncountedRequests: number): void {
    const { logger, pluginCounters } = this.#options
    pluginCounters?.add('uncountedRequests', uncountedRequests)
    this.#logThrottle.log('failed', (suppressed) =>
      logger.warn('requests could not be counted', {
        error: new CountersAway(message),
        keptBack: suppressed,
      }),
    )
  }
}

interface QueuedCall extends CountCall {
  readonly cost: number
  readonly key: string
  readonly counter: Counter
  /**
   * By this node's clock, since the result of the previous batch may adjust the estimate of the store's
   * clock.
   */
  readonly at: number
  readonly resolve: (reply: Reply) => void
  readonly reject: (error: Error) => void
  readonly timer: Timer
  /**
   * The last three states record what happened to a request whose call has failed. It is unknown for a plugin
   * that leaves out `failsClosed`; its call then counts if the store grants it.
   */
  state: 'queued' | 'sent' | 'answered' | 'passed' | 'refused' | 'unknown'
}

/** One request of a batch: a pending count, or the calls of one time slot (see `slotOf`). */
interface Entry extends Readonly<PendingCount> {
  readonly key: string
  readonly counter: Counter
  readonly calls: readonly QueuedCall[]
  readonly serial?: Serial | undefined
  readonly isResent?: boolean
}

interface SentEntry extends Entry {
  /** In monotonic time. */
  readonly firstSentMs: number
  /** The node's lower bound for the counter when it sent the entry. */
  readonly floor: LowerBound | undefined
}

type DatedRequest = CountRequest & { readonly at: number }

function requestOf({ counter, at, times, calls, serial, floor: known }: SentEntry): DatedRequest {
  const floor = calls.findLast((call) => call.floor)?.floor ?? (counter.isTransient ? undefined : known)
  return {
    ...counter,
    at,
    wanted: wantedOf(calls),
    forced: times,
    ...(floor && { floor }),
    ...(serial && { serial }),
  }
}

function passedOf(calls: readonly QueuedCall[]): number {
  return wantedOf(calls.filter(({ state }) => state === 'passed'))
}

function wantedOf(calls: readonly QueuedCall[]): number {
  return calls.reduce((sum, { wants, cost }) => sum + (wants ? cost : 0), 0)
}
