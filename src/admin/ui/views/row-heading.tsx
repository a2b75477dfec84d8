// The heading of an entity's view: its name, what it belongs to, and its recent traffic and errors.
import type { ComponentChildren } from 'preact'
import type { Row } from '../../../base/json.ts'
import type { RecentTraffic, RouteTraffic, RouteTrafficList } from '../../../reports/cluster-activity.ts'
import { hasManyErrors, type Share } from '../../../reports/traffic-terms.ts'
import { idOf, type Kind, pathOf, plugins, referencedKinds, services, upstreams } from '../kinds.ts'
import { ViewHeading } from '../parts/view-heading.tsx'
import { read } from '../state/admin-client.ts'
import { nameOf } from '../state/names.ts'
import { href } from '../state/page-location.ts'
import type { RelatedRows } from '../state/related-rows.ts'
import { filterTerm } from '../words/filter.ts'
import { capitalized, formatAmount, percent, withArticle } from '../words/numbers.ts'

type Sums = Pick<RecentTraffic, 'requests' | 'errors' | 'requests_per_s'>

export type RowTraffic = Sums & { readonly rejections: Share; readonly byRoute: readonly RouteTraffic[] }

/** Returns the sum for some routes; null without routes. */
export async function readRowTraffic(routes: readonly string[]): Promise<RowTraffic | null> {
  if (routes.length === 0) return null
  const { data } = await read<RouteTrafficList>('/cluster/traffic/routes')
  const own = data.filter(({ id }) => routes.includes(id))
  const sum = (of: keyof Sums) => own.reduce((sum, route) => sum + route[of], 0)
  const rejected = (of: keyof Share) => own.reduce((sum, { rejections }) => sum + rejections[of], 0)
  return {
    rejections: { count: rejected('count'), requests: rejected('requests') },
    requests: sum('requests'),
    errors: sum('errors'),
    requests_per_s: sum('requests_per_s'),
    byRoute: own,
  }
}

interface RowProps {
  readonly kind: Kind
  readonly row: Row
  readonly related: RelatedRows
}

interface RowHeadingProps extends RowProps {
  readonly traffic: RowTraffic | null | undefined
  readonly children: ComponentChildren
}

export function RowHeading({ kind, row, related, traffic, children }: RowHeadingProps) {
  const name = kind.nameOf(row)
  const failing = traffic && hasManyErrors(traffic) && (
    <>
      {name} <br />
      <span class="fail">
        is returning errors for {percent(traffic.errors, traffic.requests)} of requests
      </span>
    </>
  )
  return (
    <ViewHeading title={name} headline={failing || name}>
      <Relations kind={kind} row={row} related={related} />
      {traffic && (
        <>
          It is receiving <b>{formatAmount(traffic.requests_per_s)} requests per second</b>.{' '}
        </>
      )}
      {traffic && traffic.rejections.count > 0 && (
        <>
          In the last 5 minutes, the gateway{' '}
          <b>rejected {percent(traffic.rejections.count, traffic.rejections.requests)}</b> of them.{' '}
        </>
      )}
      {children}
    </ViewHeading>
  )
}

/** Describes the row, with links to the rows that it belongs to. */
function Relations({ kind, row, related: { upstream } }: RowProps) {
  const links = Object.entries(referencedKinds).flatMap(([field, other]) =>
    other !== kind && row[field] ? [{ other, id: idOf(row[field]), name: nameOf(other, row[field]) }] : [],
  )
  if (upstream) links.push({ other: upstreams, id: String(upstream.id), name: upstreams.nameOf(upstream) })
  return (
    <>
      {capitalized(withArticle(kind.noun))}
      {links.map(({ other, id, name }, i) => (
        <span key={id}>
          {i === 0 ? (kind.owner ? ' of' : ' for') : ' and'} the {other.noun}{' '}
          <a href={href(`/${other.path}/${id}`)}>{name || id?.slice(0, 8)}</a>
        </span>
      ))}
      {kind === plugins && links.length === 0 && ' for all requests'}.{' '}
      {kind === services && (
        <a href={href('/routes', { q: filterTerm('service', String(row.name ?? row.id)) })}>
          View its routes.
        </a>
      )}
      {kind === upstreams && <a href={href(pathOf(kind, row))}>View its targets.</a>}{' '}
    </>
  )
}
