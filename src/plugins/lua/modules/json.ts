// JSON as OpenResty's lua-cjson writes and reads it. Both directions work on bytes, and neither checks their
// UTF-8.

import { countJson } from '../../../base/parsing/json-cost.ts'
import { type ParseMemory, reserveToParse } from '../../../base/parsing/parse-memory.ts'
import { bytesPerMatch, countOf } from '../../../base/parsing/text-cost.ts'
import { LuaFault } from '../runtime/errors.ts'
import { checkDecodedValues, type HostValue, LuaTable, type LuaValue, typeOf } from '../runtime/values.ts'
import { formatDigits, toBytes } from '../strings.ts'
import { TextBuilder } from '../text-builder.ts'

export interface JsonOptions {
  readonly emptyTableAsObject: boolean
  readonly escapesSlash: boolean
  /** Significant digits of a number. */
  readonly precision: number
  /** True if an array with many gaps becomes an object, false if it is an error. */
  readonly convertsSparse: boolean
}

/** Kong raises the precision from cjson's 14 digits. */
export const defaultJsonOptions: JsonOptions = {
  emptyTableAsObject: true,
  escapesSlash: true,
  precision: 16,
  convertsSparse: false,
}

/**
 * An array is sparse if its last index exceeds the safe one, and more than half of its positions are gaps.
 */
const sparseSafeIndex = 10
const depthMax = 1000

const escapes: Readonly<Record<string, string>> = {
  '"': '"',
  '\\': '\\',
  '/': '/',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
}
const letters = new Map(Object.entries(escapes).map(([letter, character]) => [character, letter]))

/** @throws {LuaFault}, and {ParseRejected}, which `pcall` cannot catch */
export function encodeJson(value: LuaValue, memory: ParseMemory, options = defaultJsonOptions): string {
  const json = new TextBuilder(memory)
  writeValue(json, value, options)
  return json.toString()
}

function writeValue(json: TextBuilder, value: LuaValue, options: JsonOptions): void {
  if (typeof value === 'string') writeString(json, value, options)
  else if (typeof value === 'number') json.add(encodeNumber(value, options))
  else if (typeof value === 'boolean') json.add(String(value))
  else if (value === undefined || value === null) json.add('null')
  else if (value instanceof LuaTable) writeTable(json, value, options)
  else throw new LuaFault(`Cannot serialise ${typeOf(value)}: type not supported`)
}

function writeTable(json: TextBuilder, table: LuaTable, options: JsonOptions): void {
  const length = arrayLength(table, options)
  if (length === undefined) writeObject(json, table, options)
  else writeArray(json, table, length, options)
}

function writeArray(json: TextBuilder, table: LuaTable, length: number, options: JsonOptions): void {
  json.add('[')
  for (let index = 1; index <= length; index++) {
    if (index > 1) json.add(',')
    writeValue(json, table.get(index), options)
  }
  json.add(']')
}

function writeObject(json: TextBuilder, table: LuaTable, options: JsonOptions): void {
  let count = 0
  json.add('{')
  for (const [key, item] of table) {
    if (count++ > 0) json.add(',')
    writeString(json, keyText(key, options), options)
    json.add(':')
    writeValue(json, item, options)
  }
  json.add('}')
}

function writeString(json: TextBuilder, text: string, { escapesSlash }: JsonOptions): void {
  const escaped = escapesSlash ? /[^ -~\x80-\xff]|["\\/]/g : /[^ -~\x80-\xff]|["\\]/g
  json.add('"').addReplaced(text, escaped, escapeCharacter).add('"')
}

function escapeCharacter(character: string): string {
  return `\\${letters.get(character) ?? `u${character.charCodeAt(0).toString(16).padStart(4, '0')}`}`
}

function encodeNumber(value: number, { precision }: JsonOptions): string {
  if (!Number.isFinite(value)) throw new LuaFault('Cannot serialise number: must not be NaN or Infinity')
  if (Object.is(value, -0)) return '-0'
  return Number.isInteger(value) && Math.abs(value) < 10 ** precision
    ? String(value)
    : formatDigits(value, precision)
}

function keyText(key: LuaValue, options: JsonOptions): string {
  if (typeof key === 'string') return key
  if (typeof key === 'number') return encodeNumber(key, options)
  throw new LuaFault(`Cannot serialise ${typeOf(key)}: table key must be a number or string`)
}

/** @returns undefined if the table is written as an object */
function arrayLength(table: LuaTable, options: JsonOptions): number | undefined {
  if (table.size === 0) return options.emptyTableAsObject && !table.markedAsArray ? undefined : 0
  let last = 0
  for (const key of table.keys()) {
    // The captures of a route are marked as an array, and have the whole match at 0.
    if (key === 0 && table.markedAsArray) continue
    if (typeof key !== 'number' || !Number.isInteger(key) || key < 1) return undefined
    last = Math.max(last, key)
  }
  if (last <= sparseSafeIndex || last <= table.size * 2) return last
  if (options.convertsSparse) return undefined
  throw new LuaFault('Cannot serialise table: excessively sparse array')
}

/**
 * @param marksArrays  true if arrays get cjson's `array_mt`, so that an empty one is written as `[]` again
 * @throws {LuaFault}, and {ParseRejected}, which `pcall` cannot catch
 */
export function decodeJson(bytes: string, marksArrays: boolean, memory: ParseMemory): HostValue {
  using _reservation = reserveToParse(memory, bytes, decodingCost)
  return new JsonReader(bytes, marksArrays).readAll()
}

