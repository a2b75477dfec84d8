// Collects the frames that a connection sends, so that all frames of one event loop iteration are sent in one
// write.
import type { HeaderField } from '../http/header-field.ts'
import {
  clientPreface,
  frameFlags,
  frameHeaderBytes,
  frameTypes,
  payloadBytesMax,
  type Setting,
  settingBytes,
} from './frames.ts'
import { HpackEncoder } from './hpack-encoder.ts'

/** Frames are copied into buffers of this size (pages), and never span two pages. */
const pageBytes = 2 * (frameHeaderBytes + payloadBytesMax) + 1024

/**
 * The connections of a thread reuse pages, since each few megabytes of new buffers cause a full garbage
 * collection.
 */
const sparePages: Buffer[] = []
const sparePagesMax = 256

const noBytes = Buffer.alloc(0)

export class FrameWriter {
  readonly encoder = new HpackEncoder()
  readonly #onOutput: () => void
  /**
   * The pages that `take` has not returned yet. `#chunks` has the filled part of each, except for the current
   * page.
   */
  #pages: Buffer[] = []
  #chunks: Buffer[] = []
  #page: Buffer = noBytes
  #at = 0
  #waitingBytes = 0
  #takenPages: readonly Buffer[] = []
  #takenBytes = 0
  /** The stream of the newest frame, if that frame can still get END_STREAM; otherwise 0. */
  #endableId = 0
  #flagsAt = 0

  /** @param onOutput  called for the first frame after each `take` */
  constructor(onOutput: () => void) {
    this.#onOutput = onOutput
  }

  /** Bytes that wait here, or that were taken and not yet released. */
  get unsentBytes(): number {
    return this.#waitingBytes + this.#takenBytes
  }

  /**
   * Returns the pending output, which stays valid until `release`. Returns undefined if there is no output,
   * or if the previous output has not been released.
   */
  take(): readonly Buffer[] | undefined {
    if (this.#waitingBytes === 0 || this.#takenBytes > 0) return undefined
    this.#endPage()
    const chunks = this.#chunks
    this.#takenPages = this.#pages
    this.#takenBytes = this.#waitingBytes
    this.#chunks = []
    this.#pages = []
    this.#waitingBytes = 0
    return chunks
  }

  /** Returns the pages of the taken output to the pool that all connections share. */
  release(): void {
    for (const page of this.#takenPages) if (sparePages.length < sparePagesMax) sparePages.push(page)
    this.#takenPages = []
    this.#takenBytes = 0
  }

  preface(): void {
    const at = this.#reserve(clientPreface.length)
    this.#page.set(clientPreface, at)
  }

  headers(id: number, fields: readonly HeaderField[], isLast: boolean): void {
    let rest = this.encoder.encode(fields)
    let type: number = frameTypes.headers
    let flags = isLast ? frameFlags.endStream : 0
    for (; rest.length > payloadBytesMax; rest = rest.subarray(payloadBytesMax)) {
      this.#frame(type, flags, id, rest.subarray(0, payloadBytesMax))
      type = frameTypes.continuation
      flags = 0
    }
    this.#frame(type, flags | frameFlags.endHeaders, id, rest)
  }

  /** @param data  at most `payloadBytesMax` bytes */
  data(id: number, data: Uint8Array): void {
    this.#frame(frameTypes.data, 0, id, data)
    this.#endableId = id
  }

  /** Sets END_STREAM on the stream's data if that is the newest frame, and on an empty frame otherwise. */
  endStream(id: number): void {
    if (this.#endableId !== id) this.data(id, noBytes)
    this.#page[this.#flagsAt] = frameFlags.endStream
  }

  reset(id: number, errorCode: number): void {
    this.#uint32Frame(frameTypes.reset, id, errorCode)
  }

  settings(settings: readonly Setting[]): void {
    let at = this.#begin(frameTypes.settings, 0, 0, settings.length * settingBytes)
    for (const [id, value] of settings) at = this.#page.writeUInt32BE(value, this.#page.writeUInt16BE(id, at))
  }

  settingsAck(): void {
    this.#begin(frameTypes.settings, frameFlags.ack, 0, 0)
  }

  ping(payload: Uint8Array, isAck: boolean): void {
    this.#frame(frameTypes.ping, isAck ? frameFlags.ack : 0, 0, payload)
  }

  goaway(lastId: number, errorCode: number): void {
    this.#uint32Frame(frameTypes.goaway, 0, lastId, errorCode)
  }

  windowUpdate(id: number, bytes: number): void {
    this.#uint32Frame(frameTypes.windowUpdate, id, bytes)
  }

  #uint32Frame(type: number, id: number, ...words: readonly number[]): void {
    let at = this.#begin(type, 0, id, 4 * words.length)
    for (const word of words) at = this.#page.writeUInt32BE(word, at)
  }

  #frame(type: number, flags: number, id: number, payload: Uint8Array): void {
    const at = this.#begin(type, flags, id, payload.length)
    this.#page.set(payload, at)
  }

  /**
   * Writes a frame's header, and returns the index of its payload. The caller must fill all of it: pages hold
   * old data.
   */
  #begin(type: number, flags: number, id: number, length: number): number {
    const at = this.#reserve(frameHeaderBytes + length)
    this.#endableId = 0
    this.#flagsAt = this.#page.writeInt32BE((length << 8) | type, at)
    this.#page[this.#flagsAt] = flags
    return this.#page.writeInt32BE(id, this.#flagsAt + 1)
  }

  /** Returns an index in the current page, which may be a new one. */
  #reserve(bytes: number): number {
    if (this.#waitingBytes === 0) this.#onOutput()
    if (this.#at + bytes > this.#page.length) {
      this.#endPage()
      this.#page = sparePages.pop() ?? Buffer.allocUnsafeSlow(pageBytes)
      this.#pages.push(this.#page)
    }
    this.#waitingBytes += bytes
    this.#at += bytes
    return this.#at - bytes
  }

  #endPage(): void {
    if (this.#at > 0) this.#chunks.push(this.#page.subarray(0, this.#at))
    this.#page = noBytes
    this.#at = 0
    this.#endableId = 0
  }
}
