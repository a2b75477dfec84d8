// Reads and checks all entities of a snapshot. An import and its dry run differ only in what is done with the
// rows.
import type { Row } from '../../base/json.ts'
import { workspace } from '../../model/logged-row.ts'
import type { GatewayModel } from '../../model/model.ts'
import type { Entity } from '../../model/schema.ts'
import { ImportedRows, type RowWarning } from './imported-rows.ts'
import type { KongSnapshot, KongTable } from './kong-snapshot.ts'
import { convertRow, labelOf } from './row-conversion.ts'
import { namesPerLine, type RuntimeWarnings } from './runtime-warnings.ts'
import { planTables, type TablePlan } from './table-plan.ts'

export interface Finding {
  /** An error stops the import, and a warning needs action. Notes need none, and come last. */
  readonly severity: 'note' | 'warn' | 'error'
  readonly text: string
  /** For a difference from Kong, the text without the entities. Many entities take several findings. */
  readonly difference?: string
}

export interface Inventory {
  /** The numbers of Kong's rows, by entity. Entities without rows are absent. */
  readonly counts: ReadonlyMap<string, number>
  readonly errors: number
  readonly warnings: number
}

export interface ReaderOptions {
  readonly model: GatewayModel
  readonly runtimeWarnings: RuntimeWarnings
  /** The names of the plugins in Lua. */
  readonly luaPlugins: ReadonlySet<unknown>
  readonly onFinding: (finding: Finding) => void
  /** Called for each batch, with no rows after the first error. */
  readonly take?: (entity: Entity, rows: readonly Row[]) => Promise<void>
}

/** Kong Enterprise keeps the login of each administrator as a consumer of this type. */
const administratorType = 2

/** The built-in plugins that send the workspace's id, or run Lua that can read it. */
const workspaceReaders = /^(?:statsd|syslog|loggly|(?:file|http|tcp|udp)-log|(?:pre|post)-function)$/

export class KongReader {
  readonly #snapshot: KongSnapshot
  readonly #options: ReaderOptions
  readonly #administrators = new Set<unknown>()
  readonly #imported = new ImportedRows()
  /** The id of Kong's workspace, until a warning has reported it. */
  #kongWorkspaceId: string | undefined
  /** Held back until the end. Their number does not depend on the number of rows. */
  readonly #notes: string[] = []
  #errors = 0
  #warnings = 0

  constructor(snapshot: KongSnapshot, options: ReaderOptions) {
    this.#snapshot = snapshot
    this.#options = options
  }

  /** Continues after an error, so that one run reports all errors. */
  async read(): Promise<Inventory> {
    const { model, runtimeWarnings, take } = this.#options
    const tables = await this.#snapshot.tables()
    const plan = planTables(model.entities.values(), tables)
    await this.#checkWorkspaces(tables)
    await this.#checkOtherTables(plan)
    const counts = new Map<string, number>()
    for (const { entity, table } of plan.imported) {
      for await (const all of this.#snapshot.batches(table)) {
        const batch = this.#withoutAdministrators(entity, all)
        if (batch.length === 0) continue
        counts.set(entity.name, (counts.get(entity.name) ?? 0) + batch.length)
        const rows = await this.#convert(entity, batch)
        if (entity.name === 'plugins') this.#checkWorkspaceId(rows)
        await take?.(entity, this.#errors === 0 ? rows : [])
      }
    }
    for (const warning of await runtimeWarnings.summarize()) this.#report('warn', warning)
    this.#reportRows(await this.#imported.findWarnings(model))
    for (const { rank, subject, text } of runtimeWarnings.listDifferences())
      this.#report(rank === 'act' ? 'warn' : 'note', `${subject}: ${text}`, { difference: text })
    for (const note of this.#notes) this.#report('note', note)
    return { counts, errors: this.#errors, warnings: this.#warnings }
  }

  /** In one gateway, the keys of one workspace would grant access to the routes of all others. */
  async #checkWorkspaces(tables: readonly KongTable[]): Promise<void> {
    const table = tables.find(({ name }) => name === 'workspaces')
    const count = table ? await this.#snapshot.count(table) : 0
    if (count > 1) this.#report('error', `workspaces: Kong has ${count}, and Troop cannot keep them separate`)
    if (count === 1) this.#kongWorkspaceId = await this.#snapshot.idOf('workspaces', 'name', workspace.name)
  }

  #checkWorkspaceId(plugins: readonly Row[]): void {
    const readsId = ({ name, enabled }: Row) =>
      enabled && (workspaceReaders.test(String(name)) || this.#options.luaPlugins.has(name))
    if (!this.#kongWorkspaceId || !plugins.some(readsId)) return
    const change = `from ${this.#kongWorkspaceId} to ${workspace.id}`
    this.#notes.push(`workspaces: the id changes ${change} in log records, statsd's metrics and Lua`)
    this.#kongWorkspaceId = undefined
  }

  async #checkOtherTables({ skipped, unknown }: TablePlan): Promise<void> {
    for (const { table, effect, isNote } of skipped) {
      if (!(await this.#snapshot.count(table))) continue
      const text = `${table.name}: not imported; ${effect}`
      if (isNote) this.#notes.push(text)
      else this.#report('warn', text)
    }
    for (const table of unknown)
      if (await this.#snapshot.count(table))
        this.#report('error', `${table.name}: the table has rows, and this gateway has no such entity`)
  }

  /** The passwords and keys of administrators must not grant access to routes. */
  #withoutAdministrators(entity: Entity, batch: readonly Row[]): Row[] {
    if (entity.name !== 'consumers') return batch.filter((row) => !this.#administrators.has(row.consumer_id))
    for (const row of batch.filter(({ type }) => type === administratorType)) {
      this.#administrators.add(row.id)
      this.#report('warn', `${labelOf(entity, row)}: not imported; it is a login for Kong Manager`)
    }
    return batch.filter(({ id }) => !this.#administrators.has(id))
  }

  async #convert(entity: Entity, batch: readonly Row[]): Promise<Row[]> {
    const rows: Row[] = []
    const warnings: RowWarning[] = []
    for (const row of batch) {
      const isLuaPlugin = entity.name === 'plugins' && this.#options.luaPlugins.has(row.name)
      const result = await convertRow(this.#options.model, entity, row, this.#snapshot, isLuaPlugin)
      if ('fault' in result) this.#report('error', `${this.#labelWithScope(entity, row)}: ${result.fault}`)
      else {
        const texts = [...result.warnings, ...this.#options.runtimeWarnings.add(entity, result.stored)]
        for (const text of texts) warnings.push({ entity, row: result.stored, text })
        this.#imported.add(entity, result.stored)
        rows.push(result.stored)
      }
    }
    this.#reportRows(warnings)
    return rows
  }

  /** Rows with the same warning share a line. */
  #reportRows(warnings: readonly RowWarning[]): void {
    for (const [text, group] of Map.groupBy(warnings, ({ text }) => text)) {
      const labels = group.map(({ entity, row }) => this.#labelWithScope(entity, row))
      while (labels.length > 0) this.#report('warn', `${labels.splice(0, namesPerLine).join(', ')}: ${text}`)
    }
  }

  #labelWithScope(entity: Entity, row: Row): string {
    return `${labelOf(entity, row)} ${this.#options.runtimeWarnings.describeScope(entity, row)}`.trimEnd()
  }

  #report(severity: Finding['severity'], text: string, details?: Pick<Finding, 'difference'>): void {
    if (severity === 'error') this.#errors++
    if (severity === 'warn') this.#warnings++
    this.#options.onFinding({ severity, text, ...details })
  }
}
