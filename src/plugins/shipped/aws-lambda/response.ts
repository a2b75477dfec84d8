// Makes the response for the client from that of Lambda.
import { isObject, type Json, type JsonObject } from '../../../base/json.ts'
import { Refusal } from '../../api/plugin.ts'
import { isJsonType } from '../../kit/editing/json-type.ts'
import { isFieldName, isFieldValue } from '../../kit/header-field.ts'
import type { HttpResult } from '../../kit/http/http-client.ts'
import { parseJson } from './event.ts'
import type { LambdaConfig } from './schema.ts'

/** @throws {Refusal} with 502 if a proxy integration has a malformed result */
export function responseOf(result: HttpResult, config: LambdaConfig): HttpResult {
  if (config.is_proxy_integration) return describedResponse(result)
  const { status, headers, body } = result
  const isUnhandled = headers['x-amz-function-error']?.[0] === 'Unhandled'
  const isLegacy = config.empty_arrays_mode === 'legacy' && isJsonType(headers['content-type']?.[0] ?? '')
  return {
    status: isUnhandled ? (config.unhandled_status ?? status) : status,
    headers,
    body: isLegacy ? withoutEmptyArrays(body) : body,
  }
}

function describedResponse(result: HttpResult): HttpResult {
  const described = parseJson(result.body) as JsonObject | undefined
  if (!described) throw malformed('proxy response must be json format')
  const { statusCode, headers = {}, multiValueHeaders, body = '', isBase64Encoded = false } = described
  const status = typeof statusCode === 'object' ? 0 : Number(statusCode)
  if (!Number.isInteger(status) || status < 200 || status > 599)
    throw malformed('statusCode validation failed')
  if (typeof body !== 'string') throw malformed('body must be a string')
  if (typeof isBase64Encoded !== 'boolean') throw malformed('isBase64Encoded must be a boolean')
  return {
    status,
    headers: { ...result.headers, ...parseHeaders(headers), ...parseHeaders(multiValueHeaders ?? {}) },
    body: Buffer.from(body, isBase64Encoded ? 'base64' : 'utf8'),
  }
}

function parseHeaders(headers: Json): HttpResult['headers'] {
  // PHP and Lua write an empty table as a list.
  if (Array.isArray(headers) && headers.length === 0) return {}
  if (!isObject(headers)) throw malformed('headers must be a table')
  const fields = Object.entries(headers).map(([name, value]) => {
    const values: Json[] = Array.isArray(value) ? value : [value]
    if (!isFieldName(name) || values.some((one) => typeof one === 'object' || !isFieldValue(String(one))))
      throw malformed('headers must have valid names and values')
    return [name.toLowerCase(), values.map((one) => Buffer.from(String(one)).toString('latin1'))]
  })
  return Object.fromEntries(fields)
}

/** Edits the text, so that numbers keep their digits. */
function withoutEmptyArrays(json: Buffer): Buffer {
  let isInString = false
  const edited = json.toString('latin1').replace(/\\.|"|\[\s*\]/g, (token) => {
    if (token === '"') isInString = !isInString
    return token.startsWith('[') && !isInString ? '{}' : token
  })
  return Buffer.from(edited, 'latin1')
}

function malformed(reason: string): Refusal {
  const error = `could not JSON decode Lambda function response: ${reason}`
  return new Refusal(502, { message: 'Bad Gateway', error })
}
