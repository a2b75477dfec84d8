// Bodies as tables: forms, JSON and multipart forms.

import { multipartCost } from '../../../base/parsing/multipart-cost.ts'
import { type ParseMemory, reserveToParse } from '../../../base/parsing/parse-memory.ts'
import { Multipart, readParts } from '../../kit/editing/multipart.ts'
import { decodeJson, encodeJson } from '../modules/json.ts'
import { LuaFault } from '../runtime/errors.ts'
import { type Results, results } from '../runtime/library.ts'
import { type HostValue, type LuaTable, typeOf } from '../runtime/values.ts'
import { formatNumber, toBytes, toText } from '../strings.ts'
import { decodeArguments, encodeArguments, groupArguments } from './uri-coding.ts'

const form = 'application/x-www-form-urlencoded'
const json = 'application/json'
const multipart = 'multipart/form-data'

/**
 * Returns the table, the error and the media type, as `kong.request.get_body` does.
 * @throws {ParseRejected} rather than return an error, since a security plugin may let a body pass that it
 *   cannot read
 */
export function parseBody(body: Buffer, contentType: string | undefined, memory: ParseMemory): Results {
  if (contentType === undefined) return results(undefined, 'missing content type')
  const type = mediaTypeOf(contentType)
  const parsed = (table: HostValue, mediaType: string, error?: string) =>
    results(table, table === undefined ? error : undefined, mediaType)
  if (type.startsWith(form)) return parsed(decodeArguments(body.toString('latin1'), memory), form)
  if (type.startsWith(json)) return parsed(parseJson(body, memory), json, 'invalid json body')
  if (type.startsWith(multipart))
    return parsed(parseMultipart(body, contentType, memory), multipart, 'unable to decode multipart body')
  return results(undefined, `unsupported content type '${contentType}'`, type)
}

/** True if `parseBody` reads bodies of this type. */
export function isParsedType(contentType = ''): boolean {
  return [form, json, multipart].some((type) => mediaTypeOf(contentType).startsWith(type))
}

function parseJson(body: Buffer, memory: ParseMemory): HostValue {
  try {
    const value = decodeJson(body.toString('latin1'), true, memory)
    return typeof value === 'object' && value !== null ? value : undefined
  } catch (error) {
    if (error instanceof LuaFault) return undefined
    throw error
  }
}

function parseMultipart(body: Buffer, contentType: string, memory: ParseMemory): HostValue {
  using _reservation = reserveToParse(memory, body, () => multipartCost(body, contentType))
  const parts = readParts(body, contentType)
  return parts && groupArguments(parts.map(([name, bytes]) => [toBytes(name), bytes]))
}

/** @param boundary  for a multipart body, unless `contentType` has one */
export function encodeBody(
  table: LuaTable,
  contentType: string,
  boundary: string,
  memory: ParseMemory,
): [body: string, type: string] {
  const type = mediaTypeOf(contentType)
  if (type === form) return [encodeArguments(table, memory), contentType]
  if (type === json) return [encodeJson(table, memory), contentType]
  if (type !== multipart) throw new LuaFault(`unsupported content type ${contentType}`)
  const complete = contentType.includes('boundary=') ? contentType : `${multipart}; boundary=${boundary}`
  return [encodeMultipart(table, complete), complete]
}

function encodeMultipart(table: LuaTable, contentType: string): string {
  const parts = Multipart.parse(Buffer.alloc(0), contentType)
  if (!parts) throw new LuaFault(`invalid boundary in ${contentType}`)
  for (const [name, value] of [...table].sort(([a], [b]) => (String(a) < String(b) ? -1 : 1))) {
    if (typeof name !== 'string' || typeof value === 'object')
      throw new LuaFault(`invalid value "${name}": got ${typeOf(value)}, expected string, number or boolean`)
    parts.setBytes(toText(name), typeof value === 'number' ? formatNumber(value) : String(value))
  }
  return parts.bytes()?.toString('latin1') ?? ''
}

function mediaTypeOf(contentType: string): string {
  return (contentType.split(';', 1)[0] as string).toLowerCase()
}
