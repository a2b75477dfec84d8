// A node with a route for each kind of traffic.
import { join } from 'node:path'
import type { JsonObject } from '../../../src/base/json.ts'
import { insertWithoutEvents } from '../../support/datastore/insert-without-events.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { type Launch, NodeProcess } from '../../support/node/node-process.ts'
import { callers, publicKey } from './callers.ts'
import type { Stage } from './stage.ts'
import { apiKey, exchangeOf, hasTls, origin, type Traffic } from './traffic.ts'

export interface NodeOptions extends Launch {
  /** Default: 1. */
  readonly workers?: number
  readonly settings?: JsonObject
}

/** A node of Troop or of Kong. */
export type AdminApi = Pick<NodeProcess, 'askGateway'>

/** The log of its requests goes into `dir`. */
type LoggingNode = AdminApi & Pick<NodeProcess, 'dir'>

/** Requests per year. No run reaches this limit. */
const rateLimit = 1_000_000_000
/** Tokens per month. No run reaches this limit either. */
const tokenLimit = 1_000_000_000

/** Starts a node on a database of its own. */
export async function startTroop(
  stage: Stage,
  { traffics, ...options }: NodeOptions & { readonly traffics: readonly Traffic[] },
  releases: AsyncDisposableStack,
): Promise<NodeProcess> {
  const hasTcp = traffics.some(({ protocol }) => protocol === 'tcp')
  const settings = { ...(hasTcp && { stream_listen: '127.0.0.1:0' }), ...options.settings }
  const node = await startNode(
    stage,
    await databaseFor(traffics, releases),
    { ...options, settings },
    releases,
  )
  await addRoutes(stage, node, traffics)
  return node
}

/** Returns a new database, with the callers if one of `traffics` has tokens. */
export async function databaseFor(
  traffics: readonly Traffic[],
  releases: AsyncDisposableStack,
): Promise<TestDatabase> {
  const database = await testDatabase()
  releases.defer(() => database.drop())
  if (traffics.some(({ hasTokens }) => hasTokens)) await addCallers(database)
  return database
}

export async function startNode(
  stage: Stage,
  database: TestDatabase,
  { workers = 1, settings: more, ...how }: NodeOptions,
  releases: AsyncDisposableStack,
): Promise<NodeProcess> {
  const { certificate, key } = stage.files
  const settings = { workers, admin_listen: '127.0.0.1:0', ssl_cert_path: certificate, ssl_key_path: key }
  const node = await NodeProcess.prepare(database, { ...settings, ...more }, how)
  releases.defer(() => node.remove())
  await node.launch()
  return node
}

export async function addRoutes(
  stage: Stage,
  node: NodeProcess,
  traffics: readonly Traffic[],
): Promise<void> {
  for (const traffic of traffics) await addRoute(node, traffic, stage.upstreamPortOf(traffic))
}

export function portOf(
  node: Pick<NodeProcess, 'proxy' | 'tlsPort'> & Partial<Pick<NodeProcess, 'listeners'>>,
  traffic: Traffic,
): number {
  if (traffic.protocol === 'tcp') return Number(node.listeners?.stream_listen?.split(':').at(-1))
  return hasTls(traffic) ? node.tlsPort : Number(new URL(node.proxy).port)
}

/** The file of the plugin file-log. */
export function logOf(node: LoggingNode): string {
  return join(node.dir, 'requests.log')
}

/** The Admin API would take minutes to create the callers. */
async function addCallers(database: TestDatabase): Promise<void> {
  await insertWithoutEvents(database, 'gateway_consumers', () =>
    database.query('insert into gateway_consumers (username) select unnest($1::text[])', [callers]),
  )
  await insertWithoutEvents(database, 'gateway_jwt_secrets', () =>
    database.query(
      `insert into gateway_jwt_secrets (consumer, key, secret, algorithm, rsa_public_key)
       select id, username, md5(username), 'RS256', $1 from gateway_consumers`,
      [publicKey],
    ),
  )
}

export async function addRoute(node: LoggingNode, traffic: Traffic, port: number): Promise<void> {
  const { id } = traffic
  if (traffic.protocol === 'tcp') return addTcpRoute(node, id, port)
  const isGrpc = traffic.protocol === 'grpc'
  const paths = [exchangeOf(traffic).target.split('?')[0] as string]
  const protocols = isGrpc ? ['grpcs'] : ['http', 'https']
  await create(node, '/services', { name: id, protocol: isGrpc ? 'grpc' : 'http', host: '127.0.0.1', port })
  await create(node, `/services/${id}/routes`, { name: id, paths, protocols, strip_path: false })
  if (traffic.hasPlugins) await addPlugins(node, id)
  if (traffic.hasBudget) await addBudget(node, id, port)
  if (traffic.hasTokens)
    await create(node, `/routes/${id}/plugins`, { name: 'jwt', config: { claims_to_verify: ['exp'] } })
}

async function addTcpRoute(node: AdminApi, name: string, port: number): Promise<void> {
  await create(node, '/services', { name, protocol: 'tcp', host: '127.0.0.1', port })
  await create(node, `/services/${name}/routes`, { name, protocols: ['tcp'], sources: [{ ip: '127.0.0.1' }] })
}

async function addBudget(node: AdminApi, route: string, port: number): Promise<void> {
  const options = { upstream_url: `http://127.0.0.1:${port}` }
  const configs = {
    'ai-proxy': { route_type: 'preserve', model: { provider: 'openai', options } },
    'ai-budget': { month: tokenLimit },
  }
  for (const [name, config] of Object.entries(configs))
    await create(node, `/routes/${route}/plugins`, { name, config })
}

async function addPlugins(node: LoggingNode, route: string): Promise<void> {
  const configs = {
    'key-auth': {},
    cors: { origins: [origin] },
    'rate-limiting': { year: rateLimit, policy: 'local' },
    prometheus: {
      status_code_metrics: true,
      latency_metrics: true,
      bandwidth_metrics: true,
      per_consumer: true,
    },
    'file-log': { path: logOf(node) },
  }
  await create(node, '/consumers', { username: 'anna' })
  await create(node, '/consumers/anna/key-auth', { key: apiKey })
  for (const [name, config] of Object.entries(configs))
    await create(node, `/routes/${route}/plugins`, { name, config })
}

export async function create(node: AdminApi, path: string, body: JsonObject): Promise<void> {
  const { status, text } = await node.askGateway('POST', path, body)
  if (status !== 201) throw new Error(`POST ${path}: ${status} ${text}`)
}
