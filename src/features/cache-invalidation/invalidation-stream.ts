// Sends proxy-cache invalidations in sequence, and waits for every receiver that is not lagging.
//
// All receivers share one bounded log. A receiver that falls behind the start of the log gets a message with
// a gap.
import type { Clock, Timer } from '../../base/clock.ts'
import { yieldToEventLoop } from '../../base/event-loop.ts'

export interface Batch {
  /** The number of invalidations in the stream before these. */
  readonly from: number
  /** See `SharedCache.hashOf`. */
  readonly hashes: number[]
  /** True if the log no longer has everything that this receiver lacks. */
  readonly hasGap: boolean
}

/** Resolves when the receiver has applied the batch. It must reject after `limitMs`. */
export type Send = (batch: Batch, limitMs: number) => Promise<unknown>

interface Receiver {
  send: Send
  /** The next batch begins here. */
  sent: number
  inFlight: number
  /**
   * True after a wait has timed out or a resend has failed, until the next call that succeeds. Writes do not
   * wait for a receiver that is behind.
   */
  isBehind: boolean
  /** True from a failed call until the next one that succeeds. */
  isResending?: boolean
  /** True if it must get a message even without new invalidations. */
  isDue: boolean
  isConnected: boolean
  retry?: Timer | undefined
}

interface Wait {
  readonly end: number
  readonly pending: Set<Receiver>
  isComplete: boolean
  readonly finish: () => void
}

/** A message of this many invalidations takes 45 kB, so it holds up no other message for long. */
export const logMax = 4096
/**
 * Concurrent calls per receiver. With only one, a write would wait for up to two round trips. The mesh allows
 * 64 calls for all purposes.
 */
const inFlightMax = 4
const retryMs = 250
/** The timeout of each call, and the longest wait. */
const limitMsMax = 1000

export class InvalidationStream {
  readonly #clock: Clock
  readonly #lacksReceiver: () => boolean
  readonly #receivers = new Map<unknown, Receiver>()
  readonly #waits = new Set<Wait>()
  readonly #log: number[] = []
  /** The number of invalidations before the first one in the log. */
  #start = 0
  /** The end of the stream without the invalidations that wait for the next batch. */
  #batched = 0
  #nextBatch: Promise<boolean> | undefined
  /** The shortest timeout of the callers that wait for the next batch. */
  #nextLimitMs = limitMsMax

  /** @param lacksReceiver  returns true if a node that needs the invalidations is not connected */
  constructor(clock: Clock, lacksReceiver = () => false) {
    this.#clock = clock
    this.#lacksReceiver = lacksReceiver
  }

  /**
   * Adds a receiver, or replaces its connection. It is sent the stream's current position, so that it can
   * detect a gap.
   */
  connect(key: unknown, send: Send): void {
    const added = { send, sent: this.#batched, inFlight: 0, isBehind: false, isDue: false, isConnected: true }
    const receiver = this.#receivers.get(key) ?? added
    receiver.send = send
    receiver.isDue = this.#end > 0
    this.#receivers.set(key, receiver)
    if (!this.#nextBatch) this.#sendTo(receiver)
  }

  disconnect(key: unknown): void {
    const receiver = this.#receivers.get(key)
    if (!receiver) return
    this.#receivers.delete(key)
    receiver.isConnected = false
    receiver.retry?.cancel()
    this.#giveUp(receiver)
  }

  stop(): void {
    for (const key of this.#receivers.keys()) this.disconnect(key)
  }

  /** Resolves once each receiver that keeps up has the hashes: with false if a node has not confirmed. */
  append(hashes: readonly number[], limitMs = limitMsMax): Promise<boolean> {
    this.#log.push(...hashes)
    this.#nextLimitMs = Math.min(this.#nextLimitMs, limitMs)
    this.#nextBatch ??= yieldToEventLoop().then(() => this.#sendBatch())
    return this.#nextBatch
  }

  /** Makes all receivers see a gap with the next batch. */
  skip(): void {
    this.#start += this.#log.splice(0).length + 1
  }

  get #end(): number {
    return this.#start + this.#log.length
  }

  #sendBatch(): Promise<boolean> | boolean {
    const limitMs = this.#nextLimitMs
    this.#nextBatch = undefined
    this.#nextLimitMs = limitMsMax
    this.#batched = this.#end
    this.#start += this.#log.splice(0, this.#log.length - logMax).length
    for (const receiver of this.#receivers.values()) this.#sendTo(receiver)
    return this.#wait(limitMs)
  }

  #wait(limitMs: number): Promise<boolean> | boolean {
    const pending = new Set(this.#receivers.values().filter(({ isBehind }) => !isBehind))
    const isComplete = pending.size === this.#receivers.size && !this.#lacksReceiver()
    if (pending.size === 0) return isComplete
    return new Promise((resolve) => {
      const finish = () => {
        timer.cancel()
        this.#waits.delete(wait)
        resolve(wait.isComplete)
      }
      const wait = { end: this.#end, pending, isComplete, finish }
      const giveUp = () => {
        for (const receiver of pending) this.#giveUp(receiver)
      }
      // A pause of this process uses up only the first half. Otherwise it would give up on healthy receivers.
      let timer = this.#clock.after(limitMs / 2, () => {
        timer = this.#clock.after(limitMs / 2, giveUp)
      })
      this.#waits.add(wait)
    })
  }

  #sendTo(receiver: Receiver): void {
    const { sent, inFlight, isBehind, isResending, isDue, isConnected, retry } = receiver
    const end = this.#end
    if (!isConnected || retry || inFlight >= (isBehind ? 1 : inFlightMax) || (sent === end && !isDue)) return
    const from = Math.max(sent, this.#start)
    receiver.sent = end
    receiver.isDue = false
    receiver.inFlight++
    void receiver
      .send({ from, hashes: this.#log.slice(from - this.#start), hasGap: from > sent }, limitMsMax)
      .then(
        () => this.#onAcknowledged(receiver, sent, end),
        () => this.#onFailed(receiver, sent, isResending),
      )
      .then(() => {
        receiver.inFlight--
        // A wait must exist before its batch can be acknowledged.
        if (!this.#nextBatch) this.#sendTo(receiver)
      })
  }

  /** An earlier call may still fail, or be waiting for the next hop, so its waits continue. */
  #onAcknowledged(receiver: Receiver, from: number, end: number): void {
    receiver.isResending = false
    if (!receiver.retry) receiver.isBehind = false
    for (const wait of this.#waits) {
      const isInBatch = from < wait.end && wait.end <= end
      if (isInBatch && wait.pending.delete(receiver) && wait.pending.size === 0) wait.finish()
    }
  }

  /**
   * The batch may have arrived, but applying it twice does no harm. The first resend does not wait, since a
   * call also fails when a healthy connection is replaced.
   */
  #onFailed(receiver: Receiver, from: number, wasResend = false): void {
    if (!receiver.isConnected) return
    receiver.sent = Math.min(receiver.sent, from)
    receiver.isDue = true
    receiver.isResending = true
    if (!wasResend) return
    receiver.retry ??= this.#clock.after(retryMs, () => {
      receiver.retry = undefined
      if (!this.#nextBatch) this.#sendTo(receiver)
    })
    this.#giveUp(receiver)
  }

  #giveUp(receiver: Receiver): void {
    receiver.isBehind = true
    for (const wait of this.#waits) {
      if (!wait.pending.delete(receiver)) continue
      wait.isComplete = false
      if (wait.pending.size === 0) wait.finish()
    }
  }
}
