// Finds the warnings for an Admin API write: reads the stored rows related to the written row, and checks
// whether it can work together with them.
import { isIP } from 'node:net'
import type { JsonObject, Row } from '../../base/json.ts'
import { nearest } from '../../base/text.ts'
import type { Filter, WrittenRow } from '../../datastore/rows/store.ts'
import type { Warning } from '../../model/checks/warnings.ts'
import type { PluginRow, RouteRow, ServiceRow } from '../../model/entity-rows.ts'
import type { GatewayModel } from '../../model/model.ts'
import { gatewayTables } from '../../model/stored.ts'
import { failsOnStreams, isStreamRoute } from '../../model/stream-plugins.ts'
import { type CheckedKind, CheckedRows, checkedKinds } from '../../model/warnings/checked-rows.ts'
import { findEntityWarnings } from '../../model/warnings/entity-warnings.ts'
import { routeConditions } from '../../model/warnings/equal-routes.ts'
import { isCors, lacksOptions } from '../../model/warnings/preflights.ts'
import { verifiesProbes } from '../../model/warnings/service-addresses.ts'
import { servicePathCheckOf } from '../../model/warnings/service-paths.ts'
import { prefersSameZone } from '../../model/zone-tags.ts'
import type { NeighbourReader } from './memory-reader.ts'

/**
 * A table with more rows is only read through its indexes, or filling it would take quadratic time. Checks
 * that need all of its rows are then skipped, since a subset would give false warnings.
 */
const maxScannedRows = 1000

const forAllCallers = { consumer: null }

/** @throws {DatastoreAway} {DatastoreError} */
export async function findWriteWarnings(
  written: readonly WrittenRow[],
  store: NeighbourReader,
  model: GatewayModel,
): Promise<Warning[]> {
  const last = written.at(-1)
  const kind = checkedKinds.find((name) => gatewayTables[name].name === last?.entity)
  if (!last || !kind || last.operation === 'delete') return []
  const { row } = last
  const related = new RelatedRows(store, row)
  if (kind === 'services') await related.readForService(row as ServiceRow)
  if (kind === 'routes') await related.readForRoute(row as RouteRow)
  if (kind === 'plugins') await related.readForPlugin(row as PluginRow, model)
  if (kind === 'upstreams') await related.readTargets([row])
  if (kind === 'upstreams' && verifiesProbes(row) && (await related.isSmallEnoughToScan('services')))
    await related.read('services', { host: String(row.name) })
  if (kind === 'targets')
    await related.readTargets(await related.read('upstreams', { id: String(row.upstream) }))
  const check = () => {
    const rows = new CheckedRows({
      rowsOf: (wanted) => [...related.of(wanted), ...(wanted === kind ? [row] : [])],
      isWritten: (one) => one === row,
      nameOf: ({ name, id }) => String(name ?? id),
    })
    return findEntityWarnings(rows, model)
  }
  // Disabled services can only remove warnings, so they are not read unless there is a warning.
  if ((await check()).length === 0) return []
  if (await related.isSmallEnoughToScan('services')) await related.read('services', { enabled: false })
  return (await check()).map(({ path, message, hint }) => ({ path, message: `${message}; ${hint}` }))
}

class RelatedRows {
  readonly #store: NeighbourReader
  readonly #written: Row
  readonly #rows = new Map(checkedKinds.map((kind) => [kind, new Map<unknown, Row>()]))

  constructor(store: NeighbourReader, written: Row) {
    this.#store = store
    this.#written = written
  }

