// The list of routes, or of another entity.

import { useState } from 'preact/hooks'
import type { Row } from '../../../base/json.ts'
import type { Traffic, UpstreamList } from '../../../reports/cluster-activity.ts'
import { errorShareMax, hasManyErrors, sumRejections } from '../../../reports/traffic-terms.ts'
import { type Kind, pathOf, pluralOf, routes, services, upstreams } from '../kinds.ts'
import { ForWriters } from '../parts/for-writers.tsx'
import { type Problem, ProblemNote, readProblems } from '../parts/problems.tsx'
import { Shortened } from '../parts/shortened.tsx'
import { Failure, Pending, ViewHeading } from '../parts/view-heading.tsx'
import { useVisibleRows } from '../parts/visible-rows.ts'
import { read } from '../state/admin-client.ts'
import { revision } from '../state/cluster.ts'
import { keepPolling, useFrozenWhileActive, useLoad } from '../state/loading.ts'
import { currentLocation, href, hrefWith } from '../state/page-location.ts'
import { readRouteTraffic } from '../state/route-traffic.ts'
import { filterTerm } from '../words/filter.ts'
import { nodeName } from '../words/node-name.ts'
import { capitalized, counted, formatAmount, formatInteger, listed, percent } from '../words/numbers.ts'
import { type Column, columnsOf, detailOf, explainLinkOf, type LiveData } from './columns.tsx'
import { type RowWindow, readWindow, rowsPerPage } from './list-rows.ts'

/** Browsers limit the height of a document. */
const maxRows = 100_000
/** How many tags are shown until the user asks for more. */
const maxTags = 8
/** If a name is longer, the columns with names take space from the others. */
const shortNameMax = 20

interface TagCounts {
  readonly total: number
  readonly data: readonly { readonly tag: string; readonly rows: number }[]
}

export function ListView({ kind }: { readonly kind: Kind }) {
  const { q = '', sort = kind === routes ? 'traffic' : '' } = currentLocation.value.query
  const { body, from, to } = useVisibleRows()
  const liveData = useLoad(() => readLiveData(kind), [revision.value], keepPolling)
  const counts = useLoad(() => read<TagCounts>(`/tag-counts/${kind.entity}`), [revision.value])
  const allProblems = useLoad(readProblems, [revision.value], keepPolling).data ?? []
  const problems = allProblems.filter(({ entity }) => entity === kind.entity)
  const pages = [Math.floor(from / rowsPerPage), Math.floor((to - 1) / rowsPerPage)] as const
  const key = [q, sort, ...pages].join()
  // Reload the rows when their order may change: when the set of failing routes, or the number of routes with
  // traffic, changes, or a share of rejections that the list is sorted or filtered by.
  const shares = [...(liveData.data?.rejections ?? [])].map(
    ([id, one]) => id + percent(one.count, one.requests),
  )
  const byShare = /rejected/i.test(sort + q) && shares.sort()
  const order = `${failingRouteIds(liveData.data).sort()} ${liveData.data?.traffic?.size} ${byShare}`
  const rows = useLoad(
    async () => ({ key, ...(await readWindow(kind, q, sort, pages)) }),
    [key, revision.value, order],
  )
  const { shown, events, release } = useFrozenWhileActive(rows.data, rows.data?.key)
  const error = rows.error ?? counts.error
  if (!shown || !counts.data || !(liveData.data ?? liveData.error))
    return <Pending error={error} what={`The list of ${pluralOf(kind)}`} />

  const total = Math.min(shown.total, maxRows)
  const start = Math.min(from, Math.max(0, total - 1))
  const indexes = Array.from({ length: Math.max(0, Math.min(to, total) - start) }, (_, i) => start + i)
  const columns = [
    { title: capitalized(kind.noun), classes: 'c-name', sort: '' },
    ...(problems.length > 0 ? [{ title: 'Problem', classes: 'wide c-problem' }] : []),
    ...(columnsOf[kind.entity] ?? []),
  ]
  const widths = shown.data.some((row) => kind.nameOf(row).length > shortNameMax) ? 'long-names' : ''
  const isStale =
    JSON.stringify([shown.total, shown.data]) !== JSON.stringify([rows.data?.total, rows.data?.data])
  return (
    <>
      <ListHeading kind={kind} rows={shown} all={counts.data.total} live={liveData.data ?? {}} />
      <TagLinks kind={kind} counts={counts.data} chosen={shown.filter.named.tag ?? []} />
      <section aria-label={capitalized(pluralOf(kind))} class="rows">
        <p class="waiting" role="status">
          {isStale && (
            <button type="button" class="plain" onClick={release}>
              Show the updated list
            </button>
          )}
        </p>
        <Failure error={error} />
        <table
          class={`list fixed long ${kind.path} ${widths}`}
          aria-rowcount={total + 1}
          hidden={total === 0}
        >
          <thead>
            <tr aria-rowindex={1}>
              {columns.map((column) => (
                <ColumnHead key={column.title} column={column} sort={sort} />
              ))}
            </tr>
          </thead>
          <tbody
            ref={body}
            style={{ '--above': start, '--below': total - start - indexes.length }}
            {...events}
          >
            {indexes.map((i) => (
              <ListRow
                key={i}
                kind={kind}
                index={i}
                row={shown.data[i - shown.offset]}
                problems={problems}
                live={liveData.data ?? {}}
              />
            ))}
          </tbody>
        </table>
        {total === 0 && <NothingFound kind={kind} text={q} />}
        {total > 0 && (
          <p class="under">
            {shown.total > total ? `The first ${formatInteger(total)} of ` : ''}
            {counted(shown.total, kind.noun)}.{' '}
            {sort === 'traffic' && `Routes with more than ${errorShareMax * 100}% errors are listed first.`}{' '}
            {liveData.data?.rejections &&
              'Rejected is the share that the gateway refused with 4xx in the last 5 minutes. '}
            {kind === routes && (
              <span class="wide">
                Press <kbd>e</kbd> to explain a request to the selected route. Filters:{' '}
                <code>tag:shop service:orders errors:&gt;1 rejected:&gt;50</code>
              </span>
            )}
          </p>
        )}
      </section>
    </>
  )
}

