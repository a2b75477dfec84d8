// Writes a local copy as a file from which `troop config import` recreates the same gateway. Each row of the
// copy is in the file, except the users.

import { access, constants } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname } from 'node:path'
import type { RowBatchHandler } from '../../admin/declarative/configuration-reader.ts'
import { exportGateway, type WriteText } from '../../admin/declarative/export/export.ts'
import { yamlOf } from '../../admin/declarative/export/item-yaml.ts'
import { countOtherRows, lineOf } from '../../admin/declarative/reading/other-rows.ts'
import { systemClock } from '../../base/clock.ts'
import type { Row } from '../../base/json.ts'
import { Keyring } from '../../base/keyring.ts'
import { Spool } from '../../base/os/spool.ts'
import { systemRandom } from '../../base/random.ts'
import { findSealed } from '../../base/sealed-row.ts'
import type { Position } from '../../base/stamp.ts'
import { type CopySnapshot, readSnapshot } from '../../catalog/local-copy/copy-snapshot.ts'
import { CopyUnusable } from '../../catalog/local-copy/errors.ts'
import { GatewayModel } from '../../model/model.ts'
import type { Entity } from '../../model/schema.ts'
import { configuredKinds, tableOf, usersTable } from '../../model/stored.ts'
import type { Table } from '../../model/tables/define.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import type { LoadedConfig } from '../../settings/config.ts'
import { findMissingPlugins, importedTables, loadUsablePlugins, pluginTypes } from './plugins.ts'

export interface CopyExport {
  /** Identifies the copy: its position, its cluster and its size. */
  readonly summary: string
  /**
   * Row counts, as text, of the tables that are not declarative configuration and that only an import
   * restores. Empty if there are no such rows.
   */
  readonly otherRows: string
  /** Reasons why the file may lack rows of the lost database. */
  readonly warnings: readonly string[]
}

/** The key id is stored in a YAML comment, since older versions reject a file with an unknown field. */
const keyComment = '# Active key of the keyring: '

/** Facts about one table of a copy. */
interface TableStats {
  length: number
  readonly damagedIds: unknown[]
  /** Only for the tables of plugin configurations. */
  readonly pluginNames: Set<string>
}

type StatsByTable = ReadonlyMap<string, TableStats>

/**
 * @param write  the text is complete only if the export resolves
 * @throws {CopyUnusable}
 */
export async function exportCopy(
  folder: string,
  { config, path }: LoadedConfig,
  write: WriteText,
): Promise<CopyExport> {
  // The rows of a plugin that does not load are exported as they are.
  const { plugins } = await loadUsablePlugins(config, path)
  const { entities } = new GatewayModel({
    plugins: pluginTypes(plugins),
    clock: systemClock,
    random: systemRandom,
  })
  const kinds = kindsByTable(entities)
  const isOther = (table: string) => !kinds.has(table) && table !== usersTable.name
  const statsByTable = new Map<string, TableStats>()
  const dir = await access(tmpdir(), constants.W_OK).then(tmpdir, () => dirname(folder))
  await using otherRows = new Spool(dir)
  let snapshot!: CopySnapshot
  const addOtherRows = async (table: string, rows: readonly Row[]) => {
    // Only the first page of the section, and of each table, keeps its heading.
    const skipped = otherRows.count === 0 ? 0 : statsByTable.has(table) ? 2 : 1
    const lines = yamlOf({ _rows: { [table]: rows.map(lineOf) } }).split('\n')
    await otherRows.add(lines.slice(skipped).join('\n'))
  }
  const scan = async (onRows: RowBatchHandler) => {
    const keyring = new Keyring(config.keyring_keys)
    snapshot = await readSnapshot(folder, systemClock, keyring, async (table, rows) => {
      const kind = kinds.get(table)
      if (kind) await onRows(kind, rows)
      else if (isOther(table) && rows.length > 0) await addOtherRows(table, rows)
      addToStats(statsByTable, table, rows)
    })
    for (const kind of kinds.values())
      requireKnownShape(snapshot, tableOf(entities.get(kind) as Entity), folder)
    const { keyId } = snapshot.state
    const keyLine = keyId === undefined ? '' : `${keyComment}${keyId}\n`
    await write(`# From a local copy: ${summarize(snapshot, statsByTable)}\n${keyLine}`)
  }
  const options = { entities, tags: [], isBackup: true, nowMs: systemClock.now(), dir }
  await exportGateway({ ...options, format: 'kong' }, scan, write)
  for await (const text of otherRows.read()) await write(text)
  return {
    summary: summarize(snapshot, statsByTable),
    otherRows: countOtherRows(
      new Map([...statsByTable].filter(([table, { length }]) => isOther(table) && length > 0)),
    ),
    warnings: [...lagWarnings(snapshot), ...(await missingRowWarnings(statsByTable, plugins))],
  }
}

