// Reads the stored rows that bear on a written row, and checks whether that row can work beside them.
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
import { prefersSameZone } from '../../model/zone-tags.ts'
import type { NeighbourReader } from './memory-reader.ts'

/**
 * A larger table is read only by its indexes, or the time to fill it would grow with the square of its size.
 * Checks that need all of its rows are then left out, since a part of them would give false warnings.
 */
const rowsMax = 1000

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
  const neighbours = new Neighbours(store, row)
  if (kind === 'services') await neighbours.readForService(row as ServiceRow)
  if (kind === 'routes') await neighbours.readForRoute(row as RouteRow)
  if (kind === 'plugins') await neighbours.readForPlugin(row as PluginRow, model)
  if (kind === 'upstreams') await neighbours.readTargets([row])
  if (kind === 'upstreams' && verifiesProbes(row) && (await neighbours.maySearch('services')))
    await neighbours.read('services', { host: String(row.name) })
  if (kind === 'targets')
    await neighbours.readTargets(await neighbours.read('upstreams', { id: String(row.upstream) }))
  const check = () => {
    const rows = new CheckedRows({
      rowsOf: (wanted) => [...neighbours.of(wanted), ...(wanted === kind ? [row] : [])],
      isWritten: (one) => one === row,
      nameOf: ({ name, id }) => String(name ?? id),
    })
    return findEntityWarnings(rows, model)
  }
  // Disabled services can only take warnings away, so a sound write does not read them.
  if (check().length === 0) return []
  if (await neighbours.maySearch('services')) await neighbours.read('services', { enabled: false })
  return check().map(({ path, message, hint }) => ({ path, message: `${message}; ${hint}` }))
}

class Neighbours {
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

  async maySearch(kind: CheckedKind): Promise<boolean> {
    return (await this.#store.countUpTo(gatewayTables[kind], rowsMax + 1)) <= rowsMax
  }

  async read(kind: CheckedKind, where: Filter, containing: JsonObject = {}): Promise<readonly Row[]> {
    const rows = await this.#store.listById(gatewayTables[kind], {
      where,
      containing,
      after: null,
      size: rowsMax,
    })
    for (const row of rows) if (row.id !== this.#written.id) this.#rows.get(kind)?.set(row.id, row)
    return rows
  }

  async readForService({ host }: ServiceRow): Promise<void> {
    if (isIP(host) || (await this.read('upstreams', { name: host })).length > 0) return
    if (!(await this.maySearch('upstreams'))) return
    const name = nearest(host, await this.#store.distinct(gatewayTables.upstreams, 'name'))
    if (!name || !(await this.maySearch('services'))) return
    if ((await this.read('services', { host: name })).length > 0) return
    await this.read('upstreams', { name })
    await this.read('plugins', { name: 'canary' }, { config: { upstream_host: name } })
  }

  async readTargets([upstream]: readonly Row[]): Promise<void> {
    if (!upstream || !prefersSameZone(upstream)) return
    const targets = await this.read('targets', { upstream: String(upstream.id) })
    if (targets.length === rowsMax) this.#rows.clear()
  }

  async readForRoute(route: RouteRow): Promise<void> {
    if (isStreamRoute(route) && (await this.maySearch('plugins')))
      await this.#readPlugins(forAllCallers, route.id, route.service)
    if (!(await this.maySearch('routes'))) return
    // Routes that differ only in their methods are read too, since one of them may take the preflights.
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
    } else if (isCors(plugin)) {
      if (!(await this.maySearch('routes'))) return
      if (!((await this.read('routes', scope)) as readonly RouteRow[]).some(lacksOptions)) return
      await this.#readPreflightRoutes()
    } else if (failsOnStreams(plugin, model.streamRoleOf(name))) {
      if (route || service) await this.read('routes', scope)
      else if (await this.maySearch('routes'))
        for (const protocol of ['tcp', 'tls', 'tls_passthrough'])
          await this.read('routes', scope, { protocols: [protocol] })
    }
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
