// The requests that were refused or have failed last, a row for each kind. A row opens to its requests, and
// each leads to its explanation.
import { useState } from 'preact/hooks'
import type { RejectionList, Traffic } from '../../../reports/cluster-activity.ts'
import { causeOf, violationOf } from '../../../reports/request-failure.ts'
import { loggedRequestOf, type RequestRecord } from '../../../reports/request-record.ts'
import { read } from '../state/admin-client.ts'
import { live, useHeld, useLoad } from '../state/loading.ts'
import { href, type Query } from '../state/page-location.ts'
import { nodeName } from '../words/node-name.ts'
import { counted, listed, whole } from '../words/numbers.ts'
import { Failure, Section, Time } from './reading.tsx'
import { type RequestLine, RequestTable } from './request-table.tsx'
import { TableHead } from './table-head.tsx'

type Refusal = RejectionList['data'][number]

/** The requests of a kind have the same route, cause and violation, and the newest comes first. */
type Kind = readonly [key: string, alike: readonly Refusal[]]

/** Failures, refusals and URLs without a route have their own limits, so that no flood hides the others. */
const kindsMax = { failed: 20, refused: 20, unrouted: 10 }

export function readRefusals(filter: Query): Promise<RejectionList> {
  return read<RejectionList>('/cluster/refusals', { service_errors: true, ...filter })
}

/**
 * Returns the last failure of a route. It prefers one with a reason, which nodes of 0.2.0 do not report.
 * @param failures  requests with a status from 500, newest first
 */
export function lastFailureOf(route: string, failures: readonly RequestRecord[]): RequestRecord | undefined {
  const own = failures.filter((one) => one.route?.id === route)
  return own.find(({ reason }) => reason !== null) ?? own[0]
}

/** The link has what became of the real request, since the nodes will forget it. */
export function explainLink(refusal: Refusal): string {
  const { at, method, scheme, host, path, status, plugin, reason, address, route, consumer } = refusal
  return href('/explain', {
    method,
    url: `${scheme}://${host}${path}`,
    consumer: consumer?.name ?? consumer?.id,
    at,
    got: status,
    by: plugin,
    reason,
    address,
    crowded_by: refusal.crowded_by,
    operation: refusal.operation,
    violation: refusal.violation,
    route: route?.id,
    route_name: route?.name,
    service: refusal.service?.name ?? refusal.service?.id,
    ms: refusal.duration_ms,
    id: refusal.id,
    node: refusal.node,
    client: refusal.client,
    attempts: refusal.attempts,
    position: refusal.position,
    api: refusal.api,
    upstream_status: refusal.upstream_status,
    sent_status: refusal.sent_status,
    trace_id: refusal.trace_id,
  })
}

/** @param filter  the id of a route or a service; empty for all requests */
export function Refusals({ filter }: { readonly filter: Query }) {
  const { data, error } = useLoad(() => readRefusals(filter), [], live)
  const all = data?.data ?? []
  const { shown, events, release } = useHeld(all, data === undefined)
  const kinds = [...Map.groupBy(shown, kindKey)]
  const rows = chooseRows(kinds)
  const unanswered = listed(data?.unanswered.map(nodeName) ?? [])
  const isOutdated = all[0]?.at !== shown[0]?.at
  return (
    <Section
      title="Recently rejected or failed requests"
      note={`from the last 100 failures and 100 rejections on each node${unanswered && `, excluding ${unanswered}`}`}
    >
      <Failure error={error} />
      {data && rows.length === 0 && <p class="soft">None.</p>}
      {rows.length > 0 && (
        <table class="list fixed refusals" {...events}>
          <TableHead heads={heads} />
          <tbody>
            {rows.map(([key, alike]) => (
              <RefusalRows key={key} alike={alike} />
            ))}
          </tbody>
        </table>
      )}
      {rows.length > 0 && (
        <p class="under">
          {kinds.length > rows.length &&
            `And ${counted(kinds.length - rows.length, 'more group')} of older or less frequent requests. `}
          {!filter.service && <Totals filter={filter} />}
          {isOutdated && (
            <button type="button" class="plain" onClick={release}>
              Show the updated list
            </button>
          )}
        </p>
      )}
    </Section>
  )
}

