// A logger that passes its lines to a callback.
import { inspect } from 'node:util'
import type { LogLevel } from '../base/logs/log-threshold.ts'
import type { LogFields, Logger } from '../base/logs/logger.ts'
import { sourceLocations } from '../base/source-locations.ts'

export interface Line {
  readonly level: LogLevel
  /** Source folder, or `plugins/<name>`. */
  readonly scope: string
  readonly sentence: string
  readonly fields: LogFields
}

export function captureLines(onLine: (line: Line) => void, scope = ''): Logger {
  const logAt =
    (level: LogLevel) =>
    (sentence: string, fields: LogFields = {}) =>
      onLine({ level, scope, sentence, fields })
  return {
    scope: (scope) => captureLines(onLine, scope),
    debug: logAt('debug'),
    info: logAt('info'),
    warn: logAt('warn'),
    error: logAt('error'),
  }
}

/** Formats a line for humans to read. */
export function formatLine({ sentence, fields }: Line): string {
  const { error, ...others } = fields
  const setFields = Object.entries(others).filter(([, value]) => value !== undefined && value !== 0)
  const parts = setFields.map(
    ([name, value]) => `${name} ${typeof value === 'string' ? value : inspect(value)}`,
  )
  return `${[sentence, ...parts].join(', ')}\n${error === undefined ? '' : `${sourceLocations.inStack(inspect(error))}\n`}`
}
