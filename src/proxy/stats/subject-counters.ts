// Request counters for each API, route and service (a "subject"), in shared memory: a scrape does not
// interrupt any worker, and the counts survive a worker crash. Each subject takes some tens of series in the
// metrics, so only a limited number of each kind has a slot of its own; slot 0 counts all others.

import { Histogram } from '../../base/histogram.ts'
import { http } from '../../base/http/http.ts'

/** These strings appear in metric labels and metric names. */
export type SubjectKind = 'api' | 'route' | 'service'

export function forEachKind<T>(create: (kind: SubjectKind) => T): Readonly<Record<SubjectKind, T>> {
  return { api: create('api'), route: create('route'), service: create('service') }
}

/**
 * The subjects of one kind that have a slot. One thread assigns them, and all others read them from shared
 * memory.
 */
export class SubjectSlots {
  readonly #revision: Int32Array
  readonly #ids: Buffer
  readonly #count: number
  readonly #slots = new Map<string, number>()
  #revisionSeen = -1

  /** @param count  slots for single subjects, numbered from 1 */
  static bufferFor(count: number): SharedArrayBuffer {
    return new SharedArrayBuffer(revisionBytes + count * idBytes)
  }

  constructor(buffer: SharedArrayBuffer) {
    this.#revision = new Int32Array(buffer, 0, 1)
    this.#ids = Buffer.from(buffer, revisionBytes)
    this.#count = this.#ids.length / idBytes
  }

  get count(): number {
    return this.#count
  }

  /**
   * Assigns a slot to a subject, or frees it. Called by one thread only; the other threads see the change
   * before any later message.
   */
  assign(slot: number, id: string | undefined): void {
    this.#ids.fill(0, (slot - 1) * idBytes, slot * idBytes)
    if (id !== undefined) this.#ids.write(id, (slot - 1) * idBytes, idBytes, 'latin1')
    Atomics.add(this.#revision, 0, 1)
  }

  /** Returns 0 for a subject without a slot. */
  slotOf(id: string): number {
    // The revision is read before the ids, so a change in between is read the next time.
    const revision = Atomics.load(this.#revision, 0)
    if (revision !== this.#revisionSeen) this.#read()
    this.#revisionSeen = revision
    return this.#slots.get(id) ?? 0
  }

  #read(): void {
    this.#slots.clear()
    for (let slot = 1; slot <= this.#count; slot++) {
      const written = this.#ids.toString('latin1', (slot - 1) * idBytes, slot * idBytes)
      const id = written.replace(/\0+$/, '')
      if (id !== '') this.#slots.set(id, slot)
    }
  }
}

const revisionBytes = Int32Array.BYTES_PER_ELEMENT
/** The length of a UUID. */
const idBytes = 36

/** The standard HTTP statuses, and 499 for clients that disconnected. Others are counted together. */
const statuses = [...Object.keys(http.STATUS_CODES).map(Number), 499].sort((a, b) => a - b)
const statusIndexes: ReadonlyMap<number, number> = new Map(statuses.map((status, i) => [status, i]))

/** In ms, and coarser than for all requests together: each bound is a series for each subject. */
const boundsMs = [1, 5, 10, 50, 100, 500, 1000, 5000, 10_000, 60_000]

export type SubjectLatency = 'proxy' | 'upstream'

const latencyLength = Histogram.lengthFor(boundsMs)
// After the statuses, one number counts all others.
const proxyAt = statuses.length + 1
const upstreamAt = proxyAt + latencyLength
const shedAt = upstreamAt + latencyLength
// The gauges come last.
const openAt = shedAt + 1
const waitingAt = openAt + 1

/** The length of the array that holds one subject's counters. */
export const subjectCountsLength = waitingAt + 1

/** The counters of one slot. */
export class SubjectCounts {
  readonly #numbers: Float64Array
  readonly #statuses: Float64Array
  readonly #latencies: Readonly<Record<SubjectLatency, Histogram>>

  /** @param numbers  `subjectCountsLength` of them, written by one thread only, so no atomics are needed */
  constructor(numbers: Float64Array = new Float64Array(subjectCountsLength)) {
    this.#numbers = numbers
    this.#statuses = numbers.subarray(0, proxyAt)
    this.#latencies = {
      proxy: new Histogram(boundsMs, numbers.subarray(proxyAt, upstreamAt)),
      upstream: new Histogram(boundsMs, numbers.subarray(upstreamAt, shedAt)),
    }
  }

  countResponse(status: number): void {
    const i = statusIndexes.get(status) ?? statuses.length
    this.#statuses[i] = (this.#statuses[i] as number) + 1
  }

  /** Responses by status, without zeros. */
  get responses(): ReadonlyMap<number | 'other', number> {
    const counts = [...this.#statuses].map((count, i) => [statuses[i] ?? ('other' as const), count] as const)
    return new Map(counts.filter(([, count]) => count > 0))
  }

  countShed(): void {
    ;(this.#numbers[shedAt] as number)++
  }

  /** Requests that were beyond the subject's fair share. */
  get shed(): number {
    return this.#numbers[shedAt] as number
  }

  addRequests(open: number, waiting: number): void {
    ;(this.#numbers[openAt] as number) += open
    ;(this.#numbers[waitingAt] as number) += waiting
  }

  /** Open requests, before and after their response headers were sent. */
  get requests(): { readonly waiting: number; readonly responding: number } {
    const waiting = this.#numbers[waitingAt] as number
    // Another thread can read between the two writes of `addRequests`.
    return { waiting, responding: Math.max(0, (this.#numbers[openAt] as number) - waiting) }
  }

  observeLatency(latency: SubjectLatency, ms: number): void {
    this.#latencies[latency].observe(ms)
  }

  /** In ms. */
  latency(latency: SubjectLatency): Histogram {
    return this.#latencies[latency]
  }
}

/** Returns the length of the array that one worker needs, with `count` slots for individual subjects. */
export function subjectCountersLength(count: number): number {
  return (count + 1) * subjectCountsLength
}

export class SubjectCounters {
  readonly #slots: SubjectSlots
  readonly #numbers: Float64Array
  readonly #counts: SubjectCounts[] = []

  /** @param numbers  `subjectCountersLength` of them. Default: memory that only this object reads */
  constructor(
    slots = new SubjectSlots(SubjectSlots.bufferFor(0)),
    numbers: Float64Array = new Float64Array(subjectCountersLength(slots.count)),
  ) {
    this.#slots = slots
    this.#numbers = numbers
  }

  /** Returns the counters of a subject's slot. */
  of(id: string): SubjectCounts {
    const slot = this.#slots.slotOf(id)
    this.#counts[slot] ??= new SubjectCounts(slotCounters(this.#numbers, slot))
    return this.#counts[slot]
  }
}

/** Sets the open requests to zero in the numbers of one or more slots, and returns these numbers. */
export function resetSubjectGauges(numbers: Float64Array): Float64Array {
  for (let at = 0; at < numbers.length; at += subjectCountsLength)
    numbers.fill(0, at + openAt, at + subjectCountsLength)
  return numbers
}

/** Returns the numbers of one slot. */
export function slotCounters(numbers: Float64Array, slot: number): Float64Array {
  return numbers.subarray(slot * subjectCountsLength, (slot + 1) * subjectCountsLength)
}
