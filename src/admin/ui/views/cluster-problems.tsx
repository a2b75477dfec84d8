// The problems of stored rows, routes and targets, shown in the cluster view.

import type { Row } from '../../../base/json.ts'
import type { RouteTraffic, UpstreamList, UpstreamSummary } from '../../../reports/cluster-activity.ts'
import { causeOf } from '../../../reports/request-failure.ts'
import type { RequestRecord } from '../../../reports/request-record.ts'
import { hasManyErrors } from '../../../reports/traffic-terms.ts'
import { kindOfEntity, pathOf, routes } from '../kinds.ts'
import { describeProblem, nounOf, type Problem, readProblems } from '../parts/problems.tsx'
import { lastFailureOf, readRejections } from '../parts/rejections.tsx'
import { Section } from '../parts/view-heading.tsx'
import { read } from '../state/admin-client.ts'
import { useFrozenWhileActive } from '../state/loading.ts'
import { nameOf } from '../state/names.ts'
import { href } from '../state/page-location.ts'
import { readRouteTraffic } from '../state/route-traffic.ts'
import { counted, listed, percent } from '../words/numbers.ts'

export interface ClusterProblems {
  /**
   * Problems that keep an entity from running (`closes`) come first. Only those that are shown have a link.
   */
  readonly problems: readonly (Problem & { readonly link?: string | undefined })[]
  /** The route with the largest share of errors comes first. */
  readonly routes: readonly (RouteTraffic & { readonly last: RequestRecord | undefined })[]
  readonly upstreams: readonly UpstreamSummary[]
}

/** More would push the traffic charts far down. */
const maxLinesPerKind = 5

export async function readClusterProblems(): Promise<ClusterProblems> {
  const [problems, traffic, health] = await Promise.all([
    readProblems(),
    readRouteTraffic(),
    read<UpstreamList>('/cluster/upstreams'),
  ])
  const failing = traffic.data.filter(hasManyErrors)
  const failures = failing.length > 0 ? (await readRejections({ status: '5xx' })).data : []
  const linked = problems
    .slice(0, maxLinesPerKind)
    .map(async (one) => ({ ...one, link: await findLink(one) }))
  return {
    problems: [...(await Promise.all(linked)), ...problems.slice(maxLinesPerKind)],
    routes: failing.map((route) => ({ ...route, last: lastFailureOf(route.id, failures) })),
    upstreams: health.data.filter(({ unhealthy, failing }) => unhealthy.length + failing.length > 0),
  }
}

/**
 * Resolves to undefined for something that has no view, such as a setting. A credential must be read first,
 * since its path includes its consumer.
 */
async function findLink({ entity, id }: Problem): Promise<string | undefined> {
  const kind = kindOfEntity(entity)
  if (!kind?.owner) return kind && href(pathOf(kind, { id }))
  if (!kind.commonPath) return undefined
  const row = await read<Row>(`/${kind.commonPath}/${id}`).catch(() => undefined)
  return row && href(pathOf(kind, row))
}

/** Returns `warn` while all requests are served as configured. */
export function toneOf({ problems, routes, upstreams }: ClusterProblems): 'fail' | 'warn' {
  return routes.length + upstreams.length > 0 || problems.some(({ closes }) => closes) ? 'fail' : 'warn'
}

/**
 * Returns a summary such as `1 route is returning errors. 1 target is failing`. It is empty if all is well.
 */
export function summarizeProblems({ problems, routes, upstreams }: ClusterProblems): string {
  const clause = (count: number, noun: string, one: string, many: string) =>
    count > 0 ? `${counted(count, noun)} ${count === 1 ? one : many}` : []
  const closed = new Set(problems.filter(({ closes }) => closes).map(({ id }) => id))
  const failures = [
    clause(closed.size, 'entity', 'cannot run', 'cannot run'),
    clause(routes.length, 'route', 'is returning errors', 'are returning errors'),
    clause(upstreams.flatMap(({ unhealthy }) => unhealthy).length, 'target', 'is unhealthy', 'are unhealthy'),
    clause(upstreams.flatMap(({ failing }) => failing).length, 'target', 'is failing', 'are failing'),
  ].flat()
  // If there are failures, leave out the warnings to keep the headline short.
  return (
    failures.length > 0
      ? failures
      : [clause(problems.length, 'warning', 'needs attention', 'need attention')].flat()
  ).join('. ')
}

interface Line {
  readonly noun: string
  readonly name: string
  readonly link: string | undefined
  readonly text: string
  readonly isWarning?: boolean
}

export function ClusterProblemList({ clusterProblems }: { readonly clusterProblems: ClusterProblems }) {
  const { shown, events } = useFrozenWhileActive(clusterProblems, undefined)
  const lines = [
    ...shown.problems.slice(0, maxLinesPerKind).map(problemLine),
    ...shown.routes.slice(0, maxLinesPerKind).map(routeLine),
    ...shown.upstreams.slice(0, maxLinesPerKind).map(upstreamLine),
  ]
  if (lines.length === 0) return null
  const more = [
    shown.routes.length > maxLinesPerKind && <a href={href('/routes')}>All routes</a>,
    shown.upstreams.length > maxLinesPerKind && <a href={href('/upstreams')}>All upstreams</a>,
  ]
  return (
    <Section title="Problems" end={more}>
      <ul class="found troubles" {...events}>
        {lines.map((line, i) => (
          <ProblemItem key={i} line={line} />
        ))}
      </ul>
      {shown.problems.length > maxLinesPerKind && (
        <p class="under">
          And {counted(shown.problems.length - maxLinesPerKind, 'more problem')}. Run{' '}
          <code>troop status</code> to list them all.
        </p>
      )}
    </Section>
  )
}

function ProblemItem({ line: { noun, name, link, text, isWarning } }: { readonly line: Line }) {
  const cells = (
    <>
      <span class="soft">{noun}</span>
      <b>{name}</b>
      <span class={isWarning ? 'warn' : 'fail'}>
        {isWarning ? '!' : '×'} {text}
      </span>
    </>
  )
  return <li>{link ? <a href={link}>{cells}</a> : <div>{cells}</div>}</li>
}

function problemLine(problem: ClusterProblems['problems'][number]): Line {
  const { id, name, link, closes } = problem
  const shortId = link ? id.slice(0, 8) : id
  return {
    noun: nounOf(problem),
    name: name ?? shortId,
    link,
    text: describeProblem(problem),
    isWarning: !closes,
  }
}

function routeLine({ id, errors, requests, last }: ClusterProblems['routes'][number]): Line {
  return {
    noun: 'route',
    // Names can't be read while the datastore is unreachable.
    name: last?.route?.name ?? (nameOf(routes, id) || id.slice(0, 8)),
    link: href(`/routes/${id}`),
    text: `${percent(errors, requests)} errors in the last 5 minutes${last ? `; ${causeOf(last)}` : ''}`,
  }
}

function upstreamLine({ id, name, unhealthy, failing }: UpstreamSummary): Line {
  const parts = [
    unhealthy.length > 0 ? `unhealthy: ${listed(unhealthy)}` : [],
    failing.length > 0 ? `failing: ${listed(failing)}` : [],
  ]
  return { noun: 'upstream', name, link: href(`/upstreams/${id}`), text: parts.flat().join('; ') }
}
