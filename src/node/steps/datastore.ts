// Loads the plugins, and opens the datastore for the node's role: Postgres (database.ts), or a link
// to a control plane (uplink.ts). The later steps work with either.
import { describeError } from '../../base/errors.ts'
import type { Config } from '../../settings/config.ts'
import type { SystemServices } from '../host/datastore.ts'
import type { LinkCertificates } from '../host/link-certificates.ts'
import { isOptional, loadUsablePlugins, logServerWarnings, logSharedNames } from '../host/plugins.ts'
import { SecretWatcher } from '../host/secret-watcher.ts'
import { openDatabase } from './database.ts'
import type { NodeDatastore, WithPlugins } from './node-datastore.ts'
import { type NodeSetup, withPlugins } from './node-setup.ts'
import type { WithStatus } from './status.ts'

export interface WithDatastore extends WithPlugins {
  readonly datastore: NodeDatastore
}

export async function openDatastore(baseNode: WithStatus): Promise<WithDatastore> {
  const { options, services, lifecycle, laterParts } = baseNode
  const setup = await loadPlugins(baseNode)
  const { role } = setup.config
  const linkCertificates = role === 'traditional' ? undefined : await readLinkCertificates(setup, services)
  const node = { ...baseNode, setup, linkCertificates }
  const datastore = await (role === 'data_plane' ? (await import('./uplink.ts')).openUplink : openDatabase)(
    node,
  )
  options.report(`database...........${datastore.description}`)
  warnOtherCluster(datastore, services)
  // A removed secret must also stop working on a node that starts or drains, which can take minutes.
  const applySecrets = (config: Config) => {
    setup.config = config
    datastore.applySecrets(config)
    laterParts.cluster?.onKeysChanged()
    laterParts.admins?.reload()
  }
  const watcher = new SecretWatcher(() => setup.config, applySecrets, services)
  lifecycle.resources.use('secret files', watcher.loop).start()
  return { ...node, datastore }
}

async function loadPlugins({ options, setup, services }: WithStatus): Promise<NodeSetup> {
  const { config, proxy } = setup
  const loaded = await loadUsablePlugins(config, options.configPath, proxy.pluginVersions)
  for (const [entry, error] of loaded.failures) {
    if (isOptional(entry, config))
      services.logger
        .scope('node')
        .warn('the plugins of a server are missing', { reason: describeError(error) })
    else if (config.strict_start) throw error
  }
  logServerWarnings(services.logger.scope('node'), loaded.plugins, config)
  logSharedNames(services.logger.scope('node'), loaded.plugins, [])
  return withPlugins(setup, loaded)
}

async function readLinkCertificates(
  setup: NodeSetup,
  { clock, logger }: SystemServices,
): Promise<LinkCertificates> {
  const { LinkCertificates } = await import('../host/link-certificates.ts')
  return LinkCertificates.read({ config: () => setup.config, clock, logger: logger.scope('cluster') })
}

/** Leaves a note in an empty datastore of another cluster, which keeps its nodes from serving it. */
function warnOtherCluster({ gate, notes }: NodeDatastore, { logger }: SystemServices): void {
  let isWriting = false
  gate.onOtherCluster(() => {
    if (isWriting) return
    isWriting = true
    void notes
      .noteOtherCluster()
      // The table of notes may not exist yet. The next inspection tries again.
      .catch((error) => logger.debug('no note was left for the other cluster', { error }))
      .finally(() => {
        isWriting = false
      })
  })
}
