// Opens the port on which commands such as `troop status` and `troop reload` reach the node.
import assert from 'node:assert/strict'
import { waitAtMost, withTimeout } from '../../base/clock.ts'
import { formatAddress } from '../../base/net/address.ts'
import { KeyConfigured, NeedsPostgres } from '../../cluster/errors.ts'
import { problemsMax } from '../../reports/row-problem.ts'
import { agentStatus } from '../agent/agent-state.ts'
import type { ControlMethods, NodeStatus, Stopping } from '../control/control.ts'
import { createControlServer } from '../control/server.ts'
import { NodeWaits } from '../host/errors.ts'
import { flagVariables } from '../host/flag-variables.ts'
import type { FeatureNode } from './feature.ts'

/** The status waits this long for Postgres. Of a slower trial login, it has the result of the last one. */
const postgresLimitMs = 1000

/** Does nothing if the port is open already. */
export async function openControl(node: FeatureNode): Promise<void> {
  const { life, later, listeners, nodeFiles, controlToken: token } = node
  const { clock, logger } = node.services
  if (listeners.bound.cluster_listen_rpc) return
  const server = await createControlServer({
    listen: node.setup.config.cluster_listen_rpc,
    token,
    methods: methodsOf(node),
    requireStarted: () => {
      if (life.state === 'starting') throw new NodeWaits(later.waitingRoom?.reason ?? 'it starts')
    },
    logger: logger.scope('control'),
    clock,
  })
  life.resources.use('control', server)
  listeners.add('cluster_listen_rpc', server.address)
  life.resources.defer('control file', () => nodeFiles.withdraw())
  const access = { address: formatAddress(server.address), token }
  await nodeFiles.publish(access, { clock, logger: logger.scope('node') })
}

function methodsOf(node: FeatureNode): ControlMethods {
  const { agent, features, later } = node
  /** A data plane would show a cluster of one. */
  const wholeCluster = () => {
    if (node.datastore.uplink) throw new NeedsPostgres()
    return agent.cluster
  }
  return {
    status: async (params) => {
      const asksOthers = params?.comparesAccess === true && node.life.state === 'serving'
      const [ofFeatures, sameAddress] = await Promise.all([
        Promise.all(features.parts.map((part) => part.status?.(asksOthers))),
        asksOthers ? findSameAddress(node) : [],
        params?.triesLogin && checkLogin(node),
      ])
      return Object.assign(statusOf(node), ...ofFeatures, sameAddress.length > 0 && { sameAddress })
    },
    reload: async () => {
      assert(later.reloader, 'a node that starts takes no reload')
      return { ...(await later.reloader.reload()), path: node.options.configPath ?? null }
    },
    stop: () => stopOnCommand(node, 'stop'),
    quit: () => stopOnCommand(node, 'quit'),
    wouldPause: () => agent.cluster.wouldPause(),
    positions: () => wholeCluster().positions(),
    ownPosition: () => agent.cluster.positions({ isReport: true }),
    reachability: () => wholeCluster().query.reachability(),
    explain: (question) => features.named('explain').explain(question),
    verify: async ({ limitMs }) => Object.fromEntries(await wholeCluster().query.verify(limitMs)),
    forceLeave: ({ name, prune }) => agent.cluster.forceLeave(name, prune),
    removeFailed: ({ prune }) => wholeCluster().removeFailed(prune),
    rotateKey: async () => {
      const cluster = wholeCluster()
      if (node.setup.config['cluster.encrypt'].length > 0) throw new KeyConfigured()
      await features.named('problems').expected.requireWritable()
      return cluster.rotateKey()
    },
  }
}

function statusOf(node: FeatureNode): NodeStatus {
  const { life, later } = node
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
    ...agentStatus(node.agent),
    ...linkOf(node),
    ...(waitsFor !== undefined && { waitsFor }),
    problems: node.features.named('problems').all().slice(0, problemsMax),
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
  if (agent.isAway()) return []
  const names = agent.cluster.roster.readSharing(agent.cluster.address)
  return withTimeout(services.clock, postgresLimitMs, names, () => new Error()).catch(() => [])
}

/** An idle node logs in rarely, and a person who has just changed the password wants to know now. */
async function checkLogin({ life, agent, datastore: { database }, services }: FeatureNode): Promise<void> {
  if (!database || life.state !== 'serving' || agent.isAway()) return
  await waitAtMost(services.clock, postgresLimitMs, database.logins.check())
}

async function stopOnCommand({ life, agent }: FeatureNode, how: 'stop' | 'quit'): Promise<Stopping> {
  life.stop(how)
  if (life.state === 'starting') return { pauses: false }
  const { remainingMs: delayMs } = life.drainDelay
  if (delayMs > 0) return { pauses: await agent.cluster.wouldPause(), delayMs }
  return { pauses: (await agent.cluster.depart()) === 'paused' }
}