function addToStats(statsByTable: Map<string, TableStats>, table: string, rows: readonly Row[]): void {
  const stats: TableStats = statsByTable.get(table) ?? { length: 0, damagedIds: [], pluginNames: new Set() }
  stats.length += rows.length
  stats.damagedIds.push(...rows.filter(findSealed).map(({ id }) => id))
  if (table.endsWith('plugins')) for (const { name } of rows) stats.pluginNames.add(String(name))
  statsByTable.set(table, stats)
}

/** Returns the id of the key that was active for the rows in a file written by `exportCopy`. */
export function exportedKeyOf(text: string): string | undefined {
  return new RegExp(`^${keyComment}([0-9a-f]{16})`, 'm').exec(text)?.[1]
}

/**
 * Passes on the rows of an ordinary export, and returns their position.
 * @throws {CopyUnusable}
 */
export async function scanConfiguredRows(
  folder: string,
  entities: ReadonlyMap<string, Entity>,
  keyring: Keyring,
  onRows: RowBatchHandler,
): Promise<Position> {
  const kinds = kindsByTable(entities)
  const { state } = await readSnapshot(folder, systemClock, keyring, (table, rows) => {
    const kind = kinds.get(table)
    return kind && onRows(kind, rows)
  })
  const absent = kinds.keys().find((table) => !state.entities.some(({ name }) => name === table))
  if (absent) throw new CopyUnusable(`the local copy is missing ${absent}`)
  return state.stamp.position
}

/** Maps table names to entity kinds, for the kinds that configuration files can express. */
function kindsByTable(entities: ReadonlyMap<string, Entity>): ReadonlyMap<string, string> {
  return new Map(configuredKinds(entities).map((kind) => [tableOf(entities.get(kind) as Entity).name, kind]))
}

/** The file would lack the columns that this version does not know. */
function requireKnownShape(
  { state }: CopySnapshot,
  { name, fields, version = 1 }: Table,
  folder: string,
): void {
  const copied = state.entities.find((entity) => entity.name === name)
  if (!copied || (copied.version <= version && copied.columns.every((column) => column in fields))) return
  throw new CopyUnusable(
    `the local copy in ${folder} has ${name} in a newer format: export it with the Troop and plugin ` +
      'versions that wrote it',
  )
}

function summarize({ state: { stamp }, receipt }: CopySnapshot, statsByTable: StatsByTable): string {
  const count = statsByTable.values().reduce((sum, { length }) => sum + length, 0)
  const cluster = receipt ? `, cluster ${receipt.registration.credentials.id}` : ''
  return `change ${stamp.position}, digest ${stamp.digest.slice(0, 8)}${cluster}, ${count} ${count === 1 ? 'entity' : 'entities'}`
}

function lagWarnings({ state: { stamp }, receipt }: CopySnapshot): readonly string[] {
  const confirmed = receipt?.stamp.position ?? 0
  if (confirmed <= stamp.position) return []
  return [
    `The copy is outdated: the node has confirmed change ${confirmed}, but the file is missing the ` +
      `changes after ${stamp.position}. Another node may have them.`,
  ]
}

/** A node copies only the tables of the plugins that it has loaded. */
async function missingRowWarnings(
  statsByTable: StatsByTable,
  plugins: readonly Plugin[],
): Promise<readonly string[]> {
  const absent = importedTables(plugins).filter(({ name }) => !statsByTable.has(name))
  const distinct = async ({ name }: Table) => [...(statsByTable.get(name)?.pluginNames ?? [])]
  const missing = await findMissingPlugins(plugins, { distinct })
  return [
    ...absent.map(
      ({ name }) => `The copy does not have the table ${name}, so its entities are missing from the file.`,
    ),
    ...[...statsByTable].flatMap(([table, { damagedIds }]) =>
      damagedIds.map(
        (id) => `The entity ${id} of ${table} is damaged. Correct it in the file, or remove it.`,
      ),
    ),
    ...missing.map(
      (name) =>
        `The plugin ${name} is configured but not loaded. If the node did not have it either, the ` +
        'entities in its tables are missing from the file.',
    ),
  ]
}
