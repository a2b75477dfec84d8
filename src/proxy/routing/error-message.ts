// Error messages in the format that the client accepts (Kong 3's templates).

import type { GatewayResponse, IncomingRequest } from '../http/request.ts'
import { http2Version } from '../http/request.ts'
import { grpcCodes } from '../inbound/grpc-status.ts'

export interface ErrorMessage {
  readonly status: number
  readonly message: string
  readonly headers?: Readonly<Record<string, string>>
}

/** Escapes the message, and inserts it with the id of the request. */
const templates: Readonly<Record<string, (message: string, id: string) => string>> = {
  'application/json': (message, id) =>
    `{\n  "message":${JSON.stringify(message)},\n  "request_id":"${id}"\n}`,
  'text/plain': plainMessage,
  'text/html': (message, id) => `<!doctype html>
<html>
  <head>
    <meta charset="utf-8">
    <title>Error</title>
  </head>
  <body>
    <h1>Error</h1>
    <p>${escapeMarkup(message)}.</p>
    <p>request_id: ${id}</p>
  </body>
</html>
`,
  'application/xml': (message, id) => `<?xml version="1.0" encoding="UTF-8"?>
<error>
  <message>${escapeMarkup(message)}</message>
  <requestid>${id}</requestid>
</error>
`,
}

export function plainMessage(message: string, id: string): string {
  return `${message}\nrequest_id: ${id}\n`
}

function escapeMarkup(text: string): string {
  return text.replace(/[<>&]/g, (char) => `&#${char.charCodeAt(0)};`)
}

/** @param type  in place of `Accept`, if the client sent none; undefined if routing decided on the error */
export function errorMessage(
  { status, message, headers }: ErrorMessage,
  incoming: IncomingRequest,
  id: string,
  type?: string,
): GatewayResponse {
  if (isGrpcRequest(incoming)) return { status, headers: { ...headers, ...grpcStatus(status) } }
  const chosen = preferredType(incoming.headers.get('accept') ?? type ?? 'application/json')
  // Over HTTP/1.1, gRPC has no error that a client could read.
  if (chosen === 'application/grpc')
    return type ? { status, body: { message } } : { status, headers: { ...headers, 'Content-Type': '' } }
  const body = (templates[chosen] as (typeof templates)[string])(message, id)
  return { status, body, headers: { ...headers, 'Content-Type': `${chosen}; charset=utf-8` } }
}

/** Returns the known type with the highest weight; among equals, the first. */
function preferredType(accept: string): string {
  let preferred = ''
  let highest = 0
  for (const part of accept.split(',')) {
    const [type = '', ...parameters] = part.split(';').map((text) => text.trim())
    const weight = Number(parameters.find((text) => text.startsWith('q='))?.slice(2) ?? 1)
    if (weight > highest) [preferred, highest] = [type, weight]
  }
  if (preferred === 'text/*') return 'text/plain'
  if (preferred === 'application/grpc') return preferred
  return Object.hasOwn(templates, preferred) ? preferred : 'application/json'
}

/** Over HTTP/1.1, a client can't read the trailers of gRPC, and gets a plain error. */
export function isGrpcRequest({ httpVersion, headers }: IncomingRequest): boolean {
  return httpVersion === http2Version && isGrpcType(headers.get('content-type'))
}

export function isGrpcType(contentType: string | undefined): boolean {
  return contentType?.startsWith('application/grpc') ?? false
}

/** @param message  default: the name of the status */
export function grpcStatus(status: number, message?: string): Record<string, string> {
  const code = routeCodes[status] ?? (status < 500 ? 3 : 13)
  return {
    'Content-Type': 'application/grpc',
    'grpc-status': String(code),
    // Percent-encoded UTF-8 (the protocol's `Percent-Byte-Unencoded`).
    'grpc-message': (message ?? grpcNames[code] ?? '').replace(/[^ -$&-~]+/gu, encodeURIComponent),
  }
}

/** A plugin that answers 404 on a route speaks for the service, so the status is `NOT_FOUND`. */
const routeCodes: typeof grpcCodes = { ...grpcCodes, 404: 5 }

const grpcNames: Readonly<Record<number, string>> = {
  1: 'Canceled',
  3: 'InvalidArgument',
  4: 'DeadlineExceeded',
  5: 'NotFound',
  6: 'AlreadyExists',
  7: 'PermissionDenied',
  8: 'ResourceExhausted',
  12: 'Unimplemented',
  13: 'Internal',
  14: 'Unavailable',
  16: 'Unauthenticated',
}
