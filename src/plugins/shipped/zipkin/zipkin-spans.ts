// The spans of one request or connection in Zipkin's v2 JSON format, with the names and tags that Kong
// gives them.
import { isIP } from 'node:net'
import type { RouteRow, ServiceRow, Unchecked } from '../../../model/entity-rows.ts'
import type { TypedRowsRequest } from '../../api/internal-request.ts'
import type { LogRecord } from '../../api/request.ts'
import { maskedUrl } from '../../api/request-secrets.ts'
import { clientUrl } from '../../kit/client-url.ts'
import { spellingIn } from '../../kit/header-spelling.ts'
import { grpcStatusesOf, isServerError } from '../../kit/tracing/grpc-call.ts'
import { clientCharsMax, shortened } from '../../kit/tracing/span-receiver.ts'
import { abortedAttempt, type TimedAttempt, type Timeline } from '../../kit/tracing/timeline.ts'
import type { RandomIds, Trace } from '../../kit/tracing/tracer.ts'
import { reservedTags, type ZipkinConfig } from './zipkin-fields.ts'

export interface Traced {
  /** Undefined for a connection. */
  readonly request: TypedRowsRequest | undefined
  readonly record: LogRecord
  readonly config: ZipkinConfig
  readonly trace: Trace
  readonly timeline: Timeline
  readonly nodeId: string | undefined
}

/** Undefined and null values are left out. */
type Tags = Readonly<Record<string, unknown>>

interface SpanParts {
  readonly id: string
  readonly parentId: string | undefined
  readonly shared?: true | undefined
  readonly kind: 'SERVER' | 'CLIENT'
  readonly name: string
  readonly remoteEndpoint: object | undefined
  readonly startUs: number
  readonly endUs: number
  readonly tags: Tags
  readonly phases: readonly Phase[]
}

/** Its annotations are `k<initial>s` at the start and `k<initial>f` at the finish. */
type Phase = readonly [name: string, startUs: number, endUs: number]

export function zipkinSpans(traced: Traced, ids: RandomIds): object[] {
  const name = nameOf(traced)
  const attempts = traced.timeline.attempts.map((attempt, index) =>
    attemptSpan(traced, attempt, index + 1, name, ids.next()),
  )
  return [...attempts, proxySpan(traced, name), requestSpan(traced, name)].map((parts) =>
    spanOf(traced, parts),
  )
}

function nameOf({ request, config }: Traced): string {
  if (!request) return 'stream'
  const { method } = request.incoming
  return config.http_span_name === 'method'
    ? method
    : `${method} ${shortened(maskedUrl(clientUrl(request).path, request))}`
}

function requestSpan(traced: Traced, name: string): SpanParts {
  const { request, record, config, trace, timeline, nodeId } = traced
  const { startUs, endUs } = timeline
  const isShared = trace.requestSpanId === trace.caller?.spanId
  return {
    id: trace.requestSpanId,
    parentId: isShared ? trace.caller?.parentId : trace.caller?.spanId,
    shared: isShared || undefined,
    kind: 'SERVER',
    name,
    remoteEndpoint: endpointOf(String(record.client_ip), request && clientPortOf(request)),
    startUs,
    endUs,
    phases: request ? [['rewrite', startUs, startUs]] : [],
    tags: {
      ...(request && requestTags(request, traced)),
      ...Object.fromEntries((config.static_tags ?? []).map(({ name, value }) => [name, value])),
      lc: 'kong',
      'kong.node.id': nodeId,
    },
  }
}

function requestTags(request: TypedRowsRequest, { record, config, timeline }: Traced): Tags {
  const { incoming, consumer, credential } = request
  const { host, path } = clientUrl(request)
  const { status } = record.response as { readonly status: number }
  const grpcStatus = grpcStatusesOf(request, record).finalStatus
  return {
    ...clientTags(incoming.headers.all(spellingIn(incoming.headers, config.tags_header))),
    'http.method': incoming.method,
    'http.host': shortened(host.replace(/:\d+$/, '')),
    'http.path': shortened(maskedUrl(path, request)),
    'http.protocol': `HTTP/${incoming.httpVersion}`,
    'http.status_code': status,
    'grpc.status_code': grpcStatus,
    error: status >= 500 || isServerError(grpcStatus) || abortedAttempt(timeline) !== undefined || undefined,
    'kong.consumer': consumer?.id,
    'kong.credential': config.include_credential ? credential?.id : undefined,
  }
}

/**
 * Parses the client's tags, up to the last tag that fits in `clientCharsMax`. A header has one character for
 * each byte of UTF-8.
 */
