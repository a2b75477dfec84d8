// Checks that no upstream can interpret a path differently than the router does. A "reading" of a path is one
// way in which an upstream server may interpret it. All servers agree on plain paths. In other paths, a
// server may or may not decode bytes, skip empty segments and resolve `..` (RFC 3986, 5.2.4), in any order.
//
// `isReadAs` covers these readings, which must all select the same route. `readingsOf` adds the readings of a
// servlet container. Ordinary paths have such readings too, so only guards and a service's path use them.

/** Matches every path that is not plain. */
const special = /[%\\]|\/[/.]/

/** True if the path has no escapes, and no empty or dot segments. */
export function isPlainPath(path: string): boolean {
  return !special.test(path)
}

/**
 * These placeholders stand for a decoded `%2F` and `%5C`, which some servers treat as separators and others
 * as text. No byte decodes to these characters.
 */
const slash = '\u2215'
const backslash = '\u2216'

/** Steps that a server may apply to a decoded path, in any order. */
const steps: readonly ((path: string) => string)[] = [
  (path) => path.replaceAll('\\', '/'),
  (path) => path.replaceAll(slash, '/'),
  (path) => path.replaceAll(backslash, '/'),
  mergeSlashes,
  removeDotSegments,
]

/**
 * Limits the total length of the readings of one path, and so the check to some milliseconds. Only hostile
 * paths exceed it.
 */
const charsMax = 16_384

/**
 * Returns true if `isExpected` holds for every reading of `path`. A plain path passes without a check. For a
 * path without `..`, only the fully normalized reading is checked.
 * @param path  as sent, with one character per byte; starts with `/`
 */
export function isReadAs(path: string, isExpected: (reading: string) => boolean): boolean {
  if (isPlainPath(path)) return true
  const text = decoded(path)
  const withSingleSlashes = text.replace(/[/\\\u2215\u2216]+/g, '/')
  // Without `..`, a server that recognizes fewer separators sees the same prefix, or a prefix that matches no
  // API.
  if (!withSingleSlashes.includes('/..')) return isExpected(removeDotSegments(withSingleSlashes))
  let chars = 0
  const readings = new Set([text])
  // The loop also visits the readings that it adds.
  for (const reading of readings) {
    chars += reading.length
    if (chars > charsMax || !isExpected(reading)) return false
    for (const step of steps) readings.add(step(reading))
  }
  return true
}

/**
 * Returns true if no server can read `path` as a path outside of `base`.
 * @param base  the beginning of `path`, without a slash at the end
 */
export function staysBelow(base: string, path: string): boolean {
  if (base === '') return true
  const rest = path.slice(base.length)
  if (!/(?:[/\\]|%2f|%5c)(?:\.|%2e){2}/i.test(rest)) return true
  const isBelow = (reading: string) => `${reading}/`.startsWith(`${basePlaceholder}/`)
  return readingsOf(basePlaceholder + rest)?.every(isBelow) ?? false
}

/**
 * Stands for the base. No client can send this character, so no path can leave the base with `..` and then
 * re-enter it by name.
 */
const basePlaceholder = '/\u2302'

/** Steps that a server may apply to the path that it receives, in any order. `%25` is never decoded twice. */
const servletSteps: readonly ((path: string) => string)[] = [
  (path) => path.replaceAll('\\', '/'),
  (path) => path.replace(/%5c/gi, '/'),
  (path) => path.replace(/%2f/gi, '/'),
  (path) => path.replace(/%3b/gi, ';'),
  (path) => path.replace(/%(?!25|2f|3b|5c)[\da-f]{2}/gi, unescape),
  // Drops the parameters of each segment (Jakarta Servlet 6.0, 3.5.2).
  (path) => path.replace(/;[^/]*/g, ''),
  mergeSlashes,
  removeDotSegments,
  // Unlike RFC 3986, a servlet container reads `/a/b/..` as `/a`.
  (path) => (/\/\.\.?$/.test(path) ? removeDotSegments(path).replace(/(?<=.)\/$/, '') : path),
]

/** Like `charsMax`. An ordinary path with parameters and escapes has a dozen readings, and can be long. */
const servletCharsMax = 131_072
const servletReadingsMax = 500

/**
 * Returns `path` and all of its readings, or undefined if there are too many. The readings of a normalized
 * path keep the escapes that the server has not decoded, so routes can be matched against them.
 */
export function readingsOf(path: string): string[] | undefined {
  let chars = 0
  const readings = new Set([path])
  for (const reading of readings) {
    chars += reading.length
    if (chars > servletCharsMax || readings.size > servletReadingsMax) return undefined
    for (const step of servletSteps) readings.add(step(reading))
  }
  return [...readings]
}

/** Decodes once, so `%252F` becomes `%2F`. Servlet containers drop text after `;`: `..;a` is `..` to them. */
function decoded(path: string): string {
  // Unlike decodeURIComponent, `unescape` accepts bytes that are not UTF-8, and keeps invalid escapes.
  const text = unescape(path.replace(/%2f/gi, slash).replace(/%5c/gi, backslash))
  return text.includes(';') ? text.replace(/([/\\\u2215\u2216]\.\.?);[^/\\\u2215\u2216]*/g, '$1') : text
}

function mergeSlashes(path: string): string {
  return path.replace(/\/{2,}/g, '/')
}

function removeDotSegments(path: string): string {
  if (!path.includes('/.')) return path
  const kept: string[] = []
  for (const segment of path.slice(1).split('/')) {
    if (segment === '..') kept.pop()
    else if (segment !== '.') kept.push(segment)
  }
  if (/\/\.\.?$/.test(path)) kept.push('')
  return `/${kept.join('/')}`
}
