// Compares a log record with what configuration files would do with its request. A difference must be one
// that a real gateway shows, so whatever the log leaves open is not judged.
import { type Plan, planChanges } from '../../admin/declarative/planning/plan.ts'
import { systemClock } from '../../base/clock.ts'
import { TroopError } from '../../base/errors.ts'
import type { JsonObject, Row } from '../../base/json.ts'
import { silentLogger } from '../../base/logs/logger.ts'
import { memoize } from '../../base/memoize.ts'
import { systemRandom } from '../../base/random.ts'
import { redacted } from '../../base/secret-text.ts'
import { routePlugins } from '../../node/host/plugins.ts'
import { type ShippedPlugin, traitsKey } from '../../plugins/api/shipped.ts'
import { parseTarget } from '../../proxy/http/url.ts'
import type { ProxyRequest } from '../../proxy/pipeline/proxy-request.ts'
import { isGrpcType } from '../../proxy/routing/dialect/error-message.ts'
import { RouteTables } from '../../proxy/routing/plans/route-tables.ts'
import type { ReadGateway } from '../config/read-gateway.ts'
import { fileCatalog } from './file-catalog.ts'
import { type LoggedRequest, readRequest } from './logged-request.ts'
import { LoggedRoutes, mentions } from './logged-routes.ts'
import { credentialNamesOf, isShipped, OfflineResolver, type Replayed } from './offline-resolver.ts'

export interface Difference {
  readonly kind: 'route' | 'service' | 'outcome' | 'status' | 'upstream_path' | 'upstream_query'
  /** The name or id of the logged route. Null if no route matched. */
  readonly route: string | null
  /** Null for no route or service. Also null for a path or a query, which can hold secrets. */
  readonly before: string | null
  readonly after: string | null
}

/** Undefined for the same route and outcome. A string is the reason why the record is not judged. */
export type Verdict = Difference | string | undefined

const changedByPlugin = 'the log shows the request after a plugin changed it'

/** Besides 5xx, a gateway sends these for reasons outside its configuration, such as a client that left. */
const incidentalStatuses = [400, 408, 413, 494, 499]

export class RecordComparer {
  readonly #resolver: OfflineResolver
  readonly #routes: LoggedRoutes
  readonly #consumers = new Map<string, Row>()
  readonly #serviceNames: ReadonlySet<unknown>

  /** @param envPrefix  the setting `vault_env_prefix` */
  constructor(files: ReadGateway, envPrefix: string | undefined) {
    const [plan, plugins] = [planOf(files), routePlugins(files.plugins)]
    const rowsOf = (kind: string) => plan.rowsOf(kind).map(({ row }) => row)
    const ownersOf = memoize(({ gatewayEntities = [] }: ShippedPlugin) => {
      const credentials = gatewayEntities.flatMap(({ name }) => rowsOf(name))
      return new Set(credentials.map(({ consumer }) => consumer))
    })
    const tables = new RouteTables({ logger: silentLogger, envPrefix })
    this.#resolver = new OfflineResolver(fileCatalog(plan, tables), tables, plugins, (plugin, { id }) =>
      ownersOf(plugin).has(id),
    )
    this.#routes = new LoggedRoutes(rowsOf('routes'), rowsOf('plugins'), plugins)
    this.#serviceNames = new Set(rowsOf('services').flatMap(({ name }) => name ?? []))
    for (const row of rowsOf('consumers')) this.#consumers.set(consumerKey(row), row)
  }

  /** Calls must not overlap. */
  compare(record: JsonObject): Promise<Verdict> {
    return this.#compare(record).catch((error) => {
      if (error instanceof RangeError) return 'the record is nested too deeply'
      throw error
    })
  }

  async #compare(record: JsonObject): Promise<Verdict> {
    const logged = readRequest(record)
    if (!logged) return 'the record lacks a valid method, uri, url, headers, client_ip, status or tries'
    const { route, status, consumer, isAuthenticated } = logged
    if (!route && (status === undefined || logged.service)) return 'the record does not have its route'
    if (!route && status !== 404) return 'the request was rejected before routing'
    const counterparts = route ? this.#routes.counterpartsOf(logged, route) : []
    if (!counterparts) return changedByPlugin
    const caller = isAuthenticated && consumer ? this.#consumers.get(consumerKey(consumer)) : undefined
    const now = await this.#resolver.resolve(logged, caller)
    const found =
      this.#compareRouting(logged, counterparts, now) ?? now.unknown ?? compareOutcomes(logged, now)
    if (typeof found !== 'object') return found
    const [kind, before = null, after = null] = found
    return { kind, route: nameOf(route), before, after }
  }

  #compareRouting(
    logged: LoggedRequest,
    counterparts: readonly Row[],
    { request }: Replayed,
  ): Found | undefined {
    // An ambiguous path is rejected before it has a route.
    if (!request) return undefined
    const { route, service } = request
    if (route ? !counterparts.includes(route) : logged.route)
      return ['route', nameOf(logged.route), nameOf(route)]
    const old = logged.service
    if (!old || !service) return old || service ? ['service', nameOf(old), nameOf(service)] : undefined
    const isMoved =
      old.host !== service.host || old.port !== service.port || old.protocol !== service.protocol
    // A name that the files lack is that of a renamed service, if its address has stayed.
    if (old.name !== service.name && this.#serviceNames.has(old.name))
      return ['service', nameOf(old), nameOf(service)]
    return isMoved ? ['service', addressOf(old), addressOf(service)] : undefined
  }
}

/**
 * Returns the rows that an empty gateway would store. Their ids decide between routes of equal priority.
 * @throws {TroopError} `file-invalid` if that gateway would reject the files
 */
