// The columns of each list, after the name.
import type { ComponentChildren } from 'preact'
import type { Json, Row } from '../../../base/json.ts'
import type { RouteTraffic, UpstreamSummary } from '../../../reports/cluster-activity.ts'
import { describeStreamConditions } from '../../../reports/stream-conditions.ts'
import type { Share } from '../../../reports/traffic-terms.ts'
import { expiryTimeOf } from '../certificate-fields.ts'
import { certificates, fieldOf, keySets, pluginOwners, services } from '../kinds.ts'
import { Shortened } from '../parts/shortened.tsx'
import { Time } from '../parts/view-heading.tsx'
import { now } from '../state/clock.ts'
import { proxyAddress } from '../state/cluster.ts'
import { nameOf } from '../state/names.ts'
import { href } from '../state/page-location.ts'
import { formatAmount, formatTimeOrDay, listed, percent } from '../words/numbers.ts'

/** Data of the running nodes, by the id of the row. */
export interface LiveData {
  readonly traffic?: ReadonlyMap<string, RouteTraffic>
  readonly rejections?: ReadonlyMap<string, Share>
  readonly highestRate?: number
  /** The rate of all requests. */
  readonly rate?: number
  readonly unanswered?: readonly string[]
  readonly health?: ReadonlyMap<string, UpstreamSummary>
}

export interface Column {
  readonly title: string
  /** Classes of its cells. Without `wide`, phones show it, too. */
  readonly classes: string
  /** The value of `sort` for it. */
  readonly sort?: string
  readonly cell: (row: Row, live: LiveData) => ComponentChildren
}

const none = <span class="soft">none</span>
const joined = (list: Json | undefined, separator = ', ') => [list ?? []].flat().join(separator)

const shortened = (textOf: (row: Row) => string) => (row: Row) => <Shortened text={textOf(row)} />

const tags: Column = { title: 'Tags', classes: 'wide soft', cell: ({ tags }) => joined(tags) }
const changed: Column = {
  title: 'Updated',
  classes: 'n soft c-time',
  sort: '-updated_at',
  cell: ({ updated_at }) => <Time at={Number(updated_at) * 1000} format={formatTimeOrDay} />,
}

/** A variant of the column that is hidden on phones, for lists with too little space. */
const wideChanged: Column = { ...changed, classes: `${changed.classes} wide` }
const rejected: Column = { title: 'Rejected', classes: 'n c-rejected', sort: 'rejected', cell: rejectedShare }
const expires: Column = { title: 'Expires', classes: 'n c-short', cell: certificateExpiry }

export const columnsOf: Readonly<Record<string, readonly Column[]>> = {
  routes: [
    {
      title: 'Matches',
      classes: 'wide c-takes',
      cell: (row) => <Shortened text={describeStreamConditions(row) ?? describeMatch(row)} kept={21} />,
    },
    {
      title: 'Methods',
      classes: 'wide old c-methods',
      cell: (row) => <span title={methodsOf(row)}>{methodsOf(row)}</span>,
    },
    {
      title: 'Service',
      classes: 'wide c-service',
      cell: ({ service }) => (service ? <Shortened text={nameOf(services, service)} /> : none),
    },
    {
      title: 'Plugins (in order)',
      classes: 'wide soft c-plugins',
      cell: ({ plugins }) => <span title={joined(plugins)}>{joined(plugins)}</span>,
    },
    { title: 'Requests/s', classes: 'n wide load', sort: 'traffic', cell: requestRate },
    rejected,
    { title: 'Errors (5 min)', classes: 'n c-rate', cell: errorRate },
  ],
  services: [
    { title: 'Address', classes: 'wide', sort: 'host', cell: shortened(addressOf) },
    tags,
    rejected,
    changed,
  ],
  consumers: [
    {
      title: 'Custom ID',
      classes: 'wide',
      sort: 'custom_id',
      cell: shortened(({ custom_id }) => joined(custom_id)),
    },
    tags,
    changed,
  ],
  consumer_groups: [tags, changed],
  plugins: [
    { title: 'Applies to', classes: 'wide c-scope', cell: shortened(pluginScope) },
    { title: 'Name', classes: 'wide soft', cell: shortened(({ instance_name }) => joined(instance_name)) },
    tags,
    changed,
  ],
  certificates: [
    { title: 'Server names', classes: 'wide', cell: ({ snis }) => joined(snis) },
    tags,
    expires,
    wideChanged,
  ],
  snis: [{ title: 'Certificate', classes: 'wide', cell: certificateOf }, tags, changed],
  ca_certificates: [
    { title: 'ID', classes: 'wide', cell: ({ id }) => joined(id) },
    tags,
    expires,
    wideChanged,
  ],
  vaults: [
    { title: 'Description', classes: 'wide', cell: ({ description }) => joined(description) },
    tags,
    changed,
  ],
  keys: [
    { title: 'Key ID', classes: 'wide', cell: ({ kid }) => joined(kid) },
    { title: 'Key set', classes: 'wide', cell: ({ set }) => (set ? nameOf(keySets, set) : none) },
    tags,
    changed,
  ],
  key_sets: [tags, changed],
  upstreams: [
    { title: 'Targets', classes: '', cell: targetHealth },
    { title: 'Algorithm', classes: 'wide soft', cell: ({ algorithm }) => joined(algorithm) },
    tags,
    wideChanged,
  ],
}

