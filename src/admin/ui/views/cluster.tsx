// The cluster view: whether the nodes are in sync, what to do if they are not, and any other problems.

import type { ChangeList, MemberDetails, Traffic } from '../../../reports/cluster-activity.ts'
import { failedZones } from '../../../reports/zone-messages.ts'
import { isPropagating, lagOf } from '../parts/arrivals.tsx'
import { ConfirmButton } from '../parts/buttons.tsx'
import { Charts } from '../parts/charts.tsx'
import { ForWriters } from '../parts/for-writers.tsx'
import { Failure, LoadingSkeleton, Section, Time, ViewHeading } from '../parts/view-heading.tsx'
import { read, request } from '../state/admin-client.ts'
import {
  cluster,
  failedNodes,
  hostOf,
  inSyncCount,
  isDatastoreUnreachable,
  laggingNodes,
  nodes,
  pollMs,
  reloadViews,
  resumedNodes,
  revision,
} from '../state/cluster.ts'
import { keepPolling, useLoad } from '../state/loading.ts'
import { currentLocation } from '../state/page-location.ts'
import { nodeName } from '../words/node-name.ts'
import { ago, counted, listed } from '../words/numbers.ts'
import {
  ClusterProblemList,
  type ClusterProblems,
  readClusterProblems,
  summarizeProblems,
  toneOf,
} from './cluster-problems.tsx'
import { CopyNotes } from './copies.tsx'
import { RejectionJumps } from './rejection-jumps.tsx'
import { Timeline } from './timeline.tsx'

export function ClusterView() {
  const changes = useLoad(
    () => read<ChangeList>('/cluster/changes', { hide_sign_ins: true }),
    [revision.value],
    ({ data }) => (isPropagating(data[0]) ? 200 : pollMs),
  )
  const traffic = useLoad(() => read<Traffic>('/cluster/traffic'), [], keepPolling)
  const clusterProblems = useLoad(readClusterProblems, [revision.value], keepPolling)
  const hasChanges = changes.data ?? changes.error ?? isDatastoreUnreachable.value
  if (!cluster.value || !hasChanges || !(clusterProblems.data ?? clusterProblems.error))
    return <LoadingSkeleton what="The cluster" />
  const failed = failedNodes.value
  const nodeToFix = failed.find(({ name }) => name === currentLocation.value.query.remove) ?? failed[0]
  const missing = listed(traffic.data?.unanswered.map(nodeName) ?? [])
  const notes = [
    failed.length > 0 && `dashed lines mark when ${listed(failedNames())} failed`,
    missing && `excluding requests to ${missing}`,
  ]
  return (
    <div class="overview">
      <SyncHeading clusterProblems={clusterProblems.data} />
      {/* The nodes come first, so that no problems push them off the screen. Phones show the problems first. */}
      <Timeline changes={changes.data?.data ?? []} isKnown={changes.data !== undefined} />
      {nodeToFix && (
        <RecoverySteps
          key={nodeToFix.name}
          node={nodeToFix}
          lag={lagOf(nodeToFix, changes.data?.data ?? [])}
        />
      )}
      <CopyNotes />
      <Failure error={changes.error ?? clusterProblems.error} />
      {clusterProblems.data && <ClusterProblemList clusterProblems={clusterProblems.data} />}
      <RejectionJumps />
      <Section title="Traffic, last hour" note={notes.filter((note) => note).join('; ')}>
        <Charts traffic={traffic.data} marks={failed.map(({ since }) => since)} />
      </Section>
    </div>
  )
}

/**
 * @param clusterProblems  problems other than those of nodes; failed or lagging nodes take priority over them
 */
