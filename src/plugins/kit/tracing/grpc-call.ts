// Finds the status of a gRPC call. Its HTTP status is 200 even if it has failed.
import type { LogRecord, PluginHeaders, PluginRequest, ResponseObserver } from '../../api/request.ts'
import type { TypedRequest } from '../../api/shipped.ts'
import { PerRequest } from '../per-request.ts'

/** Both are undefined for a request that is no call, and for a call that has broken off. */
export interface GrpcStatuses {
  readonly ofService: number | undefined
  /** The gateway and its plugins can end a call, too. */
  readonly ofRequest: number | undefined
}

/**
 * UNKNOWN, DEADLINE_EXCEEDED, UNIMPLEMENTED, INTERNAL, UNAVAILABLE and DATA_LOSS, by OpenTelemetry's
 * conventions for gRPC.
 */
const serverFaults: ReadonlySet<number | undefined> = new Set([2, 4, 12, 13, 14, 15])

const observers = new PerRequest<StatusObserver>()

/** Other requests get no observer, since it slows the copying of their bodies. */
export function observeGrpcCall(request: TypedRequest): void {
  const isCall =
    request.service?.protocol.startsWith('grpc') ||
    request.headers.get('content-type')?.startsWith('application/grpc')
  if (!isCall || observers.get(request)) return
  const observer = new StatusObserver()
  observers.set(request, observer)
  request.observeResponse(observer)
}

export function grpcStatusesOf(request: PluginRequest | undefined, record: LogRecord): GrpcStatuses {
  const ofService = request && observers.get(request)?.status
  const response = record.response as { readonly headers?: Readonly<Record<string, unknown>> } | undefined
  return { ofService, ofRequest: parseStatus(response?.headers?.['grpc-status']) ?? ofService }
}

export function isServerFault(status: number | undefined): boolean {
  return serverFaults.has(status)
}

class StatusObserver implements ResponseObserver {
  status: number | undefined

  onHead(_status: number, headers: PluginHeaders): void {
    this.status = parseStatus(headers.get('grpc-status'))
  }

  onData(): void {}

  onEnd(trailers: readonly string[]): void {
    for (let i = 0; i < trailers.length; i += 2)
      if (trailers[i]?.toLowerCase() === 'grpc-status') this.status = parseStatus(trailers[i + 1])
  }
}

function parseStatus(text: unknown): number | undefined {
  return /^\d{1,9}$/.test(String(text)) ? Number(text) : undefined
}
