// Services, routes and related entities in the simulation: the writes that change them, and the response that
// a request must get at each state.
import type { Json, Row } from '../../src/base/json.ts'
import type { StoreTransaction } from '../../src/datastore/rows/store.ts'
import { gatewayTables, tableOf } from '../../src/model/stored.ts'
import type { Table } from '../../src/model/tables/define.ts'
import { keyauthCredentials } from '../../src/plugins/shipped/key-auth/keyauth-credentials.ts'
import type { SimulatedRequest } from './request.ts'
import { type Changes, rowsOf, type Tables } from './tables.ts'
import { waitingPlugins } from './waiting-plugins.ts'

/** The relative frequency of each operation. */
export const routeWeights = {
  'create route': 4,
  'delete route': 2,
  'move route': 2,
  'point service elsewhere': 6,
  'switch service': 2,
  'guard routes': 3,
  'stop requests': 3,
  'move plugin': 8,
  'remove plugin': 3,
  'create subscriber': 2,
  'delete subscriber': 1,
  'give subscriber key': 4,
  'change subscriber key': 3,
  'take subscriber key': 2,
}
export type RouteOperation = keyof typeof routeWeights

export const routePaths = ['/r0', '/r1', '/r2']
/** A large gateway has a consumer and a route for each of these keys. */
export const bulkKeys = Array.from({ length: 1000 }, (_, i) => `b${i}`)
const bulkTags = ['bulk']
/** The status with which a plugin responds instead of the upstream. */
const stopStatus = 418

const { services, routes, plugins, consumers } = gatewayTables
const credentials = tableOf(keyauthCredentials)

/** Creates initial rows, so that there is something to serve from the beginning. */
export function populateRoutes(
  changes: Changes,
  made: () => { id: string; created_at: number },
  key: string,
): void {
  const [first] = [0, 0].map((revision, i) =>
    changes.insert(services, { ...serviceAt(revision), name: `s${i}`, enabled: true }, made()),
  )
  const [, last] = routePaths
    .slice(1)
    .map((path) => changes.insert(routes, routeRow(path, first as Row), made()))
  const subscriber = changes.insert(consumers, { username: 'u0' }, made())
  changes.insert(credentials, { consumer: subscriber.id as string, key }, made())
  changes.insert(plugins, { ...guard, service: first?.id as string }, made())
  changes.insert(plugins, { ...stop, route: last?.id as string }, made())
  for (const { name } of waitingPlugins) changes.insert(plugins, { ...forAll, name, config: {} }, made())
}

/** Adds the routes, consumers and keys of a large gateway. Their ids sort among those of the other rows. */
export function populateBulk(changes: Changes, made: () => { id: string; created_at: number }): void {
  const bulk = () => ({ ...made(), tags: bulkTags })
  const owners = bulkKeys.map((username) => ({ ...bulk(), username }))
  const keyRows = owners.map(({ id, username }) => ({ ...bulk(), consumer: id, key: username }))
  changes.load(consumers, owners)
  changes.load(credentials, keyRows)
  addBulkRoutes(changes, made, bulkKeys)
}

export function addBulkRoutes(changes: Changes, made: () => Row, names: readonly string[]): void {
  const [service] = changes.rows(services.name)
  if (!service) return
  const rows = names.map((name) => ({ ...made(), ...routeRow(`/${name}`, service), tags: bulkTags }))
  changes.load(routes, rows)
}

/**
 * Returns the transaction body of an operation, or undefined if there is no row to apply it to.
 * @param one, other  random numbers from 0 to below 1
 */
export function routeWriteOf(
  kind: RouteOperation,
  tables: Tables,
  { one, other, key, revision }: RouteDraws,
): ((transaction: StoreTransaction) => Promise<unknown>) | undefined {
  const pick = <T>(list: readonly T[], draw = one): T | undefined => list[Math.floor(draw * list.length)]
  // Most writes skip the bulk rows, since requests hardly ever use those.
  const isMeant = (row: Row) => isChangeable(row) && (!row.tags || revision % 3 === 0)
  const any = ({ name }: Table, draw = one) => pick(rowsOf(tables, name).filter(isMeant), draw)
  const insert = (entity: Table, row: Row) => (transaction: StoreTransaction) =>
    transaction.insert(entity, row)
  const revise = (entity: Table, change: (row: Row) => Row) => {
    const row = any(entity)
    const revised = (current: Row) => ({ ...current, ...change(current) })
    return (
      row &&
      ((transaction: StoreTransaction) => transaction.update(entity, { id: row.id as string }, revised))
    )
  }
  const remove = (entity: Table) => {
    const row = any(entity)
    return row && ((transaction: StoreTransaction) => transaction.remove(entity, { id: row.id as string }))
  }
  const [service, owner] = [any(services, other), any(consumers)]
  const scope = () => scopeOf(pick([undefined, routes, services, consumers], other), any)
  switch (kind) {
    case 'create route':
      return service && insert(routes, routeRow(pick(routePaths) as string, service))
    case 'delete route':
      return remove(routes)
    case 'move route':
      return revise(routes, () => ({ service: service?.id as string }))
    case 'point service elsewhere':
      return revise(services, () => serviceAt(revision))
    case 'switch service':
      return revise(services, ({ enabled }) => ({ enabled: !enabled }))
    case 'guard routes':
      return insert(plugins, { ...guard, ...scope(), consumer: null })
    case 'stop requests':
      return insert(plugins, { ...stop, ...scope() })
    case 'move plugin':
      return revise(plugins, ({ name }) => ({ ...scope(), ...(name === guard.name && { consumer: null }) }))
    case 'remove plugin':
      return remove(plugins)
    case 'create subscriber':
      return insert(consumers, { username: other < 0.5 ? 'u0' : 'u1' })
    case 'delete subscriber':
      return remove(consumers)
    case 'give subscriber key':
      return owner && insert(credentials, { consumer: owner.id as string, key })
    case 'change subscriber key':
      return revise(credentials, () => ({ key }))
    case 'take subscriber key':
      return remove(credentials)
  }
}

