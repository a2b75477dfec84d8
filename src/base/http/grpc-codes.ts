// Maps HTTP statuses to gRPC statuses, and back.

/**
 * gRPC statuses by HTTP status, as in Google's APIs. 404 and 502 follow
 * https://github.com/grpc/grpc/blob/master/doc/http-grpc-status-mapping.md, on which retry policies rely.
 */
export const grpcCodes: Readonly<Record<number, number>> = {
  400: 3, // INVALID_ARGUMENT
  401: 16, // UNAUTHENTICATED
  403: 7, // PERMISSION_DENIED
  404: 12, // UNIMPLEMENTED: NOT_FOUND would imply that the service has looked for something
  408: 4, // DEADLINE_EXCEEDED
  409: 6, // ALREADY_EXISTS
  413: 8, // RESOURCE_EXHAUSTED
  429: 8, // RESOURCE_EXHAUSTED
  431: 8, // RESOURCE_EXHAUSTED
  499: 1, // CANCELLED
  500: 13, // INTERNAL
  501: 12, // UNIMPLEMENTED
  502: 14, // UNAVAILABLE
  503: 14, // UNAVAILABLE
  504: 4, // DEADLINE_EXCEEDED
  508: 13, // INTERNAL
}

/**
 * Returns the fields of a route's error.
 * @param message  default: the name of the status
 */
export function grpcStatus(status: number, message?: string): Record<string, string> {
  return grpcFields(grpcCodeOf(status), message)
}

export function grpcCodeOf(status: number): number {
  return routeCodes[status] ?? (status < 500 ? 3 : 13)
}

/** @param message  default: the name of the code */
export function grpcFields(code: number, message?: string): Record<string, string> {
  return {
    'Content-Type': 'application/grpc',
    'grpc-status': String(code),
    // Percent-encoded UTF-8 (the protocol's `Percent-Byte-Unencoded`).
    'grpc-message': (message ?? grpcNames[code] ?? '').replace(/[^ -$&-~]+/gu, encodeURIComponent),
  }
}

/** A plugin that returns 404 on a route responds on behalf of the service, so the status is `NOT_FOUND`. */
const routeCodes: typeof grpcCodes = { ...grpcCodes, 404: 5 }

const grpcNames: Readonly<Record<number, string>> = {
  0: 'OK',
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

export const unknownCode = 2

/**
 * Follows google/rpc/code.proto, except that UNIMPLEMENTED gives 500, as in Kong
 * (kong/plugins/grpc-gateway/handler.lua). The codes that give 500 or more count as server errors in
 * OpenTelemetry's conventions for gRPC.
 */
export function httpStatusOfGrpc(code: number): number {
  return httpStatuses.get(code) ?? 500
}

const httpStatuses: ReadonlyMap<number, number> = new Map([
  [0, 200], // OK
  [1, 499], // CANCELLED
  [3, 400], // INVALID_ARGUMENT
  [4, 504], // DEADLINE_EXCEEDED
  [5, 404], // NOT_FOUND
  [6, 409], // ALREADY_EXISTS
  [7, 403], // PERMISSION_DENIED
  [8, 429], // RESOURCE_EXHAUSTED
  [9, 400], // FAILED_PRECONDITION
  [10, 409], // ABORTED
  [11, 400], // OUT_OF_RANGE
  [14, 503], // UNAVAILABLE
  [16, 401], // UNAUTHENTICATED
])

/** @param trailers  alternating names and values */
export function grpcCodeIn(trailers: readonly string[]): number | undefined {
  for (let i = 0; i < trailers.length; i += 2)
    if (trailers[i]?.toLowerCase() === 'grpc-status') return parseGrpcCode(trailers[i + 1])
  return undefined
}

export function parseGrpcCode(text: unknown): number | undefined {
  return text !== undefined && /^\d{1,9}$/.test(String(text)) ? Number(text) : undefined
}
