// Sends records to a remote receiver in the background. Appending never blocks and never throws.
import { type BackoffOptions, backoffMs } from '../../../base/backoff.ts'
import type { Timer } from '../../../base/clock.ts'
import { describeError } from '../../../base/errors.ts'
import type { LogFields } from '../../../base/logs/logger.ts'
import { Throttle } from '../../../base/throttle.ts'
import type { NodeHost } from '../../api/node-host.ts'
import { FailureLog } from '../failure-log.ts'
import { SendWindow } from './send-window.ts'
import { TurnMeter } from './turn-meter.ts'

/** Queued text while a receiver is slow or unreachable: about 10,000 records. Further records are dropped. */
const charsKeptByDefault = 16 * 1024 * 1024

/** Pause after a failure. Constant retries would also delay other DNS lookups. */
const pause: BackoffOptions = { initialMs: 100, maxMs: 5000 }

/** Bounds the pause that a receiver requests, so that a wrong header cannot stop the records for days. */
const requestedPauseMsMax = 300_000

/** Interval between log lines about a backlog. */
const logIntervalMs = 10_000

/** Records go one send at a time, and so in order, until they have had to wait for this long. */
const inOrderMs = 1000

/** A backlog of this fraction of the queue's limits ends the order early, so that a burst is not dropped. */
const inOrderFraction = 0.1

/** A send on a new connection takes this many turns of the event loop. */
const turnsPerSend = 3

/** Each send in progress is a connection. A saturated worker that would need more must use batches. */
const sendsMax = 2048

const closeWithinMs = 5000

/**
 * Time in which `close` keeps trying a receiver after its last success, if the queue retries. It is part of
 * `closeWithinMs`.
 */
const retryAtCloseMs = 1000

/**
 * The fraction of a full queue that is dropped at once: removing single records from the beginning would cost
 * too much.
 */
const dropFraction = 0.01

export const droppedMessage = 'log records dropped: receiver does not accept them'

const entryLimitMessage = 'the queue is full: see queue.max_entries, and queue.max_batch_size to send faster'
const byteLimitMessage = 'the queue is full: see queue.max_bytes'

export const lowMemoryMessage = 'the node is low on memory'

/** Transport to one receiver. */
export interface RecordSender<Item = string> {
  /** Log fields that identify the receiver. */
  readonly receiver: LogFields
  /** The most sends in progress at once. Unless it is 1, a saturated worker raises it to keep up. */
  readonly concurrency: number
  readonly recordsPerSend: number
  /** Text per send, including one separator per record. A longer record goes alone. */
  readonly charsAtOnce: number
  /** Text queued while the receiver is slow or unreachable. Default 16 Mi characters. */
  readonly charsKept?: number | undefined
  readonly policy?: QueuePolicy | undefined
  /**
   * Resolves once the records are sent, as far as the protocol can confirm.
   * @throws {NotSent} if no record left this machine; {Rejected} if the receiver rejected them; any other
   *   error if they may have arrived
   */
  send(records: readonly Item[]): Promise<void>
  /** Closes all connections; pending and later sends fail. */
  close(): void
}

/**
 * What users configure for a queue (queue-fields.ts). With it, the oldest records are dropped when the queue
 * is full, and every failed send is repeated, so the receiver may get records twice.
 */
export interface QueuePolicy {
  readonly recordsMax: number
  /** A send waits for this many records, at most `gatherMs`. */
  readonly batch: number
  readonly gatherMs: number
  readonly pause: BackoffOptions
  /** Time after the first failure of a send in which it is repeated; not at all if it is negative. */
  readonly retryMs: number
  /** False if sends overlap only while there is a backlog. */
  readonly isConcurrent?: boolean
}

/** No record left this machine. */
export class NotSent extends Error {
  constructor(cause: unknown) {
    super(describeError(cause), { cause })
    this.name = 'NotSent'
  }
}

/** The receiver rejected the records. */
export class Rejected extends Error {
  override readonly name = 'Rejected'
}

