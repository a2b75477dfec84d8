// The field `custom_fields_by_lua`: changes of the log record. Lua does not run, but the expressions that most people write
// are constants and getters.

import { isObject, type Json, type JsonObject } from '../../base/json.ts'
import { memoize } from '../../base/memoize.ts'
import { Fault } from '../../model/fault.ts'
import { described, text } from '../../model/fields.ts'
import type { LogRecord } from '../../plugin-api/plugin.ts'
import { maskAll } from '../../tables/masks.ts'
import { recordMember } from './record-member.ts'

export const customFields = {
  custom_fields_by_lua: described(
    {
      type: 'map',
      keys: text({ len_min: 1 }),
      values: text({ len_min: 1, format: checkLua }),
      // A constant can be the token of a log service.
      redact: maskAll,
    },
    'Changes members of the record, by name. Each value is `return` with a constant, with `nil` to remove the member, or with a getter such as `kong.request.get_header("name")`.',
  ),
} as const

interface WithCustomFields {
  readonly custom_fields_by_lua: { readonly [field: string]: string } | null
}

/** Returns the JSON of a record with the changes that are configured. */
export function recordText(record: LogRecord, { custom_fields_by_lua }: WithCustomFields): string {
  return JSON.stringify(custom_fields_by_lua ? withCustomFields(record, custom_fields_by_lua) : record)
}

/** Returns a copy: the other plugins of the request have the same record. */
export function withCustomFields(record: LogRecord, fields: { readonly [field: string]: string }): LogRecord {
  return changesOf(fields).reduce((changed, { path, read }) => change(changed, path, read(record)), record)
}

/** Undefined for nil, which removes the field. */
type Expression = (record: LogRecord) => Json | undefined

const changesOf = memoize((fields: { readonly [field: string]: string }) =>
  Object.entries(fields).map(([name, lua]) => ({
    // A backslash keeps a dot in a name.
    path: name.split(/(?<!\\)\./).map((part) => part.replaceAll('\\.', '.')),
    read: parseLua(lua) ?? (() => undefined),
  })),
)

function change(
  object: JsonObject,
  [name = '', ...rest]: readonly string[],
  value: Json | undefined,
): JsonObject {
  const { [name]: inner, ...others } = object
  if (rest.length === 0) return value === undefined ? others : { ...object, [name]: value }
  const within = isObject(inner) ? inner : {}
  return value === undefined && !isObject(inner) ? object : { ...object, [name]: change(within, rest, value) }
}

function checkLua(lua: string): Fault | undefined {
  if (parseLua(lua)) return undefined
  const getter = 'kong.request.get_header("name")'
  const examples = [
    '"text"',
    '1',
    'true',
    'nil',
    ...Object.keys(getters),
    getter,
    getter.replace('request', 'response'),
  ]
  return new Fault('plugin', `Lua does not run here. After return, these work: ${examples.join(', ')}`)
}

/** Returns undefined for unsupported Lua. */
function parseLua(lua: string): Expression | undefined {
  const [, expression] = /^\s*return\b\s*(.*?)\s*;?\s*$/s.exec(lua) ?? []
  if (expression === undefined) return undefined
  const constant = Object.hasOwn(constants, expression)
    ? { value: constants[expression] }
    : parseConstant(expression)
  if (constant) return () => constant.value
  if (Object.hasOwn(getters, expression)) return getters[expression]
  const [, message, argument = ''] = /^kong\.(request|response)\.get_header\((.*)\)$/s.exec(expression) ?? []
  const header = parseConstant(argument.trim())?.value
  if (!message || typeof header !== 'string') return undefined
  return (record) => recordMember(record, message, 'headers', header.toLowerCase())
}

const constants: Readonly<Record<string, Json | undefined>> = {
  nil: undefined,
  '': undefined,
  true: true,
  false: false,
}

const getters: Readonly<Record<string, Expression>> = {
  'ngx.var.remote_addr': ({ client_ip }) => client_ip,
  'kong.client.get_forwarded_ip()': ({ client_ip }) => client_ip,
  'kong.request.get_method()': (record) => recordMember(record, 'request', 'method'),
  'kong.request.get_path()': (record) => String(recordMember(record, 'request', 'uri')).split('?', 1)[0],
  'kong.response.get_status()': (record) => recordMember(record, 'response', 'status'),
}

/** Parses a number or a string (Lua 5.1 manual, 2.1). */
function parseConstant(lua: string): { readonly value: Json } | undefined {
  if (/^-?\d+(\.\d+)?$/.test(lua)) return { value: Number(lua) }
  const [, , quoted] = /^(["'])((?:\\.|(?!\1)[^\\\n])*)\1$/s.exec(lua) ?? []
  if (quoted === undefined) return undefined
  const value = quoted.replace(/\\(\d{1,3}|.)/gs, (_, escaped: string) => {
    if (/\d/.test(escaped)) return String.fromCharCode(Number(escaped))
    return { n: '\n', t: '\t', r: '\r' }[escaped] ?? escaped
  })
  return { value }
}
