// Lua's patterns as LuaJIT matches them (Lua 5.1 manual, 5.4.1). Lua's built-in matcher is a C function,
// which no hook can interrupt, and a client can choose an input on which a common pattern takes quadratic
// time. This matcher charges its steps to the call's budget.
//
// As in Lua's source, `s` is an address in the subject string, and `p` is an address in the pattern.
import type { Budget } from './budget.ts'
import { LuaFault } from './errors.ts'

/** A range of addresses in Lua's memory. */
export interface Span {
  readonly start: number
  readonly end: number
}

export interface Capture {
  readonly start: number
  /** An address, `positionCapture`, or `unfinished`. */
  end: number
}

export const noMatch = -1
/** The end of `()`, which captures a position. */
export const positionCapture = -2
const unfinished = -1

/** LuaJIT's limits. */
const capturesMax = 32
const depthMax = 200
/**
 * A step takes about as long as an instruction, and counts as one. Steps are charged to the budget in
 * batches.
 */
const stepsPerCharge = 4096

const code = (character: string) => character.charCodeAt(0)
const [percent, dot, caret, dollar] = [code('%'), code('.'), code('^'), code('$')]
const [star, plus, minus, questionMark] = [code('*'), code('+'), code('-'), code('?')]
const [openRound, closeRound, openSquare, closeSquare] = [code('('), code(')'), code('['), code(']')]
const [letterB, letterF, digit0, digit9] = [code('b'), code('f'), code('0'), code('9')]

