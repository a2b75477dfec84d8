// Checks the names in the calls of data planes against the control plane's own entities. No other string from
// a data plane reaches SQL as an identifier.
import { memoize } from '../base/memoize.ts'
import { RpcProtocol } from '../base/rpc/errors.ts'
import { Relations } from '../catalog/relations.ts'
import type { Relation } from '../datastore/rows/store.ts'
import { type Lookup, lookupById, lookupByName, type Table } from '../model/tables/define.ts'
import { isCounterTable } from '../plugins/kit/limits/counter-table.ts'
import { windowsTable } from '../plugins/kit/limits/window-batch.ts'
import { WriteRefused } from './errors.ts'

export interface OfferedTablesDeps {
  /** Must return the same list until a reload changes the plugins. */
  readonly entities: () => readonly Table[]
  /** True for tables whose rows plugins issue to callers, such as tokens. Never true for configuration. */
  readonly mayWrite: (table: Table) => boolean
}

/** All methods throw {RpcProtocol} for a name that data planes may not use. */
export class OfferedTables {
  readonly #deps: OfferedTablesDeps
  readonly #relationsOf = memoize((entities: readonly Table[]) => new Relations(entities))

  constructor(deps: OfferedTablesDeps) {
    this.#deps = deps
  }

  /** Allows any table in the event log, since the log shows data planes these rows anyway. */
  logged(name: string, columns: readonly string[] = []): Table {
    return this.#find(name, columns, ({ logged }) => logged !== false)
  }

  /** For `RowWriter.read`. */
  readable(name: string, columns: readonly string[]): Table {
    return this.#find(name, columns, (table) => table.logged !== false || this.#deps.mayWrite(table))
  }

  /**
   * @param parts  rows or filters, with column names as keys
   * @throws {WriteRefused}
   */
  writable(name: string, ...parts: readonly object[]): Table {
    const table = this.#deps.entities().find((entity) => entity.name === name)
    if (!table || !this.#deps.mayWrite(table)) throw new WriteRefused(name)
    return this.readable(name, parts.flatMap(Object.keys))
  }

  /** The name selects an SQL function. */
  requireCounters(name: string): void {
    if (
      name === windowsTable ||
      this.#deps.entities().some((entity) => entity.name === name && isCounterTable(entity))
    )
      return
    throw new RpcProtocol(`there are no counters ${name}`)
  }

  /** `troop cluster verify` reads the rows of any table by their ids, and `NamedRows` by their names. */
  lookup({ name, lookups, fields }: Table, prefix: string): Lookup {
    const byName = 'name' in fields ? [lookupByName({ name })] : []
    const lookup = [...lookups, lookupById({ name }), ...byName].find((entity) => entity.prefix === prefix)
    if (!lookup) throw new RpcProtocol(`${name} has no lookup ${prefix}`)
    return lookup
  }

  relations(lookup: Lookup, tables: readonly string[]): readonly Relation[] {
    return this.#relationsOf(this.#deps.entities()).of(lookup, ({ name }) => tables.includes(name))
  }

  #find(name: string, columns: readonly string[], isAllowed: (table: Table) => boolean): Table {
    const table = this.#deps.entities().find((entity) => entity.name === name)
    if (!table || !isAllowed(table))
      throw new RpcProtocol(`a data plane is not allowed to read the table ${name}`)
    const unknown = columns.find((column) => !Object.hasOwn(table.fields, column))
    if (unknown !== undefined) throw new RpcProtocol(`${name} has no column ${unknown}`)
    return table
  }
}
