// A request body with a Content-Length, in the fast lane.

import { Readable } from 'node:stream'
import { bufferedChunks } from '../../base/node-internals/unread-body.ts'
import { copyBytes } from '../../base/spare-bytes.ts'
import type { BodyWatcher, RequestStream } from '../http/request.ts'
import { latin1, textMax } from './head.ts'

export class FixedLengthBody extends Readable implements RequestStream {
  readonly #bytes: number
  #bytesLeft: number
  /** The whole body, if it came at once, before it was read. */
  #text: string | undefined
  /** True once the stream was read: it waits for bytes to be pushed then. */
  #isRead = false
  #watcher: BodyWatcher | undefined
  readonly #onWanted: () => void

  /**
   * @param bytes   length of the body, at least 1
   * @param onWanted  called when there is room for more
   */
  constructor(bytes: number, onWanted: () => void) {
    super()
    this.#bytes = bytes
    this.#bytesLeft = bytes
    this.#onWanted = onWanted
    // `Reply` reports an aborted upload. Without a listener, the error would end the process.
    this.on('error', () => {})
  }

  /** True once the client has sent the whole body. */
  get isComplete(): boolean {
    return this.#bytesLeft === 0
  }

  get hasRoom(): boolean {
    return this.destroyed || this.readableLength < this.readableHighWaterMark
  }

  /** True if the stream flows without a reader, as after an early response. Its bytes then need no copy. */
  get #isDropped(): boolean {
    return this.readableFlowing === true && this.listenerCount('data') === 0
  }

  /**
   * Reads the body's part of `chunk`, and returns the index of its end.
   * @param isLent  true if `chunk` is a buffer that will be overwritten
   */
  feed(chunk: Buffer, from: number, isLent: boolean): number {
    const end = Math.min(chunk.length, from + this.#bytesLeft)
    this.#bytesLeft -= end - from
    if (this.destroyed) return end
    const own = chunk.subarray(from, end)
    this.#watcher?.onData(own)
    if (this.isComplete) this.#watcher?.onEnd()
    // A text goes upstream in one piece with the head, passes no stream, and takes no memory outside the
    // heap.
    if (!this.#isRead && own.length === this.#bytes && own.length <= textMax) {
      this.#text = latin1(own)
      return end
    }
    if (end > from && !this.#isDropped) this.push(isLent ? copyBytes(own) : own)
    if (this.#bytesLeft === 0) this.push(null)
    return end
  }

  watch(watcher: BodyWatcher): void {
    this.#watcher = watcher
    const withHead = this.#text === undefined ? bufferedChunks(this) : [Buffer.from(this.#text, 'latin1')]
    for (const chunk of withHead) watcher.onData(chunk)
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
      this.#onWanted()
      return
    }
    if (this.#text !== undefined) this.push(this.#text, 'latin1')
    this.push(null)
  }
}