/** Covers the tables in JavaScript. Their copy into Lua's memory is checked as it grows. */
function decodingCost(bytes: string): number {
  const { values, containers, strings, nameBytes } = countJson(bytes)
  const valueBytes = values * 78 + containers * 170 + strings * 10 + nameBytes / 4
  return bytes.length + valueBytes + countOf(bytes, '\\') * bytesPerMatch
}

const tokenNames: Readonly<Record<string, string>> = {
  '{': 'T_OBJ_BEGIN',
  '}': 'T_OBJ_END',
  '[': 'T_ARR_BEGIN',
  ']': 'T_ARR_END',
  ':': 'T_COLON',
  ',': 'T_COMMA',
  '"': 'T_STRING',
  '': 'T_END',
}

/** cjson accepts more forms of numbers than JSON has. */
const numberToken = /[-+]?(?:0x[\da-f]+|(?:\d+\.?\d*|\.\d+)(?:e[-+]?\d+)?|inf(?:inity)?|nan)/iy
const plainCharacters = /[^"\\\0]*/y
const unicodeEscape = /\\u(?:(d[89ab][\da-f]{2})\\u(d[c-f][\da-f]{2})|(?!d[89a-f])([\da-fA-F]{4}))/iy
const literals = new Map([
  ['true', true],
  ['false', false],
  ['null', null],
])

class JsonReader {
  readonly #text: string
  readonly #marksArrays: boolean
  #at = 0
  #valueCount = 0

  constructor(text: string, marksArrays: boolean) {
    this.#text = text
    this.#marksArrays = marksArrays
  }

  readAll(): LuaValue {
    const value = this.#value(0)
    if (this.#peek() !== '') throw this.#unexpected('the end')
    return value
  }

  #value(depth: number): LuaValue {
    checkDecodedValues(++this.#valueCount)
    const first = this.#peek()
    if (first === '"') return this.#string()
    if (first !== '{' && first !== '[') {
      const scalar = this.#scalar()
      if (scalar === undefined) throw this.#unexpected('value')
      return scalar
    }
    this.#at++
    if (depth >= depthMax)
      throw new LuaFault(`Found too many nested data structures (${depth + 1}) at character ${this.#at}`)
    return first === '{' ? this.#object(depth + 1) : this.#array(depth + 1)
  }

  #object(depth: number): LuaTable {
    const table = new LuaTable()
    if (this.#skip('}')) return table
    do {
      if (this.#peek() !== '"') throw this.#unexpected('object key string')
      const key = this.#string()
      if (!this.#skip(':')) throw this.#unexpected('colon')
      table.set(key, this.#value(depth))
    } while (this.#skip(','))
    if (!this.#skip('}')) throw this.#unexpected('comma or object end')
    return table
  }

  #array(depth: number): LuaTable {
    const table = new LuaTable()
    table.markedAsArray = this.#marksArrays
    if (this.#skip(']')) return table
    do table.set(table.size + 1, this.#value(depth))
    while (this.#skip(','))
    if (!this.#skip(']')) throw this.#unexpected('comma or array end')
    return table
  }

  #string(): string {
    let text = ''
    this.#at++
    for (;;) {
      text += this.#take(plainCharacters)?.[0]
      const next = this.#text.charAt(this.#at)
      if (next === '"') break
      if (next !== '\\') throw this.#syntaxError('value', 'unexpected end of string')
      text += this.#escape()
    }
    this.#at++
    return text
  }

  #escape(): string {
    const letter = this.#text.charAt(this.#at + 1)
    if (letter === 'u') {
      const units = this.#take(unicodeEscape)?.slice(1).filter(Boolean)
      if (units === undefined) throw this.#syntaxError('value', 'invalid unicode escape code')
      return toBytes(String.fromCharCode(...units.map((unit) => Number.parseInt(unit, 16))))
    }
    const character = escapes[letter]
    if (character === undefined) throw this.#syntaxError('value', 'invalid escape code')
    this.#at += 2
    return character
  }

  #scalar(): LuaValue {
    for (const [word, value] of literals) {
      if (!this.#text.startsWith(word, this.#at)) continue
      this.#at += word.length
      return value
    }
    const number = this.#text[this.#at] === '.' ? undefined : this.#take(numberToken)?.[0]
    if (number === undefined) return undefined
    const magnitude = /inf/i.test(number) ? Infinity : Number(number.replace(/^[-+]/, ''))
    return number.startsWith('-') ? -magnitude : magnitude
  }

  #take(token: RegExp): RegExpExecArray | undefined {
    token.lastIndex = this.#at
    const found = token.exec(this.#text) ?? undefined
    if (found) this.#at = token.lastIndex
    return found
  }

  /** The next character that is not white space. */
  #peek(): string {
    for (; ; this.#at++) {
      const next = this.#text.charAt(this.#at)
      if (next !== ' ' && next !== '\n' && next !== '\r' && next !== '\t') return next
    }
  }

  #skip(character: string): boolean {
    const isNext = this.#peek() === character
    if (isNext) this.#at++
    return isNext
  }

  #unexpected(expected: string): LuaFault {
    const start = this.#at
    const name = tokenNames[this.#peek()] ?? scalarName(this.#scalar())
    this.#at = start
    return this.#syntaxError(expected, name ?? (this.#peek() === '-' ? 'invalid number' : 'invalid token'))
  }

  #syntaxError(expected: string, found: string): LuaFault {
    return new LuaFault(`Expected ${expected} but found ${found} at character ${this.#at + 1}`)
  }
}

function scalarName(value: LuaValue): string | undefined {
  if (value === undefined) return undefined
  return value === null ? 'T_NULL' : `T_${typeOf(value).toUpperCase()}`
}
