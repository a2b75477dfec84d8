// The record of one request to a service, in the form of Kong 3.9.
import { TLSSocket } from 'node:tls'
import type { Json, JsonObject } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { loggedRow, loggedSubject, workspace } from '../../../model/logged-row.ts'
import { statusOf } from '../../http/errors.ts'
import { type CompletedRequest, recordParts, tlsOf, triesOf } from '../../pipeline/log-record.ts'

/** Records get copies, which plugins may change. */
const subjectOf = memoize(loggedSubject)
const rowOf = memoize(loggedRow)

/** Asking OpenSSL for each request would cost a tenth of the record. */
const cachedTlsOf = memoize(tlsOf)

const credentialHeaders = ['authorization', 'proxy-authorization']

type Members = Record<string, Json>

/**
 * Members are assigned in the order of the record, since spreading the optional ones would take twice as
 * long.
 */
export function routeLogRecord(completed: CompletedRequest): JsonObject {
  const { route, service, consumer, credential, clientAddress, incoming, path, query } = completed.request
  const { request, response, latencies } = recordParts(completed)
  const { upstreamStatus, startedAt, sentAt, headAt, endedAt } = completed
  const record: Members = {
    request: requestOf(completed, request),
    response,
    latencies: {
      // The time of a long download or of a stream is not the gateway's.
      kong: Math.floor((sentAt ?? endedAt) - startedAt),
      proxy: latencies.proxy,
      request: latencies.request,
      receive: Math.floor(endedAt - (headAt ?? endedAt)),
    },
  }
  if (service) record.upstream_uri = query === undefined ? path : `${path}?${query}`
  record.upstream_status = statusesOf(completed)
  record.tries = triesOf(
    completed.exchange?.attempts ?? [],
    sentAt ?? startedAt,
    incoming.receivedAt - startedAt,
  )
  if (route) record.route = { ...subjectOf(route) }
  if (service) record.service = { ...subjectOf(service) }
  if (consumer) record.consumer = { ...rowOf(consumer) }
  if (credential) record.authenticated_entity = { id: credential.id ?? null }
  if (completed.request.trace) record.trace_id = completed.request.trace.idsByFormat()
  record.client_ip = clientAddress
  record.started_at = incoming.receivedAt
  record.source = upstreamStatus === undefined ? 'kong' : 'upstream'
  record.workspace = workspace.id
  record.workspace_name = workspace.name
  return record
}

function requestOf(
  { request: { id, incoming } }: CompletedRequest,
  { uri, url, querystring, method, headers, size }: ReturnType<typeof recordParts>['request'],
): JsonObject {
  for (const name of credentialHeaders) if (headers[name] !== undefined) headers[name] = 'REDACTED'
  const request: Members = { id: id ?? null, uri, url, querystring, method, headers, size }
  const { encrypted, connection } = incoming
  if (encrypted && connection instanceof TLSSocket) request.tls = { ...cachedTlsOf(connection) }
  return request
}

/** Lists a status for each attempt. The last one can fail after the upstream has sent one. */
function statusesOf({ exchange, upstreamStatus }: CompletedRequest): string {
  const attempts = exchange?.attempts ?? []
  let list = ''
  for (const { failure } of upstreamStatus === undefined ? attempts : attempts.slice(0, -1))
    if (failure) list += `${statusOf(failure.error)}, `
  return upstreamStatus === undefined ? list.slice(0, -', '.length) : `${list}${upstreamStatus}`
}
