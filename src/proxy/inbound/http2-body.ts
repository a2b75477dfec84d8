// An HTTP/2 request body. A stream of node:http2 is readable and writable at once; this is its readable side alone,
// which can be destroyed without the reply.

import type { ServerHttp2Stream } from 'node:http2'
import { Readable } from 'node:stream'

export class Http2Body extends Readable {
  readonly #stream: ServerHttp2Stream
  readonly #onFirstRead: () => void
  #isBegun = false
  #bytes = 0
  #trailers: readonly string[] = []

  /** @param onFirstRead  called once, before the first read */
  constructor(stream: ServerHttp2Stream, onFirstRead: () => void) {
    super()
    this.#stream = stream
    this.#onFirstRead = onFirstRead
    // `Reply` reports an aborted upload. Without a listener, the error would end the process.
    this.on('error', () => {})
    stream.on('aborted', this.#onAbort)
    stream.on('close', this.#onAbort)
    stream.on('trailers', (_headers, _flags, ...[raw]: [raw?: readonly string[]]) => {
      this.#trailers = raw ?? []
    })
  }

  /** Names and values in turn, once the body has ended. */
  get trailers(): readonly string[] {
    return this.#trailers
  }

  /** Bytes received. */
  get bytes(): number {
    return this.#bytes
  }

  /** True while the gateway waits for more of the body. */
  get isAwaited(): boolean {
    return this.#isBegun && !this.#stream.readableEnded && !this.#stream.isPaused()
  }

  override _read(): void {
    if (!this.#isBegun) this.#begin()
    this.#stream.resume()
  }

  /** Reads the rest and discards it, since the stream would not end otherwise. */
  discard(): void {
    this.#stream.off('data', this.#onData)
    this.#stream.resume()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.discard()
    done(error)
  }

  #begin(): void {
    this.#isBegun = true
    this.#onFirstRead()
    this.#stream.on('data', this.#onData)
    this.#stream.on('end', () => {
      // An aborted stream also emits `end`.
      if (!this.#stream.aborted && !this.#stream.rstCode) this.push(null)
    })
  }

  readonly #onAbort = (): void => {
    if (!this.readableEnded) this.destroy(new Error('the client has disconnected'))
  }

  readonly #onData = (chunk: Buffer): void => {
    this.#bytes += chunk.length
    if (!this.push(chunk)) this.#stream.pause()
  }
}
