// Log output: one JSON object per line, with a constant sentence and fields. error: needs action. warn: recovered by
// itself. info: start, stop, membership. debug: each event.
import type { pino } from 'pino'
import { LineSink } from './line-sink.ts'
import { loadPino } from './packages.ts'

export type LogFields = Readonly<Record<string, unknown>>

export interface Logger {
  /** A logger for one folder. */
  scope(scope: string): Logger
  debug(sentence: string, fields?: LogFields): void
  info(sentence: string, fields?: LogFields): void
  warn(sentence: string, fields?: LogFields): void
  error(sentence: string, fields?: LogFields): void
}

export type LogLevel = 'debug' | 'info' | 'warn' | 'error'

/** `reopen` starts a new file after a rotation. */
export interface LogFile {
  readonly logger: Logger
  reopen(): void
  /** Writes buffered lines. */
  flush(): void
}

/**
 * Logs to a file or to standard output. Lines are buffered while the disk is full, and dropped ones are counted in the
 * log.
 * @param target  path to append to, or 1 for standard output
 * @param level   lowest level that is logged
 */
export function openLog(target: string | 1, level: LogLevel = 'info'): LogFile {
  const sink = new LineSink(target, (dropped) => logger.error('log lines were dropped', { dropped }))
  const { pino } = loadPino()
  const root = pino(
    {
      level,
      base: { pid: process.pid },
      timestamp: pino.stdTimeFunctions.isoTime,
      // Errors of workers arrive as plain objects.
      serializers: { err: (error) => (error instanceof Error ? pino.stdSerializers.err(error) : error) },
    },
    sink,
  )
  const logger = fromPino(root)
  return {
    logger,
    reopen: () => {
      try {
        sink.reopen()
      } catch (error) {
        logger.error('log file could not be reopened, still using the old one', { error })
      }
    },
    flush: () => sink.flush(),
  }
}

function fromPino(line: pino.Logger): Logger {
  return {
    scope: (scope) => fromPino(line.child({ scope })),
    debug: (sentence, fields) => line.debug(readable(fields), sentence),
    info: (sentence, fields) => line.info(readable(fields), sentence),
    warn: (sentence, fields) => line.warn(readable(fields), sentence),
    error: (sentence, fields) => line.error(readable(fields), sentence),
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
