// A request log file that is reopened after log rotation has moved it away. It is written in the thread
// pool, so a slow disk holds up one thread of the pool and nothing else.
import { type FileHandle, open, stat } from 'node:fs/promises'
import type { Clock } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { appendFlags, logFileMode } from '../../../base/logs/blocking-file.ts'
import type { LogDestination } from '../../../base/logs/line-sink.ts'

/** Interval of the check whether the file was moved away. A rotation loses no lines. */
const checkEveryMs = 1000

export class RotatedFile implements LogDestination {
  readonly #path: string
  readonly #clock: Clock
  #handle: FileHandle | undefined
  #checkedAt = Number.NEGATIVE_INFINITY

  constructor(path: string, clock: Clock) {
    this.#path = path
    this.#clock = clock
  }

  async write(chunks: readonly Buffer[]): Promise<number> {
    try {
      const { bytesWritten } = await (await this.#current()).writev(chunks)
      return bytesWritten
    } catch (error) {
      // The reader of a named pipe would treat a close as end of file.
      if (codeOf(error) !== 'EAGAIN') await this.close()
      throw error
    }
  }

  reopen(): void {
    this.#checkedAt = Number.NEGATIVE_INFINITY
  }

  async close(): Promise<void> {
    const handle = this.#handle
    this.#handle = undefined
    // Node releases the handle even if closing fails.
    await handle?.close().catch(() => {})
  }

  async #current(): Promise<FileHandle> {
    const now = this.#clock.monotonic()
    if (now - this.#checkedAt >= checkEveryMs) {
      this.#checkedAt = now
      if (this.#handle && (await this.#isMoved(this.#handle))) await this.close()
    }
    this.#handle ??= await open(this.#path, appendFlags, logFileMode)
    return this.#handle
  }

  async #isMoved(handle: FileHandle): Promise<boolean> {
    const opened = await handle.stat()
    const atPath = await stat(this.#path).catch(() => undefined)
    return opened.ino !== atPath?.ino || opened.dev !== atPath.dev
  }
}
