// Batches the log lines of one thread. Each line is encoded immediately into a reused buffer, so its string
// is garbage collected in the young generation.
import type { Clock } from '../clock.ts'
import { Throttle } from '../throttle.ts'
import { newline } from './line-sink.ts'

/** The destination of request log lines. */
export interface LogTarget {
  /** A file, or a standard stream such as `/dev/stdout`. */
  readonly path: string
  /** Checks before each write whether the file was moved away. */
  readonly reopen?: boolean | undefined
}

/**
 * Receives complete lines, and takes ownership of the bytes, which it may free (base/spare-bytes.ts). It
 * never throws and never blocks.
 */
export type WriteLines = (target: LogTarget, bytes: Uint8Array) => void

/**
 * Time to gather lines between writes. Higher values cost less and lose more lines if the process is killed.
 */
const gatherMs = 20

/**
 * The buffer doubles when it fills up between two writes. A write wakes two other threads, which costs as
 * much as a hundred lines. The largest buffer takes some 200 records of file-log.
 */
const bufferBytes = { initial: 16 * 1024, max: 512 * 1024 }

/** UTF-8 takes at most this many bytes per UTF-16 code unit. */
const bytesPerUnitMax = 3

export class LineBuffer {
  readonly #target: LogTarget
  readonly #write: WriteLines
  readonly #throttle: Throttle
  #buffer = Buffer.allocUnsafeSlow(bufferBytes.initial)
  #length = 0

  constructor(target: LogTarget, write: WriteLines, clock: Clock) {
    this.#target = target
    this.#write = write
    this.#throttle = new Throttle(clock, gatherMs, () => this.flush())
  }

  /** @param line  without a line break */
  append(line: string): void {
    const bytesMax = line.length * bytesPerUnitMax + 1
    if (this.#length + bytesMax > this.#buffer.length) this.#flushAndGrow()
    if (bytesMax > this.#buffer.length) {
      this.#write(this.#target, Buffer.from(`${line}\n`))
      return
    }
    this.#length += this.#buffer.write(line, this.#length)
    this.#buffer[this.#length++] = newline
    this.#throttle.call()
  }

  flush(): void {
    if (this.#length === 0) return
    const bytes = new Uint8Array(this.#buffer.subarray(0, this.#length))
    this.#length = 0
    this.#write(this.#target, bytes)
  }

  #flushAndGrow(): void {
    this.flush()
    if (this.#buffer.length < bufferBytes.max) this.#buffer = Buffer.allocUnsafeSlow(2 * this.#buffer.length)
  }
}
