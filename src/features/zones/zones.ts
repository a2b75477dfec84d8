// The metrics and problems of zones, and the zones of the other nodes. `ZonedGroup` chooses the targets.

import type { ClusterZones } from '../../base/net/zones.ts'
import {
  findMisspeltTags,
  findUndersizedZone,
  findUnknownZones,
  type Mistake,
} from '../../model/warnings/zone-preference.ts'
import { defineFeature, type FeatureNode } from '../../node/steps/feature.ts'
import type { UpstreamState } from '../../proxy/balancing/upstream-state.ts'
import type { RowProblem } from '../../reports/row-problem.ts'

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

function createZones({ agent: { cluster }, zones: { own }, upstreams, lifecycle, setup }: FeatureNode) {
  const queryZone = (node: string) => void cluster.query.reports({ only: ({ name }) => name === node })
  return {
    zone: own,
    monitor: upstreams,
    problems() {
      const known = { ranges: setup.config.zones, ofNodes: cluster.query.servingZones() }
      return own
        ? [...upstreams.upstreams].flatMap(({ state, row }) => [
            ...problemsOf(row, findMisspeltTags(row)),
            ...zoneProblems(state, known),
          ])
        : []
    },
    /** A failed node cannot report its zone, so each node is queried as soon as it is reachable. */
    start() {
      if (!own && !setup.config.zones) return
      const peers = cluster.watchPeers(queryZone)
      const members = cluster.watchMembers(({ name }) => queryZone(name))
      lifecycle.resources.use('zones of peers', { stop: peers.end })
      lifecycle.resources.use('zones of members', { stop: members.end })
      void cluster.query.reports()
    },
  }
}

export function zoneProblems(upstream: UpstreamState, known: ClusterZones): RowProblem[] {
  const { preference, isResolving, addresses } = upstream
  if (!preference || isResolving) return []
  const primaries = addresses.filter(({ tier }) => !tier)
  return problemsOf(upstream, [
    ...findUnknownZones(addresses, known),
    ...findUndersizedZone(primaries, preference.zone),
  ])
}

function problemsOf({ id, name }: Pick<UpstreamState, 'id' | 'name'>, mistakes: Mistake[]): RowProblem[] {
  return mistakes
    .map(({ message, hint }) => `${message}; ${hint}`)
    .map((reason) => ({ entity: 'upstreams', id, name, field: 'tags', closes: false, reason }))
}
