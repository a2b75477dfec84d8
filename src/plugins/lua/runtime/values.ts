// Types and conversions for values that pass between JavaScript and Lua.

import { formatNumber, toBytes, toText } from '../strings.ts'
import { LuaError, LuaFault } from './errors.ts'

/**
 * A value that comes from Lua. `undefined` is nil, and `null` is `cjson.null`. A string has one character per
 * byte, like Troop's headers. A table is a copy. A function, a coroutine and the argument of `hold` are
 * references.
 */
export type LuaValue = undefined | null | boolean | number | string | LuaTable | LuaRef

/** A value that goes to Lua. Bytes become a string; arrays, maps and records become new tables. */
export type HostValue =
  | LuaValue
  | Uint8Array
  | readonly HostValue[]
  | ReadonlyMap<HostValue, HostValue>
  | { readonly [key: string]: HostValue }

/** The copy of a table's own entries. Metamethods are not called. */
export class LuaTable extends Map<LuaValue, LuaValue> {
  /**
   * True if the table has cjson's `array_mt` or `empty_array_mt`, so that it is an array even when it is
   * empty.
   */
  markedAsArray = false

  /** The values at 1, 2, 3 and so on, up to the first nil. */
  list(): LuaValue[] {
    const values: LuaValue[] = []
    while (this.has(values.length + 1)) values.push(this.get(values.length + 1))
    return values
  }
}

/**
 * Keeps a value of one runtime alive. A reference that is not released is freed some time after it is
 * unreachable.
 */
export interface LuaRef {
  readonly type: string
  release(): void
}

/** The name that Lua's `type` gives. */
export function typeOf(value: LuaValue): string {
  if (value === undefined) return 'nil'
  if (value === null) return 'userdata'
  if (value instanceof LuaTable) return 'table'
  return typeof value === 'object' ? value.type : typeof value
}

/**
 * Two bytes of a request body can decode to one value, which takes a few hundred bytes that Lua's memory
 * limit does not cover.
 */
export const decodedValuesMax = 500_000

/**
 * @throws {LuaError} which `pcall` cannot catch, since a security plugin might otherwise accept a body that
 *   it could not read
 */
export function checkDecodedValues(count: number): void {
  if (count > decodedValuesMax)
    throw new LuaError(`Lua cannot decode more than ${decodedValuesMax} values at once`, undefined, 'memory')
}

/**
 * Prepares JSON-like data for Lua: strings and keys become UTF-8.
 * @param nullAs  the value that replaces null
 */
export function fromData(data: unknown, nullAs: null | undefined): HostValue {
  if (data === null) return nullAs
  if (typeof data === 'string') return toBytes(data)
  if (typeof data !== 'object' || data instanceof Uint8Array) return data as HostValue
  if (Array.isArray(data)) return data.map((item) => fromData(item, nullAs))
  return new Map(Object.entries(data).map(([key, item]) => [toBytes(key), fromData(item, nullAs)]))
}

/**
 * Reads a value as JSON-like data. A table is an array if its keys are 1 to n; an empty table only if it is
 * `markedAsArray`.
 */
export function toData(value: LuaValue): unknown {
  if (typeof value === 'string') return toText(value)
  if (typeof value !== 'object' || value === null) return value
  if (!(value instanceof LuaTable)) return undefined
  const list = value.list()
  if (list.length === value.size && (list.length > 0 || value.markedAsArray)) return list.map(toData)
  return Object.fromEntries([...value].map(([key, item]) => [toText(String(key)), toData(item)]))
}

/** An argument that must be a string. A number is converted, as Lua's own functions do. */
export function stringArgument(value: LuaValue, position: number, name: string): string {
  if (typeof value === 'string') return value
  if (typeof value === 'number') return formatNumber(value)
  throw badArgument(position, name, `string expected, got ${typeOf(value)}`)
}

/** An argument that must be a number. A numeric string is converted, as Lua's own functions do. */
export function numberArgument(value: LuaValue, position: number, name: string): number {
  if (typeof value === 'number') return value
  if (typeof value === 'string' && value.trim() !== '' && !Number.isNaN(Number(value))) return Number(value)
  throw badArgument(position, name, `number expected, got ${typeOf(value)}`)
}

export function badArgument(position: number, name: string, reason: string): LuaFault {
  return new LuaFault(`bad argument #${position} to '${name}' (${reason})`)
}
