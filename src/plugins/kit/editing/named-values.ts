// Bodies that consist of named values: forms, multipart forms and JSON objects.
import type { PluginRequest } from '../../api/request.ts'
import { Parameters } from '../query.ts'
import type { Editable } from './edits.ts'
import { JsonMembers } from './json-members.ts'
import { isJsonType } from './json-type.ts'
import { Multipart } from './multipart.ts'

export interface NamedValues extends Editable {
  /** Undefined stands for a name without a value. */
  values(name: string): readonly (string | undefined)[]
  /** Undefined if unchanged. */
  bytes(): Buffer | undefined
}

/**
 * Returns a parser for the request's Content-Type. The parser returns undefined for a malformed body.
 * Compressed bodies and unknown types have no parser.
 */
export function bodyReader({
  headers,
}: Pick<PluginRequest, 'headers'>): ((body: Buffer) => NamedValues | undefined) | undefined {
  const coding = headers.get('content-encoding')?.trim().toLowerCase() ?? 'identity'
  const type = headers.get('content-type') ?? ''
  const read = readerFor(type.toLowerCase())
  return coding === 'identity' && read ? (body) => read(body, type) : undefined
}

function readerFor(type: string): ((body: Buffer, type: string) => NamedValues | undefined) | undefined {
  // The type itself decides before its parameters: a boundary can have any text.
  const form = formReaders.find(([known]) => type.trimStart().startsWith(known))
  if (!form && isJsonType(type)) return JsonMembers.parse
  return (form ?? formReaders.find(([known]) => type.includes(known)))?.[1]
}

const formReaders = [
  ['application/x-www-form-urlencoded', (body: Buffer) => new Parameters(body.toString('latin1'))],
  ['multipart/form-data', Multipart.parse],
] as const
