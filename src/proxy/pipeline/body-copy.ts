// Copies a request's body on its way upstream, for plugins that log it. The copy is abandoned if it does not
// fit the body budget, so it neither delays nor fails an upload.
import { appendChunk, type BodyHold } from '../../plugins/api/body-hold.ts'

export class BodyCopy {
  /** The complete body. Undefined until the body has ended, and if the copy was abandoned. */
  body: Buffer | undefined
  readonly #hold: BodyHold
  readonly #bytesMax: number

  constructor(hold: BodyHold, bytesMax: number) {
    this.#hold = hold
    this.#bytesMax = bytesMax
  }

  async *pass(body: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    let chunks: Buffer[] | undefined = []
    let bytes = 0
    for await (const chunk of body) {
      bytes += chunk.length
      if (chunks && (bytes > this.#bytesMax || !this.#hold.keep(bytes))) {
        chunks = undefined
        this.#hold.release()
      }
      if (chunks) appendChunk(chunks, Buffer.from(chunk), bytes)
      yield chunk
    }
    this.body = chunks && Buffer.concat(chunks)
  }
}
