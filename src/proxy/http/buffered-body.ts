// A request's body, buffered for a plugin that needs it as a whole. Bytes read this way still go upstream.
import { Readable } from 'node:stream'

/** Default of `proxy.held_body_max`. */
export const heldBytesMaxDefault = 8 * 1024 * 1024

/** Chunk size of buffered bytes, small enough that a slow upstream slows the reader. */
const sliceBytes = 64 * 1024

/** Keyed by source, so that a request that is resolved again finds the bytes read before. */
const bodies = new WeakMap<Readable, BufferedBody>()

export class BufferedBody {
  readonly #source: Readable
  readonly #chunks: Buffer[] = []
  #bytes = 0
  #isWhole = false
  /** Settles after the last read: concurrent reads run one after the other. */
  #idle: Promise<unknown> = Promise.resolve()

  private constructor(source: Readable) {
    this.#source = source
  }

  static of(source: Readable): BufferedBody {
    const body = bodies.get(source) ?? new BufferedBody(source)
    bodies.set(source, body)
    return body
  }

  /** Returns undefined if nothing of `source` was read. */
  static find(source: Readable): BufferedBody | undefined {
    return bodies.get(source)
  }

  /** Bytes read so far. */
  get bytes(): number {
    return this.#bytes
  }

  get isWhole(): boolean {
    return this.#isWhole
  }

  /**
   * Returns undefined if the body exceeds `bytesMax`; the rest is then left unread.
   * @throws {Error} if the client closed the connection before the end
   */
  read(bytesMax: number): Promise<Buffer | undefined> {
    const reading = this.#idle.then(() => this.#read(bytesMax))
    this.#idle = reading.catch(() => undefined)
    return reading
  }

  #read(bytesMax: number): Promise<Buffer | undefined> {
    return new Promise((resolve, reject) => {
      const source = this.#source
      const settle = (act: () => void) => {
        source.off('data', take).off('end', end).off('close', close)
        act()
      }
      const take = (chunk: Buffer) => {
        this.#chunks.push(chunk)
        this.#bytes += chunk.length
        if (this.#bytes > bytesMax) stop()
      }
      const stop = () => {
        source.pause()
        settle(() => resolve(undefined))
      }
      const end = () => {
        this.#isWhole = true
        settle(() => resolve(this.#join()))
      }
      const close = () => settle(() => reject(new Error('the body was aborted')))
      if (this.#bytes > bytesMax) resolve(undefined)
      else if (this.#isWhole) resolve(this.#join())
      else if (source.destroyed) close()
      else source.on('data', take).on('end', end).on('close', close).resume()
    })
  }

  /** Returns the buffered bytes, then the rest of the source. */
  stream(): Readable {
    if (this.#isWhole) return streamOf(this.#join())
    bodies.delete(this.#source)
    if (this.#bytes > 0) this.#source.unshift(this.#join())
    return this.#source.resume()
  }

  #join(): Buffer {
    const joined = Buffer.concat(this.#chunks)
    this.#chunks.splice(0, this.#chunks.length, joined)
    return joined
  }
}

/** Returns a stream that gives `bytes` no faster than they are read. */
export function streamOf(bytes: Buffer): Readable {
  return Readable.from(slices(bytes))
}

function* slices(bytes: Buffer): Generator<Buffer> {
  for (let at = 0; at < bytes.length; at += sliceBytes) yield bytes.subarray(at, at + sliceBytes)
}
