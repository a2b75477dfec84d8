import type { PluginRequest } from '../api/request.ts'

/**
 * Clients of gRPC and gRPC-Web follow no redirect. They need 401, which they get as the status
 * `UNAUTHENTICATED`.
 */
export function isGrpcCall({ headers }: PluginRequest): boolean {
  return headers.get('content-type')?.startsWith('application/grpc') ?? false
}
