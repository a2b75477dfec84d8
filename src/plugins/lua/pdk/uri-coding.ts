// Percent-encoding and query strings as nginx implements them. Each character is one byte.

import { type ParseMemory, reserveToParse } from '../../../base/parsing/parse-memory.ts'
import { formCost } from '../../../base/parsing/text-cost.ts'
import { LuaFault } from '../runtime/errors.ts'
import { type Results, results } from '../runtime/library.ts'
import { checkDecodedValues, decodedValuesMax, LuaTable, type LuaValue, typeOf } from '../runtime/values.ts'
import { argumentPairs, formatNumber } from '../strings.ts'
import { TextBuilder } from '../text-builder.ts'

export function percentEncode(byte: string): string {
  return `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`
}

export const unsafeInComponent = /[^\w\-.~!'()*]/g
export const unsafeInUri = /[^!-~]|[#%?]/g

/** @throws {ParseRejected} */
export function escapeBytes(bytes: string, unsafe: RegExp, memory: ParseMemory): string {
  return new TextBuilder(memory).addReplaced(bytes, unsafe, percentEncode).toString()
}

/** Escapes the bytes that are not allowed in a request line. Escapes and reserved characters stay. */
export function escapeTarget(bytes: string): string {
  return bytes.replace(/[^\w\-.~%!$&'()*+,/:;=?@[\]]/g, percentEncode)
}

/** Estimated memory for one name-value pair in JavaScript, plus its copy in Lua. */
const bytesPerArgument = 350

type Argument = string | true
export type Arguments = Map<string, Argument | Argument[]>

/**
 * Reads `a=1&a=2&b` as `{ a = { '1', '2' }, b = true }`. Kong stops after 100 arguments, which lets a client
 * hide an argument from a security plugin.
 * @param memory  needed for text that can be as large as a body
 * @throws {ParseRejected}
 */
export function decodeArguments(query = '', memory?: ParseMemory): Arguments {
  using _reservation = reserveToParse(memory, query, () => formCost(query, bytesPerArgument))
  const parts = query.split('&', decodedValuesMax + 1)
  checkDecodedValues(parts.length)
  return groupArguments(argumentPairs(parts))
}

/**
 * Returns all arguments. If they exceed the limit that the Lua code passed, it also returns nginx's
 * `truncated`, since a security plugin may then reject the request.
 */
export function readArguments(query: string | undefined, limit: LuaValue, memory?: ParseMemory): Results {
  const decoded = decodeArguments(query, memory)
  const isOver = Number(limit) > 0 && [...decoded.values()].flat().length > Number(limit)
  return isOver ? results(decoded, 'truncated') : results(decoded)
}

export function groupArguments(pairs: Iterable<readonly [string, Argument]>): Arguments {
  const grouped: Arguments = new Map()
  for (const [name, value] of pairs) {
    const existing = grouped.get(name)
    if (Array.isArray(existing)) existing.push(value)
    else grouped.set(name, existing === undefined ? value : [existing, value])
  }
  return grouped
}

/**
 * Sorts the encoded pairs, as Kong's PDK does (kong/pdk/service/request.lua).
 * @throws {ParseRejected}
 */
export function encodeArguments(table: LuaValue, memory: ParseMemory): string {
  if (!(table instanceof LuaTable)) throw new LuaFault('args must be a table')
  const encoded = [...table].map(([name, value]) => {
    if (typeof name !== 'string') throw new LuaFault('arg keys must be strings')
    const values = value instanceof LuaTable ? valuesIn(value) : [value]
    return encodeValues(escapeBytes(name, unsafeInComponent, memory), values, memory)
  })
  const query = new TextBuilder(memory)
  for (const pairs of encoded.sort()) if (pairs !== '') query.separate('&').add(pairs)
  return query.toString()
}

/** nginx takes every value of the table, including those after a gap and those with string keys. */
function valuesIn(table: LuaTable): LuaValue[] {
  const positionOf = (key: LuaValue) => (typeof key === 'number' ? key : Number.MAX_VALUE)
  return [...table].sort(([a], [b]) => positionOf(a) - positionOf(b)).map(([, value]) => value)
}

function encodeValues(name: string, values: readonly LuaValue[], memory: ParseMemory): string {
  const pairs = new TextBuilder(memory)
  for (const value of values) {
    if (value === false) continue
    pairs.separate('&').add(name)
    if (value !== true) pairs.add('=').addReplaced(argumentText(value), unsafeInComponent, percentEncode)
  }
  return pairs.toString()
}

function argumentText(value: LuaValue): string {
  if (typeof value === 'number') return formatNumber(value)
  if (typeof value === 'string') return value
  throw new LuaFault(`attempt to use ${typeOf(value)} as query arg value`)
}
