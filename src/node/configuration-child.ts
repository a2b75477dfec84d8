// The thread of configuration-thread.ts. It has a connection of its own to the datastore.
import { type MessagePort, parentPort, workerData } from 'node:worker_threads'
import { GatewayConfiguration } from '../admin/configuration.ts'
import { type ConfigurationService, serviceOf } from '../admin/configuration-service.ts'
import { systemClock as clock } from '../base/clock.ts'
import { silentLogger } from '../base/logger.ts'
import { systemRandom as random } from '../base/random.ts'
import { Database } from '../database/database.ts'
import { GatewayModel } from '../gateway/gateway.ts'
import { convertApis } from '../kong08/conversion/conversion.ts'
import { copyTokens } from '../kong08/conversion/tokens.ts'
import { shippedPlugins } from '../kong08/plugins/plugins.ts'
import { loadPlugins } from '../plugins/plugins.ts'
import { PostgresStore } from '../store/postgres-store.ts'
import type { ConfigurationSetup } from './configuration-thread.ts'
import { pluginTypes } from './plugins.ts'
import { ThreadRpc } from './thread-rpc.ts'

const { database, customPlugins, pluginDir, pluginVersions, apiTimeouts } = workerData as ConfigurationSetup

async function open(): Promise<ConfigurationService> {
  const plugins = await loadPlugins(shippedPlugins, customPlugins, pluginDir, pluginVersions)
  const model = new GatewayModel({ plugins: pluginTypes(plugins), clock, random })
  const store = new PostgresStore(new Database({ ...database, poolSize: 1 }, { logger: silentLogger }))
  const convert = () => convertApis({ store, model, plugins, timeouts: apiTimeouts })
  const options = { model, clock, random, store, apis: { convert, copyTokens } }
  return serviceOf(new GatewayConfiguration(options))
}

const service = open()
const methods: ConfigurationService = {
  plan: async (...args) => (await service).plan(...args),
  apply: async (...args) => (await service).apply(...args),
  export: async (...args) => (await service).export(...args),
  exportApis: async () => (await service).exportApis(),
  errorFields: async (...args) => (await service).errorFields(...args),
}
new ThreadRpc(parentPort as MessagePort, methods, ({ message }) => new Error(message))
