// Bodies that consist of named values: forms, multipart forms and JSON objects.

import { multipartCost } from '../../../base/parsing/multipart-cost.ts'
import { type ParseMemory, reserveToParse } from '../../../base/parsing/parse-memory.ts'
import { formCost } from '../../../base/parsing/text-cost.ts'
import { parseMemoryOf } from '../../api/internal-request.ts'
import type { PluginRequest } from '../../api/request.ts'
import { Parameters } from '../query.ts'
import type { Editable } from './edits.ts'
import { withJsonMembers } from './json-members.ts'
import { isJsonType } from './json-type.ts'
import { Multipart } from './multipart.ts'

export interface NamedValues extends Editable {
  /** Undefined stands for a name without a value. */
  values(name: string): readonly (string | undefined)[]
  /** Removes the values with other names. */
  keep(isKept: (name: string) => boolean): void
  /** Undefined if unchanged. */
  bytes(): Buffer | undefined
}

/**
 * Parses a body and calls `use`, which must be synchronous, while the memory for both is reserved. `use` gets
 * undefined for a malformed body.
 * @throws {ParseRejected}
 */
export type BodyReader = <T>(body: Buffer, use: (values: NamedValues | undefined) => T) => T

type Parser = <T>(
  body: Buffer,
  memory: ParseMemory,
  use: (values: NamedValues | undefined) => T,
  type: string,
) => T

/** Returns a reader for the request's Content-Type, or undefined for a compressed body or an unknown type. */
export function bodyReader(request: Pick<PluginRequest, 'headers'>): BodyReader | undefined {
  const { headers } = request
  const coding = headers.get('content-encoding')?.trim().toLowerCase() ?? 'identity'
  const type = headers.get('content-type') ?? ''
  const format = formatOf(type.toLowerCase())
  return coding === 'identity' && format ? readerFor(request, format, type) : undefined
}

/** @param type  the value of Content-Type */
export function readerFor(request: Pick<PluginRequest, 'headers'>, format: Format, type: string): BodyReader {
  return (body, use) => parsers[format](body, parseMemoryOf(request), use, type)
}

const forms = ['application/x-www-form-urlencoded', 'multipart/form-data'] as const
type Format = 'application/json' | (typeof forms)[number]

function formatOf(type: string): Format | undefined {
  // The type itself decides before its parameters: a boundary can have any text.
  const form = forms.find((known) => type.trimStart().startsWith(known))
  return form ?? (isJsonType(type) ? 'application/json' : forms.find((known) => type.includes(known)))
}

const withParameters: Parser = (body, memory, use) => {
  const text = body.toString('latin1')
  using _reservation = reserveToParse(memory, text, (form) => formCost(form, 130) + 2 * form.length)
  return use(new Parameters(text))
}

const withParts: Parser = (body, memory, use, type) => {
  using _reservation = reserveToParse(memory, body, () => multipartCost(body, type))
  return use(Multipart.parse(body, type))
}

const parsers: Readonly<Record<Format, Parser>> = {
  'application/json': withJsonMembers,
  'application/x-www-form-urlencoded': withParameters,
  'multipart/form-data': withParts,
}
