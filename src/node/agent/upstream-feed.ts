// Feeds upstreams and their targets to the health monitor. The monitor gets each change before the workers
// do, so that the addresses of a new upstream are known by the first request to it.

import type { Row } from '../../base/json.ts'
import type { AgentCatalog } from '../../catalog/agent-catalog.ts'
import type { ChangeListener, ChangeMessage } from '../../catalog/change-broadcaster.ts'
import type { Patch } from '../../catalog/projected-tables.ts'
import type { TargetRow, UpstreamRow } from '../../model/entity-rows.ts'
import { gatewayTables } from '../../model/stored.ts'
import type { HealthMonitor } from '../../proxy/balancing/health-monitor.ts'
import { GroupedRows } from '../../proxy/routing/plans/grouped-rows.ts'
import { type VaultOptions, Vaults } from '../../proxy/routing/plans/vaults.ts'
import { tableLimits } from '../../proxy/routing/router/table-limits.ts'

const { upstreams, targets, certificates, vaults, services, routes } = gatewayTables

export class UpstreamFeed implements ChangeListener {
  readonly #catalog: Pick<AgentCatalog, 'rows'>
  readonly #monitor: Pick<HealthMonitor, 'update'>
  readonly #vaultOptions: () => VaultOptions
  #upstreams = new Map<string, UpstreamRow>()
  #certificates = new Map<string, Row>()
  #vaults: Vaults
  #targets = groupedTargets()

  constructor(
    catalog: Pick<AgentCatalog, 'rows'>,
    monitor: Pick<HealthMonitor, 'update'>,
    vaultOptions: () => VaultOptions,
  ) {
    this.#catalog = catalog
    this.#monitor = monitor
    this.#vaultOptions = vaultOptions
    this.#vaults = new Vaults(vaultOptions)
  }

  receive(message: ChangeMessage): void {
    if (message.kind === 'snapshot') this.#replaceAll()
    else if (message.kind === 'changes') this.#apply(message.patches)
  }

  onVaultFilesChanged(): void {
    const ids = this.#upstreamIdsWithClientCertificate()
    if (ids.length > 0) this.#update(new Set(ids), false)
  }

  #upstreamIdsWithClientCertificate(): string[] {
    return [...this.#upstreams.values()].filter((row) => row.client_certificate).map(({ id }) => id)
  }

  #replaceAll(): void {
    const before = this.#upstreams.keys()
    this.#upstreams = byId(this.#catalog.rows(upstreams) as readonly UpstreamRow[])
    this.#certificates = byId(this.#catalog.rows(certificates))
    this.#vaults = new Vaults(this.#vaultOptions)
    for (const row of this.#catalog.rows(vaults)) this.#vaults.insert(row)
    this.#targets = groupedTargets()
    for (const row of this.#catalog.rows(targets) as readonly TargetRow[]) this.#targets.insert(row)
    this.#update(new Set([...before, ...this.#upstreams.keys()]), true)
  }

  #apply(patches: readonly Patch[]): void {
    const changed = new Set<string>()
    for (const { entity, id, row } of patches) {
      if (entity === upstreams.name) {
        setRow(this.#upstreams, id, row as UpstreamRow | null)
        changed.add(id)
      } else if (entity === targets.name) {
        const target = row as TargetRow | null
        for (const version of [this.#targets.get(id), target]) if (version) changed.add(version.upstream)
        if (target) this.#targets.insert(target)
        else this.#targets.remove(id)
      } else if (entity === certificates.name) {
        setRow(this.#certificates, id, row)
        for (const upstream of this.#upstreams.values())
          if (upstream.client_certificate === id) changed.add(upstream.id)
      } else if (entity === vaults.name) {
        if (row) this.#vaults.insert(row)
        else this.#vaults.remove(id)
        for (const upstream of this.#upstreamIdsWithClientCertificate()) changed.add(upstream)
      }
    }
    if (changed.size > 0) this.#update(changed, patches.some(isRerouting))
  }

  #update(ids: ReadonlySet<string>, reroutes: boolean): void {
    const rows = [...ids].map((id) => this.#upstreams.get(id)).filter((row) => row !== undefined)
    this.#monitor.update(
      rows.map((upstream) => {
        const certificate = this.#certificates.get(upstream.client_certificate ?? '')
        return {
          upstream,
          targets: this.#targets.list(upstream.id),
          certificate: certificate ? this.#vaults.fillCertificate(certificate) : null,
        }
      }),
      [...ids].filter((id) => !this.#upstreams.has(id)),
      reroutes,
    )
  }
}

function isRerouting({ entity }: Patch): boolean {
  return entity === services.name || entity === routes.name
}

function groupedTargets(): GroupedRows<TargetRow> {
  return new GroupedRows(({ upstream }) => upstream, tableLimits.mapMax)
}

function byId<Kept extends Row>(rows: readonly Kept[]): Map<string, Kept> {
  return new Map(rows.map((row) => [row.id as string, row]))
}

function setRow<Kept>(rows: Map<string, Kept>, id: string, row: Kept | null): void {
  if (row) rows.set(id, row)
  else rows.delete(id)
}
