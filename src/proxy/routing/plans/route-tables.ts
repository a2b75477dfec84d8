// The tables of services, routes, plugins and certificates, each kept entirely in memory and updated row by
// row.

import { isDeepStrictEqual } from 'node:util'
import type { Row } from '../../../base/json.ts'
import { silentLogger } from '../../../base/logs/logger.ts'
import type { VaultFiles } from '../../../base/vault-files.ts'
import type { Projection, ProjectionBuilder } from '../../../catalog/catalog.ts'
import type { ServiceRow } from '../../../model/entity-rows.ts'
import { gatewayTables } from '../../../model/stored.ts'
import { namedPartOf } from '../../../model/tables/define.ts'
import type { Route } from '../router/route.ts'
import { RouteIndex } from '../router/route-index.ts'
import { ShardedMap } from '../router/sharded-map.ts'
import { tableLimits } from '../router/table-limits.ts'
import { ConsumerGroups } from './consumer-groups.ts'
import { PluginScopes } from './plugin-scopes.ts'
import type { CachedPlan } from './route-plan.ts'
import { ServerNames } from './server-names.ts'
import { type VaultOptions, Vaults } from './vaults.ts'

/**
 * Rows by id, with any additional indexes. The catalog's rows get their types here: a table receives only the
 * rows of its entity, and declares its methods with that type.
 */
interface Table {
  readonly size: number
  get(id: string): Row | undefined
  /** Replaces the row with the same id. */
  insert(row: Row): void
  remove(id: string): void
}

