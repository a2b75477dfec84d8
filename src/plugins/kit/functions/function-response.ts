// Turns the result of a cloud function into the response that the gateway relays.
import { connectionHeadersAnd } from '../../../base/http/connection-headers.ts'
import type { FunctionResponse } from '../../api/substitute.ts'
import { hasOneValue } from '../header-field.ts'
import type { HttpResult } from '../http/http-client.ts'

type Field = readonly [name: string, values: string[]]

const framing = connectionHeadersAnd('content-length', 'expect', 'host', 'proxy-connection', 'te', 'trailer')

/** Returns the fields that describe neither a connection nor the framing of a body (RFC 9110, 7.6.1). */
export function endToEndFields(headers: HttpResult['headers']): Field[] {
  const listed = (headers.connection ?? []).flatMap((line) => line.toLowerCase().split(/\s*,\s*/))
  return Object.entries(headers)
    .map(([name, values = []]): Field => [name, [...values]])
    .filter(([name, values]) => values.length > 0 && !framing.test(name) && !listed.includes(name))
}

export function toFunctionResponse({ status, headers, body }: HttpResult): FunctionResponse {
  if (status < 200) throw new Error(`a response cannot have the status ${status}`)
  const lines = endToEndFields(headers).flatMap(([name, values]) =>
    values.slice(hasOneValue('response', name) ? -1 : 0).flatMap((value) => [name, value]),
  )
  return { status, headers: lines, body }
}
