// Runs a program that RE2 has compiled, and counts the work. re2js's own matcher cannot be interrupted, its
// time per character varies a thousandfold, and it caches up to 8 MB per pattern. The method is Thompson's:
// https://swtch.com/~rsc/regexp/regexp2.html
import type { StepBudget } from './step-budget.ts'

/** The parts of re2js's `Prog` and `Inst` that are used here. A test compares the results with `RegExp`. */
export interface Program {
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

/**
 * Operations from `firstRune` to `lastRune` consume a character, and 3 and 7 do nothing. re2js does not
 * export these numbers, so package.json pins its version.
 */
const op = { alt: 1, altMatch: 2, emptyWidth: 4, fail: 5, match: 6, firstRune: 8, lastRune: 11 }
const at = { lineStart: 1, lineEnd: 2, textStart: 4, textEnd: 8, wordBoundary: 16, noWordBoundary: 32 }

const instructionsPerStep = 10
const endOfText = -1

export class PatternSimulation {
  readonly #program: Program
  readonly #isAnchored: boolean
  /** For each instruction, the last round that ran it. A round handles one position in a text. */
  readonly #lastRounds: Float64Array
  #round = 0
  /** The instructions that start this round and the next one. */
  #current: Int32Array
  #next: Int32Array

  /** @throws {SyntaxError} for an instruction that this class cannot run, such as that of a lookbehind */
  constructor(program: Program) {
    const unknown = program.inst.find((instruction) => !isKnown(instruction))
    if (unknown) throw new SyntaxError(`it needs the unknown instruction ${unknown.op}`)
    this.#program = program
    this.#isAnchored = (program.startCond() & at.textStart) !== 0
    this.#lastRounds = new Float64Array(program.inst.length)
    this.#current = new Int32Array(program.inst.length + 1)
    this.#next = new Int32Array(program.inst.length + 1)
  }

  /** The number of instructions. */
  get size(): number {
    return this.#program.inst.length
  }

  /** Reports whether the pattern occurs anywhere in the text. */
  matches(text: string, steps: StepBudget): boolean {
    steps.spend(1 / 2)
    let threads = 0
    for (let position = 0; position <= text.length; position++) {
      if (position === 0 || !this.#isAnchored) this.#current[threads++] = this.#program.start
      if (threads === 0) return false
      const codePoint = position < text.length ? (text.codePointAt(position) as number) : endOfText
      threads = this.#advance(threads, codePoint, text, position, steps)
      if (threads < 0) return true
      if (codePoint > 0xffff) position++
    }
    return false
  }

  /** Runs each thread up to its next character. Returns how many threads survive, or -1 for a match. */
  #advance(threads: number, codePoint: number, text: string, position: number, steps: StepBudget): number {
    const current = this.#current
    const next = this.#next
    const lastRounds = this.#lastRounds
    const round = ++this.#round
    let survivors = 0
    let executed = 1
    while (threads > 0 && survivors >= 0) {
      let index = current[--threads] as number
      while (lastRounds[index] !== round) {
        lastRounds[index] = round
        executed++
        const instruction = this.#program.inst[index] as Instruction
        const code = instruction.op
        if (code >= op.firstRune) {
          // A class outside ASCII may need a search through hundreds of ranges.
          if (codePoint > 0x7f) executed++
          if (codePoint !== endOfText && instruction.matchRune(codePoint)) next[survivors++] = instruction.out
          break
        }
        if (code === op.match) survivors = -1
        if (code === op.match || code === op.fail) break
        if (code === op.emptyWidth && !holds(instruction.arg, text, position)) break
        if (code === op.alt || code === op.altMatch) current[threads++] = instruction.arg
        index = instruction.out
      }
    }
    steps.spend(executed / instructionsPerStep)
    this.#current = next
    this.#next = current
    return survivors
  }
}

function isKnown({ op: code, arg }: Instruction): boolean {
  return code === op.emptyWidth ? Object.values(at).includes(arg) : code >= op.alt && code <= op.lastRune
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
