// Encodes PDK results for Python and JavaScript with the types that they have in Kong. The JavaScript server
// hides exceptions, so a result of another type can let a request bypass a security plugin.
// https://github.com/Kong/kong/blob/3.9.1/kong/runloop/plugin_servers/rpc/mp_rpc.lua
import { Encoder } from '@msgpack/msgpack'
import { Refusal } from '../api/plugin.ts'
import { LuaTable, type LuaValue, toData } from '../lua/runtime/values.ts'
import { toText } from '../lua/strings.ts'

/** The servers process results recursively, for example to log them. */
const depthMax = 90

/** @throws {Refusal} if the server could not read the result */
export function resultData(call: string, value: LuaValue): unknown {
  if (call.endsWith('.get_raw_body') && typeof value === 'string') return Buffer.from(value, 'latin1')
  // This result's map of shared dictionaries is empty in Troop, unlike in Kong, and must not become a list.
  if (call.endsWith('.get_memory_stats')) return toData(value)
  if (!(value instanceof LuaTable && /\.get_(headers|query)$/.test(call))) return dataOf(value, 1)
  // Each header and query argument is a list, which is empty for an argument without a value.
  return mapOf(value, (item) => (item === true ? [] : [dataOf(item, 2)].flat()))
}

/** Lua cannot tell an empty list from an empty map, and Kong sends both as a list. */
function dataOf(value: LuaValue, depth: number): unknown {
  if (!(value instanceof LuaTable)) return toData(value)
  if (depth > depthMax) rejectRequest()
  const convert = (item: LuaValue) => dataOf(item, depth + 1)
  const list = value.list()
  return list.length === value.size ? list.map(convert) : mapOf(value, convert)
}

function mapOf(table: LuaTable, convert: (item: LuaValue) => unknown): Map<unknown, unknown> {
  // This key crashes the JavaScript server, and omitting it would hide it from a security plugin.
  if (table.has('__proto__')) rejectRequest()
  const keyOf = (key: LuaValue) => (typeof key === 'number' ? key : toText(String(key)))
  return new Map(Array.from(table, ([key, item]) => [keyOf(key), convert(item)]))
}

function rejectRequest(): never {
  throw new Refusal(400, 'The request has data that a plugin cannot read')
}

/** Also encodes a `Map`. The library writes only string keys, but Python looks up a URI capture by number. */
export function encodeData(data: unknown): Buffer {
  const encoder = new Encoder()
  const parts: Uint8Array[] = []
  function add(value: unknown): void {
    if (value instanceof Map) {
      parts.push(headOf(value.size, 0x80, 0xdf))
      for (const entry of value) entry.forEach(add)
    } else if (Array.isArray(value)) {
      parts.push(headOf(value.length, 0x90, 0xdd))
      value.forEach(add)
    } else parts.push(encoder.encode(value))
  }
  add(data)
  return Buffer.concat(parts)
}

/** @see https://github.com/msgpack/msgpack/blob/master/spec.md#array-format-family */
function headOf(size: number, shortType: number, longType: number): Uint8Array {
  if (size < 16) return Uint8Array.of(shortType | size)
  return Uint8Array.of(longType, size >>> 24, size >>> 16, size >>> 8, size)
}
