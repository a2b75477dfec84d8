// Flow control for the data that a connection receives (RFC 9113, 5.2 and 6.9). The windows of the streams
// bound the memory. The connection's window is replenished as soon as data arrives, so that an unread stream
// does not block other streams.
import { ConnectionError } from './errors.ts'
import type { FrameWriter } from './frame-writer.ts'
import { defaultWindowBytes, type Setting, settingIds } from './frames.ts'

/** The connection's window: the maximum amount of data in flight. */
const connectionBytes = 16 * 1024 * 1024

/**
 * A late frame (DATA for a stream that this side has reset) counts as at least this many bytes against
 * `#lateBytes`, so that a flood of tiny frames is not tolerated for long.
 */
const lateFrameBytesMin = 16

export class ReceiveWindows {
  readonly #writer: FrameWriter
  /**
   * The initial stream window size in each SETTINGS frame that the peer has not acknowledged, oldest first.
   */
  readonly #unacknowledged: number[] = []
  #acknowledgedBytes = defaultWindowBytes
  #usedBytes = 0
  /** Data that may still be in flight to streams that this side has reset. */
  #lateBytes = 0

  /** Sends the first SETTINGS frame, with `settings` and the initial stream window size. */
  constructor(writer: FrameWriter, streamBytes: number, settings: readonly Setting[]) {
    this.#writer = writer
    this.announce(streamBytes, settings)
    writer.windowUpdate(0, connectionBytes - defaultWindowBytes)
  }

  /** The stream window size that was announced most recently. */
  get streamBytes(): number {
    return this.#unacknowledged.at(-1) ?? this.#acknowledgedBytes
  }

  /** The largest stream window size that the peer may still be using (RFC 9113, 6.9.3). */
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
    this.#replenish()
  }

  /**
   * Counts a DATA frame of any stream.
   * @throws {ConnectionError}
   */
  onData(bytes: number): void {
    this.#usedBytes += bytes
    if (this.#usedBytes > connectionBytes)
      throw new ConnectionError('flowControl', "data exceeds the connection's window")
    this.#replenish()
  }

  /** Records that this side has reset a stream on which the peer was still sending. */
  expectLateData(): void {
    this.#lateBytes = Math.min(connectionBytes, this.#lateBytes + this.allowedStreamBytes)
  }

  /** Returns true if the peer may have sent this frame before it received RST_STREAM. */
  tolerateLateData(bytes: number): boolean {
    this.#lateBytes = Math.max(0, this.#lateBytes - Math.max(bytes, lateFrameBytesMin))
    return this.#lateBytes > 0
  }

  /**
   * Sends WINDOW_UPDATE for the connection, but not while SETTINGS are unacknowledged: a peer that ignores
   * SETTINGS could keep large windows for all its streams.
   */
  #replenish(): void {
    if (this.#usedBytes < connectionBytes / 4 || !this.isAcknowledged) return
    this.#writer.windowUpdate(0, this.#usedBytes)
    this.#usedBytes = 0
  }
}
