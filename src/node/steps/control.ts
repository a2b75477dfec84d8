// Opens the port on which commands such as `troop status` and `troop reload` reach the node.
import assert from 'node:assert/strict'
import { z } from 'zod'
import { waitAtMost, withTimeout } from '../../base/clock.ts'
import { formatAddress } from '../../base/net/address.ts'
import { KeyConfigured, NeedsPostgres } from '../../cluster/errors.ts'
import { explain } from '../../features/explain/explain.ts'
import type { HistoryReach } from '../../features/upkeep/history-reach.ts'
import { compareAccess } from '../../features/users/access-comparison.ts'
import { findUnable, nodeLoad, type UnableNode } from '../../reports/node-reports.ts'
import { problemsMax } from '../../reports/row-problem.ts'
import { agentStatus } from '../agent/agent-state.ts'
import type { ControlMethods, NodeStatus, Stopping } from '../control/control.ts'
import { createControlServer } from '../control/server.ts'
import { NodeWaits } from '../host/errors.ts'
import { flagVariables } from '../host/flag-variables.ts'
import type { WithWorkers } from './workers.ts'

export interface Controlled extends WithWorkers {
  readonly historyReach: HistoryReach
}

/** The status waits this long for Postgres. Of a slower trial login, it has the result of the last one. */
const postgresLimitMs = 1000

/** Does nothing if the port is open already. */
export async function openControl(node: Controlled): Promise<void> {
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

function methodsOf(node: Controlled): ControlMethods {
  const { agent, workers, later } = node
  /** A data plane would show a cluster of one. */
  const wholeCluster = () => {
    if (node.datastore.uplink) throw new NeedsPostgres()
    return agent.cluster
  }
  return {
    status: async (params) => {
      const compares = params?.comparesAccess && node.life.state === 'serving'
      const [accessDifferences, sameAddress, unableNodes] = await Promise.all([
        compares && compareAccess(agent.cluster, node.services.random),
        compares && findSameAddress(node),
        compares && findOthersUnable(node),
        params?.triesLogin && checkLogin(node),
      ])
      return {
        ...(await statusOf(node)),
        ...(accessDifferences && { accessDifferences }),
        ...(sameAddress && sameAddress.length > 0 && { sameAddress }),
        ...(unableNodes && unableNodes.length > 0 && { unableNodes }),
      }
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
    reachability: () => wholeCluster().reachability(),
    explain: (question) => explain(question, agent.store, workers, node.trafficNodes),
    verify: async (limitMs) => Object.fromEntries(await wholeCluster().verify(limitMs)),
    forceLeave: (name, prune) => agent.cluster.forceLeave(name, prune),
    removeFailed: (prune) => wholeCluster().removeFailed(prune),
    rotateKey: async () => {
      const cluster = wholeCluster()
      if (node.setup.config['cluster.encrypt'].length > 0) throw new KeyConfigured()
      await later.expected?.requireWritable()
      return cluster.rotateKey()
    },
  }
}

async function statusOf(node: Controlled): Promise<NodeStatus> {
  const { life, later } = node
  const history = await node.historyReach.read()
  const waitsFor = later.waitingRoom?.reason
  const activeKey = node.datastore.keyring.active?.id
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
    ...(history && { history }),
    problems: later.problems?.problems.slice(0, problemsMax) ?? [],
    ...(activeKey && { activeKey }),
    ...flagVariables(node.options.env ?? process.env),
  }
}

function linkOf({ datastore: { uplink } }: Controlled): Pick<NodeStatus, 'link'> {
  if (!uplink) return {}
  const { carrier = '', failure } = uplink
  if (!failure) return { link: { carrier } }
  const { message, hint } = failure
  return { link: { failure: { message, ...(hint && { hint }) } } }
}

async function findSameAddress({ agent, services }: Controlled): Promise<string[]> {
  if (agent.isAway()) return []
  const names = agent.cluster.nodesAtOwnAddress()
  return withTimeout(services.clock, postgresLimitMs, names, () => new Error()).catch(() => [])
}

async function findOthersUnable({ agent: { cluster } }: Controlled): Promise<UnableNode[]> {
  const replies = await cluster.ask('report', undefined, {
    isReport: true,
    only: ({ name }) => name !== cluster.name,
  })
  const report = z.object({ value: z.object({ load: nodeLoad }) })
  return findUnable([...replies].map(([name, reply]) => ({ name, ...report.safeParse(reply).data?.value })))
}

/** An idle node logs in rarely, and a person who has just changed the password wants to know now. */
async function checkLogin({ life, agent, datastore: { database }, services }: Controlled): Promise<void> {
  if (!database || life.state !== 'serving' || agent.isAway()) return
  await waitAtMost(services.clock, postgresLimitMs, database.logins.check())
}

async function stopOnCommand({ life, agent }: Controlled, how: 'stop' | 'quit'): Promise<Stopping> {
  life.stop(how)
  if (life.state === 'starting') return { pauses: false }
  const { remainingMs: delayMs } = life.drainDelay
  if (delayMs > 0) return { pauses: await agent.cluster.wouldPause(), delayMs }
  return { pauses: (await agent.cluster.depart()) === 'paused' }
}