export function planOf({ model, entries }: ReadGateway): Plan {
  const empty = { stored: new Map(), scope: {}, nowMs: systemClock.now(), random: systemRandom }
  const plan = planChanges({ ...empty, entities: model.entities, entries })
  const [conflict] = plan.conflicts
  if (conflict) throw new TroopError('file-invalid', conflict.message)
  return plan
}

type Found = readonly [kind: Difference['kind'], before?: string | null, after?: string | null]

function compareOutcomes(logged: LoggedRequest, now: Replayed): Found | string | undefined {
  const { match, request, steps } = now
  const response =
    now.response ?? (request && !request.service ? match?.dialect.withoutUpstream(request) : undefined)
  const [before, after] = [logged.status, response?.status]
  const isLimit = steps.some(
    ({ plugin, config }) =>
      plugin[traitsKey]?.dependsOnTraffic &&
      before !== undefined &&
      (config.error_code ?? config.rejected_code) === before,
  )
  if (before === 429 || logged.isCacheHit || isLimit) return 'a limit or a cache responded'
  if (before === after) return request && after === undefined ? compareUris(logged, now, request) : undefined
  const rejection = `${after}${now.plugin ? ` by ${now.plugin}` : ''}`
  if (before === undefined) return readsEditedHeader(now) ? changedByPlugin : ['outcome', 'served', rejection]
  if (before >= 500 || incidentalStatuses.includes(before)) return 'the request failed before it was sent'
  if (after === undefined) return ['outcome', String(before), 'served']
  // Code can replace the status of a rejection, and gRPC clients get theirs in a header.
  if (
    !steps.every(({ plugin }) => isShipped(plugin)) ||
    isGrpcType(logged.incoming.headers.get('content-type'))
  )
    return 'the logged status may not be that of the rejection'
  return ['status', String(before), rejection]
}

/** True if the rejecting plugin reads a header that request-transformer has changed in the record. */
function readsEditedHeader({ steps, plugin: name }: Replayed): boolean {
  const step = steps.find(({ plugin }) => plugin.name === name)
  const names =
    name === 'bot-detection' ? ['user-agent'] : step ? credentialNamesOf(step.plugin, step.config) : []
  return steps.some(
    ({ plugin, config }) =>
      plugin.name === 'request-transformer' && names.some((one) => mentions(config, one)),
  )
}

function compareUris(
  { upstreamUri, isFromTroop, isAuthenticated }: LoggedRequest,
  { steps }: Replayed,
  request: ProxyRequest,
): Found | string | undefined {
  if (upstreamUri === undefined) return 'the record does not have its upstream_uri'
  const at = upstreamUri.indexOf('?')
  if ((at < 0 ? upstreamUri : upstreamUri.slice(0, at)) !== request.path) return ['upstream_path']
  const [before, after] = [at < 0 ? '' : upstreamUri.slice(at + 1), request.query ?? '']
  if (isAuthenticated && changesKeyHiding(steps, request, before)) return ['upstream_query']
  if (before === after) return undefined
  // Authentication is skipped for a known consumer, so nothing has removed its credentials.
  const ignored = steps.flatMap(({ plugin, config }) => credentialNamesOf(plugin, config))
  // Only the names of masked parameters can be compared.
  const masked = [...new URLSearchParams(before)].flatMap(([name, value]) => (value === redacted ? name : []))
  if (sortedPairs(before, ignored, masked) === sortedPairs(after, ignored, masked)) return undefined
  const isEditedTwice =
    isFromTroop &&
    steps.some(({ plugin, config }) => plugin.name === 'request-transformer' && !isRepeatable(config))
  return isEditedTwice ? changedByPlugin : ['upstream_query']
}

/** True if key-auth alone decides whether the service gets a key in the query, and now decides otherwise. */
function changesKeyHiding(
  steps: Replayed['steps'],
  { incoming }: ProxyRequest,
  loggedQuery: string,
): boolean {
  const [step, ...others] = steps.filter(({ plugin }) => plugin.authenticates)
  if (step?.plugin.name !== 'key-auth' || others.length > 0 || !step.config.key_in_query) return false
  const sent = new URLSearchParams(parseTarget(incoming.target)?.query)
  const [name, ...more] = credentialNamesOf(step.plugin, step.config).filter(
    (one) => sent.has(one) || incoming.headers.has(one),
  )
  if (name === undefined || more.length > 0 || incoming.headers.has(name)) return false
  const isEdited = steps.some(
    ({ plugin, config }) => plugin.name === 'request-transformer' && mentions(config, name),
  )
  return !isEdited && new URLSearchParams(loggedQuery).has(name) === step.config.hide_credentials
}

function sortedPairs(query: string, ignored: readonly string[], masked: readonly string[]): string {
  const pairs = [...new URLSearchParams(query)].filter(([name]) => !ignored.includes(name))
  return JSON.stringify(pairs.map(([name, value]) => [name, masked.includes(name) ? '' : value]).sort())
}

/** True if request-transformer leaves a query as it is, when it has already edited that query. */
function isRepeatable(config: JsonObject): boolean {
  const edits = [config.rename, config.replace, config.append] as JsonObject[]
  return edits.every(
    ({ querystring, uri }) => !(querystring as unknown[] | null)?.length && !String(uri).includes('?'),
  )
}

function consumerKey({ username, custom_id }: JsonObject): string {
  return typeof username === 'string' ? `username ${username}` : JSON.stringify([custom_id])
}

function nameOf(row: JsonObject | null | undefined): string | null {
  return row ? textOf(row.name ?? row.id) : null
}

function addressOf({ protocol, host, port }: JsonObject): string {
  return `${textOf(protocol)}://${textOf(host)}:${textOf(port)}`
}

/** A log can have any value in any field. */
function textOf(value: unknown): string {
  return typeof value === 'object' ? '?' : String(value)
}
