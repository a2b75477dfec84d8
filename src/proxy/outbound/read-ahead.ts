// Buffers a request's body before it is sent upstream. That way a service does not wait for a slow client,
// and it gets a Content-Length: many servers expect one, and HTTP/1.0 has no chunked encoding (RFC 9112,
// 6.1).
//
// If other requests have used up the buffer budget, the rest of a body with a Content-Length is streamed. A
// body without one waits or is rejected, and is never sent chunked for that reason.
import type { Clock, Timer } from '../../base/clock.ts'
import type { BodyBudgetSpent } from '../../plugins/api/body-hold.ts'
import { DiskCrowded } from '../http/body-disk.ts'
import type { BodyStore, Intake } from '../http/body-store.ts'
import type { BodySink, RequestBody } from './request-body.ts'

export interface ReadAheadLimits {
  readonly clock: Clock
  /** The maximum size of a body that is buffered in memory: the setting `proxy.held_body_max`. */
  readonly heldBytesMax: number
  /**
   * A body with a length is read until its client pauses for this time. A body without one is read for this
   * time in total, and then only up to `heldBytesMax`. Infinity reads to the end.
   */
  readonly ms: number
}

export interface ReadAheadObserver {
  /**
   * Called with the rest of the body paused.
   * @param excess  set if a body without a length is too large to be buffered, with the reason
   */
  onDone(excess: Error | undefined): void
  /** Called instead of `onDone` if the buffer budget is exhausted. */
  onNoCapacity(error: BodyBudgetSpent): void
}

export class ReadAhead implements BodySink, Intake {
  readonly declaredBytes: number
  readonly canStream: boolean
  readonly #body: RequestBody
  readonly #limits: ReadAheadLimits
  readonly #observer: ReadAheadObserver
  readonly #store: BodyStore
  #timer: Timer | undefined
  /**
   * The remaining time. It only runs while the body is being read, since a wait for buffer space depends on
   * other traffic.
   */
  #leftMs: number
  #endsAt = 0
  #isStopped = false

  constructor(body: RequestBody, limits: ReadAheadLimits, observer: ReadAheadObserver) {
    this.declaredBytes = body.declaredBytes ?? 0
    this.canStream = body.declaredBytes !== undefined
    this.#body = body
    this.#limits = limits
    this.#observer = observer
    this.#leftMs = limits.ms
    this.#store = body.readAhead(this)
  }

  start(): void {
    // An earlier attempt may have read the body.
    if (this.#body.isEnded || this.#excess) this.#finish(this.#excess)
    else if (!this.#isStopped) this.resume()
  }

  get ownsChunks(): boolean {
    return this.#body.ownsChunks
  }

  get memoryBytesMax(): number {
    return this.#store.hold.hasDisk ? this.#limits.heldBytesMax : this.#bytesMax
  }

  get #bytesMax(): number {
    const { heldBytesMax, ms } = this.#limits
    if (Number.isFinite(ms) && !this.canStream) return heldBytesMax
    return Math.max(heldBytesMax, this.#store.hold.uploadBytesMax)
  }

  get #excess(): Error | undefined {
    const { bytes } = this.#body
    if (this.canStream || bytes <= this.#limits.heldBytesMax || bytes <= this.#bytesMax) return undefined
    return new RangeError(`the body has more than ${this.#bytesMax} bytes (proxy.body_disk_budget)`)
  }

  onBodyData(): void {
    if (this.canStream) this.#endsAt = this.#limits.clock.monotonic() + this.#limits.ms
    const excess = this.#excess
    if (excess) this.#finish(excess)
    else if (!this.#isStopped && this.#body.bytes !== this.declaredBytes) this.#store.findSpace(this)
  }

  onBodyEnd(): void {
    this.#finish(undefined)
  }

  onNoCapacity(error: BodyBudgetSpent): void {
    const exceedsOwnLimit = this.#body.bytes > this.memoryBytesMax && !(error.cause instanceof DiskCrowded)
    if (this.canStream) this.#finish(undefined)
    else if (exceedsOwnLimit) this.#finish(error.cause as Error)
    else if (this.stop()) this.#observer.onNoCapacity(error)
  }

  pause(): void {
    this.#body.pause()
    if (!this.#timer) return
    this.#timer.cancel()
    this.#timer = undefined
    this.#leftMs = Math.max(0, this.#endsAt - this.#limits.clock.monotonic())
  }

  resume(): void {
    this.#body.resume()
    if (this.#timer || !Number.isFinite(this.#leftMs)) return
    this.#endsAt = this.#limits.clock.monotonic() + this.#leftMs
    this.#checkTimeAfter(this.#leftMs)
  }

  /** Chunks only move `#endsAt`, which costs less than a new timer for each. */
  #checkTimeAfter(ms: number): void {
    const { clock } = this.#limits
    this.#timer = clock.after(ms, () => {
      const leftMs = this.#endsAt - clock.monotonic()
      if (leftMs > 0) this.#checkTimeAfter(leftMs)
      else this.#finish(undefined)
    })
  }

  /** No callback follows. Returns true for the first call only. */
  stop(): boolean {
    if (this.#isStopped) return false
    this.#isStopped = true
    this.#timer?.cancel()
    this.#store.stopIntake()
    return true
  }

  #finish(excess: Error | undefined): void {
    if (!this.stop()) return
    this.#body.endReadAhead()
    this.#observer.onDone(excess)
  }
}
