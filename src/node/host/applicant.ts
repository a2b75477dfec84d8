// Describes a node that wants to start from its local copy (the applicant). The description is compared with
// the receipt, the record that the previous run left on disk, to decide whether the copy may be used.
import { createHash } from 'node:crypto'
import { hostname } from 'node:os'
import { formatAddress } from '../../base/net/address.ts'
import { packageVersion } from '../../base/os/version.ts'
import { locations, type Receipt, type StartingNode } from '../../catalog/local-copy/receipt.ts'
import type { MigrationModule } from '../../datastore/postgres/migrate.ts'
import { kong08Plugins } from '../../kong08/plugins/plugins.ts'
import type { Table } from '../../model/tables/define.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import { type Config, runsEmbedded } from '../../settings/config.ts'
import { migrationModules } from './datastore.ts'
import { findAdvertised, readOwnName } from './identity.ts'
import { entitiesOf } from './plugins.ts'

/** The embedded Postgres starts with the node, so a copy would serve no purpose. */
export function keepsCopy(config: Config): boolean {
  return !runsEmbedded(config) && config['cluster.start_without_postgres'] !== 'never'
}

/**
 * In mode `counted`, the node starts without Postgres only while writes still wait for its acknowledgement.
 */
export function modeOf(config: Config): StartingNode['mode'] {
  return config['cluster.start_without_postgres'] === 'always' ? 'always' : 'counted'
}

export async function applicantOf(config: Config): Promise<Omit<StartingNode, 'circumstances'>> {
  return {
    name: await readOwnName(config),
    address: config.role === 'data_plane' ? undefined : formatAddress(findAdvertised(config).address),
    mode: modeOf(config),
    rejectsStale: config['cluster.on_stale'] === 'refuse',
  }
}

/**
 * Returns the fingerprint that must match for a local copy to be reused. Each custom plugin has its own
 * entry, so that a node can start without one of them.
 * @param datastore  the datastore's description
 */
export function fingerprintOf(
  { role }: Config,
  datastore: string,
  plugins: readonly Plugin[],
): Receipt['circumstances'] {
  const custom = plugins
    .filter((plugin) => !kong08Plugins.includes(plugin))
    .filter(({ entities, migrations }) => entities.length + Object.keys(migrations).length > 0)
    .map((plugin) => [`the schema of the plugin ${plugin.name}`, schemaHash([plugin], plugin.entities)])
  return {
    'the version of Troop': packageVersion(),
    'the schema of Troop': schemaHash(migrationModules(kong08Plugins), entitiesOf(kong08Plugins)),
    [role === 'data_plane' ? locations.controlPlane : locations.postgres]: datastore,
    [locations.host]: hostname(),
    ...Object.fromEntries(custom),
  }
}

function schemaHash(modules: readonly MigrationModule[], entities: readonly Table[]): string {
  const schema = [
    modules.map(({ name, migrations }) => [name, Object.keys(migrations)]),
    entities.map(({ name, lookups }) => [name, lookups]),
  ]
  return createHash('sha256').update(JSON.stringify(schema)).digest('hex').slice(0, 16)
}