function SyncHeading({ clusterProblems }: { readonly clusterProblems: ClusterProblems | undefined }) {
  const all = nodes.value.length
  const count = `${inSyncCount.value} of ${counted(all, 'node')} in sync`
  const [failed, late, resumed] = [failedNodes.value, laggingNodes.value, resumedNodes.value]
  const lost = failedNames()
  const withProblem = (tone: string, text: string) => (
    <>
      {count}. <br />
      <span class={tone}>{text}.</span>
    </>
  )
  if (failed[0])
    return (
      <ViewHeading
        title="Cluster"
        headline={withProblem(
          'fail',
          `${listed(lost)} ${lost[1] ? 'have' : 'has'} failed`.replace(/^zone /, 'Zone '),
        )}
      >
        {failed[1] || failed[0].zone ? nodeName(failed[0].name) : 'It'}{' '}
        {failed[0].role === 'data_plane' ? 'lost its link' : 'stopped responding'} at{' '}
        <Time at={failed[0].since} />, <b>{ago(failed[0].since)}</b>. Writes do not wait for it. If clients
        can still reach it, it may serve outdated routes.
      </ViewHeading>
    )
  if (late[0])
    return (
      <ViewHeading
        title="Cluster"
        headline={withProblem('warn', `${namesOf(late)} ${late[1] ? 'are' : 'is'} lagging`)}
      >
        {nodeName(late[0].name)}{' '}
        {late[0].answers ? `is missing ${counted(late[0].lag ?? 0, 'change')}` : 'is not responding'}. Writes
        wait up to <code>cluster.ack_timeout</code> for it, then report it as lagging.
      </ViewHeading>
    )
  if (resumed[0])
    return (
      <ViewHeading
        title="Cluster"
        headline={withProblem(
          'warn',
          resumed[1]
            ? `${resumed.length} nodes are running from their local copies`
            : `${namesOf(resumed)} is running from its local copy`,
        )}
      >
        {resumed[1] ? 'They are' : 'It is'} at change <b>{cluster.value?.head}</b> and will register when
        Postgres is available.
      </ViewHeading>
    )
  const summary = clusterProblems && summarizeProblems(clusterProblems)
  return (
    <ViewHeading title="Cluster" headline={summary ? withProblem(toneOf(clusterProblems), summary) : count}>
      {all === 1 ? 'The node is' : 'All nodes are'} at change <b>{cluster.value?.head}</b>.{' '}
      {describeRoles(nodes.value)}
    </ViewHeading>
  )
}

/** Returns an empty string for a cluster without roles. */
function describeRoles(all: readonly MemberDetails[]): string {
  const counts = ['control_plane', 'data_plane'].flatMap((role) => {
    const { length } = all.filter((node) => node.role === role)
    return length > 0 ? counted(length, role.replace('_', ' ')) : []
  })
  return counts.length > 0 ? `The cluster has ${listed(counts)}.` : ''
}

function RecoverySteps({ node, lag }: { readonly node: MemberDetails; readonly lag: number | null }) {
  const { name, role, zone = '' } = node
  const host = hostOf(node)
  const isLocal = host.startsWith('127.')
  const single = isLocal ? 'it' : host
  const remove = async () => {
    await request('DELETE', `/cluster/nodes/${encodeURIComponent(name)}`)
    reloadViews()
  }
  return (
    <ol class="todo" aria-label="What to do">
      <li>
        <b>1. Stop sending it traffic</b>
        <p>
          If it is still running, it may report ready and accept keys that you have revoked. Take{' '}
          {failedZones(nodes.value).has(zone) ? `all nodes in ${zone}` : single} out of the load balancer.
        </p>
      </li>
      <li>
        <b>2. Bring it back</b>
        <p>
          If it is running,{' '}
          {role === 'data_plane' ? (
            <>
              run <code>troop status</code> on it to see why its link is down
            </>
          ) : (
            'check its network'
          )}
          . Otherwise, restart it as usual, for example with systemd or as a container
          {isLocal && (
            <>
              , or press <kbd>r</kbd> in <code>npm start</code>
            </>
          )}
          . It will fetch {lag ? counted(lag, 'missed change') : 'any missed changes'} automatically.
        </p>
      </li>
      <ForWriters>
        <li>
          <b>3. Or remove it</b>
          <p>It will no longer count as a cluster member.</p>
          <ConfirmButton
            label={`Remove ${nodeName(name)}`}
            verb="Remove"
            startsConfirming={currentLocation.value.query.remove === name}
            act={remove}
          >
            <b class="fail">Remove {nodeName(name)}?</b> It will rejoin if it comes back.
          </ConfirmButton>
        </li>
      </ForWriters>
    </ol>
  )
}

/** If all nodes of a zone have failed, the zone is listed instead of its nodes. */
function failedNames(): string[] {
  const zones = failedZones(nodes.value)
  const single = failedNodes.value.filter(({ zone = '' }) => !zones.has(zone))
  return [...[...zones.keys()].map((zone) => `zone ${zone}`), ...single.map(({ name }) => nodeName(name))]
}

function namesOf(members: readonly MemberDetails[]): string {
  return listed(members.map(({ name }) => nodeName(name)))
}
