// Splits a connection's input into frames, and does all validation that needs no knowledge of streams (RFC
// 9113, 3.4, 4 and 6). It removes padding and priorities, joins CONTINUATION frames, and decodes header
// blocks.
import { ConnectionError, StreamError } from './errors.ts'
import {
  clientPreface,
  frameFlags,
  frameHeaderBytes,
  frameTypes,
  payloadBytesMax,
  type Setting,
  settingBytes,
} from './frames.ts'
import type { HeaderSection, SectionLimits } from './header-section.ts'
import { HpackDecoder } from './hpack-decoder.ts'

/**
 * Buffers are valid only during the call. `id` is the stream id, and `isLast` is the END_STREAM flag. Each
 * method may throw a `ConnectionError`.
 */
export interface FrameHandler {
  /** @param windowBytes  the size of the data plus its padding, which counts for flow control */
  onData(id: number, data: Buffer, windowBytes: number, isLast: boolean): void
  /** @param error  set if the frame's priority is invalid */
  onHeaders(id: number, section: HeaderSection, isLast: boolean, error: StreamError | undefined): void
  onPriority(id: number, error: StreamError | undefined): void
  onReset(id: number, errorCode: number): void
  onSettings(settings: readonly Setting[]): void
  onSettingsAck(): void
  onPing(payload: Buffer, isAck: boolean): void
  onGoaway(lastId: number, errorCode: number): void
  onWindowUpdate(id: number, bytes: number): void
  onUnknown(): void
  afterFrame(): void
}

/** The payload lies in `bytes`, between `from` and `to`. */
interface Frame {
  readonly type: number
  readonly flags: number
  readonly id: number
  readonly bytes: Buffer
  from: number
  to: number
}

/** A header block that CONTINUATION frames will complete. */
interface PartialHeaderBlock {
  readonly id: number
  readonly isLast: boolean
  readonly error: StreamError | undefined
  readonly fragments: Buffer[]
  bytes: number
}

const priorityBytes = 5

/**
 * The limit for one SETTINGS frame. Fewer than ten settings are defined, and each can affect all streams
 * (CVE-2020-11080).
 */
const settingsMax = 32

/**
 * A header block may have this many frames, plus one for each KiB. This stops floods of tiny CONTINUATION
 * frames (CVE-2024-27316 and similar).
 */
const baseFragmentsMax = 9

export class FrameReader {
  readonly #handler: FrameHandler
  readonly #decoder: HpackDecoder
  readonly #blockBytesMax: number
  /** The part of the client's preface that has not arrived. */
  #preface: Buffer
  #hasSettings = false
  /**
   * Buffers a partially received frame. It is sized for the frame header first, and then for the entire
   * frame.
   */
  #partial: Buffer | undefined
  #partialBytes = 0
  #block: PartialHeaderBlock | undefined

  constructor(handler: FrameHandler, limits: SectionLimits, expectsPreface: boolean) {
    this.#handler = handler
    this.#decoder = new HpackDecoder(limits)
    // A header block that is only somewhat too large resets its stream, and the connection stays open.
    this.#blockBytesMax = limits.blockBytesMax ?? limits.bytesMax + 6 * payloadBytesMax
    this.#preface = expectsPreface ? clientPreface : Buffer.alloc(0)
  }

  /**
   * Keeps no reference to `bytes`.
   * @throws {ConnectionError}, after which it must not be called again
   */
  read(bytes: Buffer): void {
    let at = this.#preface.length > 0 ? this.#readPreface(bytes) : 0
    while (at < bytes.length) {
      const hasHeader = !this.#partial && at + frameHeaderBytes <= bytes.length
      const end = hasHeader ? at + frameLengthAt(bytes, at) : undefined
      if (end === undefined || end > bytes.length) at += this.#readPart(bytes, at)
      else {
        this.#readFrame(bytes, at, end)
        at = end
      }
    }
  }

