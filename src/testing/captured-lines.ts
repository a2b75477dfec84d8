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

export function captureLines(keep: (line: Line) => void, scope = ''): Logger {
  const say =
    (level: LogLevel) =>
    (sentence: string, fields: LogFields = {}) =>
      keep({ level, scope, sentence, fields })
  return {
    scope: (scope) => captureLines(keep, scope),
    debug: say('debug'),
    info: say('info'),
    warn: say('warn'),
    error: say('error'),
  }
}

/** Formats a line for people. */
export function shownLine({ sentence, fields }: Line): string {
  const { error, ...others } = fields
  const told = Object.entries(others).filter(([, value]) => value !== undefined && value !== 0)
  const words = told.map(([name, value]) => `${name} ${typeof value === 'string' ? value : inspect(value)}`)
  return `${[sentence, ...words].join(', ')}\n${error === undefined ? '' : `${sourceLocations.inStack(inspect(error))}\n`}`
}
