// Builds the client's response from Lambda's response.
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

type HeaderLine = readonly [name: string, value: string]

const quote = 0x22

/** @throws {Refusal} with 502 if the function has failed or its result is malformed, {ParseRejected} */
export function responseOf(result: HttpResult, config: LambdaConfig, memory: ParseMemory): HttpResult {
  const { status, body } = result
  const headers: HttpResult['headers'] = { ...result.headers, 'x-amz-log-result': undefined }
  if (config.is_proxy_integration) return proxyIntegrationResponse({ status, headers, body }, memory)
  const error = headers['x-amz-function-error']?.[0]
  // Lambda reports an exception with status 200, and with the stack trace as the body.
  if (error && config.unhandled_status === null) throw new Refusal(502, 'The function has failed')
  const isJson = isJsonType(headers['content-type']?.[0] ?? '')
  return {
    status: error === 'Unhandled' ? (config.unhandled_status ?? status) : status,
    headers,
    body: isJson ? (decodeJsonString(body) ?? applyEmptyArraysMode(body, config, memory)) : body,
  }
}

function applyEmptyArraysMode(
  json: Buffer,
  { empty_arrays_mode }: LambdaConfig,
  memory: ParseMemory,
): Buffer {
  if (empty_arrays_mode !== 'legacy') return json
  using _reservation = reserveToParse(memory, json, () => 2 * json.length)
  return withoutEmptyArrays(json)
}

/** Lambda encodes a function's string as JSON, which Kong's AWS library decodes. */
function decodeJsonString(json: Buffer): Buffer | undefined {
  const text = json[0] === quote ? tryParseJson(json.toString()) : undefined
  return typeof text === 'string' ? Buffer.from(text) : undefined
}

function proxyIntegrationResponse(result: HttpResult, memory: ParseMemory): HttpResult {
  const text = String(decodeJsonString(result.body) ?? result.body)
  using _reservation = reserveToParse(memory, text, proxyIntegrationCost)
  const parsed = tryParseExact(text)
  if (typeof parsed !== 'object' || !parsed) throw malformed('proxy response must be json format')
  // A Go function returns null for each member that it has not set.
  const members = mapObject(parsed as JsonObject, (value) => value ?? undefined)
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

/**
 * Estimates the memory for parsing the result. Any value can become a header line, of which `mergeHeaders`
 * makes several copies.
 */
function proxyIntegrationCost(text: string): number {
  return exactJsonCost(text) + text.length + countJson(text).values * 600
}

/**
 * Merges as API Gateway does, which drops only the lines of `single` that `multiple` has too.
 * @see https://docs.aws.amazon.com/apigateway/latest/developerguide/set-up-lambda-proxy-integrations.html
 */
function mergeHeaders(single: readonly HeaderLine[], multiple: readonly HeaderLine[]): HttpResult['headers'] {
  const repeated = new Set(multiple.map(String))
  const lines = [...single.filter((line) => !repeated.has(String(line))), ...multiple]
  const byName = Map.groupBy(lines, ([name]) => name)
  return Object.fromEntries([...byName].map(([name, named]) => [name, named.map(([, value]) => value)]))
}

function parseHeaders(headers: Json): HeaderLine[] {
  // PHP and Lua write an empty table as a list.
  if (isEmptyList(headers)) return []
  if (!isObject(headers)) throw malformed('headers must be a table')
  return Object.entries(headers).flatMap(([name, value]) => {
    const values: Json[] = Array.isArray(value) ? value : value === null ? [] : [value]
    const texts = values.map(headerText)
    if (!isFieldName(name) || texts.some((text) => text === undefined || !isFieldValue(text)))
      throw malformed('headers must have valid names and values')
    return texts.map((text = ''): HeaderLine => [name.toLowerCase(), Buffer.from(text).toString('latin1')])
  })
}

/** Returns undefined for an object, a list and null. A long number keeps its digits. */
function headerText(value: Json): string | undefined {
  return typeof value === 'string' ? value : /^(?:-?\d.*|true|false)$/.exec(JSON.stringify(value))?.[0]
}

/**
 * Replaces each `[]` with `{}`. It edits the JSON text without parsing it, so that numbers keep their digits.
 */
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
