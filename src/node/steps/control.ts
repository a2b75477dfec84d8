// Opens the port on which commands such as `troop status` and `troop reload` reach the node.
import assert from 'node:assert/strict'
import { formatAddress } from '../../base/net/address.ts'
import { KeyConfigured, NeedsPostgres } from '../../cluster/errors.ts'
import { problemsMax } from '../../reports/row-problem.ts'
import type { ControlMethods, Stopping } from '../control/control.ts'
import { createControlServer } from '../control/server.ts'
import { NodeWaits } from '../host/errors.ts'
import type { FeatureNode } from './feature.ts'
import { readStatus } from './node-status.ts'

/** Does nothing if the port is open already. */
export async function openControl(node: FeatureNode): Promise<void> {
  const { lifecycle, laterParts, listeners, nodeFiles, controlToken: token } = node
  const { clock, logger } = node.services
  if (listeners.bound.cluster_listen_rpc) return
  const server = await createControlServer({
    listen: node.setup.config.cluster_listen_rpc,
    token,
    methods: methodsOf(node),
    requireStarted: () => {
      if (lifecycle.state === 'starting')
        throw new NodeWaits(laterParts.startupWait?.reason ?? 'it is starting')
    },
    logger: logger.scope('control'),
    clock,
  })
  lifecycle.resources.use('control', server)
  listeners.add('cluster_listen_rpc', server.address)
  lifecycle.resources.defer('control file', () => nodeFiles.withdraw())
  const access = { address: formatAddress(server.address), token }
  await nodeFiles.publish(access, { clock, logger: logger.scope('node') })
}

function methodsOf(node: FeatureNode): ControlMethods {
  const { agent, features, laterParts } = node
  /** Returns the cluster, or throws on a data plane, which would show a cluster of one node. */
  const requireFullCluster = () => {
    if (node.datastore.uplink) throw new NeedsPostgres()
    return agent.cluster
  }
  return {
    status: async (params) => {
      const [compared, rejectionJumps, status] = await Promise.all([
        params?.comparesAccess ? features.named('problems').compareNodes() : {},
        params?.comparesAccess && features.named('activity').rejectionJumps(),
        readStatus(node, params?.triesLogin),
      ])
      const problems = status.problems?.slice(0, problemsMax) ?? []
      return { ...status, ...compared, ...(rejectionJumps && { rejectionJumps }), problems }
    },
    reload: async () => {
      assert(laterParts.reloader, 'a node that starts takes no reload')
      return { ...(await laterParts.reloader.reload()), path: node.options.configPath ?? null }
    },
    drain: async () => {
      node.lifecycle.isDraining = true
      node.services.logger.scope('node').info('reporting not ready until the next restart')
      return null
    },
    stop: () => stopOnCommand(node, 'stop'),
    quit: () => stopOnCommand(node, 'quit'),
    wouldPause: () => agent.cluster.registration.wouldPause(),
    positions: () => requireFullCluster().positions(),
    ownPosition: () => agent.cluster.positions({ isReport: true }),
    reachability: () => requireFullCluster().query.reachability(),
    explain: (request) => features.named('explain').explain(request),
    verify: async (request) => Object.fromEntries(await requireFullCluster().query.verify(request)),
    compareCopies: (request) => {
      requireFullCluster()
      return agent.copyVerifier.step(request)
    },
    forceLeave: ({ name, prune }) => agent.cluster.forceLeave(name, prune),
    removeFailed: ({ prune }) => requireFullCluster().removeFailed(prune),
    rotateKey: async () => {
      const cluster = requireFullCluster()
      if (node.setup.config['cluster.encrypt'].length > 0) throw new KeyConfigured()
      await features.named('problems').expected.requireWritable()
      return cluster.rotateKey()
    },
  }
}

async function stopOnCommand({ lifecycle, agent }: FeatureNode, how: 'stop' | 'quit'): Promise<Stopping> {
  lifecycle.stop(how)
  if (lifecycle.state === 'starting') return { pauses: false }
  const { remainingMs: delayMs } = lifecycle.drainDelay
  if (delayMs > 0) return { pauses: await agent.cluster.registration.wouldPause(), delayMs }
  return { pauses: (await agent.cluster.registration.depart()) === 'paused' }
}
