// The record of one request to a service, in the form of Kong 3.9.
import { TLSSocket } from 'node:tls'
import type { JsonObject } from '../../base/json.ts'
import { memoize } from '../../base/memoize.ts'
import { loggedRow, loggedSubject, workspace } from '../../model/logged-row.ts'
import { statusOf } from '../http/errors.ts'
import type { IncomingRequest } from '../http/request.ts'
import { type CompletedRequest, recordParts } from '../pipeline/log-record.ts'

/** Records get copies, which plugins may change. */
const subjectOf = memoize(loggedSubject)
const rowOf = memoize(loggedRow)

export function routeLogRecord(completed: CompletedRequest): JsonObject {
  const { route, service, consumer, credential, id, clientAddress, incoming, path, query } = completed.request
  const { request, response, latencies } = recordParts(completed)
  const { upstreamStatus, startedAt, sentAt, headAt, endedAt } = completed
  const tls = tlsOf(incoming)
  return {
    request: {
      id: id ?? null,
      ...request,
      headers: withoutCredentials(request.headers),
      ...(tls && { tls }),
    },
    response,
    latencies: {
      ...latencies,
      // The time of a long download or of a stream is not the gateway's.
      kong: Math.floor((sentAt ?? endedAt) - startedAt),
      receive: Math.floor(endedAt - (headAt ?? endedAt)),
    },
    ...(service && { upstream_uri: query === undefined ? path : `${path}?${query}` }),
    upstream_status: statusesOf(completed).join(', '),
    tries: triesOf(completed),
    ...(route && { route: { ...subjectOf(route) } }),
    ...(service && { service: { ...subjectOf(service) } }),
    ...(consumer && { consumer: { ...rowOf(consumer) } }),
    ...(credential && { authenticated_entity: { id: credential.id ?? null } }),
    client_ip: clientAddress,
    started_at: incoming.receivedAt,
    source: upstreamStatus === undefined ? 'kong' : 'upstream',
    workspace: workspace.id,
    workspace_name: workspace.name,
  }
}

/** Returns a status for each attempt. The last one can fail after the upstream has sent one. */
function statusesOf({ exchange, upstreamStatus }: CompletedRequest): number[] {
  const failures = (exchange?.attempts ?? []).flatMap(({ failure }) => failure ?? [])
  const statuses = failures.map(({ error }) => statusOf(error))
  if (upstreamStatus === undefined) return statuses
  return [...statuses.slice(0, (exchange?.attempts.length ?? 1) - 1), upstreamStatus]
}

function triesOf({ exchange, request, startedAt, sentAt = startedAt }: CompletedRequest): JsonObject[] {
  let begunAt = sentAt
  return (exchange?.attempts ?? []).map(({ address, port, failure }) => {
    const startMs = request.incoming.receivedAt + begunAt - startedAt
    begunAt = failure?.at ?? begunAt
    return {
      ip: address,
      port,
      balancer_latency: 0,
      balancer_start: Math.floor(startMs),
      balancer_latency_ns: 0,
      balancer_start_ns: Math.floor(startMs * 1e6),
      ...(failure && { state: 'failed', code: statusOf(failure.error) }),
    }
  })
}

function withoutCredentials(headers: JsonObject): JsonObject {
  const secret = ['authorization', 'proxy-authorization'].filter((name) => name in headers)
  if (secret.length === 0) return headers
  return { ...headers, ...Object.fromEntries(secret.map((name) => [name, 'REDACTED'])) }
}

function tlsOf({ encrypted, connection }: IncomingRequest): JsonObject | undefined {
  if (!encrypted || !(connection instanceof TLSSocket)) return undefined
  return {
    version: connection.getProtocol(),
    cipher: connection.getCipher()?.name ?? null,
    client_verify: 'NONE',
  }
}
