// Rebuilds a request from a record of file-log or http-log, in Kong 3's format.
import { isIP } from 'node:net'
import { Readable } from 'node:stream'
import { isObject, type Json, type JsonObject, stringsIn } from '../../base/json.ts'
import { workspace } from '../../model/logged-row.ts'
import { headerFlags, minPositionHeader } from '../../proxy/http/field-names.ts'
import { Headers } from '../../proxy/http/headers.ts'
import { http2Version, type IncomingRequest } from '../../proxy/http/request.ts'
import { encodeHighBytes } from '../../proxy/inbound/unencoded-target.ts'
import { isGrpcType } from '../../proxy/routing/dialect/error-message.ts'
import { splitHost } from '../../proxy/routing/router/request-attributes.ts'

export interface LoggedRequest {
  /** Has the headers as plugins left them. Kong also logs the changed method, and Troop the changed query. */
  readonly incoming: IncomingRequest
  readonly isFromTroop: boolean
  readonly route: JsonObject | undefined
  readonly service: JsonObject | undefined
  readonly consumer: JsonObject | undefined
  readonly isAuthenticated: boolean
  /** The status of the gateway's own response. Undefined if the request was sent to its service. */
  readonly status: number | undefined
  readonly isCacheHit: boolean
  readonly upstreamUri: string | undefined
}

/** Stands for a body that the log lacks. Nothing reads it. */
const unknownBody = new Readable()

/** Returns undefined if the record lacks a necessary field, or has an invalid one. */
export function readRequest(record: JsonObject): LoggedRequest | undefined {
  const { request, response, tries, source, upstream_uri: upstreamUri } = record
  if (!isObject(request) || !isObject(response) || typeof response.status !== 'number') return undefined
  // Older versions of Kong log neither field if no route has matched.
  if (tries === undefined && source === undefined && (record.route || response.status !== 404))
    return undefined
  const isSent = (Array.isArray(tries) && tries.length > 0) || source === 'upstream'
  const status = isSent ? undefined : response.status
  const incoming = incomingOf(record, request, isProtocolRejection(status, objectOf(record.route)))
  return (
    incoming && {
      incoming,
      isFromTroop: record.workspace === workspace.id,
      route: objectOf(record.route),
      service: objectOf(record.service),
      consumer: objectOf(record.consumer),
      isAuthenticated: isObject(record.authenticated_entity),
      status,
      isCacheHit: !isSent && objectOf(response.headers)?.['x-cache-status'] === 'Hit',
      upstreamUri: typeof upstreamUri === 'string' && upstreamUri !== '' ? upstreamUri : undefined,
    }
  )
}

/** A plugin can redirect too, so only the route's own status for plain HTTP counts, or 426. */
function isProtocolRejection(status: number | undefined, route: JsonObject = {}): boolean {
  const acceptsHttp = Array.isArray(route.protocols) && route.protocols.includes('http')
  return (
    status === 426 || (status !== undefined && !acceptsHttp && status === route.https_redirect_status_code)
  )
}

function incomingOf(
  { client_ip: address, started_at: receivedAt }: JsonObject,
  { method, uri, url, headers: logged, tls }: JsonObject,
  hasWrongProtocol: boolean,
): IncomingRequest | undefined {
  if (typeof method !== 'string' || typeof uri !== 'string' || typeof address !== 'string') return undefined
  const [, scheme, authority = ''] = /^(https?):\/\/([^/?]*)/.exec(typeof url === 'string' ? url : '') ?? []
  const headers = isObject(logged) && headersOf(logged)
  // The replacement character stands for a byte that was not UTF-8.
  if (!scheme || !headers || !uri.startsWith('/') || uri.includes('\ufffd')) return undefined
  const { name, port = scheme === 'https' ? 443 : 80 } = splitHost(authority)
  // Troop logs neither `Transfer-Encoding` nor anything else that shows a chunked body.
  const length = headers.get('content-length') ?? (/^(POST|PUT|PATCH)$/.test(method) ? undefined : '0')
  return {
    method,
    target: encodeHighBytes(bytesOf(uri)),
    headers,
    httpVersion: isGrpcType(headers.get('content-type')) && !hasWrongProtocol ? http2Version : '1.1',
    body: length === '0' && !headers.has('transfer-encoding') ? null : unknownBody,
    trailers: () => [],
    remoteAddress: address,
    // The log lacks the peer's address, so only the response shows whether `X-Forwarded-Proto` was ignored.
    ...(hasWrongProtocol && { hidesClient: true }),
    localPort: port,
    connection: { servername: isIP(name) ? '' : name },
    // In Troop's records, the scheme can be that of a trusted proxy.
    encrypted: scheme === 'https' && (isObject(tls) || !headers.has('x-forwarded-proto')),
    upgrade: null,
    receivedAt: typeof receivedAt === 'number' ? receivedAt : 0,
  }
}

/** Leaves out the headers with which authentication plugins identify the caller to the service. */
function headersOf(logged: JsonObject): Headers | undefined {
  const raw: string[] = []
  for (const name in logged) {
    const values = logged[name]
    if (name === minPositionHeader) continue
    if (typeof values === 'string') raw.push(name, bytesOf(values))
    else if (Array.isArray(values)) for (const value of stringsIn(values)) raw.push(name, bytesOf(value))
  }
  try {
    return new Headers(Headers.from(raw).fields.filter(({ flags }) => (flags & headerFlags.identity) === 0))
  } catch {
    return undefined
  }
}

/** Encodes a string as UTF-8, with one character per byte. */
export function bytesOf(text: string): string {
  return /[^\0-\x7f]/.test(text) ? Buffer.from(text).toString('latin1') : text
}

function objectOf(value: Json | undefined): JsonObject | undefined {
  return isObject(value) ? value : undefined
}
