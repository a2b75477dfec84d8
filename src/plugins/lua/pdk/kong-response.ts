import { http } from '../../../base/http/http.ts'
import type { JsonObject } from '../../../base/json.ts'
import { encodeJson } from '../modules/json.ts'
import { LuaFault } from '../runtime/errors.ts'
import { endCall, type LuaLibrary } from '../runtime/library.ts'
import { LuaTable, type LuaValue } from '../runtime/values.ts'
import { toText } from '../strings.ts'
import { statusCode, text } from './arguments.ts'
import { beforeHead, during, type PdkContext, withResponse } from './context.ts'
import {
  addField,
  type Fields,
  fieldArgument,
  fieldsArgument,
  firstOf,
  getHeadersSource,
  nameArgument,
  tableOfFields,
} from './fields.ts'
import type { RequestState } from './request-state.ts'
import { type BodyChunk, jsonType } from './response-state.ts'

export const kongResponse: LuaLibrary<PdkContext> = {
  name: 'kong.response',
  kind: 'global',
  functions: {
    get_status: during(withResponse, statusOf),
    get_header: during(withResponse, (state, name) => firstOf(responseFieldsOf(state), name)),
    get_source: during(withResponse, (state) => (state.response.exits > 0 ? 'exit' : sourceOf(state))),
    set_status: during(beforeHead, ({ response }, status) => {
      response.status = statusCode(status)
    }),
    set_header: during(beforeHead, ({ response }, name, value) =>
      response.put(...fieldArgument(name, value)),
    ),
    add_header: during(beforeHead, ({ response }, name, value) =>
      addField(response, ...fieldArgument(name, value)),
    ),
    clear_header: during(beforeHead, ({ response }, name) => response.put(nameArgument(name), [])),
    set_headers: during(beforeHead, ({ response }, headers) => putAll(response, headers)),
    get_raw_body: (context) => collectBody(pieceOf(context), context.thread.options.heldBytesMax),
    set_raw_body(context, body) {
      Object.assign(pieceOf(context), { bytes: text(body, 'body'), isLast: true, collected: '' })
    },
    exit,
    error: fail,
  },
  internals: { headers: during(withResponse, (state) => tableOfFields(responseFieldsOf(state))) },
  source: getHeadersSource,
  names: ['get_headers'],
}

/**
 * The log record is more accurate than Lua's own state if the client has left, or if no Lua ran for the head.
 */
export function statusOf({ record, response }: RequestState): number | undefined {
  return record ? Number((record.response as JsonObject).status) : response.status
}

export function sourceOf({ record, request, response }: RequestState): string {
  // As in Kong, loggers do not count a cache hit as a call of the service.
  if (record && request.substitute?.kind === 'cache') return 'exit'
  return response.head?.source ?? (record?.source === 'upstream' ? 'service' : 'exit')
}

export function responseFieldsOf({ request, response }: RequestState): Fields {
  if (response.head || !request.completed) return response
  const headers = request.completed.responseHeaders.toObject()
  return {
    names: () => Object.keys(headers),
    all: (name) => [headers[name.toLowerCase()] ?? []].flat(),
    put() {},
  }
}

export function pieceOf(context: PdkContext): BodyChunk {
  return context.stateIn(['body_filter']).response.piece as BodyChunk
}

/** Holds the pieces back, and returns the whole body with the last one. */
function collectBody(piece: BodyChunk, bytesMax: number): string | undefined {
  const body = piece.collected + piece.bytes
  if (body.length > bytesMax)
    throw new RangeError(
      `a response that Lua collects is larger than ${bytesMax} bytes (proxy.held_body_max)`,
    )
  piece.collected = piece.isLast ? '' : body
  piece.bytes = piece.isLast ? body : ''
  return piece.isLast ? body : undefined
}

function putAll(fields: Fields, headers: LuaValue): void {
  for (const field of fieldsArgument(headers)) fields.put(...field)
}

function exit(context: PdkContext, code: LuaValue, body: LuaValue, headers: LuaValue): typeof endCall {
  const { response } = context.stateIn(beforeHead)
  const status = statusCode(code)
  const isTable = body instanceof LuaTable
  if (!isTable && body !== undefined && typeof body !== 'string')
    throw new LuaFault('body must be a nil, string or table')
  const bytes = isTable ? encodeJson(body, context.host.memory) : (body ?? '')
  if (isTable) response.put('Content-Type', [jsonType])
  if (headers !== undefined) putAll(response, headers)
  const message = isTable ? body.get('message') : bytes
  response.exit(status, bytes, typeof message === 'string' ? message : '')
  return endCall
}

function fail(context: PdkContext, code: LuaValue, message: LuaValue, headers: LuaValue): typeof endCall {
  const { response } = context.stateIn(beforeHead)
  const status = statusCode(code, 400)
  const given = message instanceof LuaTable ? encodeJson(message, context.host.memory) : message
  if (given !== undefined && typeof given !== 'string')
    throw new LuaFault('message must be a nil, a string or a table')
  if (headers !== undefined) putAll(response, headers)
  const type =
    headers instanceof LuaTable && headers.has('Content-Type') ? response.all('content-type')[0] : undefined
  response.fail(
    status,
    given === undefined ? defaultErrorMessage(status) : toText(given),
    context.host.errorTemplates,
    type,
  )
  return endCall
}

/** The statuses for which Kong's message is not simply the reason phrase in sentence case. */
const messages: Readonly<Record<number, string>> = {
  414: 'URI too long',
  494: 'Request header or cookie too large',
  500: 'An unexpected error occurred',
  502: 'An invalid response was received from the upstream server',
  503: 'The upstream server is currently unavailable',
  504: 'The upstream server is timing out',
  505: 'HTTP version not supported',
}

export function defaultErrorMessage(status: number): string {
  const name = http.STATUS_CODES[status] ?? `The upstream server responded with ${status}`
  return messages[status] ?? name.charAt(0) + name.slice(1).toLowerCase()
}