function kindKey(refusal: Refusal): string {
  return [refusal.route?.id ?? urlOf(refusal), causeOf(refusal), violationOf(refusal)].join(' ')
}

/** @param kinds  the one with the newest request first */
function chooseRows(kinds: readonly Kind[]): Kind[] {
  const groups = Object.groupBy(kinds, ([, [last]]) => {
    if ((last?.status ?? 0) >= 500) return 'failed'
    return last?.route ? 'refused' : 'unrouted'
  })
  const { failed = [], refused = [], unrouted = [] } = groups
  const rows = [
    ...failed.slice(0, kindsMax.failed),
    ...refused.slice(0, kindsMax.refused),
    ...unrouted.sort(([, one], [, other]) => other.length - one.length).slice(0, kindsMax.unrouted),
  ]
  // An order by time would change with each request.
  return rows.sort(
    ([one, [a]], [other, [b]]) => (b?.status ?? 0) - (a?.status ?? 0) || one.localeCompare(other),
  )
}

/** The nodes keep only some requests, but count all. They have no counters for a service. */
function Totals({ filter }: { readonly filter: Query }) {
  const { data } = useLoad(() => read<Traffic>('/cluster/traffic', filter), [], live)
  if (!data) return null
  const sum = (of: 'errors' | 'client_errors') => data.minutes.reduce((sum, minute) => sum + minute[of], 0)
  return `In the last hour, ${counted(sum('errors'), 'request')} returned 5xx and ${whole(sum('client_errors'))} returned 4xx. `
}

function urlOf({ host, path }: Refusal): string {
  return host + path
}

const heads = {
  Latest: 'c-time',
  Request: '',
  Reason: 'wide',
  Route: 'wide c-route',
  Node: 'wide old c-short',
  Recorded: 'n c-kept',
}

/** @param alike  newest first */
function RefusalRows({ alike }: { readonly alike: readonly Refusal[] }) {
  const [isOpen, setOpen] = useState(false)
  const last = alike[0] as Refusal
  const { route, status } = last
  const nodes = new Set(alike.map(({ node }) => node))
  const otherUrls = new Set(alike.map(urlOf)).size - 1
  const cause = route || status !== 404 ? causeOf(last) : 'no route matched: 404'
  const why = (
    <>
      {status >= 500 ? <span class="fail">× {cause}</span> : cause}
      {last.violation && <small class="violation">{violationOf(last)}</small>}
    </>
  )
  return (
    <>
      <tr>
        <td class="soft">
          <Time at={last.at} />
        </td>
        <th scope="row">
          <a data-row href={explainLink(last)}>
            {last.method} {urlOf(last)}
          </a>
          {otherUrls > 0 && <small class="soft"> and {counted(otherUrls, 'other URL')}</small>}
          <small class="phone">{why}</small>
        </th>
        <td class="wide">{why}</td>
        <td class="wide">{route ? (route.name ?? route.id) : <span class="soft">none</span>}</td>
        <td class="wide old soft">{nodes.size > 1 ? counted(nodes.size, 'node') : nodeName(last.node)}</td>
        <td class="n">
          <button type="button" class="plain" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
            {isOpen ? 'Hide' : 'Show'} {whole(alike.length)}
          </button>
        </td>
      </tr>
      {isOpen && (
        <tr class="opened">
          <td>
            <RequestTable lines={alike.map(lineOf)} />
          </td>
        </tr>
      )}
    </>
  )
}

/** Requests to APIs have no id. */
function lineOf(one: Refusal, i: number): RequestLine {
  return { key: one.id ?? i, at: one.at, request: loggedRequestOf(one, one.node), link: explainLink(one) }
}
