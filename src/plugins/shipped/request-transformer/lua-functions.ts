// Lua's values, and the functions of its strings that templates can call (Lua 5.1 manual, 5.4).
import { regexOf } from '../../../model/regex/lua-pattern.ts'
import { compileProgram } from '../../kit/pattern.ts'

/** Undefined is Lua's nil. */
export type Value = string | number | boolean | undefined

type Apply = (text: string, ...others: Value[]) => Value

/**
 * Each is made from those of its arguments behind the text that are literals, since patterns are compiled
 * once.
 */
export const functions: Readonly<Record<string, (literals: readonly Value[]) => Apply>> = {
  tostring: () => String,
  lower: () => (text) => text.toLowerCase(),
  upper: () => (text) => text.toUpperCase(),
  len: () => (text) => text.length,
  sub: () => (text, from, to) => part(text, from, Number(to ?? -1)),
  match([pattern]) {
    const program = programOf(pattern)
    return (text, _pattern, from) => {
      const matcher = program.matcher(text.slice(indexOf(text, from)))
      if (!matcher.find()) return undefined
      return matcher.group(matcher.groupCount() > 0 ? 1 : 0) ?? undefined
    }
  },
  find([pattern, , isPlain]) {
    if (isTrue(isPlain))
      return (text, wanted, from) => text.indexOf(textOf(wanted), indexOf(text, from)) + 1 || undefined
    const program = programOf(pattern)
    return (text, _pattern, from) => {
      const start = indexOf(text, from)
      const matcher = program.matcher(text.slice(start))
      return matcher.find() ? start + matcher.start() + 1 : undefined
    }
  },
  gsub([pattern]) {
    const program = programOf(pattern)
    return (text, _pattern, replacement, count) => {
      const matcher = program.matcher(text)
      let left = Number(count ?? Number.POSITIVE_INFINITY)
      // Without groups, `%1` is the whole match as well.
      const group = (found: readonly string[], digit: number) =>
        found[digit <= matcher.groupCount() ? digit : 0] ?? ''
      return matcher.replaceAll((...found: string[]) => {
        if (left-- < 1) return group(found, 0)
        return textOf(replacement).replace(/%(.)/gs, (_, char) =>
          /\d/.test(char) ? group(found, +char) : char,
        )
      })
    }
  },
}

export function isTrue(value: Value): boolean {
  return value !== undefined && value !== false
}

/** @throws {TypeError} as Lua does */
export function textOf(value: Value): string {
  if (typeof value === 'string') return value
  if (typeof value === 'number') return String(value)
  throw new TypeError(`a template needs a text, got ${value === undefined ? 'nil' : value}`)
}

/** Clients choose the text, so patterns have to run in linear time. */
function programOf(pattern: Value): ReturnType<typeof compileProgram> {
  if (typeof pattern !== 'string') throw new SyntaxError('a pattern has to be a text in quotes')
  return compileProgram(`(?s)${regexOf(pattern)}`)
}

function part(text: string, from: Value, to: number): string {
  return text.slice(indexOf(text, from), to < 0 ? Math.max(text.length + to + 1, 0) : to)
}

/** Lua counts from 1, and from -1 at the end. */
function indexOf(text: string, position: Value): number {
  const from = Number(position ?? 1)
  return Math.max(from < 0 ? text.length + from : from - 1, 0)
}
