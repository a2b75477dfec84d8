// Reads a request body ahead to learn its length: many servers expect one, and HTTP/1.0 has no chunks (RFC
// 9112, 6.1). If other requests use up the body budget, this request waits or is refused. It is never sent in
// chunks for that reason.
import type { Clock, Timer } from '../../base/clock.ts'
import type { BodyBudgetSpent } from '../../plugins/api/body-hold.ts'
import { DiskCrowded } from '../http/body-disk.ts'
import type { BodyStore, Intake } from '../http/body-store.ts'
import type { BodySink, RequestBody } from './request-body.ts'

export interface UnsizedBodyOptions {
  readonly clock: Clock
  /** The setting `proxy.held_body_max`. */
  readonly heldBytesMax: number
  /** Given for a body that is meant to stream. It is read for at most this time, and up to `heldBytesMax`. */
  readonly ms: number | undefined
  /**
   * Called with the rest of the body paused.
   * @param excess  says why the body is too large to be held, if it is
   */
  onDone(excess: Error | undefined): void
  /** Called in place of `onDone`. */
  onNoRoom(error: BodyBudgetSpent): void
}

export class UnsizedBody implements BodySink, Intake {
  readonly canStream = false
  readonly declaredBytes = 0
  readonly #body: RequestBody
  readonly #options: UnsizedBodyOptions
  readonly #store: BodyStore
  #timer: Timer | undefined
  /** The time runs only while the body is read, since a wait for room depends on other traffic. */
  #leftMs: number | undefined
  #resumedAt = 0
  #isStopped = false

  constructor(body: RequestBody, options: UnsizedBodyOptions) {
    this.#body = body
    this.#options = options
    this.#leftMs = options.ms
    this.#store = body.readAhead(this)
  }

  start(): void {
    // An earlier attempt may have read the body.
    if (this.#body.isEnded || this.#excess) this.#finish(this.#excess)
    else this.resume()
  }

  get memoryBytesMax(): number {
    return this.#store.hold.hasDisk ? this.#options.heldBytesMax : this.#bytesMax
  }

  get #bytesMax(): number {
    const { heldBytesMax, ms } = this.#options
    return ms === undefined ? Math.max(heldBytesMax, this.#store.hold.uploadBytesMax) : heldBytesMax
  }

  get #excess(): Error | undefined {
    const { bytes } = this.#body
    if (bytes <= this.#options.heldBytesMax || bytes <= this.#bytesMax) return undefined
    return new RangeError(`the body has more than ${this.#bytesMax} bytes (proxy.body_disk_budget)`)
  }

  onBodyData(): void {
    const excess = this.#excess
    if (excess) this.#finish(excess)
    else if (!this.#isStopped) this.#store.findRoom(this)
  }

  onBodyEnd(): void {
    this.#finish(undefined)
  }

  onNoRoom(error: BodyBudgetSpent): void {
    const isTooLargeAlone = this.#body.bytes > this.memoryBytesMax && !(error.cause instanceof DiskCrowded)
    if (isTooLargeAlone) this.#finish(error.cause as Error)
    else if (this.stop()) this.#options.onNoRoom(error)
  }

  pause(): void {
    this.#body.pause()
    if (!this.#timer || this.#leftMs === undefined) return
    this.#timer.cancel()
    this.#timer = undefined
    this.#leftMs = Math.max(0, this.#leftMs - (this.#options.clock.monotonic() - this.#resumedAt))
  }

  resume(): void {
    const { clock } = this.#options
    this.#body.resume()
    if (this.#timer || this.#leftMs === undefined) return
    this.#resumedAt = clock.monotonic()
    this.#timer = clock.after(this.#leftMs, () => this.onBodyEnd())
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
    this.#store.count()
    this.pause()
    this.#options.onDone(excess)
  }
}
