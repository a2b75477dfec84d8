// Places for a gateway that has one thread and no cluster.
import type { PlaceCluster } from '../limits/concurrency/cluster-link.ts'
import type { NodePlaces } from '../limits/concurrency/node-places.ts'
import { PlaceClient } from '../limits/concurrency/place-client.ts'
import type { Places } from '../plugins/api/shipped.ts'

const noWatch = () => ({ end: () => undefined })

export const loneNode: PlaceCluster = {
  name: 'self',
  members: () => [],
  peer: () => undefined,
  watchMembers: noWatch,
  watchPeers: noWatch,
}

export function singleThreadPlaces(node: NodePlaces): Places {
  const agent = node.connect((replies) => client.receive(replies))
  const client: PlaceClient = new PlaceClient(agent.order)
  return client
}
