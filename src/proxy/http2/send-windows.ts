// Flow control for the data that a connection sends (RFC 9113, 5.2 and 6.9). Blocked streams are served
// round-robin, one frame each.
import type { Budget } from './budget.ts'
import { ConnectionError } from './errors.ts'
import type { FrameWriter } from './frame-writer.ts'
import { defaultWindowBytes, payloadBytesMax, windowBytesMax } from './frames.ts'

export interface WaitingStream {
  /** Sends one frame of its queue if its own window allows, and calls `wait` again if it could send more. */
  sendNextFrame(): void
}

/**
 * Data waits in its streams while the output is this large, whatever the windows allow (CVE-2019-9517).
 * A higher value needs fewer writes for a download, but more memory for each peer that does not read.
 */
const outputBytesMax = 256 * 1024

export class SendWindows {
  /**
   * The peer's SETTINGS_INITIAL_WINDOW_SIZE. A stream keeps only the difference between its window and this.
   */
  streamBytes = defaultWindowBytes
  /** The total DATA bytes sent on all streams so far. */
  sentBytes = 0
  readonly #writer: FrameWriter
  readonly #budget: Budget
  readonly #waiting = new Set<WaitingStream>()
  #connectionBytes = defaultWindowBytes

  constructor(writer: FrameWriter, budget: Budget) {
    this.#writer = writer
    this.#budget = budget
  }

  /**
   * Bytes that the connection can send now. The last frame may exceed `outputBytesMax`, so that it is
   * not tiny.
   */
  get capacity(): number {
    const free = outputBytesMax - this.#writer.unsentBytes
    return free > 0 ? Math.min(this.#connectionBytes, Math.max(free, payloadBytesMax)) : 0
  }

  get isExhausted(): boolean {
    return this.#connectionBytes === 0
  }

  /**
   * Writes one frame.
   * @param endsChunk  see `Budget.onDataSent`
   */
  send(id: number, data: Uint8Array, endsChunk: boolean): void {
    this.#connectionBytes -= data.length
    this.sentBytes += data.length
    this.#budget.onDataSent(data.length, endsChunk)
    this.#writer.data(id, data)
  }

  /**
   * Applies a WINDOW_UPDATE for the connection.
   * @throws {ConnectionError}
   */
  applyWindowUpdate(bytes: number): void {
    if (bytes === 0) throw new ConnectionError('protocol', 'a window update is 0')
    this.#connectionBytes += bytes
    if (this.#connectionBytes > windowBytesMax)
      throw new ConnectionError('flowControl', "the connection's window is too large")
  }

  wait(stream: WaitingStream): void {
    this.#waiting.add(stream)
  }

  cancel(stream: WaitingStream): void {
    this.#waiting.delete(stream)
  }

  /**
   * Lets the blocked streams send in round-robin order. A stream that waits again is appended to the set, so
   * this loop visits it again.
   */
  serveWaiting(): void {
    for (const stream of this.#waiting) {
      if (this.capacity === 0) return
      this.#waiting.delete(stream)
      stream.sendNextFrame()
    }
  }
}
