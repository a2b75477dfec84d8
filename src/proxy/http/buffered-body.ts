// A request's body, buffered for a plugin that needs it as a whole. Bytes read this way still go upstream.

import { Readable } from 'node:stream'
import { appendChunk, type BodyHold, smallBodyBytes } from '../../plugins/api/body-hold.ts'
import type { BodyHolder } from './request.ts'

/** Default of `proxy.held_body_max`. */
export const heldBytesMaxDefault = 8 * 1024 * 1024

/** Chunk size of buffered bytes, small enough that a slow upstream slows the reader. */
const sliceBytes = 64 * 1024

/** Keyed by source, so that a request that is resolved again finds the bytes read before. */
const bodies = new WeakMap<Readable, BufferedBody>()

export class BufferedBody {
  readonly #source: Readable
  readonly #hold: BodyHold
  #chunks: Buffer[] = []
  #bytes = 0
  #isWhole = false
  #isDropped = false
  /** Settles after the last read: concurrent reads run one after the other. */
  #idle: Promise<unknown> = Promise.resolve()

  private constructor(source: Readable, hold: BodyHold) {
    this.#source = source
    this.#hold = hold
  }

  static of(source: Readable, holder: BodyHolder): BufferedBody {
    const body = bodies.get(source) ?? new BufferedBody(source, holder.holdBody())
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
   * @param declaredBytes  Content-Length, or 0. A body that has begun gets room for all of it, so that it
   *   never waits half read.
   * @throws {BodyBudgetSpent}, and {Error} if the client closed the connection before the end
   */
  read(bytesMax: number, declaredBytes: number): Promise<Buffer | undefined> {
    const reading = this.#idle.then(() => this.#read(bytesMax, Math.min(bytesMax, declaredBytes)))
    // The promise must not keep the body.
    this.#idle = reading.then(ignore, ignore)
    return reading
  }

  #read(bytesMax: number, declaredBytes: number): Promise<Buffer | undefined> {
    return new Promise((resolve, reject) => {
      const source = this.#source
      let isSettled = false
      let room: Promise<void> | undefined
      const settle = (act: () => void) => {
        isSettled = true
        source.off('data', take).off('end', end).off('close', close)
        act()
      }
      const take = (chunk: Buffer) => {
        this.#bytes += chunk.length
        appendChunk(this.#chunks, chunk, this.#bytes)
        if (this.#bytes > bytesMax) stop()
        else if (this.#bytes > smallBodyBytes) askForRoom()
      }
      const askForRoom = () => {
        room = this.#hold.need(Math.max(this.#bytes, declaredBytes))
        if (!room) return
        source.pause()
        room.then(
          () => isSettled || source.resume(),
          (error) => settle(() => reject(error)),
        )
      }
      const stop = () => {
        source.pause()
        // A paused source ends too, if this chunk was its last.
        source.once('end', () => {
          this.#isWhole = source.isPaused() && !this.#isDropped
        })
        settle(() => resolve(undefined))
      }
      const end = () => {
        if (this.#isDropped) return close()
        this.#isWhole = true
        settle(() => resolve(room ? room.then(() => this.#join()) : this.#join()))
      }
      const close = () => settle(() => reject(new Error('the body was aborted')))
      if (this.#bytes > bytesMax) resolve(undefined)
      else if (this.#isDropped) close()
      else if (this.#isWhole) resolve(this.#join())
      else if (source.destroyed) close()
      else source.on('data', take).on('end', end).on('close', close).resume()
    })
  }

  /**
   * Forgets a body that was read in part. Its connection can linger long after the request has returned its
   * hold.
   */
  dropPart(): void {
    if (this.#isWhole) return
    this.#isDropped = true
    this.#chunks = []
  }

  /** Returns the buffered bytes, then the rest of the source. */
  stream(): Readable {
    if (this.#isWhole) return streamOf(this.#join())
    bodies.delete(this.#source)
    if (this.#bytes > 0) this.#source.unshift(this.#join())
    return this.#source.resume()
  }

  #join(): Buffer {
    if (this.#chunks.length !== 1) this.#chunks = [Buffer.concat(this.#chunks)]
    return this.#chunks[0] as Buffer
  }
}

function ignore(): void {}

/** Returns a stream that gives `bytes` no faster than they are read. */
export function streamOf(bytes: Buffer): Readable {
  return Readable.from(slices(bytes))
}

function* slices(bytes: Buffer): Generator<Buffer> {
  for (let at = 0; at < bytes.length; at += sliceBytes) yield bytes.subarray(at, at + sliceBytes)
}
