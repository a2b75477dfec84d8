// The list of data planes that a control plane reports in Kong's routes and metrics.

import { kongVersion } from '../../base/os/version.ts'
import type { FeatureMetric, FeatureNode } from '../../node/steps/feature.ts'
import { defineFeature } from '../../node/steps/feature.ts'
import { DataPlaneList } from './data-plane-list.ts'
import type { ListedDataPlane } from './routes.ts'
import { clusteringRoutes } from './routes.ts'

export const dataPlanes = defineFeature(createDataPlanes, [
  dataPlaneGauge(
    'kong_data_plane_last_seen',
    'On control planes: the last heartbeat of each data plane, in seconds since 1970.',
    {},
    ({ seenAt }) => seenAt,
  ),
  dataPlaneGauge(
    'kong_data_plane_config_hash',
    'On control planes: the `config_hash` of each data plane at its last heartbeat, as a number.',
    {},
    ({ configHash }) => Number.parseInt(configHash, 16),
  ),
  dataPlaneGauge(
    'kong_data_plane_version_compatible',
    'On control planes: always 1, since a data plane of an incompatible version cannot register.',
    { kong_version: kongVersion },
    () => 1,
  ),
])

function createDataPlanes({ datastore: { database, links }, agent, services: { clock } }: FeatureNode) {
  const isUnreachable = () => agent.isUnreachable()
  const list =
    database && links && new DataPlaneList({ database, cluster: agent.cluster, isUnreachable, clock })
  return { list, routes: () => clusteringRoutes(list) }
}

function dataPlaneGauge(
  name: string,
  help: string,
  extraLabels: Readonly<Record<string, string>>,
  read: (dataPlane: ListedDataPlane) => number,
): FeatureMetric<{ readonly list: DataPlaneList | undefined }> {
  return {
    group: 'Names of Kong',
    name,
    help,
    type: 'gauge',
    labels: ['node_id', 'hostname', 'ip', ...Object.keys(extraLabels)],
    read: async ({ list }) =>
      ((await list?.listForScrape()) ?? []).map((one) => ({
        labels: { node_id: one.id, hostname: one.hostname, ip: one.address, ...extraLabels },
        value: read(one),
      })),
  }
}
