// The targets of an upstream: which ones receive requests, and why the others do not.

import type { Row } from '../../../base/json.ts'
import { prefersSameZone } from '../../../model/zone-tags.ts'
import type { TargetList, TargetState } from '../../../reports/cluster-activity.ts'
import { pathOf, upstreams } from '../kinds.ts'
import { ForWriters } from '../parts/for-writers.tsx'
import { Failure, Pending, Section, Time, ViewHeading } from '../parts/view-heading.tsx'
import { read } from '../state/admin-client.ts'
import { revision } from '../state/cluster.ts'
import { useLoad } from '../state/loading.ts'
import { href } from '../state/page-location.ts'
import { readServicesOf } from '../state/related-rows.ts'
import { canWrite } from '../state/rights.ts'
import { nodeName } from '../words/node-name.ts'
import { ago, capitalized, counted, listed, percent } from '../words/numbers.ts'
import { isFailing, isUnhealthy, labelOf, reasonOf, takesRequests } from '../words/target-state.ts'
import { TargetLines } from './target-lines.tsx'
import { Checks, checksLinkOf, healthyThresholdOf, isChecked } from './upstream-checks.tsx'

export function UpstreamView({ upstream: key }: { readonly upstream: string }) {
  const stored = useLoad(async () => {
    const row = await read<Row>(`/upstreams/${key}`)
    return { row, users: await readServicesOf(String(row.name)) }
  }, [revision.value])
  const upstream = stored.data?.row.id as string | undefined
  const { data: health, error } = useLoad(
    async () => (upstream ? read<TargetList>('/cluster/targets', { upstream }) : undefined),
    [upstream, revision.value],
    () => 1000,
  )
  if (!stored.data || !health) return <Pending error={stored.error ?? error} what="The upstream" />
  const { row, users } = stored.data
  const path = pathOf(upstreams, row)
  const sortKeyOf = (target: TargetState) => `${target.zone ?? ''} ${labelOf(target)}`
  const targets = health.data.toSorted((one, other) =>
    sortKeyOf(one).localeCompare(sortKeyOf(other), 'en', { numeric: true }),
  )
  const prefersZone = prefersSameZone(row) && row.algorithm !== 'consistent-hashing'
  const add = (
    <ForWriters>
      <a class="button" href={href(`${path}/targets/new`)}>
        Add a target
      </a>
    </ForWriters>
  )
  return (
    <>
      <Health upstream={row} targets={targets} nodes={health.nodes} />
      {targets.length > 0 && !isChecked(row) && canWrite.value && (
        <p class="acts">
          <a class="button" href={checksLinkOf(row)}>
            Enable health checks
          </a>
        </p>
      )}
      <Failure error={stored.error ?? error} />
      <Section title="Targets, last hour" note="gaps show when a target was unhealthy" end={add}>
        <TargetLines targets={targets} path={path} prefersZone={prefersZone} />
        {prefersZone && (
          <p class="soft">
            Each node prefers targets in its own zone, so shares are based on recent requests.
          </p>
        )}
      </Section>
      <Section
        title="Health checks"
        end={<a href={href(`${path}/edit`)}>{canWrite.value ? 'Edit the upstream' : 'View all fields'}</a>}
      >
        <Checks upstream={row} users={users} />
      </Section>
    </>
  )
}

interface HealthProps {
  readonly upstream: Row
  readonly targets: readonly TargetState[]
  readonly nodes: number
}

function Health({ upstream, targets, nodes }: HealthProps) {
  const name = String(upstream.name)
  if (nodes === 0)
    return (
      <ViewHeading headline={`The targets of ${name} are not checked`}>
        This control plane does not proxy traffic, and none of the nodes that do are responding.
      </ViewHeading>
    )
  if (targets.length === 0)
    return (
      <ViewHeading headline={`${name} has no targets`}>Requests receive a 503 until you add one.</ViewHeading>
    )
  const [unhealthy, failing] = [targets.filter(isUnhealthy), targets.filter(isFailing)]
  const taking = targets.filter(takesRequests).length
  const count = `${name}: ${taking} of ${counted(targets.length, 'target')} ${taking === 1 ? 'is' : 'are'} receiving requests`
  const withProblem = (some: readonly TargetState[], one: string, many: string) => (
    <>
      {count}. <br />
      <span class="fail">
        {listed(some.map(labelOf), 2)} {some.length === 1 ? one : many}.
      </span>
    </>
  )
  const unchecked =
    !isChecked(upstream) && 'Without health checks, a failing target keeps receiving requests.'
  if (unhealthy[0])
    return (
      <ViewHeading title={name} headline={withProblem(unhealthy, 'is unhealthy', 'are unhealthy')}>
        {firstReasonOf(unhealthy)}. <OutageFacts upstream={upstream} target={unhealthy[0]} nodes={nodes} />
      </ViewHeading>
    )
  if (failing[0])
    return (
      <ViewHeading title={name} headline={withProblem(failing, 'is failing', 'are failing')}>
        {firstReasonOf(failing)}. It has failed{' '}
        <b>{percent(failing[0].recent.errors, failing[0].recent.requests)}</b> of its requests in the last 5
        minutes. {unchecked}
      </ViewHeading>
    )
  return (
    <ViewHeading title={name} headline={count}>
      {unchecked || 'No node reports an unhealthy target.'}
    </ViewHeading>
  )
}

/** @param targets  at least one */
function firstReasonOf(targets: readonly TargetState[]): string {
  const first = targets[0] as TargetState
  return targets.length > 1 ? `${labelOf(first)}: ${reasonOf(first)}` : capitalized(reasonOf(first))
}

function OutageFacts({
  upstream,
  target,
  nodes,
}: Omit<HealthProps, 'targets'> & { readonly target: TargetState }) {
  const { outages, unhealthy_on: reportingNodes, address } = target
  const since = outages.at(-1)?.from
  const successes = healthyThresholdOf(upstream)
  const all = nodes === 2 ? 'Both nodes report' : `All ${nodes} nodes report`
  const some = `${listed(reportingNodes.map(nodeName))} ${reportingNodes.length === 1 ? 'reports' : 'report'}`
  const trial = target.standby
    ? 'Once the other targets are unhealthy, a successful trial'
    : 'A successful trial'
  const withoutProbes =
    outages.at(-1)?.by === 'request'
      ? `${trial} request restores it, unless it was marked manually or trials are disabled.`
      : 'No health check is configured to restore it.'
  const recovery = successes
    ? `It is restored automatically after ${counted(successes, 'successful check')}.`
    : withoutProbes
  return (
    <>
      {since && (
        <>
          It became unhealthy at <Time at={since} />, <b>{ago(since)}</b>.{' '}
        </>
      )}
      {reportingNodes.length === nodes && nodes > 1 ? all : some} this. {address !== null && recovery}
    </>
  )
}
