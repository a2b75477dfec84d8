// The log record of one connection of a stream route, in Kong 3.9's format.
import type { Socket } from 'node:net'
import type { JsonObject } from '../../base/json.ts'
import type { RouteRow, ServiceRow } from '../../model/entity-rows.ts'
import { loggedSubject, workspace } from '../../model/logged-row.ts'
import type { AttemptRecord } from '../http/upstream.ts'
import type { IncomingStream } from '../inbound/stream-inbound.ts'
import { triesOf } from './log-record.ts'

/** The state of a connection after its close. Times are in ms on one monotonic clock. */
export interface CompletedStream {
  readonly stream: IncomingStream
  readonly route: RouteRow | null
  readonly service: ServiceRow | null
  readonly client: Socket
  /** This is undefined unless the gateway has terminated TLS. */
  readonly tls: JsonObject | undefined
  /** Undefined if no connection to the service was opened. */
  readonly upstream: Socket | undefined
  readonly attempts: readonly AttemptRecord[]
  readonly status: number
  /** `startedAt` in milliseconds since 1970. */
  readonly acceptedAtMs: number
  readonly startedAt: number
  /** Undefined if the gateway did not try to reach the service. */
  readonly sentAt: number | undefined
  readonly endedAt: number
}

export function streamLogRecord(completed: CompletedStream): JsonObject {
  const { stream, route, service, client, tls, upstream, status } = completed
  const { acceptedAtMs, startedAt, endedAt, sentAt = endedAt } = completed
  // A TLS socket counts the decrypted bytes only.
  const clientBytes = bytesOf(client, tls ? 0 : stream.headerBytes)
  return {
    session: { ...(tls && { tls }), ...clientBytes, status, server_port: stream.destination.port },
    upstream: bytesOf(upstream),
    latencies: { kong: Math.floor(sentAt - startedAt), session: Math.floor(endedAt - startedAt) },
    tries: triesOf(completed.attempts, sentAt, acceptedAtMs - startedAt),
    ...(route && { route: loggedSubject(route) }),
    ...(service && { service: loggedSubject(service) }),
    client_ip: stream.source.host,
    started_at: acceptedAtMs,
    workspace: workspace.id,
    workspace_name: workspace.name,
  }
}

function bytesOf(socket: Socket | undefined, headerBytes = 0): JsonObject {
  return { received: (socket?.bytesRead ?? 0) - headerBytes, sent: socket?.bytesWritten ?? 0 }
}
