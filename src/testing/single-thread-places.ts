// Places for a gateway that has one thread and no cluster.
import type { PlaceCluster } from '../node/places/cluster-link.ts'
import type { NodePlaces } from '../node/places/node-places.ts'
import { PlaceClient } from '../node/places/place-client.ts'
import type { Places } from '../plugin-api/shipped.ts'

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
