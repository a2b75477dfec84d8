// What a node needs in order to run a row. A node can have a row and yet be unable to run it, because it
// lacks a plugin or a vault's value. Writes and plans report such nodes, and those that lack memory.
import { TroopError } from '../base/errors.ts'
import { type Row, stringsIn, textLengthOf } from '../base/json.ts'
import { referencesIn } from '../base/vault-reference.ts'
import { isVaultReference } from './checks/formats.ts'
import { gatewayTables } from './stored.ts'
import type { Table } from './tables/define.ts'

interface ChangedRow {
  /** The name of its table. */
  readonly entity: string
  readonly operation: 'create' | 'update' | 'delete'
  readonly row: Row
}

export interface RowNeeds {
  /** The table that configures `plugins`. Each model (Kong 3 and Kong 0.8) has different built-in plugins. */
  readonly table: string
  readonly plugins: readonly string[]
  readonly references: readonly string[]
  /** The plugin rows that have references. */
  readonly pluginRows: readonly Row[]
  /** The vaults among the rows, which the nodes may not have yet. */
  readonly vaults: readonly Row[]
}

export interface UnmetNeed {
  /** `plugin-unavailable`: all nodes that proxy lack the plugin. */
  readonly code: 'plugin-unavailable' | 'plugin-lacking' | 'plugin-server-down' | 'reference-unresolved'
  readonly message: string
  readonly hint: string
}

export interface NodeCapabilities {
  /** @throws {DatastoreAway} {DatastoreError} */
  findUnmet(needs: RowNeeds): Promise<readonly UnmetNeed[]>
  /**
   * Call it before a write. A node cannot reject a change from the log, so one without room would be killed.
   * @param length  see `changeLengthOf`
   * @throws {NodesLackMemory}
   */
  requireRoom(length: number): Promise<void>
  /**
   * Returns options with which a write to `table` throws `PluginUnavailable` instead of committing. The nodes
   * are read beforehand, since the transaction may hold the node's only connection.
   * @throws {DatastoreAway} {DatastoreError}
   */
  pluginCheckOptions(table: Table): Promise<{ readonly beforeCommit?: (rows: readonly ChangedRow[]) => void }>
}

/** For writers that have no cluster to query. */
export const uncheckedCapabilities: NodeCapabilities = {
  findUnmet: async () => [],
  requireRoom: async () => {},
  pluginCheckOptions: async () => ({}),
}

export class PluginUnavailable extends TroopError {
  static readonly hint =
    'first add it to custom_plugins on those nodes and reload them, or set enabled: false'

  constructor(message: string) {
    super('plugin-unavailable', message, { hint: PluginUnavailable.hint, expose: true })
  }
}

export class NodesLackMemory extends TroopError {
  constructor(nodes: string) {
    super('nodes-lack-memory', `the change is too large for the free memory of ${nodes}`, {
      hint: 'nothing was changed; write fewer or smaller entities at once, or raise the memory limit there',
      expose: true,
    })
  }
}

/** Nodes budget this much text for each row of a transaction by counting the rows. */
const ordinaryLength = 1024

/**
 * Returns how much text the rows of a change have beyond that of ordinary rows.
 * @param rows  an updated row counts in both versions, since its event has both
 */
export function changeLengthOf(rows: readonly (Row | undefined)[]): number {
  return rows.reduce((sum, row) => sum + Math.max(0, textLengthOf(row) - ordinaryLength), 0)
}

/** Deleted and disabled rows need nothing. */
export function needsOf(written: readonly ChangedRow[], table = gatewayTables.plugins.name): RowNeeds {
  const active = written.filter(({ operation, row }) => operation !== 'delete' && row.enabled !== false)
  const rowsOf = (name: string) => active.filter(({ entity }) => entity === name).map(({ row }) => row)
  // Kong 0.8's model has no vaults.
  const strings = table === gatewayTables.plugins.name ? active.flatMap(({ row }) => stringsIn(row)) : []
  return {
    table,
    plugins: [...new Set(rowsOf(table).map(({ name }) => String(name)))],
    references: [...new Set(strings.flatMap(neededReferences))],
    pluginRows: rowsOf(gatewayTables.plugins.name).filter((row) => stringsIn(row).some(isVaultReference)),
    vaults: rowsOf(gatewayTables.vaults.name),
  }
}

export function describeUnmet({ message, hint }: UnmetNeed): string {
  return `${message}; ${hint}`
}

/** Skips references that Lua builds, as in `"{vault://fs/"..name.."}"` or with `%s`. */
function neededReferences(text: string): string[] {
  return isVaultReference(text) ? [text] : referencesIn(text).filter((one) => !/["']|%s/.test(one))
}
