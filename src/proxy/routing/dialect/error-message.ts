// Error messages in the format that the client accepts (Kong 3's templates).

import { formatError, preferredType } from '../../../base/http/error-formats.ts'
import { grpcStatus } from '../../../base/http/grpc-codes.ts'
import type { GatewayResponse, IncomingRequest } from '../../http/request.ts'
import { http2Version } from '../../http/request.ts'

export interface ErrorMessage {
  readonly status: number
  readonly message: string
  readonly headers?: Readonly<Record<string, string>>
}

/**
 * @param type  the media type to use if the client sent no `Accept`; undefined if the error comes from
 *   routing
 */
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
  const page = formatError(chosen, message, id)
  return { status, body: page.body, headers: { ...headers, 'Content-Type': page.type }, errorText: message }
}

/** Over HTTP/1.1, a client can't read gRPC's trailers, and gets a plain error. */
export function isGrpcRequest({ httpVersion, headers }: IncomingRequest): boolean {
  return httpVersion === http2Version && isGrpcType(headers.get('content-type'))
}

export function isGrpcType(contentType: string | undefined): boolean {
  return contentType?.startsWith('application/grpc') ?? false
}
