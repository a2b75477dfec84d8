// The outputs of a node: its own log, and the writer of the access logs and of file-log.

import { access, constants, mkdir, open, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { systemClock } from '../../base/clock.ts'
import { appendFlags, logFileMode } from '../../base/logs/blocking-file.ts'
import { LineBuffer, type WriteLines } from '../../base/logs/line-buffer.ts'
import { LogThreshold } from '../../base/logs/log-threshold.ts'
import { type LogFile, type Logger, openLog, silentLogger } from '../../base/logs/logger.ts'
import { resolveOutputName, StandardStream } from '../../base/logs/standard-stream.ts'
import type { Memory } from '../../base/threads/memory-budget.ts'
import { LogWriter } from '../../plugins/kit/logging/log-writer.ts'
import { AccessLog } from '../../proxy/access-log/access-log.ts'
import type { Config } from '../../settings/config.ts'

type LogSettings = Pick<
  Config,
  'log_output' | 'log_level' | 'proxy.access_log' | 'admin_access_log' | 'access_log_format'
>

export class NodeLogs {
  readonly logger: Logger
  readonly threshold: LogThreshold
  /** Undefined if `admin_access_log` is off. */
  readonly adminAccessLog: AccessLog | undefined
  /** Undefined if `log_output` is off. */
  readonly #log: LogFile | undefined
  readonly #writer: LogWriter
  /** The paths of the access logs, each with the name of its destination. */
  readonly #accessLogs: ReadonlyMap<string, string>

  /**
   * @param defaultOutput  the destination of the node's own log if `log_output` is not set
   * @throws the system's error if the node's own log can't be opened
   */
  constructor(config: LogSettings, defaultOutput: string) {
    const { log_output: output = defaultOutput, admin_access_log: path, access_log_format: format } = config
    this.threshold = new LogThreshold(config.log_level)
    this.#log = output === 'off' ? undefined : openLog(output, this.threshold)
    this.logger = this.#log?.logger ?? silentLogger
    this.#writer = new LogWriter({ clock: systemClock, logger: this.logger.scope('node') }, this.#log)
    const paths = [config['proxy.access_log'], path].filter((logPath) => logPath !== 'off')
    this.#accessLogs = new Map(paths.map((logPath) => [logPath, resolveOutputName(logPath)]))
    if (path === 'off') return
    const lines = new LineBuffer({ path }, this.write, systemClock)
    this.adminAccessLog = new AccessLog({ format, clock: systemClock, lines })
  }

  /** Lines of the access logs and of file-log that were dropped since the start. */
  get dropped(): number {
    return this.#writer.dropped
  }

  /** Lets `memory` drop the lines that wait for a slow reader or disk. */
  countAgainst(memory: Memory): void {
    memory.addBacklog(this.#writer)
  }

  /** Creates the files of the access logs. The node serves without a file that can't be created. */
  async start(): Promise<void> {
    for (const path of this.#accessLogs.values()) {
      if (StandardStream.at(path)) continue
      await createFile(path).catch((error) =>
        this.logger.scope('node').error('the access log cannot be opened', { path, error }),
      )
    }
  }

  readonly write: WriteLines = ({ path, reopen }, bytes) =>
    this.#writer.write({ path: this.#accessLogs.get(path) ?? path, reopen }, bytes)

  /** Begins new files after a rotation. */
  reopen(): void {
    this.#log?.reopen()
    this.#writer.reopen()
  }

  async stop(): Promise<void> {
    this.adminAccessLog?.flush()
    await this.#writer.stop()
    await this.#log?.flush()
  }
}

async function createFile(path: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true })
  // An existing path may be a named pipe, and its reader would treat the close as end of file.
  if (await stat(path).catch(() => undefined)) return access(path, constants.W_OK)
  await (await open(path, appendFlags, logFileMode)).close()
}
