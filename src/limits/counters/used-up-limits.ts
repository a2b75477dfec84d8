// Remembers the rate limits that are exhausted, for all workers. They stay exhausted while Postgres cannot
// count.
import QuickLRU from 'quick-lru'
import type { Clock } from '../../base/clock.ts'
import { describeError } from '../../base/errors.ts'
import { usedOf, windowAfter } from '../../base/window-count.ts'
import { OutcomeUnknown } from '../../datastore/postgres/errors.ts'
import {
  type CountBatch,
  type Counter,
  type CountFailure,
  type CountRequest,
  type CountResult,
  counterKey,
  storedKey,
} from '../../plugins/kit/limits/batch.ts'
import { windowCountsOf } from '../../plugins/kit/limits/window-batch.ts'
import { type CounterQueue, isRepeatable } from './counter-queue.ts'

/** Callers at their limit, at about 500 bytes each. Beyond it, the least recently seen ones are dropped. */
const countersMax = 50_000

interface UsedUp {
  readonly result: CountResult
  readonly at: number
  readonly sentMs: number
}

export class UsedUpLimits {
  readonly #count: CounterQueue['count']
  readonly #clock: Clock
  readonly #usedUp = new QuickLRU<string, UsedUp>({ maxSize: countersMax })
  /** By `storedKey`, since a correction through one configuration also frees the others. */
  readonly #correctedAt = new QuickLRU<string, number>({ maxSize: countersMax })

  constructor(count: CounterQueue['count'], clock: Clock) {
    this.#count = count
    this.#clock = clock
  }

  readonly count: CountBatch = async (requests, onLate) => {
    const sentMs = this.#clock.monotonic()
    try {
      const results = await this.#count(requests, (error) => onLate(this.#failuresOf(requests, error)))
      for (const [i, request] of requests.entries()) this.#record(request, results[i] as CountResult, sentMs)
      return results
    } catch (error) {
      return this.#failuresOf(requests, error)
    }
  }

  #failuresOf(requests: readonly CountRequest[], error: unknown): CountFailure[] {
    const failure = {
      message: describeError(error),
      isRepeatable: isRepeatable(error),
      isNumbered: error instanceof OutcomeUnknown,
    }
    return requests.map((request) => ({ ...failure, usedUp: this.#recall(request) }))
  }

  #record(request: CountRequest, result: CountResult, sentMs: number): void {
    const { at = 0, limits } = request
    if (result.correctedAt) this.#correctedAt.set(storedKey(request), result.correctedAt)
    // The result of an ended window does not apply to the current one.
    if (limits.some((limit, i) => limit !== null && result.leftMs[i] === 0)) return
    if (isUsedUp(request, result)) this.#usedUp.set(counterKey(request), { result, at, sentMs })
    else this.#usedUp.delete(counterKey(request))
  }

  #recall(request: CountRequest): CountResult | undefined {
    const known = this.#usedUp.get(counterKey(request))
    // Earlier calls may belong to another window.
    if (!known || (request.at ?? 0) < known.at) return undefined
    if ((known.result.correctedAt ?? 0) < (this.#correctedAt.get(storedKey(request)) ?? 0)) return undefined
    const result = resultAfter(request, known.result, this.#clock.monotonic() - known.sentMs)
    return isUsedUp(request, result) ? result : undefined
  }
}

function isUsedUp({ limits, sizes }: Counter, result: CountResult): boolean {
  const used = sizes ? windowCountsOf(sizes, result).map(usedOf) : result.used
  return limits.some((limit, i) => limit !== null && (used[i] as number) >= limit)
}

/** Returns the result that the counter would have after `elapsedMs` without a call. */
function resultAfter({ sizes, slides }: Counter, result: CountResult, elapsedMs: number): CountResult {
  if (!sizes) {
    const leftMs = result.leftMs.map((left) => Math.max(0, left - elapsedMs))
    return { granted: 0, used: result.used.map((used, i) => (leftMs[i] === 0 ? 0 : used)), leftMs }
  }
  const counts = windowCountsOf(sizes, result).map((count) => windowAfter(count, elapsedMs))
  return {
    granted: 0,
    used: [
      ...counts.map(({ current }) => current),
      ...counts.map(({ previous }) => (slides ? previous : 0)),
      ...counts.flatMap(({ marks }) => marks),
    ],
    leftMs: counts.map(({ leftMs }) => leftMs),
  }
}