const classPatterns = {
  a: /[a-z]/i,
  c: /[^ -~\x80-\xff]/,
  d: /\d/,
  g: /[!-~]/,
  l: /[a-z]/,
  p: /[!-/:-@[-`{-~]/,
  s: /[ \t-\r]/,
  u: /[A-Z]/,
  w: /[a-z\d]/i,
  x: /[a-f\d]/i,
  z: /\0/,
}

/** For the code of each class's letter, a table of the bytes in the class. */
const classes: (Uint8Array | undefined)[] = Array.from({ length: 256 }, (_, letter) => {
  const name = String.fromCharCode(letter)
  const pattern = (classPatterns as Record<string, RegExp | undefined>)[name.toLowerCase()]
  const isComplement = name !== name.toLowerCase()
  const has = (byte: number) => pattern?.test(String.fromCharCode(byte)) !== isComplement
  return pattern && Uint8Array.from({ length: 256 }, (_, byte) => Number(has(byte)))
})

/** All positions are addresses in Lua's memory, so that no string is copied. */
export class PatternMatcher {
  /** The captures of the last match. */
  readonly captures: Capture[] = []
  readonly #memory: Uint8Array
  readonly #subject: Span
  readonly #patternEnd: number
  readonly #budget: Budget
  #steps = 0
  #depth = 0

  constructor(memory: Uint8Array, subject: Span, patternEnd: number, budget: Budget) {
    this.#memory = memory
    this.#subject = subject
    this.#patternEnd = patternEnd
    this.#budget = budget
  }

  /** @returns the end of a match that begins at `s`, or `noMatch` */
  matchAt(s: number, p: number): number {
    const end = this.#match(s, p)
    if (end !== noMatch) this.#chargeRemainingSteps()
    return end
  }

  /** Like `matchAt`, for a pattern in which no character is special. */
  matchLiteralAt(s: number, p: number): number {
    const end = s + this.#patternEnd - p
    return this.#equals(s, p, end - s) ? end : noMatch
  }

  /** Clears the captures before the next match. */
  reset(): void {
    if (this.captures.length > 0) this.captures.length = 0
  }

  /** @throws {LuaFault} if the pattern has left the capture open */
  finished(capture: Capture): Capture {
    if (capture.end === unfinished) throw new LuaFault('unfinished capture')
    return capture
  }

  #step(): void {
    if (++this.#steps < stepsPerCharge) return
    this.#steps = 0
    this.#budget.spend(stepsPerCharge)
  }

  #chargeRemainingSteps(): void {
    this.#budget.spend(this.#steps)
    this.#steps = 0
  }

  #at(address: number): number {
    return this.#memory[address] as number
  }

  #match(s: number, p: number): number {
    if (++this.#depth > depthMax) throw new LuaFault('pattern too complex')
    const end = this.#matchItems(s, p)
    this.#depth--
    return end
  }

  /**
   * Loops over the pattern items that need no backtracking, and delegates the first item that does to its own
   * method.
   */
  #matchItems(from: number, first: number): number {
    let s = from
    let p = first
    while (s !== noMatch) {
      this.#step()
      if (p === this.#patternEnd) return s
      const item = this.#at(p)
      // A Lua string ends with a zero byte, so this read stays inside the pattern.
      const next = this.#at(p + 1)
      if (item === openRound) return this.#openCapture(s, p + 1)
      if (item === closeRound) return this.#closeCapture(s, p + 1)
      if (item === dollar && p + 1 === this.#patternEnd) return s === this.#subject.end ? s : noMatch
      if (item === percent && next === letterB) {
        s = this.#matchBalance(s, p + 2)
        p += 4
      } else if (item === percent && next === letterF) {
        s = this.#matchFrontier(s, p + 2)
        p = this.#endOfClass(p + 2)
      } else if (item === percent && next >= digit0 && next <= digit9) {
        s = this.#matchCaptured(s, next - digit0 - 1)
        p += 2
      } else {
        const end = this.#endOfClass(p)
        const repetition = this.#at(end)
        if (repetition === star) return this.#matchLongest(s, p, end)
        if (repetition === minus) return this.#matchShortest(s, p, end)
        const matches = this.#matchesOne(s, p, end)
        if (repetition === plus) return matches ? this.#matchLongest(s + 1, p, end) : noMatch
        if (repetition === questionMark) {
          const result = matches ? this.#match(s + 1, end + 1) : noMatch
          if (result !== noMatch) return result
          p = end + 1
        } else {
          s = matches ? s + 1 : noMatch
          p = end
        }
      }
    }
    return noMatch
  }

  #matchLongest(s: number, p: number, classEnd: number): number {
    let last = s
    while (this.#matchesOne(last, p, classEnd)) last++
    for (; last >= s; last--) {
      const end = this.#match(last, classEnd + 1)
      if (end !== noMatch) return end
    }
    return noMatch
  }

  #matchShortest(from: number, p: number, classEnd: number): number {
    for (let s = from; ; s++) {
      const end = this.#match(s, classEnd + 1)
      if (end !== noMatch || !this.#matchesOne(s, p, classEnd)) return end
    }
  }

  #openCapture(s: number, p: number): number {
    if (this.captures.length >= capturesMax) throw new LuaFault('too many captures')
    const isPosition = this.#at(p) === closeRound
    this.captures.push({ start: s, end: isPosition ? positionCapture : unfinished })
    const end = this.#match(s, isPosition ? p + 1 : p)
    if (end === noMatch) this.captures.pop()
    return end
  }

  #closeCapture(s: number, p: number): number {
    const capture = this.captures.findLast(({ end }) => end === unfinished)
    if (capture === undefined) throw new LuaFault('invalid pattern capture')
    capture.end = s
    const end = this.#match(s, p)
    if (end === noMatch) capture.end = unfinished
    return end
  }

  #matchCaptured(s: number, index: number): number {
    const capture = this.captures[index]
    if (capture === undefined || capture.end === unfinished) throw new LuaFault('invalid capture index')
    const length = capture.end - capture.start
    return capture.end !== positionCapture && this.#equals(s, capture.start, length) ? s + length : noMatch
  }

  #equals(s: number, other: number, length: number): boolean {
    if (s + length > this.#subject.end) return false
    for (let i = 0; i < length; i++) {
      this.#step()
      if (this.#at(s + i) !== this.#at(other + i)) return false
    }
    return true
  }

  #matchBalance(from: number, p: number): number {
    if (p + 1 >= this.#patternEnd) throw new LuaFault('unbalanced pattern')
    if (from === this.#subject.end || this.#at(from) !== this.#at(p)) return noMatch
    let open = 1
    for (let s = from + 1; s < this.#subject.end; s++) {
      this.#step()
      if (this.#at(s) === this.#at(p + 1)) open--
      else if (this.#at(s) === this.#at(p)) open++
      if (open === 0) return s + 1
    }
    return noMatch
  }

  #matchFrontier(s: number, p: number): number {
    if (this.#at(p) !== openSquare) throw new LuaFault("missing '[' after '%f' in pattern")
    const end = this.#endOfClass(p)
    const before = s === this.#subject.start ? 0 : this.#at(s - 1)
    return !this.#isInSet(before, p, end) && this.#isInSet(this.#at(s), p, end) ? s : noMatch
  }

  #endOfClass(start: number): number {
    const item = this.#at(start)
    if (item === percent && start + 1 === this.#patternEnd)
      throw new LuaFault("malformed pattern (ends with '%')")
    if (item !== openSquare) return start + (item === percent ? 2 : 1)
    let p = start + (this.#at(start + 1) === caret ? 2 : 1)
    // The first member of a set may be its closing bracket.
    do {
      if (p >= this.#patternEnd) throw new LuaFault("malformed pattern (missing ']')")
      this.#step()
      p += this.#at(p) === percent ? 2 : 1
    } while (p >= this.#patternEnd || this.#at(p) !== closeSquare)
    return p + 1
  }

  #matchesOne(s: number, p: number, classEnd: number): boolean {
    this.#step()
    if (s >= this.#subject.end) return false
    const item = this.#at(p)
    if (item === percent) return isInClass(this.#at(s), this.#at(p + 1))
    if (item === openSquare) return this.#isInSet(this.#at(s), p, classEnd)
    return item === dot || item === this.#at(s)
  }

  #isInSet(byte: number, start: number, end: number): boolean {
    const isComplement = this.#at(start + 1) === caret
    for (let p = start + (isComplement ? 2 : 1); p < end - 1; p++) {
      const member = this.#at(p)
      if (member === percent) {
        if (isInClass(byte, this.#at(++p))) return !isComplement
      } else if (this.#at(p + 1) === minus && p + 2 < end - 1) {
        p += 2
        if (member <= byte && byte <= this.#at(p)) return !isComplement
      } else if (member === byte) return !isComplement
    }
    return isComplement
  }
}

function isInClass(byte: number, letter: number): boolean {
  const members = classes[letter]
  return members === undefined ? byte === letter : members[byte] === 1
}
