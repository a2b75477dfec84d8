// The queue of lines for one destination. A process has one sink for each pipe, socket or terminal, so lines
// are never interleaved. Writing never throws, and never waits for a reader.

import type { Clock, Timer } from '../clock.ts'
import { codeOf } from '../errors.ts'
import { freeBytes } from '../spare-bytes.ts'

/** A file or a stream. */
export interface LogDestination {
  /**
   * True for a regular file. The lines of several writers stay intact in it, but a write waits for the disk.
   */
  readonly isFile?: boolean
  /**
   * Writes as much of the chunks as possible, and returns the number of bytes written.
   * @throws the system's error; `EAGAIN` if the reader lags
   */
  write(chunks: readonly Buffer[]): number | Promise<number>
  /** Makes later writes go to the file that has the name now, after a rotation. */
  reopen?(): void
  close?(): Promise<void>
}

/**
 * A writer of lines. Each has a limit of its own, so that a busy access log does not displace the node's own
 * lines.
 */
export interface LineSource {
  /** The most bytes that may be queued. Further lines are dropped. */
  readonly waitingBytesMax: number
  /**
   * True if lines stay queued while writes fail, as on a full disk. Otherwise they are queued only for a slow
   * reader.
   */
  readonly keepsLinesOnError: boolean
  /** @param error  undefined if too many lines were waiting */
  onDropped(lines: number, error?: unknown): void
}

interface Chunk {
  /** The part that is not written yet. */
  bytes: Buffer
  /** The original buffer, which is freed once it is fully written. */
  readonly original?: Buffer
  readonly source: LineSource
}

/** The pause before another try doubles while nothing is written. A pipe takes 64 KiB after each pause. */
const pause = { initialMs: 1, maxMs: 250 }

/** Interval at which `flush` tries again. */
const flushEveryMs = 10

/** A longer list would cost more to copy for each write than it saves in system calls. */
const maxChunksPerWrite = 64

export const newline = 0x0a

/**
 * The source that owns the remainder of a half-written line. Dropping that remainder would corrupt the next
 * line too.
 */
const partialLineSource: LineSource = { waitingBytesMax: 0, keepsLinesOnError: true, onDropped() {} }

export class LineSink {
  readonly destination: LogDestination
  readonly #clock: Clock
  #chunks: Chunk[] = []
  readonly #waitingBytes = new Map<LineSource, number>()
  #isWriting = false
  #isWithinLine = false
  #isFailing = false
  #pauseMs = pause.initialMs
  #retry: Timer | undefined

  constructor(destination: LogDestination, clock: Clock) {
    this.destination = destination
    this.#clock = clock
  }

  get isEmpty(): boolean {
    return this.#chunks.length === 0
  }

  waitingBytesOf(source: LineSource): number {
    return this.#waitingBytes.get(source) ?? 0
  }

  /**
   * @param bytes  complete lines; the sink takes ownership and frees them after writing (base/spare-bytes.ts)
   */
  write(bytes: Buffer, source: LineSource): void {
    if (this.waitingBytesOf(source) + bytes.length > source.waitingBytesMax) {
      source.onDropped(countLines(bytes))
      return
    }
    this.#count(source, bytes.length)
    this.#chunks.push({ bytes, original: bytes, source })
    if (!this.#retry) void this.#drain()
  }

  /** @throws the error of the destination */
  reopen(): void {
    this.destination.reopen?.()
    void this.#drain()
  }

  /** Resolves when all lines are written or writes fail, and after `limitMs` at the latest. */
  async flush(limitMs: number): Promise<void> {
    for (let waitedMs = 0; waitedMs < limitMs; waitedMs += flushEveryMs) {
      void this.#drain()
      if (this.isEmpty || (this.#isFailing && !this.#isWriting)) return
      await this.#clock.sleep(flushEveryMs)
    }
  }

  /** Drops the waiting lines, except for sources that keep their lines on errors. */
  discard(error: unknown): void {
    const [first] = this.#chunks
    const dropped = this.#chunks.filter(({ source }) => !source.keepsLinesOnError)
    this.#chunks = this.#chunks.filter(({ source }) => source.keepsLinesOnError)
    if (first && first === dropped[0] && this.#isWithinLine) this.#keepRestOfLine(first)
    const bySource = Map.groupBy(dropped, ({ source }) => source)
    for (const [source, chunks] of bySource) {
      this.#waitingBytes.delete(source)
      const lines = chunks.reduce((sum, { bytes }) => sum + countLines(bytes), 0)
      source.onDropped(lines, error)
    }
  }

  /** Drops lines of `source` until at most `bytesMax` wait. It keeps the chunks whose write has begun. */
  dropOldest(source: LineSource, bytesMax: number, reason: unknown): void {
    const begun = this.#isWriting ? maxChunksPerWrite : 1
    this.#chunks = this.#chunks.filter((chunk, i) => {
      if (i < begun || chunk.source !== source || this.waitingBytesOf(source) <= bytesMax) return true
      this.#count(source, -chunk.bytes.length)
      source.onDropped(countLines(chunk.bytes), reason)
      return false
    })
  }

  #keepRestOfLine(chunk: Chunk): void {
    const end = chunk.bytes.indexOf(newline) + 1
    this.#chunks.unshift({ bytes: chunk.bytes.subarray(0, end), source: partialLineSource })
    this.#count(partialLineSource, end)
    chunk.bytes = chunk.bytes.subarray(end)
  }

  /**
   * Never rejects. It is synchronous if the destination is, so that a line is written even if the process
   * ends next.
   */
  async #drain(): Promise<void> {
    if (this.#isWriting) return
    this.#isWriting = true
    this.#retry?.cancel()
    this.#retry = undefined
    try {
      while (!this.isEmpty) {
        const chunks = this.#chunks.slice(0, maxChunksPerWrite).map(({ bytes }) => bytes)
        const written = this.destination.write(chunks)
        this.#advance(typeof written === 'number' ? written : await written)
      }
    } catch (error) {
      this.#isFailing = codeOf(error) !== 'EAGAIN'
      if (this.#isFailing) this.discard(error)
      if (!this.isEmpty) this.#retryLater()
    }
    this.#isWriting = false
  }

  #advance(written: number): void {
    this.#isFailing = false
    this.#pauseMs = pause.initialMs
    let left = written
    for (let first = this.#chunks[0]; first; first = this.#chunks[0]) {
      const taken = Math.min(left, first.bytes.length)
      if (taken > 0) this.#isWithinLine = first.bytes[taken - 1] !== newline
      this.#count(first.source, -taken)
      left -= taken
      first.bytes = first.bytes.subarray(taken)
      if (first.bytes.length > 0) return
      this.#chunks.shift()
      if (first.original) freeBytes(first.original)
    }
  }

  #retryLater(): void {
    this.#retry = this.#clock.after(this.#pauseMs, () => void this.#drain())
    this.#pauseMs = Math.min(2 * this.#pauseMs, pause.maxMs)
  }

  #count(source: LineSource, bytes: number): void {
    const sum = this.waitingBytesOf(source) + bytes
    if (sum > 0) this.#waitingBytes.set(source, sum)
    else this.#waitingBytes.delete(source)
  }
}

export function countLines(bytes: Uint8Array): number {
  let lines = 0
  for (let at = bytes.indexOf(newline); at >= 0; at = bytes.indexOf(newline, at + 1)) lines++
  return lines
}
