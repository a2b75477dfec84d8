// Creates the features before the node joins: other nodes can ask them as soon as the agent listens, and
// commands can ask a node that waits for Postgres.

import { WaitingRoom } from '../listeners/waiting-room.ts'
import { openControl } from './control.ts'
import type { FeatureList, FeatureNode } from './feature.ts'
import { NodeFeatures } from './feature.ts'
import type { WithWorkers } from './workers.ts'

export function createFeatures(launched: WithWorkers, list: FeatureList): FeatureNode {
  const { options, setup, services, life, later, agent, workers } = launched
  const waitingRoom = new WaitingRoom({
    ...options,
    pair: setup.adminPair,
    awaited: launched.datastore.database ? 'Postgres' : 'a control plane',
    workers: () => workers.state,
    onOpen: () => openControl(node),
    services,
  })
  later.waitingRoom = life.resources.use('waiting room', waitingRoom)
  const node: FeatureNode = { ...launched, waitingRoom, features: new NodeFeatures(list, () => node) }
  later.features = node.features
  for (const { answers = {} } of node.features.parts) agent.cluster.addQueryHandlers(answers)
  return node
}
