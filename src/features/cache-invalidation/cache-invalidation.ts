// With `invalidation: cluster`, a write request through this node invalidates the proxy-cache responses of
// all nodes.
import { withTimeout } from '../../base/clock.ts'
import { defineFeature, type FeatureMetric, type FeatureNode } from '../../node/steps/feature.ts'
import { ClusterInvalidator } from './cluster-invalidator.ts'

export const cacheInvalidation = defineFeature(createInvalidation, [
  counter(
    'sent',
    'total',
    'Writes through this node that have invalidated a URL of proxy-cache on all nodes.',
  ),
  counter(
    'incomplete',
    'incomplete_total',
    'Such writes, or relayed batches of them, that a registered node did not confirm because it was slow or unreachable.',
  ),
  counter(
    'gaps',
    'gaps_total',
    'Times that this node has missed such invalidations, and has purged the responses.',
  ),
])

function createInvalidation({ agent: { cluster }, workers, datastore, services, lifecycle }: FeatureNode) {
  const { clock, random } = services
  const { links, uplink, sendInvalidations } = datastore
  const invalidator = new ClusterInvalidator({
    cache: workers.responseCache,
    id: random.uuid(),
    lacksNode: () =>
      !uplink && cluster.nodeNames().some((name) => name !== cluster.name && !cluster.peer(name)),
    clock,
  })
  workers.invalidate = (hashes) => invalidator.publish(hashes)
  cluster.watchPeers((name) => invalidator.setPeer(name, cluster.peer(name)))
  links?.watch((link, isOpen) => invalidator.setDataPlane(link, isOpen))
  // Another control plane's stream cannot replay missed invalidations, so purge the response cache.
  if (uplink) uplink.onControlPlaneChanged = () => workers.responseCache.advanceEpoch()
  if (sendInvalidations)
    invalidator.setControlPlane((batch, limitMs) =>
      withTimeout(clock, limitMs, sendInvalidations(batch), () => new Error('no response')),
    )
  return {
    invalidator,
    answers: invalidator.answers,
    start: () => lifecycle.resources.use('cache invalidation', invalidator),
  }
}

function counter(
  count: keyof ClusterInvalidator['counts'],
  suffix: string,
  help: string,
): FeatureMetric<{ readonly invalidator: ClusterInvalidator }> {
  return {
    group: 'Plugins',
    name: `troop_cache_invalidations_${suffix}`,
    type: 'counter',
    help,
    labels: [],
    read: async ({ invalidator }) => [{ labels: {}, value: invalidator.counts[count] }],
  }
}
