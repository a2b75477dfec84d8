// Collects the status of a node, for `troop status` and for the metric that counts its problems.
import { waitAtMost, withTimeout } from '../../base/clock.ts'
import { agentStatus } from '../agent/agent-state.ts'
import type { NodeStatus } from '../control/control.ts'
import { flagVariables } from '../host/flag-variables.ts'
import type { FeatureNode } from './feature.ts'

/** The status waits this long for Postgres. Of a slower trial login, it has the result of the last one. */
const postgresLimitMs = 1000

/** Asks no other node. The list of problems is not cut to `problemsMax`. */
export async function readStatus(node: FeatureNode, triesLogin = false): Promise<NodeStatus> {
  const [, ...ofFeatures] = await Promise.all([
    triesLogin && checkLogin(node),
    ...node.features.parts.map((part) => part.status?.()),
  ])
  return Object.assign(statusOf(node), ...ofFeatures)
}

/** Returns the members of the status that come from asking the other nodes. */
export async function compareNodes(node: FeatureNode): Promise<Partial<NodeStatus>> {
  if (node.life.state !== 'serving') return {}
  const [sameAddress, ...ofFeatures] = await Promise.all([
    findSameAddress(node),
    ...node.features.parts.map((part) => part.compare?.()),
  ])
  return Object.assign({}, ...ofFeatures, sameAddress.length > 0 && { sameAddress })
}

function statusOf(node: FeatureNode): NodeStatus {
  const { life, later, agent } = node
  const sponsored = agent.cluster.sponsorships.unregistered.map(({ name }) => name)
  const waitsFor = later.waitingRoom?.reason
  return {
    pid: process.pid,
    version: node.version,
    uptimeMs: Math.round(node.services.clock.monotonic() - life.startedAtMs),
    ready: life.state === 'serving',
    foreground: node.options.foreground,
    workers: node.workers.state,
    listeners: node.listeners.bound,
    datastore: node.datastore.description,
    ...agentStatus(agent),
    ...linkOf(node),
    ...(agent.cluster.registration.isSponsored && { sponsor: agent.sponsoredStart?.sponsorName ?? null }),
    ...(sponsored.length > 0 && { sponsored }),
    ...(waitsFor !== undefined && { waitsFor }),
    problems: node.features.named('problems').all(),
    ...flagVariables(node.options.env ?? process.env),
  }
}

function linkOf({ datastore: { uplink } }: FeatureNode): Pick<NodeStatus, 'link'> {
  if (!uplink) return {}
  const { carrier = '', failure } = uplink
  if (!failure) return { link: { carrier } }
  const { message, hint } = failure
  return { link: { failure: { message, ...(hint && { hint }) } } }
}

async function findSameAddress({ agent, services }: FeatureNode): Promise<string[]> {
  if (agent.isUnreachable()) return []
  const names = agent.cluster.roster.readSharing(agent.cluster.registration.address)
  return withTimeout(services.clock, postgresLimitMs, names, () => new Error()).catch(() => [])
}

/** Tries a Postgres login, since an idle node would take minutes to notice a changed password. */
export async function checkLogin({
  life,
  agent,
  datastore: { database },
  services,
}: FeatureNode): Promise<void> {
  if (!database || life.state !== 'serving' || agent.isUnreachable()) return
  await waitAtMost(services.clock, postgresLimitMs, database.logins.check())
}
