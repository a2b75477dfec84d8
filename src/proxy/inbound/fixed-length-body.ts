// A request body with a Content-Length, on the fast path that bypasses node:http.

import { Readable } from 'node:stream'
import { bufferedChunks } from '../../base/node-internals/unread-body.ts'
import { copyBytes } from '../../base/spare-bytes.ts'
import type { BodyWatcher, RequestStream } from '../http/request.ts'
import { inlineBodyBytesMax, latin1 } from './head.ts'

export class FixedLengthBody extends Readable implements RequestStream {
  readonly #bytes: number
  #bytesLeft: number
  /** The complete body as a latin1 string, if it arrived in one chunk before the stream was read. */
  #text: string | undefined
  /** True once `_read` was called. From then on, the stream expects data to be pushed. */
  #isRead = false
  #watcher: BodyWatcher | undefined
  readonly #onDemand: () => void

  /**
   * @param bytes   length of the body, at least 1
   * @param onDemand  called when the stream can buffer more data
   */
  constructor(bytes: number, onDemand: () => void) {
    super()
    this.#bytes = bytes
    this.#bytesLeft = bytes
    this.#onDemand = onDemand
    // `Reply` reports an aborted upload. Without a listener, the error would end the process.
    this.on('error', () => {})
  }

  /** True once the client has sent the entire body. */
  get isComplete(): boolean {
    return this.#bytesLeft === 0
  }

  get hasCapacity(): boolean {
    return this.destroyed || this.readableLength < this.readableHighWaterMark
  }

  /** True if the stream flows without a reader, as after an early response. Its bytes then need no copy. */
  get #isDropped(): boolean {
    return this.readableFlowing === true && this.listenerCount('data') === 0
  }

  /**
   * Reads the body's part of `chunk`, and returns the index of its end.
   * @param isBorrowed  true if `chunk` is a buffer that will be overwritten
   */
  feed(chunk: Buffer, from: number, isBorrowed: boolean): number {
    const end = Math.min(chunk.length, from + this.#bytesLeft)
    this.#bytesLeft -= end - from
    if (this.destroyed) return end
    const bodyPart = chunk.subarray(from, end)
    this.#watcher?.onData(bodyPart)
    if (this.isComplete) this.#watcher?.onEnd()
    // A small body is kept as a string: it is sent upstream in one write with the head, bypasses the stream,
    // and uses no off-heap memory.
    if (!this.#isRead && bodyPart.length === this.#bytes && bodyPart.length <= inlineBodyBytesMax) {
      this.#text = latin1(bodyPart)
      return end
    }
    if (end > from && !this.#isDropped) this.push(isBorrowed ? copyBytes(bodyPart) : bodyPart)
    if (this.#bytesLeft === 0) this.push(null)
    return end
  }

  watch(watcher: BodyWatcher): void {
    this.#watcher = watcher
    const receivedChunks =
      this.#text === undefined ? bufferedChunks(this) : [Buffer.from(this.#text, 'latin1')]
    for (const chunk of receivedChunks) watcher.onData(chunk)
    if (this.isComplete) watcher.onEnd()
  }

  takeText(): string | undefined {
    if (this.listenerCount('data') > 0) return undefined
    const text = this.#text
    this.#text = undefined
    return text
  }

  override _read(): void {
    if (this.#bytesLeft > 0) {
      this.#isRead = true
      this.#onDemand()
      return
    }
    if (this.#text !== undefined) this.push(this.#text, 'latin1')
    this.push(null)
  }
}
