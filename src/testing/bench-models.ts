// What differs between a plugin test bench that uses a Kong 3 route and one that uses a Kong 0.8 API.
import type Koa from 'koa'
import { createGatewayAdmin } from '../admin/kong3/admin.ts'
import { EventStreams } from '../admin/server/event-streams.ts'
import type { JsonObject, Row } from '../base/json.ts'
import { createKong08Admin, type Kong08AdminOptions } from '../kong08/admin/admin.ts'
import { protocols } from '../model/fields.ts'
import { gatewayTables } from '../model/stored.ts'
import { gatewayPluginOptions } from '../node/host/admin-plugins.ts'
import { nodeIdOf } from '../node/host/node-id.ts'
import { recorderName } from './in-process-proxy.ts'
import type { ScriptedCatalog } from './scripted-catalog.ts'
import type { standaloneAdminOptions } from './standalone-admin.ts'

export interface BenchModel {
  createAdmin(options: AdminOptions): Koa
  /**
   * Returns the POSTs to the Admin API that create the initial configuration, which routes all paths to the
   * upstream.
   */
  firstRows(upstreamUrl: string): readonly (readonly [path: string, body: JsonObject])[]
  /** Where the Admin API lists the plugins of the first route or API. */
  readonly pluginsPath: string
  /** Returns the fields that restrict a plugin's row to one consumer. */
  forConsumer(id: string): JsonObject
  /** Returns the id of the consumer that a plugin's row is restricted to, or null. */
  consumerOf(plugin: Row): unknown
  /**
   * Adds or removes the `recorder` plugin, which collects log records, when a route or API is created or
   * deleted. The Admin API does not show that plugin.
   */
  syncRecorder(catalog: ScriptedCatalog, table: string, old: Row | null, next: Row | null): void
}

type AdminOptions = typeof standaloneAdminOptions & Pick<Kong08AdminOptions, 'store'>

/** The service and the route, or the API, that exist from the start have this name. */
const name = 'bench'

const recorder = { name: recorderName, config: {}, enabled: true, created_at: 0 }

export const routeModel: BenchModel = {
  createAdmin: (options) =>
    createGatewayAdmin({
      ...options,
      ...gatewayPluginOptions(options.plugins),
      nodeId: nodeIdOf(name),
      streams: new EventStreams(options),
    }),
  firstRows: (url) => [
    ['/services', { name, url }],
    [`/services/${name}/routes`, { name, paths: ['/'], strip_path: false }],
  ],
  pluginsPath: `/routes/${name}/plugins`,
  forConsumer: (id) => ({ consumer: { id } }),
  consumerOf: ({ consumer }) => (consumer as Row | null)?.id ?? null,
  syncRecorder(catalog, table, old, next) {
    if (table !== gatewayTables.routes.name) return
    const plugins = gatewayTables.plugins.name
    if (!next) catalog.remove(plugins, ({ route }) => route === old?.id)
    if (old || !next) return
    const scope = { route: next.id as string, service: null, consumer: null, protocols }
    catalog.put(plugins, { id: `${next.id} ${recorderName}`, ...scope, ...recorder })
  },
}

export const kong08Model: BenchModel = {
  createAdmin: (options) => createKong08Admin({ ...options, streams: new EventStreams(options) }),
  firstRows: (url) => [['/apis', { name, request_path: '/', upstream_url: url }]],
  pluginsPath: `/apis/${name}/plugins`,
  forConsumer: (id) => ({ consumer_id: id }),
  consumerOf: ({ consumer_id }) => consumer_id ?? null,
  syncRecorder(catalog, table, old, next) {
    if (table !== 'apis') return
    if (!next) catalog.remove('plugins', ({ api_id }) => api_id === old?.id)
    if (old || !next) return
    const scope = { api_id: next.id as string, consumer_id: null }
    catalog.put('plugins', { id: `${next.id} ${recorderName}`, ...scope, ...recorder })
  },
}
