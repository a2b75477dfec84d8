// Compiles the regular expressions of routes, for the router and for the check of a write alike. They run in
// linear time, since clients choose the text.
import QuickLRU from 'quick-lru'
import type { RE2JS } from 're2js'
import { describeError } from '../../base/errors.ts'
import { loadRe2 } from '../../base/packages.ts'
import { withSmallCounts } from './regex-counts.ts'
import { findOtherMeaning, withUnicodeClasses } from './regex-dialect.ts'

interface Program {
  readonly program: RE2JS
  /** True if the program is right only for texts up to the length that it was compiled for. */
  readonly omitsCounts: boolean
}

/** A program, or the reason why there is none. */
type Compiled = Program | string

/** By their text: 18 KB and 0.2 ms each. QuickLRU keeps up to twice its size. */
const usualPrograms = new QuickLRU<string, Compiled>({ maxSize: 500 })
const rarePrograms = new QuickLRU<string, Compiled>({ maxSize: 50 })

/**
 * Nearly all paths and values of headers are shorter than the first length, and all are shorter than the
 * second.
 */
const usualLength = 512
const lengthMax = 65_535

/** Says why the router can't run `regex`. */
export function validateProgram(regex: string): string | undefined {
  const compiled = usualProgram(regex)
  return typeof compiled === 'string' ? compiled : undefined
}

/**
 * Returns the program that searches `text`; undefined if `regex` has a fault.
 * Programs in which `\d`, `\w` and `\s` know all of Unicode are larger and slower, so they serve only text
 * outside ASCII. Likewise, a large count is written out only for a text that is long enough to exceed it.
 */
export function regexProgram(regex: string, text: string): RE2JS | undefined {
  const usual = usualProgram(regex)
  if (typeof usual === 'string') return undefined
  const isAscii = !/[^ -~]/.test(text)
  const isLong = usual.omitsCounts && text.length > usualLength
  if (isAscii && !isLong) return usual.program
  const length = isLong ? Math.min(2 ** Math.ceil(Math.log2(text.length)), lengthMax) : usualLength
  const key = `${isAscii} ${length} ${regex}`
  let rare = rarePrograms.get(key)
  if (rare === undefined) {
    rare = compile(isAscii ? regex : withUnicodeClasses(regex), length)
    rarePrograms.set(key, rare)
  }
  return typeof rare === 'string' ? undefined : rare.program
}

function usualProgram(regex: string): Compiled {
  let compiled = usualPrograms.get(regex)
  if (compiled === undefined) {
    compiled = findOtherMeaning(regex) ?? compile(regex, usualLength)
    usualPrograms.set(regex, compiled)
  }
  return compiled
}

/** @param length  of the longest text that the program must be right for */
function compile(regex: string, length: number): Compiled {
  // A failure to load the engine must not be cached as a fault of the expression.
  const engine = loadRe2().RE2JS
  // `.` matches a line end too. Otherwise `/admin/%0A` would get past the plugins of `~/admin/.+`.
  const programOf = (text: string) => engine.compile(text, engine.DOTALL)
  try {
    return { program: programOf(regex), omitsCounts: false }
  } catch (error) {
    if (!reasonOf(error).startsWith('invalid repeat count')) return reasonOf(error)
  }
  try {
    // An expression is refused at once if it is too large for the longest text.
    const whole = withSmallCounts(regex, lengthMax)
    const needed = withSmallCounts(regex, length)
    return { program: programOf(needed), omitsCounts: needed !== whole }
  } catch (error) {
    return reasonOf(error)
  }
}

function reasonOf(error: unknown): string {
  return describeError(error)
    .replace(/^error parsing regexp: /, '')
    .replace(/: `\(\?s\).*`$/s, '')
}
