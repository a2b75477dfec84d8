// Kong 3's routes for node information: /, /status, /timers, /endpoints and /plugins/enabled.

import type { JsonObject } from '../../../base/json.ts'
import { kongVersion } from '../../../base/os/version.ts'
import type { Store } from '../../../datastore/rows/store.ts'
import { gatewayTables } from '../../../model/stored.ts'
import { type AdminOperation, type JsonSchema, jsonResponse } from '../../server/admin-operation.ts'
import { type CopyReadOptions, withCopyReads } from '../../server/copy-reads.ts'
import { badRequest } from '../../server/errors.ts'
import { send } from '../../server/reply.ts'
import type { Information } from '../../server/routes/information.ts'
import { kongSettings } from '../kong-settings.ts'
import { queryOf } from '../listing.ts'

export interface NodeInformation extends Information, CopyReadOptions {
  /** A UUID. */
  readonly nodeId: string
  readonly store: Store
  readonly plugins: readonly { readonly name: string; readonly priority?: number }[]
  /** Returns values from features that override the settings shown in `configuration`. */
  readonly featureInformation?: () => JsonObject
}

export function informationRoutes(node: NodeInformation): readonly AdminOperation[] {
  return [
    ...withCopyReads(node, (source) => [
      informationRoute('/', 'Returns information about this node', () => describeNode(source)),
    ]),
    statusRoute(node),
    informationRoute('/timers', "Returns this node's pending timers", async () => ({
      worker: { id: 0, count: node.health().workers.wanted },
      stats: {
        sys: { ...countTimers(), total: countTimers().pending, runs: 0, waiting: 0 },
        timers: {},
        flamegraph: { running: '', pending: '', elapsed_time: '' },
      },
    })),
    informationRoute('/plugins/enabled', 'Lists the plugins available on this node', async () => ({
      enabled_plugins: node.plugins.map(({ name }) => name),
    })),
  ]
}

export function statusRoute(
  node: Pick<Information, 'status' | 'health' | 'configurationHash'>,
): AdminOperation {
  return informationRoute(
    '/status',
    "Returns this node's connection, request and memory statistics",
    async (query) => ({
      memory: {
        lua_shared_dicts: {},
        workers_lua_vms: [
          { pid: process.pid, http_allocated_gc: formatBytes(process.memoryUsage().heapUsed, query) },
        ],
      },
      server: { ...node.status() },
      database: { reachable: node.health().datastore.reachable },
      ...(node.configurationHash && { configuration_hash: node.configurationHash() }),
    }),
  )
}

async function describeNode(node: NodeInformation): Promise<JsonObject> {
  const { version, hostname, nodeId, store, plugins, configuration } = node
  return {
    tagline: 'Welcome to kong',
    version: kongVersion,
    troop: { version },
    edition: 'community',
    hostname,
    node_id: nodeId,
    // Clients display this as the version of the runtime.
    lua_version: `Node.js ${process.versions.node}`,
    timers: countTimers(),
    pids: { master: process.pid, workers: [process.pid] },
    plugins: {
      available_on_server: Object.fromEntries(
        plugins.map(({ name, priority = 0 }) => [name, { version, priority }]),
      ),
      enabled_in_cluster: [...(await store.distinct(gatewayTables.plugins, 'name'))],
    },
    configuration: {
      ...configuration,
      ...kongSettings(configuration, node.configurationHash ? 'off' : 'postgres'),
      ...node.featureInformation?.(),
    },
  }
}

function countTimers(): { running: number; pending: number } {
  const pending = process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length
  return { running: 0, pending }
}

const units: Readonly<Record<string, readonly [divisor: number, suffix: string]>> = {
  k: [2 ** 10, 'KiB'],
  m: [2 ** 20, 'MiB'],
  g: [2 ** 30, 'GiB'],
}

type Query = Readonly<Record<string, string | undefined>>

/** @throws {AdminError} 400 for an unknown unit */
function formatBytes(bytes: number, { unit = 'm', scale = '2' }: Query): string | number {
  if (unit.toLowerCase() === 'b') return bytes
  const [divisor, suffix] = units[unit.toLowerCase()] ?? []
  if (!divisor) throw badRequest(`invalid unit '${unit}' (expected 'k/K', 'm/M', or 'g/G')`)
  return `${(bytes / divisor).toFixed(Math.min(Number.parseInt(scale, 10) || 0, 20))} ${suffix}`
}

/** Adds /endpoints, which lists all paths including its own, sorted segment by segment. */
export function withEndpoints(routes: readonly AdminOperation[]): readonly AdminOperation[] {
  const all: readonly AdminOperation[] = [
    ...routes,
    informationRoute('/endpoints', 'Lists all endpoints', async () => ({ data: paths })),
  ]
  const paths = [...new Set(all.map(({ path }) => path.replaceAll(/:(\w+)/g, '{$1}')))].sort((a, b) =>
    a.replaceAll('/', '\0') < b.replaceAll('/', '\0') ? -1 : 1,
  )
  return all
}

const anything: JsonSchema = { type: 'object' }

function informationRoute(
  path: string,
  summary: string,
  read: (query: Query) => Promise<JsonObject>,
): AdminOperation {
  return {
    method: 'get',
    path,
    summary,
    right: 'read',
    responses: { 200: jsonResponse(summary, anything), 503: 'The database is unreachable' },
    handle: async (ctx) => send(ctx, 200, await read(queryOf(ctx))),
  }
}