async function readLiveData(kind: Kind): Promise<LiveData> {
  const byId = <One extends { id: string }>(all: readonly One[]) => new Map(all.map((one) => [one.id, one]))
  if (kind === upstreams) {
    const { data, unanswered } = await read<UpstreamList>('/cluster/upstreams')
    return { health: byId(data), unanswered }
  }
  if (kind === services) {
    const { data, unanswered } = await readRouteTraffic()
    return { rejections: sumRejections(data, 'service'), unanswered }
  }
  if (kind !== routes) return {}
  const [{ data, unanswered }, { recent }] = await Promise.all([
    readRouteTraffic(),
    read<Traffic>('/cluster/traffic'),
  ])
  return {
    unanswered,
    rate: recent.requests_per_s,
    traffic: byId(data),
    rejections: sumRejections(data, 'id'),
    highestRate: data.reduce((most, route) => Math.max(most, route.requests_per_s), 0),
  }
}

/** Returns the ids of the routes with errors. */
function failingRouteIds(live: LiveData | undefined): string[] {
  return [...(live?.traffic?.keys() ?? [])].filter((id) => isFailingRoute(id, live))
}

function isFailingRoute(id: string, live: LiveData | undefined): boolean {
  const recent = live?.traffic?.get(id)
  return recent !== undefined && hasManyErrors(recent)
}

interface ListHeadingProps {
  readonly kind: Kind
  readonly rows: RowWindow
  readonly all: number
  readonly live: LiveData
}

function ListHeading({ kind, rows: { total, filter, globalPlugins }, all, live }: ListHeadingProps) {
  const failingCount = failingRouteIds(live).length
  const health = [...(live.health?.values() ?? [])]
  const impaired = health.filter(({ unhealthy, failing }) => unhealthy.length + failing.length > 0)
  const state = health.some(({ failing }) => failing.length > 0) ? 'failing' : 'unhealthy'
  const { rate = 0, unanswered = [] } = live
  const isFiltered = filter.words !== '' || Object.keys(filter.named).length > 0
  const headline =
    failingCount > 0
      ? `${counted(failingCount, 'route')} ${failingCount === 1 ? 'is' : 'are'} returning errors`
      : impaired.length > 0
        ? `${counted(impaired.length, 'upstream')} ${impaired.length === 1 ? 'has' : 'have'} ${state} targets`
        : counted(all, kind.noun)
  return (
    <ViewHeading title={capitalized(pluralOf(kind))} headline={headline}>
      {isFiltered
        ? `${formatInteger(total)} of ${counted(all, kind.noun)} ${total === 1 ? 'matches' : 'match'}. `
        : `${purposes[kind.entity]} `}
      {kind === routes && (
        <>
          The gateway is receiving <b>{formatAmount(rate)} requests per second</b>.
        </>
      )}
      {globalPlugins.length > 0 && (
        <>
          {' '}
          Global plugins: <a href={href('/plugins')}>{listed(globalPlugins, 6)}</a>.
        </>
      )}
      {impaired.length > 0 && <b>See {listed(impaired.map(({ name }) => name))}.</b>}
      {unanswered.length > 0 && ` Data from ${listed(unanswered.map(nodeName))} is missing.`}
    </ViewHeading>
  )
}

