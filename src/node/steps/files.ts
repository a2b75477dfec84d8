// Applies the files that describe the gateway (`troop start --apply`), before the proxy takes its first
// request.
import assert from 'node:assert/strict'
import { PostgresRegistry } from '../../cluster/membership/postgres-registry.ts'
import type { Database } from '../../datastore/postgres/database.ts'
import { announcementOf, ClusterAbilities } from '../../features/abilities/cluster-abilities.ts'
import { ConfigurationProcesses } from '../../features/config-files/configuration-processes.ts'
import { FileApplier } from '../../features/config-files/file-applier.ts'
import { appliedNames } from '../../settings/config.ts'
import { pluginTypes } from '../host/plugins.ts'
import type { Joined } from './joining.ts'
import { retentionOf } from './node-setup.ts'

export interface WithFiles extends Joined {
  readonly abilities: ClusterAbilities
  readonly configurationProcesses: ConfigurationProcesses
}

export async function applyFiles(joined: Joined): Promise<WithFiles> {
  const { options, setup, life, later, agent, waitingRoom } = joined
  // The files may use a plugin that this node lacked in its last run.
  await agent.cluster.announcer.announce(announcementOf(setup))
  const abilities = new ClusterAbilities({
    cluster: agent.cluster,
    readProxying: () => new PostgresRegistry(databaseOf(joined)).readProxying(),
    plugins: () => setup.plugins,
  })
  const configurationProcesses = life.resources.use(
    'configuration processes',
    createProcesses(joined, abilities),
  )
  const node = { ...joined, abilities, configurationProcesses }
  const names = appliedNames(setup.config)
  if (names.length === 0) return node
  later.files = life.resources.use('files', createApplier(node))
  // A node that has started from its copy applies them when Postgres returns.
  if (agent.copyState.resumedMs !== undefined) return node
  options.report(`Applying ${names.join(' and ')}`)
  const wait = (error: unknown) => waitingRoom.wait({ error, obstacle: undefined, isCatchingUp: false })
  for (const omission of await later.files.start(wait)) options.report(omission)
  waitingRoom.endWait()
  return node
}

function databaseOf({ datastore }: Joined): Database {
  return datastore.database ?? assert.fail('a data plane changes no configuration')
}

function createProcesses(node: Joined, abilities: ClusterAbilities): ConfigurationProcesses {
  const { setup } = node
  const currentSetup = () => ({
    database: databaseOf(node).options,
    customPlugins: setup.proxy.config.custom_plugins,
    pluginDir: setup.proxy.pluginDir,
    pluginVersions: setup.proxy.pluginVersions,
    streamListeners: setup.config.stream_listen ?? [],
    workingDir: setup.config.working_dir,
    retention: retentionOf(setup.config),
    apiTimeouts: {
      connect_timeout: setup.config['proxy.connect_timeout'],
      write_timeout: setup.config['proxy.send_timeout'],
      read_timeout: setup.config['proxy.read_timeout'],
    },
  })
  return new ConfigurationProcesses(currentSetup, abilities)
}

function createApplier({
  setup,
  agent,
  services,
  abilities,
  configurationProcesses,
}: WithFiles): FileApplier {
  const { apply: names, apply_text: text, apply_env: env, apply_skip_unknown: skip_unknown } = setup.config
  return new FileApplier({
    names,
    text,
    reading: { env, skip_unknown },
    plugins: () => pluginTypes(setup.plugins),
    streamListeners: setup.config.stream_listen ?? [],
    store: agent.store,
    abilities,
    runApart: configurationProcesses.run,
    publish: (written) => agent.publish(written, setup.config['cluster.ack_timeout']),
    log: agent.events,
    node: agent.cluster.name,
    services,
  })
}