  #readPreface(bytes: Buffer): number {
    const length = Math.min(bytes.length, this.#preface.length)
    if (this.#preface.compare(bytes, 0, length, 0, length) !== 0) throw invalid('invalid preface')
    this.#preface = this.#preface.subarray(length)
    return length
  }

  /**
   * Buffers a partial frame, and returns the number of bytes consumed. Each byte is copied once, however
   * small the reads are.
   */
  #readPart(bytes: Buffer, from: number): number {
    this.#partial ??= Buffer.alloc(frameHeaderBytes)
    const partial = this.#partial
    const taken = bytes.copy(partial, this.#partialBytes, from)
    this.#partialBytes += taken
    if (this.#partialBytes < partial.length) return taken
    const length = frameLengthAt(partial, 0)
    if (length > partial.length) {
      this.#partial = Buffer.allocUnsafe(length)
      this.#partial.set(partial)
    } else {
      this.#partial = undefined
      this.#partialBytes = 0
      this.#readFrame(partial, 0, length)
    }
    return taken
  }

  #readFrame(bytes: Buffer, at: number, to: number): void {
    const type = bytes[at + 3] as number
    const flags = bytes[at + 4] as number
    const frame = { type, flags, id: read31Bits(bytes, at + 5), bytes, from: at + frameHeaderBytes, to }
    this.#hasSettings ||= type === frameTypes.settings && !has(frame, frameFlags.ack)
    if (!this.#hasSettings) throw invalid('the first frame is not SETTINGS')
    if (this.#block) this.#readContinuation(frame, this.#block)
    else if (type > frameTypes.continuation) this.#handler.onUnknown()
    else if (type === frameTypes.windowUpdate) this.#readWindowUpdate(frame)
    else if (frame.id === 0) this.#readConnectionFrame(frame)
    else this.#readStreamFrame(frame)
    this.#handler.afterFrame()
  }

  #readConnectionFrame(frame: Frame): void {
    if (frame.type === frameTypes.settings) this.#readSettings(frame)
    else if (frame.type === frameTypes.ping) this.#readPing(frame)
    else if (frame.type === frameTypes.goaway) this.#readGoaway(frame)
    else throw invalid(`a frame of type ${frame.type} has no stream`)
  }

  /**
   * PUSH_PROMISE is always an error: a client cannot push, and Troop as a client disables server push before
   * its first request.
   */
  #readStreamFrame(frame: Frame): void {
    if (frame.type === frameTypes.headers) this.#readHeaders(frame)
    else if (frame.type === frameTypes.data) this.#readData(frame)
    else if (frame.type === frameTypes.reset) this.#readReset(frame)
    else if (frame.type === frameTypes.priority) this.#readPriority(frame)
    else throw invalid(`unexpected frame of type ${frame.type} on stream ${frame.id}`)
  }

  #readData(frame: Frame): void {
    const windowBytes = lengthOf(frame)
    removePadding(frame, 0)
    this.#handler.onData(frame.id, payloadOf(frame), windowBytes, has(frame, frameFlags.endStream))
  }

