// Patterns are compiled by RE2, so that matching takes time linear in the length of the text.
import { loadRe2 } from '../../../../base/packages.ts'
import { UnsupportedSchema } from './errors.ts'
import { PatternSimulation, type Program } from './pattern-simulation.ts'
import { translatePattern } from './pattern-translation.ts'
import type { StepBudget } from './step-budget.ts'

/** Reports whether the pattern occurs anywhere in the text. */
export type Matcher = (text: string, steps: StepBudget) => boolean

/** Real patterns, such as those for IPv6 addresses, have up to about 2,000 characters. */
const patternCharsMax = 10_000
/** An instruction takes about 200 bytes, and each worker has its own copy. */
const instructionsPerDocumentMax = 200_000

/** The patterns of one document. Each is compiled once. */
export class PatternMatchers {
  readonly #matchers = new Map<string, Matcher>()
  #instructions = 0

  /** @throws {UnsupportedSchema} */
  get(source: string, pointer: string): Matcher {
    try {
      return this.#matchers.get(source) ?? this.#add(source)
    } catch (error) {
      const reason = (error as Error).message.slice(0, 200)
      throw new UnsupportedSchema(pointer, `the pattern is not supported: ${reason}`)
    }
  }

  #add(source: string): Matcher {
    if (source.length > patternCharsMax) throw new SyntaxError(`longer than ${patternCharsMax} characters`)
    const program = loadRe2().RE2JS.compile(translatePattern(source)).re2().prog as Program
    if (this.#instructions + program.inst.length > instructionsPerDocumentMax) {
      throw new SyntaxError("the document's patterns have too many repetitions; use maxLength instead")
    }
    this.#instructions += program.inst.length
    const simulation = new PatternSimulation(program)
    const matcher: Matcher = (text, steps) => simulation.matches(text, steps)
    this.#matchers.set(source, matcher)
    return matcher
  }
}
