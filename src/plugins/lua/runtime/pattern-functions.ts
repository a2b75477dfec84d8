// The pattern-matching functions of the string library. They read their arguments directly from Lua's memory,
// because a loop over the matches of a long string would otherwise copy that string in every iteration.
import type { ParseMemory } from '../../../base/parsing/parse-memory.ts'
import { TextBuilder } from '../text-builder.ts'
import type { Budget } from './budget.ts'
import { type LuaInstance, type Thread, Type, typeNames } from './c-api.ts'
import { LuaFault } from './errors.ts'
import type { NativeFunction } from './machine.ts'
import { type Capture, noMatch, PatternMatcher, positionCapture, type Span } from './pattern-matcher.ts'
import { badArgument } from './values.ts'

const caret = '^'.charCodeAt(0)
const specials = new Set(Buffer.from('^$*+?.([%-'))
/** The cost of a search, and of each replacement, in instructions. */
const instructionsPerSearch = 10
const bytesPerInstruction = 4

export function patternFunctions(instance: LuaInstance, memory: ParseMemory): Record<string, NativeFunction> {
  const native = (name: string, run: (search: Search) => number): NativeFunction => {
    return (L, budget) => run(new Search(instance, L, budget, name))
  }
  return {
    find: native('find', (search) => search.find()),
    match: native('match', (search) => search.match()),
    next_match: native('gmatch', (search) => search.nextMatch()),
    replace: native('gsub', (search) => search.replace(memory)),
  }
}

/** One call of a pattern function. Its first two arguments are the subject and the pattern. */
class Search {
  readonly #instance: LuaInstance
  readonly #L: Thread
  readonly #budget: Budget
  readonly #name: string
  readonly #subject: Span
  readonly #pattern: Span
  readonly #matcher: PatternMatcher

  constructor(instance: LuaInstance, L: Thread, budget: Budget, name: string) {
    this.#instance = instance
    this.#L = L
    this.#budget = budget
    this.#name = name
    this.#subject = this.#spanAt(1)
    this.#pattern = this.#spanAt(2)
    // Converting a number to a string allocates, which can replace the memory buffer, so the buffer is read
    // only after the last such conversion.
    if (name === 'gsub') this.#spanAt(3)
    this.#matcher = new PatternMatcher(instance.bytes, this.#subject, this.#pattern.end, budget)
    budget.spend(instructionsPerSearch)
  }

  /** `string.find(subject, pattern, init, plain)` */
  find(): number {
    const isPlain = this.#instance.api.lua_toboolean(this.#L, 4) !== 0 || !this.#hasSpecials()
    const found = isPlain
      ? this.#searchLiteral(this.#start())
      : this.#search(this.#start(), this.#isAnchored())
    if (found === undefined) return this.#pushNil()
    return this.#pushRange(found) + this.#pushCaptures(this.#matcher.captures)
  }

  /** `string.match(subject, pattern, init)` */
  match(): number {
    const found = this.#search(this.#start(), this.#isAnchored())
    return found === undefined ? this.#pushNil() : this.#pushCaptures(this.#capturesOr(found))
  }

  /**
   * `(subject, pattern, init, may_anchor)`: the range of the next match, followed by the results of `match`.
   */
  nextMatch(): number {
    const mayAnchor = this.#instance.api.lua_toboolean(this.#L, 4) !== 0
    const found = this.#search(this.#start(), mayAnchor && this.#isAnchored())
    if (found === undefined) return this.#pushNil()
    return this.#pushRange(found) + this.#pushCaptures(this.#capturesOr(found))
  }