/** The plugins that wait stay configured for all routes. */
function isChangeable(row: Row): boolean {
  return !waitingPlugins.some(({ name }) => name === row.name)
}

interface RouteDraws {
  readonly one: number
  readonly other: number
  readonly key: string
  /** The revision number of upstream addresses, so that each address is new. */
  readonly revision: number
}

/** Returns the expected result of a request for one of `routePaths`, in the format of `sendTo`. */
export function expectedRouteResult(tables: Tables, { path, key }: SimulatedRequest): string {
  const found = findRoute(tables, path)
  if (!found) return '404'
  const { service, isGuarded } = found
  const subscriber = isGuarded ? subscriberOf(tables, key) : null
  if (subscriber === undefined) return '401'
  const isStopped = found.plugins.some(
    ({ name, consumer }) => name === stop.name && (consumer === null || consumer === subscriber),
  )
  return isStopped ? String(stopStatus) : `200 ${service.host} ${subscriber ?? 'nobody'}`
}

/**
 * Returns true if the plugin `name` is configured for a request, so that a node without it must reject it.
 */
export function needsPlugin(tables: Tables, { path, key }: SimulatedRequest, name: string): boolean {
  const found = findRoute(tables, path)
  if (!found) return false
  const subscriber = found.isGuarded ? subscriberOf(tables, key) : null
  return found.plugins.some(
    (row) => row.name === name && (row.consumer === null || row.consumer === subscriber),
  )
}

/**
 * Returns the cache keys that the request needs. Everything except consumers and their rows is in preloaded
 * tables.
 */
export function keysForRoute(tables: Tables, { path, key }: SimulatedRequest): string[] {
  if (!findRoute(tables, path)?.isGuarded || key === undefined) return []
  const subscriber = subscriberOf(tables, key)
  const keys = [`gateway_keyauth_credentials_key:${key}`]
  return subscriber === undefined ? keys : [...keys, ...subscriberKeys(subscriber)]
}

/** The keys under which a row is cached. */
export function keysOfGatewayRow(entity: string, { id, consumer, key }: Row): string[] {
  if (entity === consumers.name) return subscriberKeys(String(id)).slice(0, 1)
  if (entity === credentials.name) return [`gateway_keyauth_credentials_key:${key}`]
  return entity === plugins.name && consumer !== null ? subscriberKeys(String(consumer)).slice(1) : []
}

function subscriberKeys(id: string): string[] {
  return [`gateway_consumers_id:${id}`, `gateway_plugins_consumer:${id}`]
}

function findRoute(tables: Tables, path: string) {
  const [route] = rowsOf(tables, routes.name, { name: path.slice(1) })
  const [service] = route ? rowsOf(tables, services.name, { id: route.service as string }) : []
  if (!route || !service?.enabled) return undefined
  const isFor = (row: Row) =>
    (row.route === null || row.route === route.id) && (row.service === null || row.service === service.id)
  const applying = rowsOf(tables, plugins.name).filter(isFor)
  return { service, plugins: applying, isGuarded: applying.some(({ name }) => name === guard.name) }
}

function subscriberOf(tables: Tables, key: string | undefined): string | undefined {
  const [credential] = key === undefined ? [] : rowsOf(tables, credentials.name, { key })
  return credential?.consumer as string | undefined
}

function serviceAt(revision: number): Row {
  return { protocol: 'http', host: `r${revision}.example`, port: 80 }
}

function routeRow(path: string, { id }: Row): Row {
  const service = id as string
  return { name: path.slice(1), paths: [path], protocols: ['http'], strip_path: true, service }
}

const forAll = { protocols: ['http'], enabled: true, route: null, service: null, consumer: null }
const guard = {
  ...forAll,
  name: 'key-auth',
  config: {
    key_names: ['apikey'],
    key_in_header: true,
    key_in_query: false,
    key_in_body: false,
    anonymous: null,
    hide_credentials: false,
    realm: null,
    run_on_preflight: true,
  },
}
const stop = {
  ...forAll,
  name: 'request-termination',
  config: {
    status_code: stopStatus,
    message: null,
    body: null,
    content_type: null,
    echo: false,
    trigger: null,
  },
}

function scopeOf(entity: Table | undefined, any: (entity: Table) => Row | undefined): Row {
  const scope: Record<string, Json> = { route: null, service: null, consumer: null }
  if (entity) scope[entity.name.replace(/^gateway_|s$/g, '')] = (any(entity)?.id as string) ?? null
  return scope
}
