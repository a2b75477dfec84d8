// Writes messages to the local syslog through util-linux's `logger` program, since Node has no Unix datagram
// sockets for /dev/log. The program keeps running while there are messages, with one process per worker.
import { type ChildProcessByStdio, spawn } from 'node:child_process'
import type { Readable, Writable } from 'node:stream'
import { describeError } from '../../../base/errors.ts'
import { NotSent, type RecordSender } from '../../kit/logging/record-queue.ts'
import { program } from '../../kit/logging/syslog-message.ts'

type Logger = ChildProcessByStdio<Writable, null, Readable>

/** Without `--size`, messages are truncated at 1 KB. */
const options = ['--prio-prefix', '--tag', program, '--size', '64KiB', '--socket-errors=on']

export class SyslogSender implements RecordSender {
  readonly receiver = { receiver: 'syslog' }
  readonly concurrency = 1
  readonly recordsPerSend = 1000
  readonly charsAtOnce = 64 * 1024
  #logger: Logger | undefined
  /** Rejects the current send. */
  #cancel: ((error: Error) => void) | undefined
  /** Set if the program has exited since the last send. */
  #failure: Error | undefined
  #closed = false

  /** @param records  each with its priority: `<14>…` */
  async send(records: readonly string[]): Promise<void> {
    const failure = this.#closed ? new Error('the log sender is closed') : this.#failure
    this.#failure = undefined
    if (failure) throw new NotSent(failure)
    this.#logger ??= this.#start()
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    this.#cancel = reject
    // A write error is ignored here: it means that the program has exited, and `#onEnd` reports the reason.
    this.#logger.stdin.write(`${records.join('\n')}\n`, (error) => error ?? resolve())
    try {
      await promise
    } finally {
      this.#cancel = undefined
    }
  }

  /** Lets the program flush its input, or kills it if a write is still blocked. */
  close(): void {
    this.#closed = true
    if (this.#cancel) this.#logger?.kill()
    else this.#logger?.stdin.end()
  }

  #start(): Logger {
    const logger = spawn('logger', options, { stdio: ['pipe', 'ignore', 'pipe'] })
    let stderrTail = ''
    logger.stderr.setEncoding('utf8').on('data', (chunk: string) => {
      stderrTail = (stderrTail + chunk).slice(-1000)
    })
    logger.stdin.on('error', () => {})
    logger.on('error', (error) =>
      this.#onEnd(logger, `the logger program cannot be started: ${describeError(error)}`),
    )
    logger.on('close', (code) =>
      this.#onEnd(logger, stderrTail.trim() || `the logger program exited with code ${code}`),
    )
    return logger
  }

  #onEnd(logger: Logger, reason: string): void {
    if (this.#logger !== logger) return
    this.#logger = undefined
    const error = new Error(reason)
    if (this.#cancel) this.#cancel(new NotSent(error))
    else this.#failure = error
  }
}
