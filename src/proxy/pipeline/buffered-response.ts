import { UpstreamFailed } from '../http/errors.ts'

/** The upstream's body for a plugin that changes it as a whole. PipedResponse serves plugins that change it by chunk. */
export class BufferedResponse {
  readonly #bytesMax: number
  readonly #onEnd: (body: Buffer) => void
  #chunks: Uint8Array[] = []
  #bytes = 0

  constructor(bytesMax: number, onEnd: (body: Buffer) => void) {
    this.#bytesMax = bytesMax
    this.#onEnd = onEnd
  }

  /** @throws {UpstreamFailed} if the body has become too large */
  write(chunk: Uint8Array): boolean {
    this.#chunks.push(chunk)
    this.#bytes += chunk.length
    this.requireRoom(this.#bytes)
    return true
  }

  /** @throws {UpstreamFailed} if `bytes` exceeds the bound */
  requireRoom(bytes: number): void {
    if (bytes > this.#bytesMax)
      throw new UpstreamFailed(
        'unchangeable',
        `a response that a plugin changes is larger than ${this.#bytesMax} bytes (proxy.held_body_max)`,
      )
  }

  end(): void {
    this.#onEnd(Buffer.concat(this.#chunks))
  }

  onDrain(): void {}

  destroy(): void {
    this.#chunks = []
  }
}