export class RouteTables {
  /** Called with every change, possibly while the change is only partly applied. */
  readonly listeners = new Set<() => void>()
  #vaultOptions: VaultOptions
  #revision = 0
  readonly #services = this.#createSyncedTable(() => new RowTable<ServiceRow>())
  readonly #certificates = this.#createSyncedTable(() => new CertificateTable())
  readonly #authorities = this.#createSyncedTable(() => new RowTable())
  readonly #vaults = this.#createSyncedTable(() => new Vaults(() => this.#vaultOptions))
  readonly #routes = this.#createSyncedTable(
    () => new RouteIndex({ isServed: (route, plan) => this.isServed(route, plan) }),
  )
  readonly #plugins = this.#createSyncedTable(() => new PluginScopes(tableLimits.mapMax))
  readonly #consumerPlugins = this.#createSyncedTable(() => new PluginScopes(tableLimits.mapMax))
  readonly #groups = this.#createSyncedTable(() => new ConsumerGroups())
  readonly #serverNames = this.#createSyncedTable(() => new ServerNames())

  /** The tables that the catalog keeps up to date, keyed by entity name. */
  readonly projections: Readonly<Record<string, Projection>> = {
    gateway_services: this.#services,
    gateway_certificates: this.#certificates,
    gateway_ca_certificates: this.#authorities,
    gateway_vaults: this.#vaults,
    gateway_routes: this.#routes,
    gateway_plugins: this.#plugins,
    [namedPartOf(gatewayTables.plugins)]: this.#consumerPlugins,
    gateway_consumer_groups: this.#groups,
    gateway_snis: this.#serverNames,
  }

  constructor(vaultOptions: VaultOptions) {
    this.#vaultOptions = vaultOptions
  }

  setVaultFiles(files: VaultFiles): void {
    this.#vaultOptions = { ...this.#vaultOptions, files }
    this.#recordChange()
  }

  /**
   * Returns empty tables, which log nothing, and the current rows that affect request handling. The caller
   * inserts those rows at its own pace. Tables cannot be shared, since the router's candidates cache their
   * plans.
   */
  fork(): { readonly tables: RouteTables; readonly rows: Readonly<Record<string, readonly Row[]>> } {
    const rows = {
      gateway_services: [...this.services],
      gateway_vaults: [...this.vaults.all()],
      gateway_routes: [...this.routes.all()],
      gateway_plugins: [...this.plugins.all()],
      gateway_consumer_groups: [...this.groups.all()],
    }
    return { tables: new RouteTables({ ...this.#vaultOptions, logger: silentLogger }), rows }
  }

  /** Increases with every change. */
  get revision(): number {
    return this.#revision
  }

  get services(): Iterable<ServiceRow> {
    return this.#services.table.all()
  }

  get routes(): RouteIndex {
    return this.#routes.table
  }

  /** The plugin rows that are not scoped to a consumer. */
  get plugins(): PluginScopes {
    return this.#plugins.table
  }

  /**
   * The consumer-scoped plugin rows, but only of plugins with `needsAllConfigs`. Requests look up their
   * consumer's rows in the catalog instead.
   */
  get consumerPlugins(): PluginScopes {
    return this.#consumerPlugins.table
  }

  get groups(): ConsumerGroups {
    return this.#groups.table
  }

  get vaults(): Vaults {
    return this.#vaults.table
  }

  get serverNames(): ServerNames {
    return this.#serverNames.table
  }

  /**
   * True if a certificate has `cert_alt` or a route compares the server name. Both require parsing each TLS
   * ClientHello.
   */
  get needsHellos(): boolean {
    return this.#certificates.table.withAlternative.size > 0 || this.routes.hasServerNames
  }

  service(id: Route['service']): ServiceRow | null {
    return id == null ? null : (this.#services.table.get(id) ?? null)
  }

  /** False if the service of the route is disabled. */
  isServed({ service }: Route, plan?: CachedPlan): boolean {
    // The plan saves a look-up in a large table.
    const row = plan?.revision === this.#revision ? plan.service : this.service(service)
    return row?.enabled !== false
  }

  /**
   * Returns the certificate row with its vault references resolved. A reference without a value becomes null.
   */
  certificate(id: Row[string] | undefined): Row | null {
    const row = id == null ? undefined : this.#certificates.table.get(id as string)
    return row ? this.#vaults.table.fillCertificate(row) : null
  }

  /**
   * Returns the rows that the service's `ca_certificates` references, with null for each row that does not
   * exist.
   */
  authoritiesOf(service: ServiceRow | null): readonly (Row | null)[] {
    const ids = service?.ca_certificates ?? noRows
    return ids.length === 0 ? noRows : ids.map((id) => this.authority(id))
  }

  /** Returns a row of `ca_certificates`. */
  authority(id: string): Row | null {
    return this.#authorities.table.get(id.toLowerCase()) ?? null
  }

  #createSyncedTable<T extends Table>(createTable: () => T): SyncedTable<T> {
    return new SyncedTable(createTable, () => this.#recordChange())
  }

  #recordChange(): void {
    this.#revision++
    for (const listener of this.listeners) listener()
  }
}

const noRows: readonly never[] = []

/** A table that the catalog keeps up to date, by patching single rows or by rebuilding it. */
class SyncedTable<T extends Table> implements Projection {
  table: T
  readonly #createTable: () => T
  readonly #onChange: () => void

  constructor(createTable: () => T, onChange: () => void) {
    this.table = createTable()
    this.#createTable = createTable
    this.#onChange = onChange
  }

  rebuild(): ProjectionBuilder {
    const table = this.#createTable()
    let isChanged = false
    return {
      add: (row) => {
        const current = this.table.get(row.id as string)
        const kept = current && isDeepStrictEqual(current, row) ? current : row
        isChanged ||= kept !== current
        table.insert(kept)
        return kept
      },
      commit: () => {
        if (!isChanged && table.size === this.table.size) return
        this.table = table
        this.#onChange()
      },
    }
  }

  /** Replaces the row with this id, even if `old` differs from it, so that a stale row never remains. */
  patch(old: Row | null, next: Row | null): void {
    if (next) this.table.insert(next)
    else if (old) this.table.remove(old.id as string)
    this.#onChange()
  }
}

class RowTable<StoredRow extends Row = Row> implements Table {
  readonly #rows = new ShardedMap<string, StoredRow>(tableLimits.mapMax)

  get size(): number {
    return this.#rows.size
  }

  get(id: string): StoredRow | undefined {
    return this.#rows.get(id)
  }

  all(): Iterable<StoredRow> {
    return this.#rows.values()
  }

  insert(row: StoredRow): void {
    this.#rows.set(row.id as string, row)
  }

  remove(id: string): void {
    this.#rows.delete(id)
  }
}

class CertificateTable extends RowTable {
  /** The ids of the rows that have `cert_alt`. */
  readonly withAlternative = new Set<string>()

  override insert(row: Row): void {
    super.insert(row)
    if (row.cert_alt) this.withAlternative.add(row.id as string)
    else this.withAlternative.delete(row.id as string)
  }

  override remove(id: string): void {
    super.remove(id)
    this.withAlternative.delete(id)
  }
}
