// Keeps the digits of numbers between JSON and Protocol Buffers, where JavaScript numbers would change
// them.
import type { Field, Type } from 'protobufjs'
import {
  exactNumbersCost,
  keptNumbers,
  longNumberStart,
  tryParseExact,
} from '../../../base/parsing/exact-json.ts'
import { countJson, jsonCost, rewriteCost } from '../../../base/parsing/json-cost.ts'
import { type ParseMemory, reserveToParse } from '../../../base/parsing/parse-memory.ts'

/**
 * Turns the integers of 64-bit fields into strings where a number would be rounded. Both forms are valid.
 * @throws {SyntaxError} if it is not JSON, {ParseRejected}
 */
export function quoteLongIntegers(type: Type, json: string, memory: ParseMemory): string {
  if (!/\d{16}/.test(json)) return json
  using _reservation = reserveToParse(memory, json, revivingCost)
  return JSON.stringify(quoteInMessage(type, JSON.parse(json, keepDigits)), (_name, value) =>
    typeof value === 'bigint' ? Number(value) : value,
  )
}

/** `JSON.stringify` would also drop the sign of -0. */
const fragileNumbers = keptNumbers(`${longNumberStart}|-0`)

/**
 * Parses JSON for `JSON.stringify`. Long numbers keep their text, since a double would round them.
 * @throws {SyntaxError}
 */
export function parseWithRawNumbers(json: string): unknown {
  const isNumber = /^\s*[-\d][\d.eE+-]*\s*$/.test(json)
  const value = tryParseExact(isNumber ? `[${json}]` : json, fragileNumbers)
  // The second parse throws the error that describes the text.
  if (value === undefined) return JSON.parse(json)
  return isNumber ? (value as unknown[])[0] : value
}

/** The cost of `parseWithRawNumbers`, and of writing its result. */
export function rawNumbersCost(json: string, counts = countJson(json)): number {
  return (
    jsonCost(json, counts) +
    exactNumbersCost(json, fragileNumbers) +
    rewriteCost(json, counts) -
    2 * json.length
  )
}

/** A reviver makes V8 note the source of each value. */
function revivingCost(json: string): number {
  const counts = countJson(json)
  return rawNumbersCost(json, counts) + counts.values * 70 + counts.containers * 140
}

function keepDigits(_name: string, value: unknown, { source = '' }: { source?: string } = {}): unknown {
  return /^-?\d{16,20}$/.test(source) ? BigInt(source) : value
}

function quoteInMessage(type: Type, message: unknown): unknown {
  if (/^\.google\.protobuf\.U?Int64Value$/.test(type.fullName)) return quoted(message)
  if (typeof message !== 'object' || message === null || type.fullName.startsWith('.google.protobuf.'))
    return message
  for (const field of type.fieldsArray) {
    const inner = field.resolvedType
    const convert =
      inner && 'fieldsArray' in inner ? (value: unknown) => quoteInMessage(inner, value) : quoted
    if (!inner && !field.type.endsWith('64')) continue
    for (const name of new Set([field.name, field.jsonName])) convertMember(message, name, field, convert)
  }
  return message
}

function quoted(value: unknown): unknown {
  return typeof value === 'bigint' ? String(value) : value
}

/**
 * Gives the `float` fields of a decoded message their shortest form: 0.1 would be written as
 * 0.10000000149011612.
 */
export function shortenFloats<Message extends object>(type: Type, message: Message): Message {
  for (const field of type.fieldsArray)
    if (field.type === 'float') convertMember(message, field.name, field, shortestFloat)
  return message
}

/** Nine digits distinguish all floats. */
function shortestFloat(value: unknown): unknown {
  if (typeof value !== 'number') return value
  for (let digits = 1; digits <= 9; digits++) {
    const short = Number(value.toPrecision(digits))
    if (Math.fround(short) === value) return short
  }
  return value
}

/** Converts the value of a field, or each value of a list or a map. */
export function convertMember(
  message: object,
  name: string,
  field: Field,
  convert: (value: unknown) => unknown,
): void {
  if (!Object.hasOwn(message, name)) return
  const members = message as Record<string, unknown>
  const value = members[name]
  if (!field.repeated && !field.map) members[name] = convert(value)
  else if (typeof value === 'object' && value !== null)
    for (const key of Array.isArray(value) ? value.keys() : Object.keys(value))
      Reflect.set(value, key, convert(Reflect.get(value, key)))
}
