// Applies the files that describe the gateway (`troop start --apply`), before the proxy takes its first
// request.
import assert from 'node:assert/strict'
import { appliedNames } from '../../settings/config.ts'
import { ConfigurationProcesses } from '../declarative/configuration-processes.ts'
import { FileApplier } from '../declarative/file-applier.ts'
import { pluginTypes } from '../host/plugins.ts'
import type { Joined } from './joining.ts'
import { retentionOf } from './node-setup.ts'

export interface WithFiles extends Joined {
  readonly configurationProcesses: ConfigurationProcesses
}

export async function applyFiles(joined: Joined): Promise<WithFiles> {
  const { options, setup, life, later, agent, waitingRoom } = joined
  const configurationProcesses = life.resources.use('configuration processes', createProcesses(joined))
  const node = { ...joined, configurationProcesses }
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

function createProcesses({ setup, datastore }: Joined): ConfigurationProcesses {
  return new ConfigurationProcesses(() => ({
    database: (datastore.database ?? assert.fail('a data plane changes no configuration')).options,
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
  }))
}

function createApplier({ setup, agent, services, configurationProcesses }: WithFiles): FileApplier {
  const { apply: names, apply_text: text, apply_env: env, apply_skip_unknown: skip_unknown } = setup.config
  return new FileApplier({
    names,
    text,
    reading: { env, skip_unknown },
    plugins: () => pluginTypes(setup.plugins),
    streamListeners: setup.config.stream_listen ?? [],
    store: agent.store,
    runApart: configurationProcesses.run,
    publish: (written) => agent.publish(written, setup.config['cluster.ack_timeout']),
    log: agent.events,
    node: agent.cluster.name,
    services,
  })
}