function clientTags(values: readonly string[]): Tags {
  const all = `${values.join(';')};`
  const complete = all.slice(0, all.lastIndexOf(';', clientCharsMax) + 1)
  const pairs = Buffer.from(complete, 'latin1')
    .toString()
    .split(';')
    .map((pair) => pair.split('=').map((part) => part.trim()))
  const allowed = pairs.filter(([name, value]) => name && value && !reservedTags.includes(name))
  return Object.fromEntries(allowed.map(([name, ...value]) => [name, value.join('=')]))
}

/** The port of a trusted proxy is not the client's. */
function clientPortOf({ incoming, clientAddress }: TypedRowsRequest): number | undefined {
  const socket: { readonly remotePort?: number } = incoming.connection ?? {}
  return incoming.remoteAddress.replace(/^::ffff:/, '') === clientAddress ? socket.remotePort : undefined
}

function proxySpan(traced: Traced, name: string): SpanParts {
  const { request, record, trace, timeline } = traced
  const { startUs, endUs, sentUs = endUs, headUs = endUs, attempts } = timeline
  const last = attempts.at(-1)
  const phases: Phase[] = [
    ['access', startUs, sentUs],
    ['header_filter', headUs, headUs],
    ['body_filter', headUs, endUs],
  ]
  return {
    id: trace.upstreamSpanId,
    parentId: trace.requestSpanId,
    kind: 'CLIENT',
    name: `${name} (proxy)`,
    remoteEndpoint: last && serviceEndpoint(traced, last),
    startUs,
    endUs,
    phases: request ? phases : [['preread', startUs, sentUs]],
    tags: {
      ...routeTags(record),
      'peer.hostname': last && (record.service as Unchecked<ServiceRow> | undefined)?.host,
    },
  }
}

function attemptSpan(
  traced: Traced,
  attempt: TimedAttempt,
  number: number,
  name: string,
  id: string,
): SpanParts {
  const { startUs, endUs, failure, status } = attempt
  const grpcStatus =
    status === undefined ? undefined : grpcStatusesOf(traced.request, traced.record).serviceStatus
  return {
    id,
    parentId: traced.trace.requestSpanId,
    kind: 'CLIENT',
    name: `${name} (balancer try ${number})`,
    remoteEndpoint: serviceEndpoint(traced, attempt),
    startUs,
    endUs,
    phases: [],
    tags: {
      ...routeTags(traced.record),
      'kong.balancer.try': number,
      'grpc.status_code': grpcStatus,
      ...(grpcStatus && { error: true }),
      ...(failure && { error: true, 'kong.balancer.state': 'failed', 'http.status_code': failure }),
    },
  }
}

function routeTags(record: LogRecord): Tags {
  const { route, service } = record as {
    readonly route?: Unchecked<RouteRow>
    readonly service?: Unchecked<ServiceRow>
  }
  return {
    'kong.route': route?.id,
    'kong.route_name': route?.name,
    'kong.service': service?.id,
    'kong.service_name': service?.name,
  }
}

function serviceEndpoint({ record, config }: Traced, { address, port }: TimedAttempt): object {
  const serviceName =
    (record.service as Unchecked<ServiceRow> | undefined)?.name ?? config.default_service_name ?? undefined
  return { serviceName, ...endpointOf(address, port) }
}

function endpointOf(address: string, port: number | undefined): object {
  const version = isIP(address)
  return version === 0 ? { port } : { [`ipv${version}`]: address, port }
}

function spanOf({ trace, config }: Traced, { startUs, endUs, tags, phases, ...parts }: SpanParts): object {
  const hasAnnotations = config.phase_duration_flavor === 'annotations'
  const allTags = [...Object.entries(tags), ...(hasAnnotations ? [] : phases.map(durationTag))]
  return {
    traceId: trace.id,
    ...parts,
    debug: trace.isDebug || undefined,
    timestamp: startUs,
    // Zipkin treats a duration of 0 as a span that has not ended.
    duration: Math.max(endUs - startUs, 1),
    localEndpoint: { serviceName: config.local_service_name },
    tags: Object.fromEntries(
      allTags.flatMap(([name, value]) => (value == null ? [] : [[name, String(value)]])),
    ),
    annotations: hasAnnotations ? phases.flatMap(annotationsOf) : [],
  }
}

function durationTag([name, startUs, endUs]: Phase): [string, number] {
  return [`kong.${name}.duration_ms`, (endUs - startUs) / 1000]
}

function annotationsOf([name, startUs, endUs]: Phase): object[] {
  return [
    { value: `k${name.charAt(0)}s`, timestamp: startUs },
    { value: `k${name.charAt(0)}f`, timestamp: endUs },
  ]
}
