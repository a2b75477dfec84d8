// The body of an HTTP/2 request. It can be destroyed without affecting the response.

import { Readable } from 'node:stream'
import { copyBytes } from '../../base/spare-bytes.ts'
import type { BodyWatcher, RequestStream } from '../http/request.ts'
import type { Stream, StreamReader } from '../http2/stream.ts'
import { inlineBodyBytesMax } from './head.ts'

const discarding: StreamReader = { onData() {}, onEnd() {} }

export class Http2Body extends Readable implements RequestStream, StreamReader {
  readonly #stream: Stream
  readonly #onFirstRead: (() => void) | undefined
  /** `taken`: `takeText` has returned the entire body as a string. */
  #state: 'unread' | 'read' | 'taken' | 'discarded' = 'unread'
  #watcher: BodyWatcher | undefined

  /** @param onFirstRead  called once, before the first read */
  constructor(stream: Stream, onFirstRead: (() => void) | undefined) {
    // Data waits in the stream, where it counts against the window.
    super({ highWaterMark: 1 })
    this.#stream = stream
    this.#onFirstRead = onFirstRead
    // `Reply` reports an aborted upload. Without a listener, the error would end the process.
    this.on('error', ignore)
  }

  /** True while the gateway waits for more of the body. */
  get isAwaited(): boolean {
    return this.#state === 'read' && this.#stream.isReaderWaiting
  }

  watch(watcher: BodyWatcher): void {
    this.#watcher = watcher
  }

  takeText(): string | undefined {
    const { isReceived, isClosed, receivedBytes, trailers } = this.#stream
    const isSmall = receivedBytes > 0 && receivedBytes <= inlineBodyBytesMax && trailers.length === 0
    const isUnread = this.#state === 'unread' && this.listenerCount('data') === 0
    if (!isReceived || isClosed || !isSmall || !isUnread || this.#onFirstRead) return undefined
    let text = ''
    this.#state = 'taken'
    this.#readWith({ onData: (data) => (text += data.toString('latin1')), onEnd: ignore })
    return text
  }

  /**
   * Reads and discards the rest of the body, since some clients read the response only after they have sent
   * everything.
   */
  discard(): void {
    if (this.#state === 'taken') return
    this.#state = 'discarded'
    this.#readWith(discarding)
  }

  onStreamClose(): void {
    if (this.#state !== 'taken' && !this.readableEnded) this.destroy(new Error('the client has disconnected'))
  }

  onData(data: Buffer, isBorrowed: boolean): void {
    if (!this.push(isBorrowed ? copyBytes(data) : data) && this.#state === 'read') this.#stream.pause()
  }

  onEnd(): void {
    this.push(null)
  }

  override _read(): void {
    if (this.#state === 'taken') this.push(null)
    else if (this.#state === 'read') this.#stream.resume()
    // A reset has dropped data, so what remains must not be mistaken for the complete body.
    else if (this.#state === 'unread' && !this.#stream.isClosed) {
      this.#state = 'read'
      this.#onFirstRead?.()
      this.#readWith(this)
    }
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.discard()
    done(error)
  }

  #readWith(reader: StreamReader): void {
    this.#stream.reader = this.#watcher ? this.#watched(reader, this.#watcher) : reader
    this.#stream.resume()
  }

  #watched(reader: StreamReader, watcher: BodyWatcher): StreamReader {
    return {
      onData(data, isBorrowed) {
        watcher.onData(data)
        reader.onData(data, isBorrowed)
      },
      onEnd: () => {
        // A reset drops the data that has not been read.
        if (!this.#stream.error) watcher.onEnd()
        reader.onEnd()
      },
    }
  }
}

function ignore(): void {}
