// Counters and histograms of one worker, in memory that another thread can read at any time.

import { Histogram } from '../../base/histogram.ts'
import { SharedCounters } from '../../base/threads/shared-counters.ts'
import {
  type RefusalReason,
  refusalReasons,
  type UpstreamFailureReason,
  upstreamFailureReasons,
} from '../http/errors.ts'

/**
 * Clients: `active` connections are open, of which `reading` have not sent a request yet, `writing` have one
 * in progress and `waiting` are idle. `accepted` and `handled` count all that were ever opened,
 * `handshakesFailed` those whose TLS handshake failed. Of all `requests`, `fast` were read in the fast lane,
 * `http2` came over HTTP/2 and `routed` matched a route or an API; `unrouted` were taken by neither and got a
 * status from 400; `open` have no complete response yet. `evicted` connections were closed to make room, and
 * `shed` requests were beyond a fair share.
 *
 * Upstreams: `upstreamOpen` connections are open, of which `upstreamInUse` carry a request. `upstreamOpened`
 * counts all that were opened, `upstreamNotOpened` failed attempts and `upstreamReused` requests on a
 * connection that had carried another. `retries` counts attempts after a failure, and `retriesDenied` the
 * attempts that the retry budget prevented.
 *
 * Names: `dnsFailed` lookups got no answer, and `dnsStale` counts how often expired addresses were used
 * instead.
 *
 * Bodies: `heldBodyBytes` count against the budget. For lack of room in it, `bodiesWaiting` wait,
 * `bodiesNotHeld` were passed on or let go, and `bodiesRefused` ended their request. `diskBodyBytes` are in
 * the temporary files. `diskBudgetSpentAt` and `diskFailedAt` are the times at which a body last exceeded
 * `proxy.body_disk_budget`, or found the disk full or faulty.
 */
const counterNames = [
  'active',
  'reading',
  'writing',
  'waiting',
  'accepted',
  'handled',
  'requests',
  'fast',
  'http2',
  'routed',
  'unrouted',
  'open',
  'handshakesFailed',
  'evicted',
  'shed',
  'upstreamOpen',
  'upstreamInUse',
  'upstreamOpened',
  'upstreamNotOpened',
  'upstreamReused',
  'retries',
  'retriesDenied',
  'dnsFailed',
  'dnsStale',
  'heldBodyBytes',
  'diskBodyBytes',
  'bodiesWaiting',
  'bodiesNotHeld',
  'bodiesRefused',
  'diskBudgetSpentAt',
  'diskFailedAt',
] as const
export type Counter = (typeof counterNames)[number]

/**
 * `proxy` lasts until the request goes upstream, `upstream` until the response's head, `request` until the
 * last byte of the response, also of the gateway's own.
 */
export const latencies = ['proxy', 'upstream', 'request'] as const
export type Latency = (typeof latencies)[number]

/** In ms, from a lookup in memory to the timeout of an upstream. */
export const latencyBoundsMs = [
  0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000, 60_000,
]

const statusMin = 100
const statusMax = 599
const statusCount = statusMax - statusMin + 1

const latencyLength = Histogram.lengthFor(latencyBoundsMs)
const statusesAt = counterNames.length
// After the statuses, one number counts values that HTTP does not have.
const refusalsAt = statusesAt + statusCount + 1
const failuresAt = refusalsAt + refusalReasons.length
const latenciesAt = failuresAt + upstreamFailureReasons.length

/** Numbers that the counters of one worker take. */
export const counterCount = latenciesAt + latencies.length * latencyLength

const gauges = [
  'heldBodyBytes',
  'diskBodyBytes',
  'bodiesWaiting',
  'open',
  'active',
  'reading',
  'writing',
  'waiting',
  'upstreamOpen',
  'upstreamInUse',
] as const

export class ProxyCounters {
  readonly #counts: SharedCounters<Counter>
  readonly #statuses: Float64Array
  readonly #refusals: SharedCounters<RefusalReason>
  readonly #failures: SharedCounters<UpstreamFailureReason>
  readonly #latencies: Readonly<Record<Latency, Histogram>>

  /** @param numbers  `counterCount` of them, written by one thread only, so no atomics are needed */
  constructor(numbers: Float64Array = new Float64Array(counterCount)) {
    this.#counts = new SharedCounters(counterNames, numbers)
    this.#statuses = numbers.subarray(statusesAt, refusalsAt)
    this.#refusals = new SharedCounters(refusalReasons, numbers.subarray(refusalsAt, failuresAt))
    this.#failures = new SharedCounters(upstreamFailureReasons, numbers.subarray(failuresAt, latenciesAt))
    this.#latencies = Object.fromEntries(
      latencies.map((latency, i) => {
        const at = latenciesAt + i * latencyLength
        return [latency, new Histogram(latencyBoundsMs, numbers.subarray(at, at + latencyLength))]
      }),
    ) as Record<Latency, Histogram>
  }

  add(counter: Counter, amount: number): void {
    this.#counts.add(counter, amount)
  }

  get(counter: Counter): number {
    return this.#counts.get(counter)
  }

  /** Upstreams and plugins can give a `status` that HTTP does not have. */
  countResponse(status: number): void {
    const isStatus = status >= statusMin && status <= statusMax
    const i = isStatus ? status - statusMin : statusCount
    this.#statuses[i] = (this.#statuses[i] as number) + 1
  }

  /** Responses by status, without zeros; `other` for values that HTTP does not have. */
  get responses(): ReadonlyMap<number | 'other', number> {
    const counts = [...this.#statuses].map(
      (count, i) => [i === statusCount ? 'other' : i + statusMin, count] as const,
    )
    return new Map(counts.filter(([, count]) => count > 0))
  }

  countRefusal(reason: RefusalReason): void {
    this.#refusals.add(reason)
  }

  get refusals(): Readonly<Record<RefusalReason, number>> {
    return this.#refusals.all()
  }

  countFailure(reason: UpstreamFailureReason): void {
    this.#failures.add(reason)
  }

  get failures(): Readonly<Record<UpstreamFailureReason, number>> {
    return this.#failures.all()
  }

  observeLatency(latency: Latency, ms: number): void {
    this.#latencies[latency].observe(ms)
  }

  /** In ms. */
  latency(latency: Latency): Histogram {
    return this.#latencies[latency]
  }

  /** Resets what ends with a thread, such as its open connections. */
  resetGauges(): void {
    for (const counter of gauges) this.#counts.clear(counter)
  }
}

/** Returns the counts under the names of Kong's `/status`. */
export function connectionCounts(counters: ProxyCounters) {
  return {
    connections_active: counters.get('active'),
    connections_reading: counters.get('reading'),
    connections_writing: counters.get('writing'),
    connections_waiting: counters.get('waiting'),
    connections_accepted: counters.get('accepted'),
    connections_handled: counters.get('handled'),
    total_requests: counters.get('requests'),
  }
}