  #readHeaders(frame: Frame): void {
    const skipped = has(frame, frameFlags.priority) ? priorityBytes : 0
    removePadding(frame, skipped)
    const error = skipped > 0 ? validatePriority(frame) : undefined
    frame.from += skipped
    const { id, bytes, from, to } = frame
    const isLast = has(frame, frameFlags.endStream)
    if (has(frame, frameFlags.endHeaders))
      this.#handler.onHeaders(id, this.#decoder.decode(bytes, from, to), isLast, error)
    else this.#block = { id, isLast, error, fragments: [Buffer.from(payloadOf(frame))], bytes: to - from }
  }

  #readContinuation(frame: Frame, block: PartialHeaderBlock): void {
    if (frame.type !== frameTypes.continuation || frame.id !== block.id)
      throw invalid('a header block is interrupted')
    block.bytes += lengthOf(frame)
    block.fragments.push(Buffer.from(payloadOf(frame)))
    if (block.bytes > this.#blockBytesMax || block.fragments.length > baseFragmentsMax + block.bytes / 1024)
      throw new ConnectionError('enhanceYourCalm', 'a header block has too many bytes or frames')
    if (!has(frame, frameFlags.endHeaders)) return
    this.#block = undefined
    const section = this.#decoder.decode(Buffer.concat(block.fragments), 0, block.bytes)
    this.#handler.onHeaders(block.id, section, block.isLast, block.error)
  }

  #readPriority(frame: Frame): void {
    const hasValidLength = lengthOf(frame) === priorityBytes
    const error = hasValidLength
      ? validatePriority(frame)
      : new StreamError('frameSize', 'PRIORITY has a wrong length')
    this.#handler.onPriority(frame.id, error)
  }

  #readReset(frame: Frame): void {
    if (lengthOf(frame) !== 4) throw wrongLength(frame)
    this.#handler.onReset(frame.id, frame.bytes.readUInt32BE(frame.from))
  }

  #readSettings(frame: Frame): void {
    const { bytes, from, to } = frame
    const isAck = has(frame, frameFlags.ack)
    if (isAck ? to > from : lengthOf(frame) % settingBytes !== 0) throw wrongLength(frame)
    if (lengthOf(frame) > settingsMax * settingBytes)
      throw new ConnectionError('enhanceYourCalm', 'a frame has too many settings')
    const settings: Setting[] = []
    for (let at = from; at < to; at += settingBytes)
      settings.push([bytes.readUInt16BE(at), bytes.readUInt32BE(at + 2)])
    if (isAck) this.#handler.onSettingsAck()
    else this.#handler.onSettings(settings)
  }

  #readPing(frame: Frame): void {
    if (lengthOf(frame) !== 8) throw wrongLength(frame)
    this.#handler.onPing(payloadOf(frame), has(frame, frameFlags.ack))
  }

  #readGoaway(frame: Frame): void {
    if (lengthOf(frame) < 8) throw wrongLength(frame)
    this.#handler.onGoaway(read31Bits(frame.bytes, frame.from), frame.bytes.readUInt32BE(frame.from + 4))
  }

  #readWindowUpdate(frame: Frame): void {
    if (lengthOf(frame) !== 4) throw wrongLength(frame)
    this.#handler.onWindowUpdate(frame.id, read31Bits(frame.bytes, frame.from))
  }
}

/**
 * Returns the frame length, including the frame header. A frame that is too long is rejected before any of
 * its payload is buffered.
 */
function frameLengthAt(bytes: Buffer, at: number): number {
  const length = bytes.readUInt32BE(at) >>> 8
  if (length > payloadBytesMax)
    throw new ConnectionError('frameSize', `a frame of ${length} bytes exceeds ${payloadBytesMax}`)
  return frameHeaderBytes + length
}

/** @param fixedBytes  the minimum payload length, not counting padding */
function removePadding(frame: Frame, fixedBytes: number): void {
  const isPadded = has(frame, frameFlags.padded)
  if (lengthOf(frame) < fixedBytes + (isPadded ? 1 : 0)) throw wrongLength(frame)
  if (isPadded) frame.to -= frame.bytes[frame.from++] as number
  if (lengthOf(frame) < fixedBytes) throw invalid('the padding is longer than its frame')
}

/** Priorities have no effect, but RFC 7540, 5.3.1 makes it an error for a stream to depend on itself. */
function validatePriority({ id, bytes, from }: Frame): StreamError | undefined {
  return read31Bits(bytes, from) === id
    ? new StreamError('protocol', 'a stream depends on itself')
    : undefined
}

/** The highest bit is reserved. */
function read31Bits(bytes: Buffer, at: number): number {
  return bytes.readInt32BE(at) & 0x7fff_ffff
}

function has({ flags }: Frame, flag: number): boolean {
  return (flags & flag) !== 0
}

function lengthOf({ from, to }: Frame): number {
  return to - from
}

function payloadOf({ bytes, from, to }: Frame): Buffer {
  return bytes.subarray(from, to)
}

function wrongLength(frame: Frame): ConnectionError {
  return new ConnectionError(
    'frameSize',
    `a frame of type ${frame.type} cannot have ${lengthOf(frame)} bytes`,
  )
}

function invalid(message: string): ConnectionError {
  return new ConnectionError('protocol', message)
}
