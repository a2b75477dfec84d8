// Writes the lines of the access logs and of file-log. A node has one writer, in its main thread, to which
// all workers send.

import type { LogTarget, WriteLines } from '../../../base/logs/line-buffer.ts'
import { LineSink, type LineSource } from '../../../base/logs/line-sink.ts'
import type { LogFile } from '../../../base/logs/logger.ts'
import { outputName, StandardStream } from '../../../base/logs/standard-stream.ts'
import type { Backlog } from '../../../base/threads/memory-budget.ts'
import type { PluginHost } from '../../api/host.ts'
import { FailureLog } from '../failure-log.ts'
import { droppedMessage, lowMemoryMessage } from './record-queue.ts'
import { RotatedFile } from './rotated-file.ts'

type Services = Pick<PluginHost, 'clock' | 'logger'>

/** Bytes that wait for one slow reader: about 10,000 records, or 100,000 lines of an access log. */
export const waitingBytesMax = 16 * 1024 * 1024

/** Time that a stop gives a slow reader or disk, as it does the receivers of other logs. */
const stopWithinMs = 5000

/** Idle files are closed when a new one opens, as configurations change. */
const idleCloseMs = 60_000

const readerLags = 'the reader is too slow'

interface Output {
  readonly sink: LineSink
  readonly source: LineSource
  readonly dropped: FailureLog
  usedAt: number
}

export class LogWriter implements Backlog {
  readonly #services: Services
  readonly #nodeLog: Pick<LogFile, 'name' | 'sink'> | undefined
  readonly #outputs = new Map<string, Output>()
  #dropped = 0

  /** @param nodeLog  shares its sink with the lines that go to the same pipe, socket or terminal */
  constructor(services: Services, nodeLog?: Pick<LogFile, 'name' | 'sink'>) {
    this.#services = services
    this.#nodeLog = nodeLog
  }

  /** Lines that were dropped since the start. */
  get dropped(): number {
    return this.#dropped
  }

  readonly write: WriteLines = ({ path, reopen }: LogTarget, bytes) => {
    const name = outputName(path)
    const output = this.#outputs.get(name) ?? this.#open(name)
    output.usedAt = this.#services.clock.monotonic()
    if (reopen && this.#owns(output)) output.sink.destination.reopen?.()
    output.sink.write(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length), output.source)
  }

  size(): number {
    return this.#outputs.values().reduce((sum, { sink, source }) => sum + sink.waitingBytesOf(source), 0)
  }

  /** Each destination keeps an equal part, so that one slow reader does not cost the others their lines. */
  shrinkTo(bytes: number): void {
    const waiting = [...this.#outputs.values()].filter(({ sink }) => !sink.isEmpty)
    for (const { sink, source } of waiting) sink.dropOldest(source, bytes / waiting.length, lowMemoryMessage)
  }

  /** Begins new files at once, in place of the ones that were moved away. */
  reopen(): void {
    for (const path of this.#outputs.keys()) this.write({ path, reopen: true }, new Uint8Array())
  }

  /** Writes the waiting lines as far as their readers take them, and logs the rest as dropped. */
  async stop(): Promise<void> {
    await Promise.all([...this.#outputs].map(([name, output]) => this.#close(name, output)))
  }

  #open(name: string): Output {
    this.#closeIdle()
    const dropped = new FailureLog(this.#services, droppedMessage, (dropped) => ({ path: name, dropped }))
    const source: LineSource = {
      waitingBytesMax,
      keepsLinesOnError: false,
      onDropped: (lines, error = readerLags) => {
        this.#dropped += lines
        dropped.add(lines, error)
      },
    }
    const output = { sink: this.#sinkFor(name), source, dropped, usedAt: 0 }
    this.#outputs.set(name, output)
    return output
  }

  /**
   * The node writes its own log synchronously, so that sink is not shared if it is a file: a slow disk would
   * block the main thread.
   */
  #sinkFor(name: string): LineSink {
    const { clock } = this.#services
    const nodeLog = this.#nodeLog
    if (name === nodeLog?.name && !nodeLog.sink.destination.isFile) return nodeLog.sink
    return new LineSink(StandardStream.at(name)?.asNonBlocking() ?? new RotatedFile(name, clock), clock)
  }

  #closeIdle(): void {
    const now = this.#services.clock.monotonic()
    for (const [name, output] of this.#outputs)
      if (output.sink.isEmpty && now - output.usedAt >= idleCloseMs) void this.#close(name, output)
  }

  async #close(name: string, output: Output): Promise<void> {
    const { sink, dropped } = output
    this.#outputs.delete(name)
    await sink.flush(stopWithinMs)
    // Closing would wait for a write to a hanging disk.
    if (!sink.isEmpty) sink.discard(readerLags)
    else if (this.#owns(output)) await sink.destination.close?.()
    dropped.log()
  }

  #owns({ sink }: Output): boolean {
    return sink !== this.#nodeLog?.sink
  }
}
