// Lua's values, and the string functions that templates can call (Lua 5.1 manual, 5.4).
import { regexOf } from '../../../model/regex/lua-pattern.ts'
import { compileProgram } from '../../kit/pattern.ts'
import { formatNumber } from '../../lua/strings.ts'

/** Undefined is Lua's nil. A string has one character for each byte. */
export type Value = string | number | boolean | undefined

/** Returns all results of the function. */
type Apply = (text: string, ...others: Value[]) => Value[]

interface Match {
  readonly start: number
  readonly end: number
  readonly captures: Value[]
}

/** Returns the first match that begins at `from` or later. */
type Search = (text: string, from: number) => Match | undefined

/**
 * Each entry is a factory. It receives the literal values of the arguments after the subject string, so that
 * patterns are compiled only once.
 */
export const functions: Readonly<Record<string, (literals: readonly Value[]) => Apply>> = {
  tostring: () => (text) => [text],
  lower: () => (text) => [text.replace(/[A-Z]+/g, (letters) => letters.toLowerCase())],
  upper: () => (text) => [text.replace(/[a-z]+/g, (letters) => letters.toUpperCase())],
  len: () => (text) => [text.length],
  sub: () => (text, from, to) => [substring(text, from, Math.trunc(Number(to ?? -1)))],
  match([pattern]) {
    const search = searchOf(pattern)
    return (text, _pattern, from) => {
      const found = search(text, indexOf(text, from))
      return found ? capturesOf(text, found) : [undefined]
    }
  },
  find([pattern, , isAlwaysPlain]) {
    const hasSpecials = typeof pattern !== 'string' || /[$^*+?.([%-]/.test(pattern)
    const search = hasSpecials && !isTrue(isAlwaysPlain) ? searchOf(pattern) : undefined
    return (text, wanted, from, isPlain) => {
      const found = (search && !isTrue(isPlain) ? search : plainSearchOf(wanted))(text, indexOf(text, from))
      return found ? [found.start + 1, found.end, ...found.captures] : [undefined]
    }
  },
  gsub([pattern]) {
    const search = searchOf(pattern)
    const countMax = String(pattern).startsWith('^') ? 1 : Infinity
    return (text, _pattern, replacement, limit) =>
      replaceAll(text, search, replacement, Math.min(countMax, Math.trunc(Number(limit ?? Infinity))))
  },
}

export function isTrue(value: Value): boolean {
  return value !== undefined && value !== false
}

/** @throws {TypeError} as Lua does */
export function requireString(value: Value): string {
  if (typeof value === 'string') return value
  if (typeof value === 'number') return formatNumber(value)
  throw new TypeError(`a template requires a string, got ${value === undefined ? 'nil' : value}`)
}

/** Lua's `tostring`. */
export function luaToString(value: Value): string {
  return typeof value === 'number' ? formatNumber(value) : String(value ?? 'nil')
}

/** Clients control the subject string, so patterns have to run in linear time. */
function searchOf(pattern: Value): Search {
  if (typeof pattern !== 'string') throw new SyntaxError('a pattern must be a quoted string')
  const regex = regexOf(pattern)
  const program = compileProgram(`(?s)${regex}`)
  // `()` captures a position.
  const isPosition = Array.from(regex.matchAll(/\(\)?/g), ([brackets]) => brackets === '()')
  return (text, from) => {
    const matcher = program.matcher(text.slice(from))
    if (!matcher.find()) return undefined
    const captures = isPosition.map((is, i) =>
      is ? from + matcher.start(i + 1) + 1 : (matcher.group(i + 1) ?? ''),
    )
    return { start: from + matcher.start(), end: from + matcher.end(), captures }
  }
}

function plainSearchOf(wanted: Value): Search {
  return (text, from) => {
    const start = text.indexOf(requireString(wanted), from)
    return start < 0 ? undefined : { start, end: start + requireString(wanted).length, captures: [] }
  }
}

/** Without groups, the full match is the only capture. */
function capturesOf(text: string, { start, end, captures }: Match): Value[] {
  return captures.length > 0 ? captures : [text.slice(start, end)]
}

function replaceAll(text: string, search: Search, replacement: Value, countMax: number): Value[] {
  let [result, count, copied] = ['', 0, 0]
  for (let from = 0; count < countMax && from <= text.length; count++) {
    const found = search(text, from)
    if (!found) break
    const values = [text.slice(found.start, found.end), ...capturesOf(text, found)]
    const expand = (_: string, char: string) =>
      /\d/.test(char) ? requireString(values[+char] ?? values[0]) : char
    result += text.slice(copied, found.start) + requireString(replacement).replace(/%(.)/gs, expand)
    copied = found.end
    from = Math.max(found.end, found.start + 1)
  }
  return [result + text.slice(copied), count]
}

function substring(text: string, from: Value, to: number): string {
  return text.slice(indexOf(text, from), to < 0 ? Math.max(text.length + to + 1, 0) : to)
}

/** Lua counts from 1, and from -1 at the end. LuaJIT moves a position beyond the string back to its end. */
function indexOf(text: string, position: Value): number {
  const from = Math.trunc(Number(position ?? 1))
  return Math.min(Math.max(from < 0 ? text.length + from : from - 1, 0), text.length)
}
