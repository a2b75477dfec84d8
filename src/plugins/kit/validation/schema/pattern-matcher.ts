// Runs the program that RE2 compiles from a pattern, and counts the work. re2js cannot be interrupted, its
// time per character varies a thousandfold, and it caches up to 8 MB per pattern. The method is Thompson's
// simulation: https://swtch.com/~rsc/regexp/regexp2.html
import { loadRe2 } from '../../../../base/packages.ts'
import { UnsupportedSchema } from './errors.ts'
import { translatePattern } from './pattern-translation.ts'
import type { StepBudget } from './step-budget.ts'

/** Reports whether the pattern occurs anywhere in the text. */
export type Matcher = (text: string, steps: StepBudget) => boolean

/** The parts of re2js's `Prog` and `Inst` that are used here. A test compares the results with `RegExp`. */
interface Program {
  readonly inst: readonly Instruction[]
  readonly start: number
  startCond(): number
}

interface Instruction {
  readonly op: number
  readonly out: number
  readonly arg: number
  matchRune(codePoint: number): boolean
}

const op = { alt: 1, altMatch: 2, capture: 3, emptyWidth: 4, fail: 5, match: 6, nop: 7 }
const at = { lineStart: 1, lineEnd: 2, textStart: 4, textEnd: 8, wordBoundary: 16, noWordBoundary: 32 }

/** These limits keep the time to compile a pattern near 100 ms. */
const patternCharsMax = 10_000
const instructionsMax = 50_000
const instructionsPerStep = 12

/** @throws {UnsupportedSchema} */
export function patternMatcher(source: string, pointer: string): Matcher {
  try {
    const simulation = new Simulation(compileProgram(source))
    return (text, steps) => simulation.matches(text, steps)
  } catch (error) {
    throw new UnsupportedSchema(pointer, `the pattern is not supported: ${(error as Error).message}`)
  }
}

function compileProgram(source: string): Program {
  if (source.length > patternCharsMax) throw new SyntaxError(`longer than ${patternCharsMax} characters`)
  const compiled = loadRe2().RE2JS.compile(translatePattern(source))
  if (compiled.programSize() > instructionsMax) throw new SyntaxError('too many repetitions')
  return compiled.re2().prog as Program
}

class Simulation {
  readonly #program: Program
  readonly #isAnchored: boolean
  /** For each instruction, the last round that ran it. A round handles one position in a text. */
  readonly #lastRounds: Float64Array
  #round = 0

  constructor(program: Program) {
    this.#program = program
    this.#isAnchored = (program.startCond() & at.textStart) !== 0
    this.#lastRounds = new Float64Array(program.inst.length)
  }

  matches(text: string, steps: StepBudget): boolean {
    let current: number[] = []
    let next: number[] = []
    let position = 0
    steps.spend(1 / 2)
    do {
      if (position === 0 || !this.#isAnchored) current.push(this.#program.start)
      if (this.#advance(current, next, text, position, steps)) return true
      const emptied = current
      current = next
      next = emptied
      position += (text.codePointAt(position) ?? 0) > 0xffff ? 2 : 1
    } while (position <= text.length && (current.length > 0 || !this.#isAnchored))
    return false
  }

  /** Empties `current`, and adds the instructions for the next character to `next`. True means a match. */
  #advance(current: number[], next: number[], text: string, position: number, steps: StepBudget): boolean {
    const round = ++this.#round
    const codePoint = text.codePointAt(position)
    let executed = 1
    let matched = false
    while (current.length > 0 && !matched) {
      const index = current.pop() as number
      if (this.#lastRounds[index] === round) continue
      this.#lastRounds[index] = round
      executed++
      const instruction = this.#program.inst[index] as Instruction
      switch (instruction.op) {
        case op.match:
          matched = true
          break
        case op.alt:
        case op.altMatch:
          current.push(instruction.out, instruction.arg)
          break
        case op.capture:
        case op.nop:
          current.push(instruction.out)
          break
        case op.emptyWidth:
          if (holds(instruction.arg, text, position)) current.push(instruction.out)
          break
        case op.fail:
          break
        default:
          if (codePoint !== undefined && instruction.matchRune(codePoint)) next.push(instruction.out)
      }
    }
    steps.spend(executed / instructionsPerStep)
    return matched
  }
}

/** Evaluates an assertion such as `^` or `\b`. */
function holds(assertion: number, text: string, position: number): boolean {
  if (assertion === at.textStart) return position === 0
  if (assertion === at.textEnd) return position === text.length
  if (assertion === at.lineStart) return position === 0 || text[position - 1] === '\n'
  if (assertion === at.lineEnd) return position === text.length || text[position] === '\n'
  const isBoundary = isWordChar(text.charCodeAt(position - 1)) !== isWordChar(text.charCodeAt(position))
  return isBoundary === (assertion === at.wordBoundary)
}

function isWordChar(code: number): boolean {
  return (
    (code >= 48 && code <= 57) || (code >= 65 && code <= 90) || (code >= 97 && code <= 122) || code === 95
  )
}
