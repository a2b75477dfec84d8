// Log output: one JSON object per line, with a constant message and fields. Levels: `error` needs action,
// `warn` is for problems that resolved themselves, `info` covers startup, shutdown and membership, and
// `debug` covers each event.
import type { pino } from 'pino'
import { systemClock } from '../clock.ts'
import { loadPino } from '../packages.ts'
import { sourceLocations } from '../source-locations.ts'
import { BlockingFile } from './blocking-file.ts'
import { LineSink, type LineSource } from './line-sink.ts'
import type { LogLevel } from './log-threshold.ts'
import { LogThreshold } from './log-threshold.ts'
import { resolveOutputName, StandardStream } from './standard-stream.ts'

export type LogFields = Readonly<Record<string, unknown>>

export interface Logger {
  /** Returns a child logger for one module. */
  scope(scope: string): Logger
  debug(message: string, fields?: LogFields): void
  info(message: string, fields?: LogFields): void
  warn(message: string, fields?: LogFields): void
  error(message: string, fields?: LogFields): void
}

export interface LogFile {
  readonly logger: Logger
  /**
   * The name of the destination (standard-stream.ts). Unless it is a file, other lines for it have to go
   * through `sink`.
   */
  readonly name: string
  readonly sink: LineSink
  /** Begins a new file after a rotation. */
  reopen(): void
  /** Writes buffered lines. */
  flush(): Promise<void>
}

/** Buffered bytes while the disk is full, about ten thousand lines. Further lines are dropped and counted. */
const waitingBytesMax = 4 * 1024 * 1024

/** Time that `flush` gives a slow reader. */
const flushWithinMs = 1000

/**
 * Logs to a file or to a standard stream. Lines are buffered while the disk is full, and dropped ones are
 * counted in the log.
 * @param path  a file to append to, `/dev/stdout` or `/dev/stderr`
 * @throws the system's error if the file can't be opened
 */
export function openLog(path: string, threshold = new LogThreshold('info')): LogFile {
  const name = resolveOutputName(path)
  const sink = new LineSink(StandardStream.at(name) ?? new BlockingFile(name), systemClock)
  let dropped = 0
  const source: LineSource = {
    waitingBytesMax,
    keepsLinesOnError: true,
    onDropped(lines) {
      dropped += lines
    },
  }
  const reportDropped = () => {
    if (dropped === 0 || !sink.isEmpty) return
    const fields = { dropped }
    dropped = 0
    logger.error('log lines were dropped', fields)
  }
  const write = (line: string) => {
    sink.write(Buffer.from(line), source)
    reportDropped()
  }
  const { pino } = loadPino()
  const root = pino(
    {
      level: 'debug',
      base: { pid: process.pid },
      timestamp: pino.stdTimeFunctions.isoTime,
      // Errors of workers arrive as plain objects.
      serializers: {
        err: (error) => withSources(error instanceof Error ? pino.stdSerializers.err(error) : error),
      },
    },
    { write },
  )
  const logger = fromPino(root, threshold)
  return {
    logger,
    name,
    sink,
    reopen: () => {
      try {
        sink.reopen()
      } catch (error) {
        logger.error('log file could not be reopened, still using the old one', { error })
      }
    },
    flush: () => sink.flush(flushWithinMs).then(reportDropped),
  }
}

/** Rewrites the stack of a serialized error to refer to the source files instead of the bundle. */
function withSources(error: unknown): unknown {
  const { stack, aggregateErrors } = (error ?? {}) as { stack?: unknown; aggregateErrors?: unknown }
  if (typeof stack !== 'string') return error
  return {
    ...(error as object),
    stack: sourceLocations.inStack(stack),
    ...(Array.isArray(aggregateErrors) && { aggregateErrors: aggregateErrors.map(withSources) }),
  }
}

function fromPino(line: pino.Logger, threshold: LogThreshold): Logger {
  const at = (level: LogLevel) => (message: string, fields?: LogFields) => {
    if (threshold.admits(level)) line[level](readable(fields), message)
  }
  return {
    scope: (scope) => fromPino(line.child({ scope }), threshold),
    debug: at('debug'),
    info: at('info'),
    warn: at('warn'),
    error: at('error'),
  }
}

/** Pino serializes errors only under its own key, `err`. */
function readable(fields: LogFields = {}): LogFields {
  if (!('error' in fields)) return fields
  const { error, ...rest } = fields
  return { ...rest, err: error }
}

/** For tests and tools. */
export const silentLogger: Logger = {
  scope: () => silentLogger,
  debug() {},
  info() {},
  warn() {},
  error() {},
}