/** The receiver requests a pause. */
export class Throttled extends Rejected {
  readonly pauseMs: number

  constructor(message: string, pauseMs: number) {
    super(message)
    this.pauseMs = Math.min(pauseMs, requestedPauseMsMax)
  }
}

/** The receiver would reject the records again, so even a queue with a policy drops them. */
export class RejectedForGood extends Rejected {}

/** The receiver has kept all records but `count`, so the send must not be repeated. */
export class PartlyRejected extends RejectedForGood {
  readonly count: number

  constructor(message: string, count: number) {
    super(message)
    this.count = count
  }
}

/** A record is a string, or another value whose `length` is its size. */
export class RecordQueue<Item extends { readonly length: number } = string> {
  #sender: RecordSender<Item>
  /** Replaced senders stay open until no send is in progress. */
  readonly #replaced: RecordSender<Item>[] = []
  readonly #host: NodeHost
  readonly #dropped: FailureLog
  readonly #charsKept: number
  readonly #policy: QueuePolicy | undefined
  readonly #waiting: Throttle
  readonly #unregisterBacklog: (() => void) | undefined
  readonly #window = new SendWindow()
  readonly #turns: TurnMeter
  #queued: Item[] = []
  /** Text queued and being sent. */
  #chars = 0
  #sending = 0
  /** After a failure, a single send probes the receiver before the others follow. */
  #isAccepting = false
  #failure: unknown
  /** Consecutive pauses. */
  #pauses = 0
  #pause: Timer | undefined
  /** By the monotonic clock; set while sends fail. */
  #retryUntil: number | undefined
  /** Runs while records wait for a full batch. */
  #gathering: Timer | undefined
  #isGathered = false
  /** By the monotonic clock; set while records wait for another send to end. */
  #inOrderUntil: number | undefined
  #usedAt = 0
  #closing: PromiseWithResolvers<void> | undefined
  #closeBy = 0

