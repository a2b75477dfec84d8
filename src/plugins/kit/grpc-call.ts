import type { PluginRequest } from '../api/request.ts'

/**
 * True for gRPC and gRPC-Web. Their clients follow no redirect to a login page, so plugins reject them with
 * 401, which they get as the status `UNAUTHENTICATED`.
 */
export function isGrpcCall({ headers }: PluginRequest): boolean {
  return headers.get('content-type')?.startsWith('application/grpc') ?? false
}
