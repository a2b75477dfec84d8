// Compiles the regular expressions of routes, for the router and for the check of a write alike. They run in linear time, since
// clients choose the text.
import QuickLRU from 'quick-lru'
import type { RE2JS } from 're2js'
import { describeError } from '../base/errors.ts'
import { loadRe2 } from '../base/packages.ts'
import { findOtherMeaning, withUnicodeClasses } from './regex-dialect.ts'

/** A program, or the reason why there is none. */
type Compiled = RE2JS | string

/** By their text: 18 KB and 0.2 ms each. QuickLRU keeps up to twice its size. */
const asciiPrograms = new QuickLRU<string, Compiled>({ maxSize: 500 })
const unicodePrograms = new QuickLRU<string, RE2JS>({ maxSize: 50 })

/** Says why the router can't run `regex`. */
export function faultOfProgram(regex: string): string | undefined {
  const compiled = compileOnce(regex)
  return typeof compiled === 'string' ? compiled : undefined
}

/**
 * Returns the program that searches `text`; undefined if `regex` has a fault.
 * Programs in which `\d`, `\w` and `\s` know all of Unicode are larger and slower, so they serve only text outside ASCII.
 */
export function regexProgram(regex: string, text: string): RE2JS | undefined {
  const compiled = compileOnce(regex)
  if (typeof compiled === 'string') return undefined
  if (!/[^ -~]/.test(text)) return compiled
  let program = unicodePrograms.get(regex)
  if (!program) {
    program = programOf(withUnicodeClasses(regex))
    unicodePrograms.set(regex, program)
  }
  return program
}

/** `.` matches a line end too. Otherwise `/admin/%0A` would get past the plugins of `~/admin/.+`. */
function programOf(regex: string, engine = loadRe2().RE2JS): RE2JS {
  return engine.compile(regex, engine.DOTALL)
}

function compileOnce(regex: string): Compiled {
  let compiled = asciiPrograms.get(regex)
  if (compiled === undefined) {
    compiled = findOtherMeaning(regex) ?? compile(regex)
    asciiPrograms.set(regex, compiled)
  }
  return compiled
}

function compile(regex: string): Compiled {
  // A failure to load the engine must not be cached as a fault of the expression.
  const engine = loadRe2().RE2JS
  try {
    return programOf(regex, engine)
  } catch (error) {
    const reason = describeError(error).replace(/^error parsing regexp: /, '')
    if (!reason.startsWith('invalid repeat count')) return reason.replace(/: `\(\?s\).*`$/s, '')
    return `${reason}: repetitions are limited to 1000, nested ones multiplied; + or * has no limit`
  }
}
