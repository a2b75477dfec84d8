// The body of a request on its way to the upstream. Its beginning is kept as long as it may have to be sent again.
import assert from 'node:assert/strict'
import type { RequestStream } from '../http/request.ts'

/** Gets a body from its beginning. */
export interface BodySink {
  /** @param chunk  a text, each character a byte, is the whole body */
  onBodyData(chunk: Buffer | string): void
  onBodyEnd(): void
}

export class RequestBody {
  readonly #source: RequestStream
  /** All that was read; undefined once the body can't be sent again. */
  #chunks: (Buffer | string)[] | undefined = []
  #keptBytesMax = 0
  #bytes = 0
  #isEnded = false
  #sink: BodySink | undefined

  constructor(source: RequestStream) {
    this.#source = source
    const text = source.takeText?.()
    if (text !== undefined) {
      this.#chunks = [text]
      this.#bytes = text.length
      this.#isEnded = true
      return
    }
    // The body is read once there is a connection.
    source.pause()
    source.on('data', (chunk: Buffer) => this.#onData(chunk))
    source.on('end', () => {
      this.#isEnded = true
      this.#sink?.onBodyEnd()
    })
  }

  /** Bytes read so far. */
  get bytes(): number {
    return this.#bytes
  }

  get isEnded(): boolean {
    return this.#isEnded
  }

  /** True while the client has to send more. */
  get isFlowing(): boolean {
    return !this.#isEnded && !this.#source.isPaused()
  }

  get canBeSent(): boolean {
    return this.#chunks !== undefined
  }

  /**
   * Gives `sink` what was read before, and the rest after `resume`.
   * @param keptBytesMax  with more bytes, the body can't be sent again
   */
  sendTo(sink: BodySink, keptBytesMax: number): void {
    const chunks = this.#chunks
    assert(chunks, 'a body is sent from its beginning')
    this.keepAtMost(keptBytesMax)
    this.#sink = sink
    for (const chunk of chunks) sink.onBodyData(chunk)
    if (this.#isEnded) sink.onBodyEnd()
  }

  /** A body with more bytes can't be sent again. */
  keepAtMost(bytes: number): void {
    this.#keptBytesMax = bytes
    if (this.#bytes > bytes) this.#chunks = undefined
  }

  pause(): void {
    this.#source.pause()
  }

  resume(): void {
    this.#source.resume()
  }

  /** The body won't be sent again. */
  release(): void {
    this.#chunks = undefined
  }

  /** Reads the rest for nobody, or the client's connection could not be reused. */
  discard(): void {
    this.#chunks = undefined
    this.#sink = undefined
    if (!this.#isEnded) this.#source.resume()
  }

  #onData(chunk: Buffer): void {
    this.#bytes += chunk.length
    if (this.#bytes > this.#keptBytesMax) this.#chunks = undefined
    this.#chunks?.push(chunk)
    this.#sink?.onBodyData(chunk)
  }
}
