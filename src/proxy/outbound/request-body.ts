// The body of a request on its way to the upstream. Its beginning is kept as long as it may have to be sent
// again.

import assert from 'node:assert/strict'
import { appendChunk, type BodyHold, smallBodyBytes, uncountedHold } from '../../plugins/api/body-hold.ts'
import type { BodyHolder, RequestStream } from '../http/request.ts'

/** Gets a body from its beginning. */
export interface BodySink {
  /** @param chunk  a text, each character a byte, is the whole body */
  onBodyData(chunk: Buffer | string): void
  onBodyEnd(): void
}

export class RequestBody {
  /** True if the sink asks for room itself, by `needRoom`, for each chunk that is not small. */
  isNeeded = false
  readonly #source: RequestStream
  readonly #holder: BodyHolder | undefined
  /** Undefined as long as only a small body was kept. */
  #hold: BodyHold | undefined
  /** All that was read; undefined once the body can't be sent again. */
  #chunks: (Buffer | string)[] | undefined = []
  #keptBytesMax = 0
  #bytes = 0
  #isEnded = false
  #hasRoom = true
  /** True while the sink may still have the kept chunks in memory. */
  #isQueued = false
  #sink: BodySink | undefined

  constructor(source: RequestStream, holder?: BodyHolder) {
    this.#source = source
    this.#holder = holder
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

  /** False if the last chunk that was kept has no room in the worker's budget. */
  get hasRoom(): boolean {
    return this.#hasRoom
  }

  /** Asks for room for the bytes read so far. Returns the result of `BodyHold.need`. */
  needRoom(): Promise<void> | undefined {
    this.#hasRoom = true
    return this.#hold?.need(this.#bytes)
  }

  get canBeSent(): boolean {
    return this.#chunks !== undefined
  }

  /**
   * Gives `sink` what was read before, and the rest after `resume`.
   * @param keptBytesMax  with more bytes, the body can't be sent again. Infinity keeps it even without room
   *   in the budget.
   */
  sendTo(sink: BodySink, keptBytesMax: number): void {
    const chunks = this.#chunks
    assert(chunks, 'a body is sent from its beginning')
    this.#isQueued = true
    this.keepAtMost(keptBytesMax)
    this.#sink = sink
    for (const chunk of chunks) sink.onBodyData(chunk)
    if (this.#isEnded) sink.onBodyEnd()
  }

  /** A body with more bytes can't be sent again. */
  keepAtMost(bytes: number): void {
    this.#keptBytesMax = bytes
    if (this.#bytes > bytes || (!this.#hasRoom && Number.isFinite(bytes))) this.release()
  }

  /** The sink has passed on all that it got. */
  onSent(): void {
    this.#isQueued = false
    if (!this.#chunks) this.#hold?.release()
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
    if (!this.#isQueued) this.#hold?.release()
  }

  /** Reads the rest for nobody, or the client's connection could not be reused. */
  discard(): void {
    this.#chunks = undefined
    this.#sink = undefined
    this.#hold?.release()
    if (!this.#isEnded) this.#source.resume()
  }

  #onData(chunk: Buffer): void {
    this.#bytes += chunk.length
    if (this.#chunks) this.#keep(this.#chunks as Buffer[], chunk)
    this.#sink?.onBodyData(chunk)
  }

  #keep(chunks: Buffer[], chunk: Buffer): void {
    appendChunk(chunks, chunk, this.#bytes)
    if (this.#bytes > smallBodyBytes && this.#bytes <= this.#keptBytesMax) {
      this.#hold ??= this.#holder?.holdBody() ?? uncountedHold
      this.#hasRoom = !this.isNeeded && this.#hold.keep(this.#bytes)
    }
    this.keepAtMost(this.#keptBytesMax)
  }
}
