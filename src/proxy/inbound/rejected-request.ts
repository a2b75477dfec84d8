// Builds a request from the valid parts of a rejected request head, so that global plugins can log the
// rejection and add their headers to the error response.
import type { Socket } from 'node:net'
import type { RequestHead } from '../access-log/request-head.ts'
import { canBeField } from '../http/header-field.ts'
import { Headers } from '../http/headers.ts'
import type { GatewayResponse, IncomingRequest } from '../http/request.ts'
import { isHost } from './head-validation.ts'
import type { HeadBounds } from './limits.ts'

export interface RejectedHead extends RequestHead {
  /** Alternating names and values. */
  readonly rawHeaders: readonly string[]
}

interface RejectionContext {
  readonly socket: Socket
  readonly bounds: HeadBounds
  readonly receivedAt: number
}

export function rejectedRequest(
  head: RejectedHead,
  errorResponse: GatewayResponse,
  { socket, bounds, receivedAt }: RejectionContext,
): IncomingRequest {
  return {
    method: head.method ?? '',
    // The target ends before a fragment, or before a byte that is invalid in a URL.
    target: /^\/[!"$-~]*/.exec(head.target ?? '')?.[0] ?? '/',
    httpVersion: head.httpVersion ?? '1.1',
    headers: validHeaders(head, bounds),
    body: null,
    trailers: () => [],
    remoteAddress: socket.remoteAddress ?? '',
    localPort: socket.localPort ?? 0,
    encrypted: 'encrypted' in socket,
    connection: socket,
    upgrade: null,
    receivedAt,
    refusal: errorResponse,
  }
}

/** Plugins rely on the bounds and on the syntax of an accepted head. */
function validHeaders({ host, rawHeaders }: RejectedHead, bounds: HeadBounds): Headers {
  const headers = Headers.from(host && isHost(host) ? ['Host', host] : [])
  let bytesLeft = bounds.headBytesMax
  for (let i = 0; i < rawHeaders.length && headers.fields.length < bounds.fieldsMax; i += 2) {
    const [name = '', value = ''] = rawHeaders.slice(i, i + 2)
    const bytes = name.length + value.length + ': \r\n'.length
    if (bytes > Math.min(bytesLeft, bounds.fieldLineBytesMax)) continue
    if (name.toLowerCase() === 'host' || !canBeField(name, value)) continue
    headers.append(name, value)
    bytesLeft -= bytes
  }
  return headers
}
