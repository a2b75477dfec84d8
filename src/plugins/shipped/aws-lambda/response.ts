// Makes the response for the client from that of Lambda.
import {
  isEmptyList,
  isObject,
  type Json,
  type JsonObject,
  mapObject,
  tryParseJson,
} from '../../../base/json.ts'
import { tryParseExact } from '../../../base/parsing/exact-json.ts'
import { exactJsonCost } from '../../../base/parsing/json-body.ts'
import { countJson } from '../../../base/parsing/json-cost.ts'
import { type ParseMemory, reserveToParse } from '../../../base/parsing/parse-memory.ts'
import { Refusal } from '../../api/plugin.ts'
import { isJsonType } from '../../kit/editing/json-type.ts'
import { isFieldName, isFieldValue } from '../../kit/header-field.ts'
import type { HttpResult } from '../../kit/http/http-client.ts'
import type { LambdaConfig } from './schema.ts'

type Line = readonly [name: string, value: string]

const quote = 0x22

/** @throws {Refusal} with 502 if a proxy integration has a malformed result, {ParseRejected} */
export function responseOf(result: HttpResult, config: LambdaConfig, memory: ParseMemory): HttpResult {
  if (config.is_proxy_integration) return describedResponse(result, memory)
  const { status, headers, body } = result
  const isUnhandled = headers['x-amz-function-error']?.[0] === 'Unhandled'
  const isJson = isJsonType(headers['content-type']?.[0] ?? '')
  return {
    status: isUnhandled ? (config.unhandled_status ?? status) : status,
    headers,
    body: isJson ? (textIn(body) ?? inArraysMode(body, config, memory)) : body,
  }
}

function inArraysMode(json: Buffer, { empty_arrays_mode }: LambdaConfig, memory: ParseMemory): Buffer {
  if (empty_arrays_mode !== 'legacy') return json
  using _reservation = reserveToParse(memory, json, () => 2 * json.length)
  return withoutEmptyArrays(json)
}

/** Lambda encodes a function's string as JSON, which Kong's library for AWS decodes. */
function textIn(json: Buffer): Buffer | undefined {
  const text = json[0] === quote ? tryParseJson(json.toString()) : undefined
  return typeof text === 'string' ? Buffer.from(text) : undefined
}

function describedResponse(result: HttpResult, memory: ParseMemory): HttpResult {
  const text = String(textIn(result.body) ?? result.body)
  using _reservation = reserveToParse(memory, text, describedCost)
  const described = tryParseExact(text)
  if (typeof described !== 'object' || !described) throw malformed('proxy response must be json format')
  // A function in Go returns null for each member that it has not set.
  const members = mapObject(described as JsonObject, (value) => value ?? undefined)
  const { statusCode, headers = {}, multiValueHeaders = {}, body = '', isBase64Encoded = false } = members
  const status = typeof statusCode === 'object' ? 0 : Number(statusCode)
  if (!Number.isInteger(status) || status < 200 || status > 599)
    throw malformed('statusCode validation failed')
  if (typeof body !== 'string') throw malformed('body must be a string')
  if (typeof isBase64Encoded !== 'boolean') throw malformed('isBase64Encoded must be a boolean')
  return {
    status,
    headers: { ...result.headers, ...mergeHeaders(parseHeaders(headers), parseHeaders(multiValueHeaders)) },
    body: Buffer.from(body, isBase64Encoded ? 'base64' : 'utf8'),
  }
}

/** Any value can become a header line, of which `mergeHeaders` makes several copies. */
function describedCost(text: string): number {
  return exactJsonCost(text) + text.length + countJson(text).values * 600
}

/**
 * Merges as API Gateway does, which drops only the lines of `single` that `multiple` has too.
 * @see https://docs.aws.amazon.com/apigateway/latest/developerguide/set-up-lambda-proxy-integrations.html
 */
function mergeHeaders(single: readonly Line[], multiple: readonly Line[]): HttpResult['headers'] {
  const repeated = new Set(multiple.map(String))
  const lines = [...single.filter((line) => !repeated.has(String(line))), ...multiple]
  const byName = Map.groupBy(lines, ([name]) => name)
  return Object.fromEntries([...byName].map(([name, named]) => [name, named.map(([, value]) => value)]))
}

function parseHeaders(headers: Json): Line[] {
  // PHP and Lua write an empty table as a list.
  if (isEmptyList(headers)) return []
  if (!isObject(headers)) throw malformed('headers must be a table')
  return Object.entries(headers).flatMap(([name, value]) => {
    const values: Json[] = Array.isArray(value) ? value : value === null ? [] : [value]
    const texts = values.map(headerText)
    if (!isFieldName(name) || texts.some((text) => text === undefined || !isFieldValue(text)))
      throw malformed('headers must have valid names and values')
    return texts.map((text = ''): Line => [name.toLowerCase(), Buffer.from(text).toString('latin1')])
  })
}

/** Returns undefined for an object, a list and null. A long number keeps its digits. */
function headerText(value: Json): string | undefined {
  return typeof value === 'string' ? value : /^(?:-?\d.*|true|false)$/.exec(JSON.stringify(value))?.[0]
}

/** Edits the text, so that numbers keep their digits. */
function withoutEmptyArrays(json: Buffer): Buffer {
  const text = json.toString('latin1')
  const edited = Buffer.allocUnsafe(json.length)
  const token = /\\.|"|\[\s*\]/g
  let [isInString, copied, length] = [false, 0, 0]
  // A global `replace` would keep a list of all tokens.
  for (const { 0: found, index } of text.matchAll(token)) {
    if (found === '"') isInString = !isInString
    if (isInString || !found.startsWith('[')) continue
    length += json.copy(edited, length, copied, index)
    length += edited.write('{}', length)
    copied = index + found.length
  }
  return edited.subarray(0, length + json.copy(edited, length, copied))
}

function malformed(reason: string): Refusal {
  const error = `could not JSON decode Lambda function response: ${reason}`
  return new Refusal(502, { message: 'Bad Gateway', error })
}
