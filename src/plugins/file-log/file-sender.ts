// Appends records to a file, one per line.
import { constants } from 'node:fs'
import { type FileHandle, open, stat } from 'node:fs/promises'
import type { Writable } from 'node:stream'
import { promisify } from 'node:util'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import type { RecordSender } from '../../plugin-kit/logging/record-queue.ts'

/** Interval of the check whether the file was moved away. A rotation loses no lines. */
const checkEveryMs = 1000

/**
 * Time to gather lines between writes. Each write occupies one of Node's four pool threads. Higher values cost less and
 * lose more lines if the process is killed.
 */
const gatherMs = 20

// O_APPEND keeps threads from overwriting each other. O_NONBLOCK makes opening a pipe without reader fail instead of
// blocking a pool thread.
const flags = constants.O_WRONLY | constants.O_APPEND | constants.O_CREAT | constants.O_NONBLOCK

export interface FileSenderOptions {
  readonly path: string
  /** Checks before each write whether the file was moved away. */
  readonly reopen?: boolean
  readonly clock: Clock
}

type LogFile = Pick<FileHandle, 'appendFile' | 'close'> & {
  stat(): Promise<{ readonly ino: number; readonly dev: number }>
}

export class FileSender implements RecordSender {
  readonly receiver: { readonly path: string }
  readonly concurrency = 1
  readonly recordsPerSend = Number.POSITIVE_INFINITY
  readonly charsAtOnce = Number.POSITIVE_INFINITY
  readonly #path: string
  readonly #checkEveryMs: number
  readonly #clock: Clock
  #handle: LogFile | undefined
  #checkedAt = Number.NEGATIVE_INFINITY
  /** Rejects the current send, as a write to a hanging disk can't be aborted. */
  #cancel: (error: Error) => void = () => {}

  constructor({ path, reopen, clock }: FileSenderOptions) {
    this.receiver = { path }
    this.#path = path
    this.#checkEveryMs = reopen ? 0 : checkEveryMs
    this.#clock = clock
  }

  send(records: readonly string[]): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    this.#cancel = reject
    this.#write(`${records.join('\n')}\n`).then(resolve, reject)
    return promise
  }

  close(): void {
    this.#cancel(new Error('the file was closed'))
    void this.#release()
  }

  async #write(lines: string): Promise<void> {
    try {
      await (await this.#current()).appendFile(lines)
    } catch (error) {
      await this.#release()
      throw error
    }
    await this.#clock.sleep(gatherMs)
  }

  /** Returns a handle to the file at the path, and reopens it after a rotation. */
  async #current(): Promise<LogFile> {
    const now = this.#clock.monotonic()
    if (this.#handle && now - this.#checkedAt >= this.#checkEveryMs) {
      this.#checkedAt = now
      const [held, named] = await Promise.all([this.#handle.stat(), stat(this.#path).catch(() => undefined)])
      if (held.ino !== named?.ino || held.dev !== named.dev) await this.#release()
    }
    if (!this.#handle) {
      this.#handle = await openLogFile(this.#path)
      this.#checkedAt = now
    }
    return this.#handle
  }

  async #release(): Promise<void> {
    const handle = this.#handle
    this.#handle = undefined
    // Node releases the handle even if closing fails.
    await handle?.close().catch(() => {})
  }
}

const outputs: Readonly<Record<string, Writable>> = {
  '/dev/stdout': process.stdout,
  '/dev/stderr': process.stderr,
}

/** Under systemd, the output is a socket, which only the process itself can write to. */
async function openLogFile(path: string): Promise<LogFile> {
  try {
    return await open(path, flags, 0o644)
  } catch (error) {
    const output = outputs[path]
    if (!output || codeOf(error) !== 'ENXIO') throw error
    const write = promisify<unknown, void>((lines, done) => output.write(lines, done))
    return { appendFile: write, stat: () => stat(path), close: async () => {} }
  }
}