const purposes: Readonly<Record<string, string>> = {
  routes: 'A route defines which requests go to a service.',
  services: 'A service is a backend application that routes forward requests to.',
  consumers: 'A consumer is an API client, identified by its credentials.',
  consumer_groups: 'A consumer group works like a plan: its plugins apply to all of its members.',
  plugins: 'A plugin checks, changes or logs requests.',
  certificates: 'Clients receive the certificate that matches the server name they request.',
  snis: 'A server name (SNI) determines which certificate a TLS client receives.',
  ca_certificates: 'CA certificates are used to verify service and client certificates.',
  vaults: 'A vault supplies secrets from environment variables or files.',
  keys: 'Plugins such as acme use these keys. API keys are listed under their consumers.',
  key_sets: 'A key set is a named group of cryptographic keys.',
  upstreams: 'An upstream load-balances requests across the targets of a service.',
}

function TagLinks({
  kind,
  counts,
  chosen,
}: {
  readonly kind: Kind
  readonly counts: TagCounts
  readonly chosen: readonly string[]
}) {
  const [showsAll, setShowsAll] = useState(false)
  const shown = counts.data.filter(({ tag }, i) => showsAll || i < maxTags || chosen.includes(tag))
  return (
    <nav class="tags" aria-label="Tags">
      <a href={hrefWith({ q: null })} aria-current={currentLocation.value.query.q ? undefined : 'true'}>
        all <small>({formatInteger(counts.total)})</small>
      </a>
      {shown.map(({ tag, rows }) => (
        <a
          key={tag}
          href={hrefWith({ q: filterTerm('tag', tag) })}
          aria-current={chosen.includes(tag) ? 'true' : undefined}
        >
          <Shortened text={tag} /> <small>({formatInteger(rows)})</small>
        </a>
      ))}
      {counts.data.length > maxTags && (
        <button type="button" class="plain" aria-expanded={showsAll} onClick={() => setShowsAll(!showsAll)}>
          {showsAll ? 'Fewer tags' : 'More tags'}
        </button>
      )}
      <ForWriters kind={kind}>
        <a class="link end" href={href(`/${kind.path}/new`)}>
          New {kind.noun}
        </a>
      </ForWriters>
    </nav>
  )
}

function ColumnHead({ column, sort }: { readonly column: Omit<Column, 'cell'>; readonly sort: string }) {
  const { title, classes } = column
  const isSorted = column.sort !== undefined && column.sort === sort
  const isDescending = sort === 'traffic' || sort === 'rejected' || sort.startsWith('-')
  return (
    <th
      scope="col"
      class={classes}
      aria-sort={isSorted ? (isDescending ? 'descending' : 'ascending') : undefined}
    >
      {column.sort === undefined ? title : <a href={hrefWith({ sort: column.sort })}>{title}</a>}
      {isSorted && <span aria-hidden="true"> {isDescending ? '↓' : '↑'}</span>}
    </th>
  )
}

interface ListRowProps {
  /** The problems of all rows of this kind. The list has a column for them only if there are any. */
  readonly problems: readonly Problem[]
  readonly kind: Kind
  readonly index: number
  /** Undefined while its page is read. */
  readonly row: Row | undefined
  readonly live: LiveData
}

function ListRow({ kind, index, row, problems, live }: ListRowProps) {
  const own = problems.filter(({ id }) => id === row?.id)
  const problem = own.length > 0 && <ProblemNote problems={own} />
  const name = row ? kind.nameOf(row) : ''
  const detail = (row && detailOf[kind.entity]?.(row)) ?? ''
  return (
    <tr aria-rowindex={index + 2} class={row && isFailingRoute(String(row.id), live) ? 'loud' : undefined}>
      <th scope="row">
        {row ? (
          <a
            data-row
            data-explain={kind === routes ? explainLinkOf(row) : undefined}
            href={href(pathOf(kind, row))}
            aria-label={name}
          >
            <Shortened text={name} />
          </a>
        ) : (
          <span class="soft">…</span>
        )}
        <small class="phone soft">
          {problem || (kind === routes ? detail : <Shortened text={detail} />)}
        </small>
      </th>
      {problems.length > 0 && <td class="wide">{problem}</td>}
      {columnsOf[kind.entity]?.map(({ title, classes, cell }) => (
        <td key={title} class={classes}>
          {row && cell(row, live)}
        </td>
      ))}
    </tr>
  )
}

function NothingFound({ kind, text }: { readonly kind: Kind; readonly text: string }) {
  const isPath = kind === routes && /^\/\S*$/.test(text)
  return (
    <>
      <h2>{text === '' ? `No ${pluralOf(kind)} yet` : `No ${pluralOf(kind)} match “${text}”`}</h2>
      <p class="acts">
        {isPath && (
          <a class="button" href={explainLinkOf({ protocols: ['http'], paths: [text] })}>
            Explain the request
          </a>
        )}
        <ForWriters kind={kind}>
          <a class="button" href={href(`/${kind.path}/new`, { paths: isPath ? text : null })}>
            Add {kind === upstreams ? 'an' : 'a'} {kind.noun}
          </a>
        </ForWriters>
        {text !== '' && (
          <a class="button" href={href('/search', { q: text })}>
            Search everything
          </a>
        )}
      </p>
    </>
  )
}