  /** `string.gsub(subject, pattern, replacement, limit)`, where the replacement is a string. */
  replace(memory: ParseMemory): number {
    const template = this.#readString(this.#spanAt(3))
    const isAnchored = this.#isAnchored()
    const limit = Math.min(this.#integerAt(4) ?? Infinity, isAnchored ? 1 : Infinity)
    const text = new TextBuilder(memory)
    let [count, copied, from] = [0, this.#subject.start, this.#subject.start]
    while (count < limit) {
      const found = this.#search(from, isAnchored)
      if (found === undefined) break
      const replacement = this.#expand(template, found)
      this.#budget.spend(instructionsPerSearch + replacement.length / bytesPerInstruction)
      text.add(this.#readString({ start: copied, end: found.start })).add(replacement)
      count++
      copied = found.end
      from = Math.max(found.end, found.start + 1)
    }
    text.add(this.#readString({ start: copied, end: this.#subject.end }))
    this.#instance.pushString(this.#L, text.toString())
    this.#instance.api.lua_pushnumber(this.#L, count)
    return 2
  }

  #search(from: number, isAnchored: boolean): Span | undefined {
    const first = this.#pattern.start + (isAnchored ? 1 : 0)
    const last = isAnchored ? from : this.#subject.end
    this.#matcher.reset()
    for (let start = from; start <= last; start++) {
      const end = this.#matcher.matchAt(start, first)
      if (end !== noMatch) return { start, end }
    }
    return undefined
  }

  #searchLiteral(from: number): Span | undefined {
    if (this.#pattern.start === this.#pattern.end) return { start: from, end: from }
    const { bytes } = this.#instance
    const upToEnd = new Uint8Array(bytes.buffer, 0, this.#subject.end)
    const first = bytes[this.#pattern.start] as number
    for (let start = upToEnd.indexOf(first, from); start >= 0; start = upToEnd.indexOf(first, start + 1)) {
      const end = this.#matcher.matchLiteralAt(start, this.#pattern.start)
      if (end !== noMatch) return { start, end }
    }
    return undefined
  }

  #isAnchored(): boolean {
    return this.#instance.bytes[this.#pattern.start] === caret
  }

  #hasSpecials(): boolean {
    for (let p = this.#pattern.start; p < this.#pattern.end; p++)
      if (specials.has(this.#instance.bytes[p] as number)) return true
    return false
  }

  /** The memory address for the `init` argument. LuaJIT moves a start beyond the subject back to its end. */
  #start(): number {
    const { start, end } = this.#subject
    const init = this.#integerAt(3) ?? 1
    return Math.min(Math.max(init < 0 ? end + init : start + init - 1, start), end)
  }

  #expand(template: string, found: Span): string {
    if (!template.includes('%')) return template
    return template.replace(/%(.?)/gs, (_, sign: string) => {
      if (sign < '0' || sign > '9') return sign || '\0'
      const capture = sign === '0' ? found : this.#capturesOr(found)[Number(sign) - 1]
      if (capture === undefined) throw new LuaFault('invalid capture index')
      if (capture.end === positionCapture) return String(this.#positionOf(capture))
      // A long template can repeat a long capture, so the budget is charged while the result grows.
      const length = this.#matcher.finished(capture).end - capture.start
      this.#budget.spend(length / bytesPerInstruction)
      return this.#readString(capture)
    })
  }

  #capturesOr(fullMatch: Span): readonly Capture[] {
    return this.#matcher.captures.length > 0 ? this.#matcher.captures : [fullMatch]
  }

  #positionOf({ start }: Span): number {
    return start - this.#subject.start + 1
  }

  #readString({ start, end }: Span): string {
    return this.#instance.bytes.toString('latin1', start, end)
  }

  #spanAt(index: number): Span {
    const start = this.#instance.api.lua_tolstring(this.#L, index, this.#instance.output)
    if (start === 0) throw this.#wrongType(index, 'string')
    return { start, end: start + this.#instance.readOutput() }
  }

  #integerAt(index: number): number | undefined {
    const { api, output } = this.#instance
    if (api.lua_type(this.#L, index) <= Type.nil) return undefined
    const value = api.lua_tonumberx(this.#L, index, output)
    if (this.#instance.readOutput() === 0) throw this.#wrongType(index, 'number')
    return Math.trunc(value) || 0
  }

  #wrongType(index: number, expected: string): LuaFault {
    const found = typeNames[this.#instance.api.lua_type(this.#L, index)] ?? 'no value'
    return badArgument(index, this.#name, `${expected} expected, got ${found}`)
  }

  #pushNil(): number {
    this.#instance.api.lua_pushnil(this.#L)
    return 1
  }

  #pushRange(found: Span): number {
    this.#instance.api.lua_pushnumber(this.#L, this.#positionOf(found))
    this.#instance.api.lua_pushnumber(this.#L, found.end - this.#subject.start)
    return 2
  }

  #pushCaptures(captures: readonly Capture[]): number {
    const { api } = this.#instance
    if (!api.lua_checkstack(this.#L, captures.length)) throw new LuaFault('too many captures')
    for (const capture of captures) {
      const { start, end } = this.#matcher.finished(capture)
      if (end === positionCapture) api.lua_pushnumber(this.#L, this.#positionOf(capture))
      else api.lua_pushlstring(this.#L, start, end - start)
    }
    return captures.length
  }
}
