import { appendChunk, type BodyHold } from '../../plugins/api/body-hold.ts'
import { UpstreamFailed } from '../http/errors.ts'

/** The receiver of a buffered response. */
export interface BufferSink {
  end(body: Buffer): void
  /** @param error  {BodyBudgetSpent} */
  onError(error: unknown): void
  /** Resumes reading the upstream's body. */
  resume(): void
}

/**
 * Buffers the upstream's response body for a plugin that needs all of it at once. PipedResponse serves
 * plugins that change it chunk by chunk.
 */
export class BufferedResponse {
  readonly #bytesMax: number
  readonly #hold: BodyHold
  readonly #sink: BufferSink
  #chunks: Uint8Array[] = []
  #bytes = 0
  #declaredBytes = 0
  #isWaiting = false
  #isEnded = false
  #isDestroyed = false

  constructor(bytesMax: number, hold: BodyHold, sink: BufferSink) {
    this.#bytesMax = bytesMax
    this.#hold = hold
    this.#sink = sink
  }

  /**
   * Announces the Content-Length. The whole length is then reserved in the body budget at once, so that the
   * body never waits for memory when it is half read.
   * @throws {UpstreamFailed} if `bytes` exceeds the bound
   */
  expect(bytes: number): void {
    this.#requireWithinBound(bytes)
    this.#declaredBytes = bytes || 0
  }

  /**
   * Returns false to pause until `BufferSink.resume`.
   * @throws {UpstreamFailed} if the body has become too large
   */
  write(chunk: Uint8Array): boolean {
    this.#bytes += chunk.length
    this.#requireWithinBound(this.#bytes)
    appendChunk(this.#chunks, chunk, this.#bytes)
    const reservation = this.#hold.need(Math.max(this.#bytes, this.#declaredBytes))
    if (reservation && !this.#isWaiting) void this.#waitFor(reservation)
    return !reservation
  }

  end(): void {
    this.#isEnded = true
    if (!this.#isWaiting) this.#sink.end(Buffer.concat(this.#chunks.splice(0)))
  }

  onDrain(): void {}

  destroy(): void {
    this.#isDestroyed = true
    this.#chunks = []
    if (!this.#isEnded || this.#isWaiting) this.#hold.release()
  }

  #requireWithinBound(bytes: number): void {
    if (bytes > this.#bytesMax)
      throw new UpstreamFailed(
        'unchangeable',
        `a response that a plugin changes is larger than ${this.#bytesMax} bytes (proxy.held_body_max)`,
      )
  }

  /** Never rejects. */
  async #waitFor(reservation: Promise<void>): Promise<void> {
    this.#isWaiting = true
    try {
      await reservation
      this.#isWaiting = false
      if (this.#isDestroyed) return
      if (this.#isEnded) this.end()
      else this.#sink.resume()
    } catch (error) {
      if (!this.#isDestroyed) this.#sink.onError(error)
    }
  }
}