  constructor(sender: RecordSender<Item>, host: NodeHost) {
    const { charsKept = charsKeptByDefault, policy } = sender
    this.#charsKept = charsKept
    this.#policy = policy
    this.#sender = sender
    this.#host = host
    this.#turns = new TurnMeter(host.clock)
    this.#dropped = new FailureLog(host, droppedMessage, (dropped) => ({
      ...this.#sender.receiver,
      dropped,
    }))
    this.#waiting = new Throttle(host.clock, logIntervalMs, () => {
      const fields = { ...this.#sender.receiver, waiting: this.#queued.length, error: this.#failure }
      if (this.#queued.length > 0) host.logger.warn('log records queued: receiver failed', fields)
    })
    // A size that the user has set wins over the memory budget.
    const backlog = { size: () => this.#chars, shrinkTo: (chars: number) => this.#shrinkTo(chars) }
    this.#unregisterBacklog =
      policy && sender.charsKept !== undefined ? undefined : host.memory.addBacklog(backlog)
  }

  /** Time since the last append; 0 while records are pending. */
  get idleMs(): number {
    return this.#chars > 0 ? 0 : this.#host.clock.monotonic() - this.#usedAt
  }

  /** The size of the records that are waiting or being sent. */
  get chars(): number {
    return this.#chars
  }

  get waiting(): number {
    return this.#queued.length
  }

  /** True if a record of this length would cause no drop. */
  hasCapacity(length: number): boolean {
    return this.waiting < (this.#policy?.recordsMax ?? Infinity) && this.#chars + length <= this.#charsKept
  }

  /** Never throws. Records appended together are sent together if they fit. */
  append(...records: readonly Item[]): void {
    this.#usedAt = this.#host.clock.monotonic()
    for (const record of records) this.#enqueue(record)
    this.#dispatch()
    const { concurrency, recordsPerSend } = this.#sender
    const hasBacklog = concurrency > 1 && this.waiting >= recordsPerSend
    if (hasBacklog || this.#isSaturated) this.#turns.count(records.length)
  }

  /** Sends waiting and later records with `sender`, whose policy must be the same. It needs no pause. */
  replaceSender(sender: RecordSender<Item>): void {
    this.#replaced.push(this.#sender)
    this.#sender = sender
    this.#pause?.cancel()
    this.#pause = undefined
    this.#endRetries()
    this.#dispatch()
  }

  /** Flushes the queue for up to `closeWithinMs`, then closes the transport. */
  async close(): Promise<void> {
    const { clock } = this.#host
    this.#closing ??= Promise.withResolvers()
    this.#pause?.cancel()
    this.#pause = undefined
    this.#closeBy = clock.monotonic() + closeWithinMs
    this.#endRetries()
    const late = clock.after(closeWithinMs, () => {
      this.#closeReplaced()
      this.#sender.close()
    })
    this.#dispatch()
    await this.#closing.promise
    late.cancel()
    this.#unregisterBacklog?.()
    this.#sender.close()
    this.#dropped.log()
  }

  #closeReplaced(): void {
    while (this.#replaced.length > 0) this.#replaced.pop()?.close()
  }

  #enqueue(record: Item): void {
    if (this.#policy) this.#dropOldestToFit(record, this.#policy)
    if (this.#closing || this.#chars + record.length > this.#charsKept) {
      this.#host.pluginCounters.add('recordsDropped')
      this.#dropped.add(1, this.#policy && !this.#closing ? byteLimitMessage : undefined)
      return
    }
    this.#queued.push(record)
    this.#chars += record.length
    this.#host.pluginCounters.add('recordsQueued')
  }

  #dropOldestToFit({ length }: Item, { recordsMax }: QueuePolicy): void {
    while (this.#queued.length > 0) {
      const isAtRecordLimit = this.#queued.length >= recordsMax
      if (!isAtRecordLimit && this.#chars + length <= this.#charsKept) return
      const oldest = this.#queued.splice(0, Math.ceil(this.#queued.length * dropFraction))
      this.#drop(oldest, isAtRecordLimit ? entryLimitMessage : byteLimitMessage)
    }
  }

  #shrinkTo(charsMax: number): void {
    let count = 0
    for (let chars = this.#chars; chars > charsMax && count < this.#queued.length; count++)
      chars -= (this.#queued[count] as Item).length
    if (count > 0) this.#drop(this.#queued.splice(0, count), lowMemoryMessage)
  }

  #dispatch(): void {
    if (this.#sending === 0) this.#closeReplaced()
    const concurrency = this.#isAccepting ? this.#concurrency() : 1
    while (!this.#pause && this.#sending < concurrency && this.#isBatchDue()) void this.#send(this.#take())
    if (this.#sending === 0 && this.#queued.length === 0) this.#closing?.resolve()
  }

  #concurrency(): number {
    const policy = this.#policy
    if (!policy || policy.isConcurrent || this.#sender.concurrency === 1) return this.#concurrencyMax
    if (!this.#isSaturated && this.#keepsOrder(policy)) this.#window.reset()
    return this.#window.size
  }

  get #concurrencyMax(): number {
    const { concurrency, recordsPerSend } = this.#sender
    const needed = Math.ceil((turnsPerSend * this.#turns.records) / recordsPerSend)
    return Math.max(concurrency, Math.min(needed, sendsMax))
  }

  get #isSaturated(): boolean {
    return this.#concurrencyMax > this.#sender.concurrency
  }

  #keepsOrder(policy: QueuePolicy): boolean {
    if (this.waiting < policy.batch) {
      this.#inOrderUntil = undefined
      return true
    }
    const now = this.#host.clock.monotonic()
    const fill = Math.max(this.waiting / policy.recordsMax, this.#chars / this.#charsKept)
    this.#inOrderUntil = fill > inOrderFraction ? now : (this.#inOrderUntil ?? now + inOrderMs)
    return now < this.#inOrderUntil
  }

  #isBatchDue(): boolean {
    if (this.#queued.length === 0) return false
    if (!this.#policy || this.#closing || this.#isGathered) return true
    const { batch, gatherMs } = this.#policy
    if (this.#queued.length >= batch) return true
    this.#gathering ??= this.#host.clock.after(gatherMs, () => {
      this.#isGathered = true
      this.#dispatch()
    })
    return false
  }

  /** Takes at least one record. */
  #take(): Item[] {
    this.#gathering?.cancel()
    this.#gathering = undefined
    this.#isGathered = false
    const { recordsPerSend, charsAtOnce } = this.#sender
    let [count, chars] = [1, this.#queued[0]?.length ?? 0]
    while (count < recordsPerSend && count < this.#queued.length) {
      chars += 1 + (this.#queued[count] as Item).length
      if (chars > charsAtOnce) break
      count++
    }
    return this.#queued.splice(0, count)
  }

  async #send(records: Item[]): Promise<void> {
    const { clock } = this.#host
    const [isAlone, startedAt] = [this.#sending++ === 0, clock.monotonic()]
    try {
      await this.#sender.send(records)
      this.#window.onSuccess(clock.monotonic() - startedAt, isAlone, this.#concurrencyMax, this.#isSaturated)
      this.#onSuccess()
      this.#release(records)
    } catch (error) {
      if (error instanceof (this.#policy ? RejectedForGood : Rejected)) {
        // The receiver works, so the next records need no pause.
        this.#onSuccess()
        this.#drop(records, error)
      } else this.#onFailure(records, error)
    }
    this.#sending--
    this.#dispatch()
  }

  #onSuccess(): void {
    this.#isAccepting = true
    this.#endRetries()
  }

  #endRetries(): void {
    this.#pauses = 0
    const closingUntil = Math.min(this.#host.clock.monotonic() + retryAtCloseMs, this.#closeBy)
    this.#retryUntil = this.#closing ? closingUntil : undefined
  }

  #onFailure(records: Item[], error: unknown): void {
    // A single failure between successes needs no pause.
    const isFailing = this.#policy || error instanceof NotSent || !this.#isAccepting
    this.#isAccepting = false
    this.#window.reset()
    this.#failure = error
    if (this.#canRetry(error)) {
      this.#queued = [...records, ...this.#queued]
      this.#isGathered = true
    } else {
      this.#drop(this.#closing ? [...records, ...this.#queued.splice(0)] : records, error)
      if (this.#policy) this.#endRetries()
    }
    if (isFailing) this.#startPause(error instanceof Throttled ? error.pauseMs : 0)
  }

  /** Without a policy, records that may have arrived are not sent again, since metrics would count twice. */
  #canRetry(error: unknown): boolean {
    if (!this.#policy) return error instanceof NotSent && !this.#closing
    const now = this.#host.clock.monotonic()
    this.#retryUntil ??= now + this.#policy.retryMs
    return now < this.#retryUntil
  }

  #startPause(requestedMs: number): void {
    this.#waiting.call()
    if (this.#pause || (this.#closing && this.#queued.length === 0)) return
    const { clock, random } = this.#host
    const ms = Math.max(requestedMs, backoffMs(this.#pauses++, this.#policy?.pause ?? pause, random))
    const leftMs = this.#closing ? (this.#retryUntil as number) - clock.monotonic() : ms
    this.#pause = clock.after(Math.min(ms, leftMs), () => {
      this.#pause = undefined
      this.#dispatch()
    })
  }

  #drop(records: readonly Item[], error: unknown): void {
    this.#release(records)
    const count = error instanceof PartlyRejected ? Math.min(error.count, records.length) : records.length
    this.#host.pluginCounters.add('recordsDropped', count)
    this.#dropped.add(count, error)
  }

  #release(records: readonly Item[]): void {
    for (const { length } of records) this.#chars -= length
    this.#host.pluginCounters.add('recordsQueued', -records.length)
  }
}
