// Creates the features before the node joins the cluster: other nodes can query them as soon as the agent
// listens, and commands can query a node that is waiting for Postgres.

import { StartupWait } from '../listeners/startup-wait.ts'
import { openControl } from './control.ts'
import type { FeatureList, FeatureNode } from './feature.ts'
import { NodeFeatures } from './feature.ts'
import type { WithWorkers } from './workers.ts'

export function createFeatures(launched: WithWorkers, list: FeatureList): FeatureNode {
  const { options, setup, services, lifecycle, laterParts, agent, workers } = launched
  const startupWait = new StartupWait({
    ...options,
    pair: setup.adminPair,
    awaited: launched.datastore.database ? 'Postgres' : 'a control plane',
    workers: () => workers.state,
    onOpen: () => openControl(node),
    services,
  })
  laterParts.startupWait = lifecycle.resources.use('waiting room', startupWait)
  const node: FeatureNode = { ...launched, startupWait, features: new NodeFeatures(list, () => node) }
  laterParts.features = node.features
  for (const { answers = {} } of node.features.parts) agent.cluster.addQueryHandlers(answers)
  return node
}
