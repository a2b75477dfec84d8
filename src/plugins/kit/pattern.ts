// Regular expressions in the syntax of RE2 (https://github.com/google/re2/wiki/Syntax): the time to match is
// linear in the length of the text, where JavaScript's own engine can take exponential time.
import type { RE2JS } from 're2js'
import { loadRe2 } from '../../base/packages.ts'
import { Fault } from '../../model/fault.ts'
import { validatePreparation } from './preparation.ts'

const patternCharsMax = 500

/**
 * Instructions of a compiled pattern. The longest `User-Agent` takes about 100 ms with that many in the worst
 * case.
 */
const programSizeMax = 4000

/** Reports whether the pattern occurs anywhere in a text. */
export type Pattern = (text: string) => boolean

/** Turns a pattern of another dialect into RE2's. */
type Translate = (source: string) => string

/** @throws {Error} as `compileProgram` */
export function compilePattern(source: string, translate?: Translate): Pattern {
  const program = compileProgram(source, translate)
  return (text) => program.test(text)
}

/** @throws {Error} for invalid syntax, back-references, look-around and patterns above the limits */
export function compileProgram(source: string, translate?: Translate, charsMax = patternCharsMax): RE2JS {
  if (source.length > charsMax) throw new SyntaxError(`longer than ${charsMax} characters`)
  const text = translate?.(source) ?? source
  const { RE2JS } = loadRe2()
  // RE2 rejects a backslash before a character outside ASCII; PCRE ignores it.
  const program = RE2JS.compile(text.replace(/\\(.)/gs, (pair, char) => (char > '\x7f' ? char : pair)))
  if (program.programSize() > programSizeMax) throw new SyntaxError('has too many repetitions')
  return program
}

/** Returns the `format` of a field whose values go to `compile`. */
export function patternFormat(compile: (source: string) => Pattern) {
  return (source: string): Fault | undefined => {
    const reason = validatePreparation(() => compile(source))
    return reason === undefined ? undefined : new Fault('plugin', `'${source}' is not supported: ${reason}`)
  }
}
