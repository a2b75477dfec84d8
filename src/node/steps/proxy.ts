// Opens the ports of the proxy. From here on the node takes traffic.
import { nameListeners } from '../../base/net/listener.ts'
import { NodeActivity } from '../../features/activity/node-activity.ts'
import { problemsMax } from '../../reports/row-problem.ts'
import { listenerSettings } from '../../settings/listeners.ts'
import { takesTraffic } from '../../settings/roles.ts'
import { nodeIdOf } from '../host/node-id.ts'
import { pageUrl } from '../listeners/admin-apis.ts'
import type { WithProblems } from './problems.ts'

export interface WithProxy extends WithProblems {
  readonly activity: NodeActivity
}

export async function openProxy(node: WithProblems): Promise<WithProxy> {
  const { agent, workers, listeners } = node
  Buffer.from(node.nodeId).write(nodeIdOf(agent.cluster.name))
  Buffer.from(node.clusterId).write(agent.cluster.id ?? '')
  await node.targetMarks.adopt(agent.cluster, node.services.clock, node.datastore.readMarks)
  const activity = createActivity(node)
  node.later.activity = activity
  node.life.resources.use('activity', activity).start()
  await workers.open()
  for (const named of nameListeners(workers.listeners, listenerSettings.proxy)) listeners.add(...named)
  for (const named of nameListeners(workers.streamListeners, ['stream_listen', 'stream_listen_ssl']))
    listeners.add(...named)
  return { ...node, activity }
}

function createActivity({
  agent,
  workers,
  upstreams,
  problems,
  listeners,
  setup,
  services,
}: WithProblems): NodeActivity {
  const { cluster } = agent
  return new NodeActivity({
    workers,
    upstreams,
    takesTraffic: takesTraffic(setup.config),
    clock: services.clock,
    arrivals: () => cluster.arrivals.all,
    problems: () => problems.problems.slice(0, problemsMax),
    addresses: () => ({
      adminUrl: pageUrl(listeners.bound, cluster.address),
      proxyPort: workers.portFor('http') ?? 0,
    }),
  })
}
