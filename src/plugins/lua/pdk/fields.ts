// Header fields as Lua reads and writes them, for requests and responses alike.
import type { PluginHeaders } from '../../api/request.ts'
import { isFieldName } from '../../kit/header-field.ts'
import { spellingIn } from '../../kit/header-spelling.ts'
import { LuaFault } from '../runtime/errors.ts'
import { type HostValue, LuaTable, type LuaValue, typeOf } from '../runtime/values.ts'
import { formatNumber } from '../strings.ts'
import { percentEncode } from './uri-coding.ts'

export interface Fields {
  /** In lower case. */
  names(): string[]
  all(name: string): string[]
  /** Replaces all values. An empty list removes the field. */
  put(name: string, values: readonly string[]): void
}

/** nginx lets the name `x_user` match the header `X-User`. */
export function valuesOf(fields: Fields, name: string): string[] {
  return fields.all(spellingIn(fields, name))
}

/**
 * Reads `-` and `_` as one character, as nginx's variables and CGI-style servers do. The spelling
 * with `-` comes first, so that a client's `x_role` cannot hide `X-Role`.
 */
export function inAllSpellings(fields: Fields, name: string): string[] {
  const dashed = name.toLowerCase().replaceAll('_', '-')
  if (!dashed.includes('-')) return fields.all(name)
  const others = fields.names().filter((other) => other !== dashed && other.replaceAll('_', '-') === dashed)
  return [dashed, ...others].flatMap((spelling) => fields.all(spelling))
}

export function firstOf(fields: Fields, given: LuaValue): string | undefined {
  const name = nameArgument(given)
  return fields.all(name)[0] ?? inAllSpellings(fields, name)[0]
}

/** A repeated field is a list. */
export function oneOrList(values: readonly string[]): HostValue {
  return values.length > 1 ? values : values[0]
}

export function tableOfFields(fields: Fields): HostValue {
  return new Map(fields.names().map((name) => [name, oneOrList(fields.all(name))]))
}

/**
 * Lua that gives a library `get_headers`, from its internal `headers`. The table accepts names in any
 * spelling.
 */
export const getHeadersSource = `local M, host = ...
local any_spelling = {
  __index = function(headers, name)
    if type(name) ~= 'string' then return nil end
    name = name:lower()
    return rawget(headers, name) or rawget(headers, (name:gsub('_', '-')))
  end,
}
function M.get_headers() return setmetatable(host.headers(), any_spelling) end
`

export function nameArgument(name: LuaValue): string {
  if (typeof name !== 'string') throw new LuaFault('header name must be a string')
  return name
}

/**
 * Checks a field as Kong's PDK does (kong/pdk/private/checks.lua). Like nginx, it escapes control characters,
 * so that no value starts another field.
 */
export function fieldArgument(name: LuaValue, value: LuaValue): [name: string, values: string[]] {
  if (typeof name !== 'string' || !isFieldName(name))
    throw new LuaFault(`invalid header name: got ${typeof name === 'string' ? `"${name}"` : typeOf(name)}`)
  const values = value instanceof LuaTable ? value.list() : [value]
  return [name, values.map((item) => textOf(name, item).replace(controls, percentEncode))]
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: these must not stand in a field
const controls = /[\x00-\x08\x0a-\x1f\x7f]/g

function textOf(name: string, value: LuaValue): string {
  if (typeof value === 'string') return value
  if (typeof value === 'number') return formatNumber(value)
  if (typeof value === 'boolean') return String(value)
  throw new LuaFault(
    `invalid header value for "${name}": got ${typeOf(value)}, expected array of string, string, number or boolean`,
  )
}

export function fieldsArgument(headers: LuaValue): [name: string, values: string[]][] {
  if (!(headers instanceof LuaTable)) throw new LuaFault('headers must be a table')
  return [...headers].map(([name, value]) => fieldArgument(name, value))
}

export function addField(fields: Fields, name: string, values: readonly string[]): void {
  fields.put(name, [...valuesOf(fields, name), ...values])
}

/** nginx's own setters remove a field for nil and for an empty string. */
export function assignField(fields: Fields, name: LuaValue, value: LuaValue): void {
  if (value === undefined || value === '') fields.put(nameArgument(name), [])
  else fields.put(...fieldArgument(name, value))
}

export function putHeader(headers: PluginHeaders, name: string, values: readonly string[]): void {
  const first = values[0]
  if (first === undefined) headers.remove(name)
  else headers.set(name, first)
  for (let i = 1; i < values.length; i++) headers.append(name, values[i] as string)
}

/**
 * The gateway frames messages itself. A wrong length would make the receiver read the next message as a body.
 */
export function isFraming(name: string): boolean {
  return /^(?:content-length|transfer-encoding)$/i.test(name)
}

export function isCoding(name: string): boolean {
  return name.toLowerCase() === 'content-encoding'
}
