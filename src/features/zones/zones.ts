// The metrics and problems of zones, and the zones of the other nodes. `ZonedGroup` chooses the targets.

import { defineFeature, type FeatureNode } from '../../node/steps/feature.ts'
import { zoneProblems } from './zone-problems.ts'

export const zones = defineFeature(createZones, [
  {
    group: 'Requests',
    name: 'troop_cross_zone_requests_total',
    type: 'counter',
    help: "Requests and connections to a target outside the node's [zone](proxying.md#zones), for upstreams that prefer it. A retry counts again.",
    labels: ['upstream'],
    read: async ({ monitor }) =>
      [...monitor.upstreams].map(({ name, crossings }) => ({ labels: { upstream: name }, value: crossings })),
  },
  {
    group: 'Cluster',
    name: 'troop_zone_info',
    type: 'gauge',
    help: 'Always 1, on a node that has a zone.',
    labels: ['zone'],
    read: async ({ zone }) => (zone ? [{ labels: { zone }, value: 1 }] : []),
  },
])

function createZones({ agent: { cluster }, zones: { own }, upstreams, life, setup }: FeatureNode) {
  const askForZone = (node: string) => void cluster.query.reports({ only: ({ name }) => name === node })
  return {
    zone: own,
    monitor: upstreams,
    problems: () =>
      own ? [...upstreams.upstreams].flatMap(({ state }) => zoneProblems(state, setup.config.zones)) : [],
    /** A failed node cannot tell its zone, so each node is asked as soon as it can answer. */
    start() {
      if (!own && !setup.config.zones) return
      const peers = cluster.watchPeers(askForZone)
      const members = cluster.watchMembers(({ name }) => askForZone(name))
      life.resources.use('zones of peers', { stop: peers.end })
      life.resources.use('zones of members', { stop: members.end })
      void cluster.query.reports()
    },
  }
}
