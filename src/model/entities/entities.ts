import type { Entity } from '../schema.ts'
import { caCertificates } from './ca-certificates.ts'
import { certificates } from './certificates.ts'
import { consumerGroups, memberships } from './consumer-groups.ts'
import { consumers } from './consumers.ts'
import { keySets } from './key-sets.ts'
import { keys } from './keys.ts'
import { type PluginType, pluginsOf } from './plugins.ts'
import { routes } from './routes.ts'
import { services } from './services.ts'
import { snis } from './snis.ts'
import { targets } from './targets.ts'
import { upstreams } from './upstreams.ts'
import { vaults } from './vaults.ts'

/** The model's core entities by name, with referenced entities first. Plugins declare the others. */
export function entitiesWith(plugins: readonly PluginType[]) {
  return {
    vaults,
    ca_certificates: caCertificates,
    certificates,
    snis,
    key_sets: keySets,
    keys,
    upstreams,
    targets,
    services,
    routes,
    consumers,
    consumer_groups: consumerGroups,
    consumer_group_consumers: memberships,
    plugins: pluginsOf(plugins),
  } satisfies Readonly<Record<string, Entity>>
}
