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
  /** True if the program is correct only for inputs up to the length that it was compiled for. */
  readonly omitsCounts: boolean
}

/** A program, or the reason why there is none. */
type Compiled = Program | string

/** Compiled programs by their source: 18 KB and 0.2 ms each. QuickLRU keeps up to twice its size. */
const commonPrograms = new QuickLRU<string, Compiled>({ maxSize: 500 })
const rarePrograms = new QuickLRU<string, Compiled>({ maxSize: 50 })

/**
 * Nearly all paths and values of headers are shorter than the first length, and all are shorter than the
 * second.
 */
const commonLength = 512
const lengthMax = 65_535

/** Returns the reason why the router can't run `regex`. */
export function validateProgram(regex: string): string | undefined {
  const compiled = commonProgram(regex)
  return typeof compiled === 'string' ? compiled : undefined
}

/**
 * Returns the program that searches `text`; undefined if `regex` is invalid.
 * Programs in which `\d`, `\w` and `\s` cover all of Unicode are larger and slower, so they serve only text
 * outside ASCII. Likewise, a large count is written out only for a text that is long enough to exceed it.
 */
export function regexProgram(regex: string, text: string): RE2JS | undefined {
  const common = commonProgram(regex)
  if (typeof common === 'string') return undefined
  const isAscii = !/[^ -~]/.test(text)
  const isLong = common.omitsCounts && text.length > commonLength
  if (isAscii && !isLong) return common.program
  const length = isLong ? Math.min(2 ** Math.ceil(Math.log2(text.length)), lengthMax) : commonLength
  const key = `${isAscii} ${length} ${regex}`
  let rare = rarePrograms.get(key)
  if (rare === undefined) {
    rare = compile(isAscii ? regex : withUnicodeClasses(regex), length)
    rarePrograms.set(key, rare)
  }
  return typeof rare === 'string' ? undefined : rare.program
}

function commonProgram(regex: string): Compiled {
  let compiled = commonPrograms.get(regex)
  if (compiled === undefined) {
    compiled = findOtherMeaning(regex) ?? compile(regex, commonLength)
    commonPrograms.set(regex, compiled)
  }
  return compiled
}

/** @param length  the length of the longest input for which the program must be correct */
function compile(regex: string, length: number): Compiled {
  // A failure to load the engine must not be cached as an error in the expression.
  const engine = loadRe2().RE2JS
  // `.` matches a line end too. Otherwise `/admin/%0A` would get past the plugins of `~/admin/.+`.
  const programOf = (text: string) => engine.compile(text, engine.DOTALL)
  try {
    return { program: programOf(regex), omitsCounts: false }
  } catch (error) {
    if (!reasonOf(error).startsWith('invalid repeat count')) return reasonOf(error)
  }
  try {
    // An expression is rejected at once if it is too large for the longest text.
    const forLongestInput = withSmallCounts(regex, lengthMax)
    const needed = withSmallCounts(regex, length)
    return { program: programOf(needed), omitsCounts: needed !== forLongestInput }
  } catch (error) {
    return reasonOf(error)
  }
}

function reasonOf(error: unknown): string {
  return describeError(error)
    .replace(/^error parsing regexp: /, '')
    .replace(/: `\(\?s\).*`$/s, '')
}
