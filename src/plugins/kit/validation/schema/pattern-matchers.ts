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
  /** The locations of the patterns that have been skipped. */
  readonly skipped = new Set<string>()
  readonly #skipsUnsupported: boolean
  readonly #matchers = new Map<string, Matcher | undefined>()
  #instructions = 0

  constructor(skipsUnsupported = false) {
    this.#skipsUnsupported = skipsUnsupported
  }

  /**
   * Returns undefined for a pattern that is skipped.
   * @throws {UnsupportedSchema}
   */
  get(source: string, pointer: string): Matcher | undefined {
    if (!this.#matchers.has(source)) this.#matchers.set(source, this.#compile(source, pointer))
    const matcher = this.#matchers.get(source)
    if (!matcher) this.skipped.add(pointer)
    return matcher
  }

  #compile(source: string, pointer: string): Matcher | undefined {
    let simulation: PatternSimulation
    try {
      simulation = simulationOf(source)
    } catch (error) {
      if (this.#skipsUnsupported) return undefined
      const reason = (error as Error).message.slice(0, 200)
      const hint = 'set skip_unsupported_patterns to check everything else'
      throw new UnsupportedSchema(pointer, `the pattern is not supported: ${reason}; ${hint}`)
    }
    // Workers compile operations in any order, so skipping these would differ from the write's warning.
    if (this.#instructions + simulation.size > instructionsPerDocumentMax) {
      const reason = "the document's patterns have too many repetitions; use maxLength instead"
      throw new UnsupportedSchema(pointer, reason)
    }
    this.#instructions += simulation.size
    return (text, steps) => simulation.matches(text, steps)
  }
}

function simulationOf(source: string): PatternSimulation {
  if (source.length > patternCharsMax) throw new SyntaxError(`longer than ${patternCharsMax} characters`)
  return new PatternSimulation(loadRe2().RE2JS.compile(translatePattern(source)).re2().prog as Program)
}
