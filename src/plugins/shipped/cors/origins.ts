// The origins that a configuration allows: literal origins, origins with `*`, and regular expressions.

import { describeError } from '../../../base/errors.ts'
import { parseOrigin } from '../../../base/http/url.ts'
import { findJoinedEntries } from '../../../model/checks/joined-entries.ts'
import { Fault } from '../../../model/fault.ts'
import { validateRegex } from '../../../model/regex/regex.ts'
import { compilePattern } from '../../kit/pattern.ts'

/**
 * Returns the `Access-Control-Allow-Origin` value for a request's `Origin`, or undefined if that origin is
 * not allowed.
 */
export type OriginChoice = (sent?: string) => string | undefined

export function chooseOrigin(origins: readonly string[]): OriginChoice {
  const [first = '*', ...others] = origins
  if (first === '*' || others.includes('*')) return () => '*'
  const literals = new Set(origins.filter(isPlain).map((entry) => parseOrigin(entry) ?? entry))
  if (others.length === 0 && isPlain(first)) {
    const [sole] = literals
    return () => sole
  }
  const patterns = origins.filter((entry) => !isPlain(entry)).map(patternOf)
  return (sent) => {
    const normalized = sent === undefined ? '' : withoutDefaultPort(sent)
    return literals.has(normalized) || patterns.some((matches) => matches(normalized))
      ? normalized
      : undefined
  }
}

export function validateOrigin(entry: string): Fault | undefined {
  if (entry === '*' || isPlain(entry)) return undefined
  try {
    patternOf(entry)
    return undefined
  } catch (error) {
    const reason = validateRegex(entry) === undefined ? `supported: ${describeError(error)}` : 'a valid regex'
    return new Fault('plugin', `'${entry}' is not ${reason}`)
  }
}

export function originWarning(entry: string): string | undefined {
  const joined = findJoinedEntries(entry, 'origin', /,\s*(?=\w+:\/\/)/)
  if (joined) return `browsers never send '${entry}': ${joined.hint}`
  if (!isPlain(entry) || entry === 'null' || parseOrigin(entry) !== undefined) return undefined
  return `browsers never send '${entry}': an origin has a scheme and no path, as in https://app.example.com`
}

/**
 * True for `https://*.example.com` and `http://localhost:*`. As regular expressions, they would match other
 * origins.
 */
export function hasWildcard(entry: string): boolean {
  return (
    entry.includes('*') &&
    /^[a-z][\w-]*:\/\/(?:(?:\*\.)?[\w.-]+|\[[\da-f]*:[\da-f:.]+\])(?::\d+|:\*)?$/i.test(entry)
  )
}

function isPlain(entry: string): boolean {
  return /^[\w.:/-]+$|^\w+:\/\/\[[\da-f]*:[\da-f:.]+\][\d:/]*$/i.test(entry)
}

function withoutDefaultPort(text: string): string {
  return text.replace(/^(http:.*):80$|^(https:.*):443$/, '$1$2')
}

/** A regular expression without `:` matches only the host. */
function patternOf(entry: string): (origin: string) => boolean {
  const matches = compilePattern(`^(?:${hasWildcard(entry) ? regexOfWildcard(entry) : entry})$`)
  return entry.includes(':') ? matches : (origin) => matches(origin.replace(/^.*?:\/\/|:\d+$/g, ''))
}

/**
 * The wildcard `*.` in a CORS origin matches any number of DNS labels, even none. Kong reads the entry as a
 * regular expression (kong/plugins/cors/handler.lua), so `https://*.example.com` matches
 * `https://example.com`, and pages there rely on that.
 */
function regexOfWildcard(entry: string): string {
  return withoutDefaultPort(entry.toLowerCase())
    .replace(/[.[\]]/g, '\\$&')
    .replace('*\\.', '(?:[\\w-]+\\.)*')
    .replace(/:\*$/, '(?::\\d+)?')
}
