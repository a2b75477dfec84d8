// The spans of one request, by OpenTelemetry's semantic conventions for HTTP. They have no query, which can
// hold a key.

import type { RouteRow, ServiceRow, Unchecked } from '../../../model/entity-rows.ts'
import type { TypedRowsRequest } from '../../api/internal-request.ts'
import type { LogRecord } from '../../api/request.ts'
import { maskedUrl } from '../../api/request-secrets.ts'
import { clientUrl } from '../../kit/client-url.ts'
import { grpcStatusesOf, isServerError } from '../../kit/tracing/grpc-call.ts'
import { clientCharsMax } from '../../kit/tracing/span-receiver.ts'
import { abortedAttempt, type TimedAttempt, type Timeline } from '../../kit/tracing/timeline.ts'
import { longId } from '../../kit/tracing/trace-formats.ts'
import type { RandomIds, Trace } from '../../kit/tracing/tracer.ts'
import type { Attributes, Span } from './otlp.ts'

export interface TracedRequest {
  readonly request: TypedRowsRequest
  readonly record: LogRecord
  readonly trace: Trace
  readonly timeline: Timeline
}

/** Other methods get one name, since a client could otherwise create any number of span names. */
const knownMethods = new Set('CONNECT DELETE GET HEAD OPTIONS PATCH POST PUT QUERY TRACE'.split(' '))

export function httpSpans(traced: TracedRequest, ids: RandomIds): Span[] {
  const { trace, timeline } = traced
  // All attempts send the same headers. The headers carry the span id of the last attempt, since the client
  // gets its response.
  const idOf = (index: number) => (index === timeline.attempts.length - 1 ? trace.upstreamSpanId : ids.next())
  const attempts = timeline.attempts.map((attempt, index) => attemptSpan(traced, attempt, index, idOf(index)))
  return [requestSpan(traced), ...attempts]
}

function requestSpan(traced: TracedRequest): Span {
  const { request, record, trace, timeline } = traced
  const { method, httpVersion } = request.incoming
  const { status } = record.response as { readonly status: number }
  const userAgent = request.incoming.headers.get('user-agent')
  const { scheme, host, path } = clientUrl(request)
  const [, address, port] = /^\[?(.*?)\]?(?::(\d{1,5}))?$/.exec(host) ?? []
  const route = request.routePath
  const grpcStatus = grpcStatusesOf(request, record).finalStatus
  const errorType = requestErrorType(status, grpcStatus, timeline)
  return {
    traceId: longId(trace.id),
    id: trace.requestSpanId,
    parentId: trace.caller?.spanId,
    traceState: traceStateOf(traced),
    name: route === undefined ? nameOf(method) : `${nameOf(method)} ${route}`,
    kind: 'server',
    startUs: timeline.startUs,
    endUs: timeline.endUs,
    isError: errorType !== undefined,
    attributes: {
      ...methodAttributes(method),
      'http.route': route,
      'http.response.status_code': status,
      'rpc.grpc.status_code': grpcStatus,
      'url.scheme': scheme,
      'url.path': maskedUrl(path, request),
      'server.address': address || undefined,
      'server.port': port === undefined ? undefined : Number(port),
      'client.address': request.clientAddress,
      'network.protocol.version': httpVersion === '2.0' ? '2' : httpVersion,
      'user_agent.original': userAgent && Buffer.from(userAgent, 'latin1').toString(),
      'error.type': errorType,
      'kong.request.id': request.id,
      'kong.route': labelOf(request.route),
      'kong.service': labelOf(request.service),
      'kong.consumer': request.consumer?.id as string | undefined,
    },
  }
}

function attemptSpan(traced: TracedRequest, attempt: TimedAttempt, index: number, id: string): Span {
  const { request, record, trace } = traced
  const { protocol, host } = { ...request.service, ...request.serviceChanges } as Unchecked<ServiceRow>
  const scheme = protocol === 'https' || protocol === 'grpcs' ? 'https' : 'http'
  const name = String(host)
  const grpcStatus = attempt.status === undefined ? undefined : grpcStatusesOf(request, record).serviceStatus
  const errorType = errorTypeOf(attempt) ?? (grpcStatus ? `grpc_${grpcStatus}` : undefined)
  return {
    traceId: longId(trace.id),
    id,
    parentId: trace.requestSpanId,
    traceState: traceStateOf(traced),
    name: nameOf(request.method),
    kind: 'client',
    startUs: attempt.startUs,
    endUs: attempt.endUs,
    isError: errorType !== undefined,
    attributes: {
      ...methodAttributes(request.method),
      'http.request.resend_count': index || undefined,
      'http.response.status_code': attempt.status,
      'rpc.grpc.status_code': grpcStatus,
      'url.full': `${scheme}://${/^[^[].*:/.test(name) ? `[${name}]` : name}:${attempt.port}${maskedUrl(request.path, request)}`,
      'server.address': name,
      'server.port': attempt.port,
      'network.peer.address': attempt.address,
      'network.peer.port': attempt.port,
      'error.type': errorType,
    },
  }
}

function requestErrorType(
  status: number,
  grpcStatus: number | undefined,
  timeline: Timeline,
): string | undefined {
  if (status >= 500) return String(status)
  if (isServerError(grpcStatus)) return `grpc_${grpcStatus}`
  const broken = abortedAttempt(timeline)
  return broken && errorTypeOf(broken)
}

function errorTypeOf({ failure, status = 0 }: TimedAttempt): string | undefined {
  if (failure !== undefined) return failure === 504 ? 'timeout' : 'connection_failed'
  return status >= 400 ? String(status) : undefined
}

/** A long state is left out, since a truncated state would be malformed. */
function traceStateOf({ request, trace }: TracedRequest): string | undefined {
  const state = request.incoming.headers.all('tracestate').join(',')
  return trace.caller?.format === 'w3c' && state.length <= clientCharsMax ? state : undefined
}

function nameOf(method: string): string {
  return knownMethods.has(method) ? method : 'HTTP'
}

function methodAttributes(method: string): Attributes {
  if (knownMethods.has(method)) return { 'http.request.method': method }
  return { 'http.request.method': '_OTHER', 'http.request.method_original': method }
}

function labelOf(row: RouteRow | ServiceRow | null): string | undefined {
  return row?.name ?? row?.id
}
