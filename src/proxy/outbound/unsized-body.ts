// Reads a request body ahead to learn its length, up to a limit: the upstream may speak HTTP/1.0, which has
// no chunks (RFC 9112, 6.1).
import type { Clock, Timer } from '../../base/clock.ts'
import type { BodySink, RequestBody } from './request-body.ts'

export interface UnsizedBodyOptions {
  readonly clock: Clock
  readonly bytesMax: number
  /** Maximum time to read. Infinity: until the body ends or exceeds `bytesMax`. */
  readonly ms: number
  /**
   * With this callback, the body waits for room in the worker's budget, and fails without it. Otherwise it is
   * done without room.
   */
  readonly onNoRoom?: ((error: unknown) => void) | undefined
}

export class UnsizedBody implements BodySink {
  readonly #body: RequestBody
  readonly #bytesMax: number
  readonly #timer: Timer | undefined
  readonly #onNoRoom: UnsizedBodyOptions['onNoRoom']
  #onDone: (() => void) | undefined

  /** @param onDone  called once, with the rest of the body paused, unless `cancel` is called before */
  constructor(body: RequestBody, { clock, bytesMax, ms, onNoRoom }: UnsizedBodyOptions, onDone: () => void) {
    this.#body = body
    this.#bytesMax = bytesMax
    this.#onNoRoom = onNoRoom
    this.#onDone = onDone
    if (Number.isFinite(ms)) this.#timer = clock.after(ms, () => this.onBodyEnd())
    body.isNeeded = onNoRoom !== undefined
    body.resume()
    // A body that was read before is done at once, and pauses.
    body.sendTo(this, Number.POSITIVE_INFINITY)
  }

  onBodyData(): void {
    if (this.#body.bytes > this.#bytesMax) this.onBodyEnd()
    else if (!this.#body.hasRoom && this.#onDone) this.#onLackOfRoom()
  }

  #onLackOfRoom(): void {
    if (!this.#onNoRoom) {
      this.onBodyEnd()
      return
    }
    const room = this.#body.needRoom()
    if (!room) return
    this.#body.pause()
    room.then(
      () => this.#onDone && this.#body.resume(),
      (error) => this.#onDone && this.#onNoRoom?.(error),
    )
  }

  onBodyEnd(): void {
    const onDone = this.#onDone
    this.cancel()
    if (!onDone) return
    this.#body.pause()
    onDone()
  }

  cancel(): void {
    this.#timer?.cancel()
    this.#onDone = undefined
  }
}
