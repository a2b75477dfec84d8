// Reads the parameters of a request: its query string and its body, which is parsed by Content-Type.
import { isUtf8 } from 'node:buffer'
import type { IncomingMessage } from 'node:http'
import type { Context } from 'koa'
import { isObject, type JsonObject, tryParseJson } from '../../base/json.ts'
import { countJson, jsonCost } from '../../base/parsing/json-cost.ts'
import { multipartCost } from '../../base/parsing/multipart-cost.ts'
import {
  checkMemory,
  needsScan,
  type ParseMemory,
  reserveBytes,
  reserveToParse,
} from '../../base/parsing/parse-memory.ts'
import { quotingCost } from '../../base/parsing/text-cost.ts'
import { decodeText } from '../../base/text-decoding.ts'
import { badRequest, bodyTooLarge, unknownContentType } from './errors.ts'
import { checkFieldCount, type Parameter, parseForm, parseFormBody } from './form.ts'

/** Kong 0.8 has the same limit. */
export const bodyBytesMax = 10 * 1024 * 1024

/** The parameters of a request, before they are nested. `json` overrides `form`, which overrides `query`. */
export interface SentParameters {
  readonly query: readonly Parameter[]
  readonly form: readonly Parameter[]
  readonly json: JsonObject
  readonly recheckMemory?: MemoryCheck
}

/**
 * Checks that there is still enough free memory to validate the body. Call it right before validating if
 * anything was awaited since the body was read.
 * @throws {ParseRejected} if the memory is no longer free
 */
export type MemoryCheck = () => void

/**
 * Any method may have a body.
 * @throws {AdminError} 400 for a malformed body, 413 above `bytesMax`, 415 for an unsupported
 *   Content-Type
 */
export async function readParameters(ctx: Context, bytesMax = bodyBytesMax): Promise<SentParameters> {
  const query = parseForm(ctx.querystring)
  const body = await readBody(ctx, bytesMax)
  if (body.length === 0) return { query, form: [], json: {} }
  const type = ctx.req.headers['content-type'] ?? ''
  const parse = parsers.find(([media]) => media.test(type))?.[1]
  if (!parse) throw unknownContentType(type)
  const { form = [], json = {} } = await parse(body, type, ctx.parseMemory)
  checkFieldCount(form.length)
  return { query, form, json, recheckMemory: checkMemoryToValidate(body, ctx.parseMemory) }
}

/**
 * Validation copies names and values, and repeats them in its errors. That takes up to 16 times their size.
 * @throws {ParseRejected}
 */
export function checkMemoryToValidate(body: Buffer, memory: ParseMemory): MemoryCheck {
  const bytes = needsScan(memory, body) ? 4 * quotingCost(body) : 0
  const check = () => checkMemory(memory, bytes)
  check()
  return check
}

/** Checks Content-Length, before the body is read. */
export function checkContentLength(request: IncomingMessage, bytesMax = bodyBytesMax): void {
  if (Number(request.headers['content-length'] ?? 0) > bytesMax) throw bodyTooLarge(bytesMax)
}

/** @throws {ParseRejected} if the body cannot be joined and decoded, {AdminError} */
export async function readBody(ctx: Context, bytesMax = bodyBytesMax): Promise<Buffer> {
  const request = ctx.req
  checkContentLength(request, bytesMax)
  const chunks: Buffer[] = []
  let bytes = 0
  try {
    // Leaving the loop must not destroy the request: the client would never receive the response.
    for await (const chunk of request.iterator({ destroyOnReturn: false })) {
      bytes += chunk.length
      if (bytes > bytesMax) break
      chunks.push(chunk)
    }
  } catch {
    throw badRequest('The request ended before its body was complete')
  }
  if (bytes <= bytesMax) {
    using _reservation = reserveBytes(ctx.parseMemory, 2 * bytes)
    return Buffer.concat(chunks, bytes)
  }
  // The rest is read and discarded, so that the client can receive the response. The server's requestTimeout
  // bounds it.
  request.resume()
  throw bodyTooLarge(bytesMax)
}

interface ParsedBody {
  readonly form?: readonly Parameter[]
  readonly json?: JsonObject
}

type Parser = (body: Buffer, type: string, memory: ParseMemory) => ParsedBody | Promise<ParsedBody>

/** JSON may come as text/plain: browsers use that type for every string body that a page sends. */
const parsers: readonly (readonly [RegExp, Parser])[] = [
  [/json|^\s*text\/plain\b/i, parseJson],
  [/application\/x-www-form-urlencoded/i, parseUrlEncoded],
  [/multipart\/form-data/i, parseMultipart],
]

/**
 * Estimates the memory needed for a JSON body. Covers the parse, and the copies and error messages that
 * validation makes for each value.
 */
export function inputCost(text: string): number {
  const counts = countJson(text)
  return jsonCost(text, counts) + counts.values * 400
}

function parseJson(body: Buffer, _type: string, memory: ParseMemory): ParsedBody {
  const text = decodeText(body) ?? ''
  using _reservation = reserveToParse(memory, text, inputCost)
  const json = tryParseJson(text)
  if (json === undefined) throw badRequest('Cannot parse JSON body')
  if (!isObject(json)) throw badRequest('JSON body is not an object')
  return { json }
}

function parseUrlEncoded(body: Buffer, _type: string, memory: ParseMemory): ParsedBody {
  const text = decodeText(body)
  if (text === undefined) throw badRequest('Cannot parse form body: it is not UTF-8')
  return { form: parseFormBody(text, memory) }
}

async function parseMultipart(body: Buffer, type: string, memory: ParseMemory): Promise<ParsedBody> {
  return { form: await readMultipart(body, type, memory) }
}

/** Uploaded files, such as PEM certificates, are read as text values. */
export async function readMultipart(
  body: Buffer,
  type: string,
  memory: ParseMemory,
): Promise<readonly Parameter[]> {
  // The waits below involve no I/O. FormData takes some kilobytes for each file.
  using _reservation = reserveToParse(memory, body, () => multipartCost(body, type, 5000))
  let parts: FormData
  try {
    parts = await new Response(new Uint8Array(body), { headers: { 'content-type': type } }).formData()
  } catch {
    throw badRequest('Cannot parse multipart body')
  }
  const form = await Promise.all(
    [...parts].map(
      async ([name, part]): Promise<Parameter> => [
        name,
        typeof part === 'string' ? part : await readFile(name, part),
      ],
    ),
  )
  // Files are checked above. In other parts, FormData has replaced invalid UTF-8 by U+FFFD.
  if (!isUtf8(body) && form.some(([, value]) => String(value).includes('\ufffd'))) {
    throw badRequest('Cannot parse multipart body: it is not UTF-8')
  }
  return form
}

async function readFile(name: string, file: File): Promise<string> {
  const text = decodeText(new Uint8Array(await file.arrayBuffer()))
  if (text !== undefined) return text
  throw badRequest(`${name}: the file is not text; certificates and keys must be PEM, not DER`)
}
