// Flow control for the data that a connection receives (RFC 9113, 5.2 and 6.9). The windows of the streams
// bound the memory. The connection's window is given back when data arrives, so that a stream that is not
// read holds up no other.
import { ConnectionError } from './errors.ts'
import type { FrameWriter } from './frame-writer.ts'
import { defaultWindowBytes, type Setting, settingIds } from './frames.ts'

/** The most data that can be on its way. */
const connectionBytes = 16 * 1024 * 1024

/**
 * A late frame uses up at least this much of the data that is expected, so that tiny ones are not free for
 * long.
 */
const lateFrameBytesMin = 16

export class ReceiveWindows {
  readonly #writer: FrameWriter
  /** The window of a stream in each SETTINGS frame that the peer has not acknowledged, oldest first. */
  readonly #unacknowledged: number[] = []
  #acknowledgedBytes = defaultWindowBytes
  #usedBytes = 0
  /** Data that may be on its way to streams that this side has reset. */
  #lateBytes = 0

  /** Sends the first SETTINGS, with `settings` and the window of a stream. */
  constructor(writer: FrameWriter, streamBytes: number, settings: readonly Setting[]) {
    this.#writer = writer
    this.announce(streamBytes, settings)
    writer.windowUpdate(0, connectionBytes - defaultWindowBytes)
  }

  /** The window of a stream, as announced last. */
  get streamBytes(): number {
    return this.#unacknowledged.at(-1) ?? this.#acknowledgedBytes
  }

  /** The largest window of a stream that the peer may be going by (RFC 9113, 6.9.3). */
  get allowedStreamBytes(): number {
    return this.isAcknowledged
      ? this.#acknowledgedBytes
      : Math.max(this.#acknowledgedBytes, ...this.#unacknowledged)
  }

  get isAcknowledged(): boolean {
    return this.#unacknowledged.length === 0
  }

  announce(streamBytes: number, settings: readonly Setting[] = []): void {
    this.#unacknowledged.push(streamBytes)
    this.#writer.settings([...settings, [settingIds.initialWindowSize, streamBytes]])
  }

  /** @throws {ConnectionError} */
  onAcknowledged(): void {
    const bytes = this.#unacknowledged.shift()
    if (bytes === undefined) throw new ConnectionError('protocol', 'an acknowledgement has no SETTINGS')
    this.#acknowledgedBytes = bytes
    this.#giveBack()
  }

  /**
   * Counts a DATA frame of any stream.
   * @throws {ConnectionError}
   */
  onData(bytes: number): void {
    this.#usedBytes += bytes
    if (this.#usedBytes > connectionBytes)
      throw new ConnectionError('flowControl', "data exceeds the connection's window")
    this.#giveBack()
  }

  /** Records that this side has reset a stream on which the peer was still sending. */
  expectLateData(): void {
    this.#lateBytes = Math.min(connectionBytes, this.#lateBytes + this.allowedStreamBytes)
  }

  /** Returns true if the peer may have sent this frame before it learned of a reset. */
  excuseLateData(bytes: number): boolean {
    this.#lateBytes = Math.max(0, this.#lateBytes - Math.max(bytes, lateFrameBytesMin))
    return this.#lateBytes > 0
  }

  /** A peer that ignores SETTINGS could keep large windows for all its streams, so it gets no more room. */
  #giveBack(): void {
    if (this.#usedBytes < connectionBytes / 4 || !this.isAcknowledged) return
    this.#writer.windowUpdate(0, this.#usedBytes)
    this.#usedBytes = 0
  }
}
