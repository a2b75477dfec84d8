// Flow control for the data that a connection sends (RFC 9113, 5.2 and 6.9). Streams that have to wait take
// turns, with one frame each.
import type { Budget } from './budget.ts'
import { ConnectionError } from './errors.ts'
import type { FrameWriter } from './frame-writer.ts'
import { defaultWindowBytes, payloadBytesMax, windowBytesMax } from './frames.ts'

export interface WaitingStream {
  /** Sends one frame of its queue if its own window allows, and calls `wait` again if it could send more. */
  takeTurn(): void
}

/**
 * Data waits in its streams while the output is this large, whatever the windows allow (CVE-2019-9517).
 * Higher needs fewer writes for a download, and more memory for each peer that does not read.
 */
const outputBytesMax = 256 * 1024

export class SendWindows {
  /**
   * The peer's SETTINGS_INITIAL_WINDOW_SIZE. A stream keeps only the difference between its window and this.
   */
  streamBytes = defaultWindowBytes
  /** The data of all streams so far. */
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
   * Bytes that the connection can take now. The last frame may exceed the bound of the output, so that it is
   * not tiny.
   */
  get room(): number {
    const free = outputBytesMax - this.#writer.unsentBytes
    return free > 0 ? Math.min(this.#connectionBytes, Math.max(free, payloadBytesMax)) : 0
  }

  get isShut(): boolean {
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
  widen(bytes: number): void {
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

  /** A stream that waits again joins the end of the set, which this loop reaches too. */
  serveWaiting(): void {
    for (const stream of this.#waiting) {
      if (this.room === 0) return
      this.#waiting.delete(stream)
      stream.takeTurn()
    }
  }
}