/** One line about a row, for phones and for the results of a search. */
export const detailOf: Readonly<Record<string, (row: Row) => string>> = {
  routes: (row) => describeStreamConditions(row) ?? pathFirst(row),
  services: addressOf,
  consumers: ({ custom_id }) => joined(custom_id),
  consumer_groups: ({ tags }) => joined(tags),
  plugins: pluginScope,
  certificates: ({ snis }) => joined(snis),
  upstreams: ({ algorithm }) => joined(algorithm),
  snis: certificateOf,
  ca_certificates: ({ id }) => joined(id),
  vaults: ({ description }) => joined(description),
  keys: ({ kid }) => joined(kid),
  key_sets: ({ tags }) => joined(tags),
}

function certificateOf({ certificate }: Row): string {
  return nameOf(certificates, certificate)
}

function certificateExpiry({ cert }: Row) {
  const at = expiryTimeOf(String(cert))
  if (at === undefined) return <span class="soft">unknown</span>
  const time = <Time at={at} format={formatTimeOrDay} />
  return at > now.peek() ? time : <b class="fail">× {time}</b>
}

function describeMatch({ hosts, paths, expression }: Row): string {
  if (expression) return String(expression)
  const [host = '', ...otherHosts] = (hosts ?? []) as string[]
  const [path = '/', ...otherPaths] = (paths ?? []) as string[]
  const others = otherHosts.length + otherPaths.length
  return `${host}${path}${others > 0 ? ` and ${others} more` : ''}`
}

function methodsOf(row: Row): string {
  if (describeStreamConditions(row)) return ''
  const { methods, expression } = row
  if (String(expression).includes('http.method')) return 'some'
  return joined(methods, ' ') || 'any'
}

/** A narrow screen cuts the end of the line, and the path distinguishes routes best. */
function pathFirst({ paths, hosts, methods, expression }: Row): string {
  if (expression) return String(expression)
  const parts = [joined(paths) || '/', joined(hosts), joined(methods, ' ')]
  return parts.filter((part) => part).join(' · ')
}

function addressOf({ protocol, host, port, path, enabled }: Row): string {
  const isDefaultPort = port === (protocol === 'https' ? 443 : 80)
  return `${protocol}://${host}${isDefaultPort ? '' : `:${port}`}${path ?? ''}${enabled ? '' : ', disabled'}`
}

export function pluginScope(row: Row): string {
  const owners = pluginOwners
    .filter((kind) => row[fieldOf(kind)])
    .map((kind) => `${kind.noun} ${nameOf(kind, row[fieldOf(kind)])}`)
  return `${owners.join(' and ') || 'all requests'}${row.enabled ? '' : ', disabled'}`
}

function requestRate({ id }: Row, { traffic, highestRate }: LiveData) {
  const rate = traffic?.get(String(id))?.requests_per_s
  if (rate === undefined) return none
  return (
    <>
      <i style={{ '--w': highestRate ? rate / highestRate : 0 }} />
      {formatAmount(rate)}
    </>
  )
}

function errorRate({ id }: Row, { traffic }: LiveData) {
  const recent = traffic?.get(String(id))
  return recent ? <span class="rate">{percent(recent.errors, recent.requests)}</span> : none
}

function rejectedShare({ id }: Row, { rejections }: LiveData) {
  const recent = rejections?.get(String(id))
  return recent?.requests ? percent(recent.count, recent.requests) : none
}

function targetHealth({ id }: Row, { health }: LiveData) {
  const { targets = 0, unhealthy = [], failing = [] } = health?.get(String(id)) ?? {}
  if (unhealthy.length + failing.length === 0) return targets === 0 ? none : `${targets} of ${targets}`
  return (
    <span class="fail">
      <b>
        × {targets - unhealthy.length - failing.length} of {targets}
      </b>
      {unhealthy.length > 0 && `, unhealthy: ${listed(unhealthy)}`}
      {failing.length > 0 && `, failing: ${listed(failing)}`}
    </span>
  )
}

/** Returns the link that explains a request made for this route. */
export function explainLinkOf(route: Row): string {
  const { protocols, methods, hosts, paths } = route.expression
    ? { ...route, ...guessConditions(String(route.expression)) }
    : route
  const first = (list: Json | undefined) => (list as string[] | null)?.[0]
  const scheme = joined(protocols).split(', ').includes('http') ? 'http' : 'https'
  const host = first(hosts)?.replace('*', 'any') ?? proxyAddress.value
  const path = first(paths)?.replace(/^~([^[(\\.*+?$]*).*/, '$1') ?? '/'
  return href('/explain', { method: first(methods) ?? 'GET', url: `${scheme}://${host}${path}` })
}

/**
 * Extracts the first literal that a route expression compares each field with. The link only fills in a form,
 * so a guess is enough.
 */
function guessConditions(expression: string): Row {
  const compared = (field: string) => {
    const text = new RegExp(`http\\.${field}\\s*[=^]=\\s*(?:r#)?"([^"]*)"`).exec(expression)?.[1]
    return text === undefined ? null : [text]
  }
  return { methods: compared('method'), hosts: compared('host'), paths: compared('path') }
}
