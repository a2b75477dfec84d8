// Splits the bytes from a plugin server connection into frames, and returns them one at a time.
import type { Protocol } from './wire.ts'

/** A frame can hold an entire body. */
const frameBytesMax = 64 * 2 ** 20
/** A server sends two frames at most before it waits for a reply. */
const unreadFramesMax = 8

const noBytes = Buffer.alloc(0)

export class FrameReader {
  readonly #measure: Protocol['measure']
  readonly #frames: Buffer[] = []
  /** Begins with the `#heldBytes` of an incomplete frame. */
  #buffer = noBytes
  #heldBytes = 0
  #waiting: PromiseWithResolvers<Buffer> | undefined
  #closeError: Error | undefined

  constructor(measure: Protocol['measure']) {
    this.#measure = measure
  }

  get isEmpty(): boolean {
    return this.#heldBytes === 0 && this.#frames.length === 0
  }

  /**
   * Copies `chunk`.
   * @throws {RangeError} if a frame is too large, or too many frames are unread
   */
  receive(chunk: Buffer): void {
    this.#append(chunk)
    while (this.#heldBytes > 0) {
      const length = this.#measure(this.#buffer.subarray(0, this.#heldBytes))
      if (length > frameBytesMax) throw new RangeError(`a frame has more than ${frameBytesMax} bytes`)
      if (length > this.#heldBytes) return
      this.#deliver(this.#buffer.subarray(0, length))
      this.#heldBytes -= length
      this.#buffer = this.#heldBytes > 0 ? this.#buffer.subarray(length) : noBytes
    }
  }

  end(error: Error): void {
    this.#closeError = error
    this.#waiting?.reject(error)
  }

  read(): Buffer | Promise<Buffer> {
    const frame = this.#frames.shift()
    if (frame) return frame
    if (this.#closeError) return Promise.reject(this.#closeError)
    this.#waiting = Promise.withResolvers()
    return this.#waiting.promise
  }

  #append(chunk: Buffer): void {
    if (this.#heldBytes + chunk.length > this.#buffer.length) {
      const larger = Buffer.allocUnsafe(2 * this.#heldBytes + chunk.length)
      this.#buffer.copy(larger, 0, 0, this.#heldBytes)
      this.#buffer = larger
    }
    this.#buffer.set(chunk, this.#heldBytes)
    this.#heldBytes += chunk.length
  }

  #deliver(frame: Buffer): void {
    if (this.#frames.length === unreadFramesMax)
      throw new RangeError('the server sent frames that were not requested')
    if (this.#waiting) this.#waiting.resolve(frame)
    else this.#frames.push(frame)
    this.#waiting = undefined
  }
}
