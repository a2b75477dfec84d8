// Buffers the start of an upstream's response body while a plugin delays the response headers. The upstream
// is paused at the first chunk, so this holds one read at most.
import type { UpstreamFailed } from '../http/errors.ts'
import type { ResponseWriter } from './response-writer.ts'

export class DelayedResponse {
  /**
   * Set if the upstream failed in the middle of the response. The client still gets the received part, as it
   * would without the delay.
   */
  failure: UpstreamFailed | undefined
  readonly #chunks: Uint8Array[] = []
  #trailers: readonly string[] | undefined

  /** Returns false, to pause the upstream. */
  write(chunk: Uint8Array): false {
    this.#chunks.push(chunk)
    return false
  }

  end(trailers: readonly string[]): void {
    this.#trailers = trailers
  }

  /** Returns true if the upstream must be resumed. */
  passTo(writer: Pick<ResponseWriter, 'write' | 'end'>): boolean {
    const wantsMore = this.#chunks.length > 0 && writer.write(Buffer.concat(this.#chunks), false)
    if (this.#trailers) writer.end(this.#trailers)
    return wantsMore && !this.#trailers && !this.failure
  }
}
