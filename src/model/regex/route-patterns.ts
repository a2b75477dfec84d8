// Checks the patterns of a route with the code that runs them. A pattern that never matched would leave its
// requests to other routes, which may lack the plugins of this one.
import type { Row } from '../../base/json.ts'
import { validateExpression } from '../expression/checks.ts'
import { HeaderRegex } from './header-regex.ts'
import { warnOfEscapes } from './path-escapes.ts'
import { PathRegex } from './path-regex.ts'

export interface PatternError {
  readonly field: 'paths' | 'headers' | 'expression'
  readonly pattern: string
  /** The message, which includes the regular expression or the position in an expression. */
  readonly reason: string
}

/** Returns the expression, or the first regular expression, of the route that the router can't run. */
export function findPatternError({ paths, headers, expression }: Row): PatternError | undefined {
  if (typeof expression === 'string') {
    const reason = validateExpression(expression)
    if (reason) return { field: 'expression', pattern: expression, reason }
  }
  for (const path of (paths ?? []) as readonly string[]) {
    const reason = path.startsWith(PathRegex.mark) && new PathRegex(path).fault
    if (reason) return patternError('paths', path, reason)
  }
  for (const value of Object.values((headers ?? {}) as Record<string, readonly string[]>).flat()) {
    const reason = value.startsWith(HeaderRegex.mark) && new HeaderRegex(value).fault
    if (reason) return patternError('headers', value, reason)
  }
  return undefined
}

function patternError(field: PatternError['field'], pattern: string, reason: string): PatternError {
  return { field, pattern, reason: `the regular expression ${pattern} cannot be run: ${reason}` }
}

/** Returns a warning if no request can match this path. */
export function warnOfPath(path: string): string | undefined {
  if (!path.startsWith(PathRegex.mark))
    return /[?#]/.test(path) ? `${path} never matches: paths do not include ? or #` : undefined
  return warnOfEscapes(path)
}
