// Prints the records of requests: a line for `troop tail`, and a table or a full record for
// `troop failures`.

import { shortNodeName } from '../../base/node-name.ts'
import { escapeControls } from '../../base/text.ts'
import type { FailureList } from '../../reports/cluster-activity.ts'
import { adviceFor, causeOf, violationOf } from '../../reports/request-failure.ts'
import { type LoggedRequest, listedMax, loggedRequestOf } from '../../reports/request-record.ts'
import { durationCell } from '../cells.ts'
import { localDate, localTime } from '../config/moment.ts'
import type { Paint } from '../printer.ts'
import { type Column, pairLines, tableLines, unknownCell } from '../table.ts'
import { wrapped } from '../wrap.ts'

type ListedRequest = LoggedRequest & { readonly denial: string | undefined }

/** `12:00:01.204  gw-2  #812  502  GET shop.test/orders/7  anna  10.0.0.7:80  31 ms  refused  5f0c…` */
export function tailLine(request: LoggedRequest, paint: Paint): string {
  const { time, node = '', position, user, target, duration_ms, request_id } = request
  const violation = violationOf(request)
  const isError = (request.outcome ?? request.status) >= 400 || violation !== undefined
  return [
    timestampOf(time).slice(11),
    nodeCell(node),
    position === undefined ? unknownCell : `#${position}`,
    statusCell(request, paint),
    requestCell(request),
    user ?? unknownCell,
    target ?? unknownCell,
    durationCell(duration_ms),
    ...(isError ? [reasonOf(request), request_id, violation].filter(Boolean) : []),
  ].join('  ')
}

/**
 * Returns the requests in the order of their `time`, which is their end. The Admin API orders them by
 * arrival.
 */
export function sortByEndTime(records: FailureList['data']): ListedRequest[] {
  const requests = records
    .map((record) => ({ ...loggedRequestOf(record, record.node), denial: record.denial }))
    .reverse()
  return requests.sort((one, other) => Date.parse(one.time) - Date.parse(other.time))
}

/** Returns a message if a node may keep more requests than it has listed. */
export function truncationNotice(records: FailureList['data']): string | undefined {
  const lists = Map.groupBy(records, ({ node, status }) => `${node} ${status >= 500}`)
  if ([...lists.values()].every(({ length }) => length < listedMax)) return undefined
  return (
    `Each node lists at most ${listedMax} requests, so some may be missing. Use filters to narrow the ` +
    'list.'
  )
}

/** The request comes last, since a client chooses its length. */
export function failureTable(requests: readonly ListedRequest[], paint: Paint): string[] {
  const detailOf = (request: ListedRequest) => violationOf(request) ?? request.denial
  const detail: Column<ListedRequest> = { title: 'detail', cell: (one) => detailOf(one) ?? unknownCell }
  const columns: Column<ListedRequest>[] = [
    { title: 'time', cell: ({ time }) => timestampOf(time).slice(5, 19) },
    { title: 'request id', cell: ({ request_id }) => request_id ?? unknownCell },
    { title: 'status', cell: (request) => statusCell(request, paint) },
    { title: 'why', cell: (request) => reasonOf(request) || unknownCell },
    ...(requests.some(detailOf) ? [detail] : []),
    { title: 'target', cell: ({ target }) => target ?? unknownCell },
    { title: 'consumer', cell: ({ user }) => user ?? unknownCell },
    { title: 'request', cell: requestCell },
  ]
  return tableLines(requests, columns)
}

export function recordLines(record: FailureList['data'][number], paint: Paint, width: number): string[] {
  const request = loggedRequestOf(record)
  const pairs = Object.entries({
    'request id': request.request_id,
    time: timestampOf(request.time),
    request: requestCell(request),
    status: request.outcome ? `${request.status}, and it ended as ${request.outcome}` : request.status,
    client: request.client_ip,
    consumer: request.user,
    route: request.route,
    service: request.service,
    api: request.api,
    target: request.target,
    attempts: request.attempts,
    plugin: request.plugin,
    reason: request.reason,
    denial: record.denial,
    operation: request.operation,
    violation: request.violation,
    duration: request.duration_ms === undefined ? undefined : durationCell(request.duration_ms),
    node: nodeCell(record.node),
    position: request.position,
    'trace id': request.trace_id,
  }).flatMap(([name, value]) => (value === undefined ? [] : [[name, String(value)] as const]))
  const advice = adviceFor(record)
  return [
    paint('bold', causeOf(record)),
    ...(advice ? wrapped(advice, width) : []),
    '',
    ...pairLines(pairs).map((line) => `  ${line}`),
  ]
}

/** Escapes control characters, since a data plane chooses its own name. */
export function nodeCell(name: string): string {
  return escapeControls(shortNodeName(name))
}

function statusCell({ status, outcome = status }: LoggedRequest, paint: Paint): string {
  return outcome < 400 ? String(outcome) : paint(outcome < 500 ? 'yellow' : 'red', String(outcome))
}

function requestCell({ method, host, uri }: LoggedRequest): string {
  return `${method} ${host}${uri}`
}

function reasonOf({ plugin, reason }: LoggedRequest): string {
  return [plugin, reason].filter(Boolean).join(':')
}

/** Returns `2026-12-29 12:00:01.204`, in the time zone of this machine. */
function timestampOf(isoTime: string): string {
  const atMs = Date.parse(isoTime)
  return `${localDate(atMs)} ${localTime(atMs, atMs)}${isoTime.slice(-'.000Z'.length, -1)}`
}
