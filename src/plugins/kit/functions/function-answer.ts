// Turns the result of a cloud function into the answer of a plugin.
import { connectionHeadersAnd } from '../../../base/http/connection-headers.ts'
import type { PluginRequest } from '../../api/request.ts'
import type { PluginResponse } from '../../api/response.ts'
import { holdBodyOf, type NotedAnswer } from '../../api/shipped.ts'
import { hasOneValue } from '../header-field.ts'
import type { HttpResult } from '../http/http-client.ts'
import { PerRequest } from '../per-request.ts'

type Field = readonly [name: string, values: string[]]

const framing = connectionHeadersAnd('content-length', 'expect', 'host', 'proxy-connection', 'te', 'trailer')

const answeredFields = new PerRequest<readonly Field[]>()

/** Returns the fields that describe neither a connection nor the framing of a body (RFC 9110, 7.6.1). */
export function endToEndFields(headers: HttpResult['headers']): Field[] {
  const listed = (headers.connection ?? []).flatMap((line) => line.toLowerCase().split(/\s*,\s*/))
  return Object.entries(headers)
    .map(([name, values = []]): Field => [name, [...values]])
    .filter(([name, values]) => values.length > 0 && !framing.test(name) && !listed.includes(name))
}

/** An answer has one line for each name, so the phase `headers` has to call `restoreHeaders`. */
export function answerWith(request: PluginRequest, { status, headers, body }: HttpResult): NotedAnswer {
  if (status < 200) throw new Error(`a response cannot have the status ${status}`)
  const fields = endToEndFields(headers)
  answeredFields.set(request, fields)
  holdBodyOf(request).count(body.length)
  const lines = fields.map(([name, values]) => [
    name,
    hasOneValue('response', name) ? values.at(-1) : values.join(', '),
  ])
  return { status, headers: Object.fromEntries(lines), body, isOfService: true }
}

/** Splits the joined lines again, unless another plugin has replaced them. */
export function restoreHeaders(request: PluginRequest, { headers }: PluginResponse): void {
  for (const [name, values] of answeredFields.get(request) ?? []) {
    if (values.length === 1) continue
    const lines = headers.all(name).flatMap((line) => (line === values.join(', ') ? values : line))
    headers.remove(name)
    for (const line of lines) headers.append(name, line)
  }
}