  of(kind: CheckedKind): Row[] {
    return [...(this.#rows.get(kind)?.values() ?? [])]
  }

  async isSmallEnoughToScan(kind: CheckedKind): Promise<boolean> {
    return (await this.#store.countUpTo(gatewayTables[kind], maxScannedRows + 1)) <= maxScannedRows
  }

  async read(kind: CheckedKind, where: Filter, containing: JsonObject = {}): Promise<readonly Row[]> {
    const rows = await this.#store.listById(gatewayTables[kind], {
      where,
      containing,
      after: null,
      size: maxScannedRows,
    })
    for (const row of rows) if (row.id !== this.#written.id) this.#rows.get(kind)?.set(row.id, row)
    return rows
  }

  async readForService({ host }: ServiceRow): Promise<void> {
    if (isIP(host) || (await this.read('upstreams', { name: host })).length > 0) return
    if (!(await this.isSmallEnoughToScan('upstreams'))) return
    const name = nearest(host, await this.#store.distinct(gatewayTables.upstreams, 'name'))
    if (!name || !(await this.isSmallEnoughToScan('services'))) return
    if ((await this.read('services', { host: name })).length > 0) return
    await this.read('upstreams', { name })
    await this.read('plugins', { name: 'canary' }, { config: { upstream_host: name } })
  }

  async readTargets([upstream]: readonly Row[]): Promise<void> {
    if (!upstream || !prefersSameZone(upstream)) return
    const targets = await this.read('targets', { upstream: String(upstream.id) })
    if (targets.length === maxScannedRows) this.#rows.clear()
  }

  async readForRoute(route: RouteRow): Promise<void> {
    if (isStreamRoute(route) && (await this.isSmallEnoughToScan('plugins')))
      await this.#readPlugins(forAllCallers, route.id, route.service)
    if (!(await this.isSmallEnoughToScan('routes'))) return
    // Routes that differ only in their methods are read too, since one of them may handle the CORS preflight
    // requests.
    const compared = routeConditions.filter((name) => name !== 'methods' && typeof route[name] === 'object')
    const conditions = compared
      .map((name) => [name, route[name] ?? {}] as const)
      .filter(([, value]) => Object.keys(value).length > 0)
    await this.read('routes', { expression: route.expression ?? null }, Object.fromEntries(conditions))
    if (!lacksOptions(route)) return
    await this.#readPlugins({ name: 'cors' }, route.id, route.service)
    if (this.of('plugins').length > 0) await this.#readPreflightRoutes()
  }

  async readForPlugin(plugin: PluginRow, model: GatewayModel): Promise<void> {
    const { name, route, service, consumer } = plugin
    const scope: Filter = { ...(route && { id: route }), ...(service && { service }) }
    if (plugin.enabled === false) {
      const [own] = route ? await this.read('routes', scope) : []
      await this.#readPlugins(
        { name, ...forAllCallers },
        route,
        (own as RouteRow | undefined)?.service ?? service,
      )
      if (consumer) await this.read('plugins', { name, consumer })
    } else if (servicePathCheckOf(plugin, model)) {
      await this.#readServices(plugin)
    } else if (isCors(plugin)) {
      if (!(await this.isSmallEnoughToScan('routes'))) return
      if (!((await this.read('routes', scope)) as readonly RouteRow[]).some(lacksOptions)) return
      await this.#readPreflightRoutes()
    } else if (failsOnStreams(plugin, model.streamRoleOf(name))) {
      if (route || service) await this.read('routes', scope)
      else if (await this.isSmallEnoughToScan('routes'))
        for (const protocol of ['tcp', 'tls', 'tls_passthrough'])
          await this.read('routes', scope, { protocols: [protocol] })
    }
  }

  async #readServices({ route, service }: PluginRow): Promise<void> {
    const [own] = route ? await this.read('routes', { id: route }) : []
    const id = service ?? (own as RouteRow | undefined)?.service
    if (id) await this.read('services', { id })
    else if (!route && (await this.isSmallEnoughToScan('services'))) await this.read('services', {})
  }

  async #readPlugins(where: Filter, route: PluginRow['route'], service: PluginRow['service']): Promise<void> {
    if (route) await this.read('plugins', { ...where, route })
    if (service) await this.read('plugins', { ...where, service })
    await this.read('plugins', { ...where, route: null, service: null })
  }

  async #readPreflightRoutes(): Promise<void> {
    await this.read('routes', {}, { methods: ['OPTIONS'] })
    await this.read('routes', { methods: null })
  }
}
