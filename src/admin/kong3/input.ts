// Reads the body of a request as Kong 3 does (kong/api/arguments.lua): JSON as it is, forms by the names of
// their fields.
import type { Context } from 'koa'
import { isObject, type Json, type JsonObject, tryParseJson } from '../../base/json.ts'
import { type ParseMemory, reserveToParse } from '../../base/parsing/parse-memory.ts'
import { decodeText, isStorable } from '../../base/text.ts'
import { checkRoomToValidate, inputCost, type RoomCheck, readBody, readMultipart } from '../server/body.ts'
import { badRequest, unknownContentType } from '../server/errors.ts'
import { type Parameter, parseFormBody } from '../server/form.ts'
import type { Input } from './entity-writer.ts'
import { nestFields } from './form-fields.ts'

/** Kong has the same limit (kong/api/arguments.lua). */
const fieldsMax = 1000

/** More than any entity needs. Without a limit, one request could exhaust the stack. */
const levelsMax = 32

/** @throws {AdminError} 400 for a malformed body, 413 for a large one, 415 for an unknown type */
export async function readInput(ctx: Context): Promise<Input & { readonly checkRoom: RoomCheck }> {
  const body = await readBody(ctx)
  const input = await parseInput(ctx, body)
  return { ...input, checkRoom: checkRoomToValidate(body, ctx.parseMemory) }
}

/** Like `readInput`, for a body with configuration files. A job validates them, in its own process. */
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
  if (fields > fieldsMax) throw badRequest('Too many arguments')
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
  const input = nestFields(parameters, levelsMax)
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

/** curl calls all that it sends a form, unless it is told otherwise. */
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

/** Postgres refuses some texts, which would be reported as a failure of the datastore. */
function checkValue(value: Json, level = 0): void {
  if (level > levelsMax) throw badRequest(`Nested more than ${levelsMax} levels deep`)
  if (typeof value === 'string' && !isStorable(value))
    throw badRequest('The body contains a character that cannot be stored: NUL or an unpaired surrogate')
  if (typeof value !== 'object' || value === null) return
  for (const [name, inner] of Object.entries(value)) {
    checkValue(name, level)
    checkValue(inner, level + 1)
  }
}
