// Reads the body of a request as Kong 3 does (kong/api/arguments.lua): JSON as it is, forms by the names of
// their fields.
import type { Context } from 'koa'
import { isObject, type Json, type JsonObject, tryParseJson } from '../../base/json.ts'
import { type ParseMemory, reserveToParse } from '../../base/parsing/parse-memory.ts'
import { isStorable } from '../../base/text.ts'
import { decodeText } from '../../base/text-decoding.ts'
import {
  checkMemoryToValidate,
  inputCost,
  type MemoryCheck,
  readBody,
  readMultipart,
} from '../server/body.ts'
import { badRequest, unknownContentType } from '../server/errors.ts'
import { type Parameter, parseFormBody } from '../server/form.ts'
import type { Input } from './entity-writer.ts'
import { nestFields } from './form-fields.ts'

/** Kong has the same limit (kong/api/arguments.lua). */
const maxFields = 1000

/** More than any entity needs. Without a limit, one request could exhaust the stack. */
const maxDepth = 32

/** @throws {AdminError} 400 for a malformed body, 413 for a large one, 415 for an unknown type */
export async function readInput(ctx: Context): Promise<Input & { readonly recheckMemory: MemoryCheck }> {
  const body = await readBody(ctx)
  const input = await parseInput(ctx, body)
  return { ...input, recheckMemory: checkMemoryToValidate(body, ctx.parseMemory) }
}

/**
 * Like `readInput`, for a body with configuration files. They are validated later, by a job in a separate
 * process.
 */
export async function readFilesInput(ctx: Context, bytesMax: number): Promise<Input> {
  return parseInput(ctx, await readBody(ctx, bytesMax))
}

function parseInput(ctx: Context, body: Buffer): Input | Promise<Input> {
  const type = ctx.get('Content-Type')
  if (type === '' && body.length === 0) return { input: {}, isForm: false }
  const parse = parsers.find(([media]) => type.toLowerCase().startsWith(media))?.[1]
  if (!parse) throw unknownContentType(type)
  return parse(body, type, ctx.parseMemory)
}

export function checkFieldCount(fields: number): void {
  if (fields > maxFields) throw badRequest('Too many arguments')
}

type Parser = (body: Buffer, type: string, memory: ParseMemory) => Input | Promise<Input>

const parsers: readonly (readonly [media: string, Parser])[] = [
  ['application/json', (body, _type, memory) => ({ input: parseJson(body, memory), isForm: false })],
  [
    'application/x-www-form-urlencoded',
    (body, _type, memory) => formInput(parseFormBody(formText(body), memory, checkFieldCount)),
  ],
  [
    'multipart/form-data',
    async (body, type, memory) => formInput(body.length ? await readMultipart(body, type, memory) : []),
  ],
]

function formInput(parameters: readonly Parameter[]): Input {
  checkFieldCount(parameters.length)
  const input = nestFields(parameters, maxDepth)
  checkValue(input)
  return { input, isForm: true }
}

function parseJson(body: Buffer, memory: ParseMemory): JsonObject {
  const text = decodeText(body) ?? ''
  using _reservation = reserveToParse(memory, text, inputCost)
  const json = tryParseJson(text)
  if (json === undefined) throw badRequest('Cannot parse JSON body')
  if (Array.isArray(json) && json.length === 0) return {}
  if (!isObject(json)) throw badRequest('JSON body is not an object')
  checkValue(json)
  return json
}

/** curl labels every body as a form by default, so detect JSON that was sent without its Content-Type. */
function formText(body: Buffer): string {
  const text = textOf(body)
  if (/^\s*\{/.test(text)) throw badRequest('The body is JSON: send it with "Content-Type: application/json"')
  return text
}

function textOf(body: Buffer): string {
  const text = decodeText(body)
  if (text === undefined) throw badRequest('Cannot parse body: it is not UTF-8')
  return text
}

/**
 * Rejects strings that Postgres cannot store, which would otherwise be reported as a datastore failure. Also
 * limits nesting.
 */
function checkValue(value: Json, level = 0): void {
  if (level > maxDepth) throw badRequest(`Nested more than ${maxDepth} levels deep`)
  if (typeof value === 'string' && !isStorable(value))
    throw badRequest(
      'The body contains a character that cannot be stored: NUL or an unpaired surrogate. Save a UTF-16 file as UTF-8',
    )
  if (typeof value !== 'object' || value === null) return
  for (const [name, inner] of Object.entries(value)) {
    checkValue(name, level)
    checkValue(inner, level + 1)
  }
}
