// Simulated entity tables as the migrations define them: defaults, unique columns, foreign keys and their
// cascades. Written data is immutable, so a stored state never changes.
import type { Json, Row } from '../../src/base/json.ts'
import { byCreation, idOf } from '../../src/catalog/apply.ts'
import { AlreadyExists, DoesNotExist } from '../../src/datastore/rows/errors.ts'
import type { Filter } from '../../src/datastore/rows/store.ts'
import type { Table } from '../../src/model/tables/define.ts'

/** All rows by table and id. */
export type Tables = ReadonlyMap<string, ReadonlyMap<string, Row>>

/** The change of one row. Null means that the row does not exist. */
export interface RowChange {
  readonly entity: string
  readonly old: Row | null
  readonly new: Row | null
}

/**
 * The unique constraints, on one or several columns. Null differs from every value, except in a rule with
 * several columns.
 */
const uniqueRules: Readonly<Record<string, readonly (readonly string[])[]>> = {
  apis: [['id'], ['name'], ['request_host'], ['request_path']],
  consumers: [['id'], ['username'], ['custom_id']],
  plugins: [['id'], ['api_id', 'name', 'consumer_id']],
  keyauth_credentials: [['id'], ['key']],
  gateway_services: [['id'], ['name']],
  gateway_routes: [['id'], ['name']],
  gateway_consumers: [['id'], ['username'], ['custom_id']],
  gateway_plugins: [['id'], ['name', 'route', 'service', 'consumer']],
  gateway_keyauth_credentials: [['id'], ['key']],
  gateway_targets: [['id'], ['upstream', 'target']],
}

/** For each table, the tables and columns whose rows are deleted along with one of its rows. */
const cascades: Readonly<Record<string, readonly (readonly [table: string, column: string])[]>> = {
  apis: [['plugins', 'api_id']],
  consumers: [
    ['plugins', 'consumer_id'],
    ['keyauth_credentials', 'consumer_id'],
  ],
  gateway_routes: [['gateway_plugins', 'route']],
  gateway_consumers: [
    ['gateway_plugins', 'consumer'],
    ['gateway_keyauth_credentials', 'consumer'],
  ],
}

const sorted = new WeakMap<ReadonlyMap<string, Row>, readonly Row[]>()

/** Returns all rows of a table, oldest first. Tables are immutable, so each is sorted only once. */
function inOrder(table: ReadonlyMap<string, Row>): readonly Row[] {
  let rows = sorted.get(table)
  if (!rows) {
    rows = [...table.values()].sort(byCreation)
    sorted.set(table, rows)
  }
  return rows
}

type Index = ReadonlyMap<Json | undefined, readonly Row[]>

const indexes = new WeakMap<ReadonlyMap<string, Row>, Map<string, Index>>()

/** Returns the rows by their value in `column`, the oldest first. */
function indexOf(table: ReadonlyMap<string, Row>, column: string): Index {
  const byColumn = indexes.get(table) ?? new Map<string, Index>()
  const index = byColumn.get(column) ?? Map.groupBy(inOrder(table), (row) => row[column] ?? null)
  indexes.set(table, byColumn.set(column, index))
  return index
}

export function rowsOf(tables: Tables, entity: string, where: Filter = {}): Row[] {
  const table = tables.get(entity)
  if (!table) return []
  const columns = Object.keys(where)
  const [first] = columns
  const candidates = first === undefined ? inOrder(table) : (indexOf(table, first).get(where[first]) ?? [])
  return candidates.filter((row) => columns.every((column) => (row[column] ?? null) === where[column]))
}

/** Changes of one transaction, on top of a state. */
export class Changes {
  readonly list: RowChange[] = []
  #tables: Tables

  constructor(tables: Tables) {
    this.#tables = tables
  }

  get tables(): Tables {
    return this.#tables
  }

  rows(entity: string, where: Filter = {}): Row[] {
    return rowsOf(this.#tables, entity, where)
  }

  /**
   * Inserts `given`, with the table's defaults for omitted columns.
   * @throws {AlreadyExists} {DoesNotExist}
   */
  insert(entity: Table, given: Row, made: { id: string; created_at: number }): Row {
    const row = completed(entity, { ...made, ...given })
    this.#check(entity, row, null)
    this.#put(entity.name, null, row)
    return row
  }

  /** Inserts many rows without checks, which would take quadratic time. */
  load(entity: Table, given: readonly Row[]): void {
    const rows = new Map(this.#tables.get(entity.name))
    for (const row of given.map((one) => completed(entity, one))) {
      rows.set(idOf(row), row)
      this.list.push({ entity: entity.name, old: null, new: row })
    }
    this.#tables = new Map(this.#tables).set(entity.name, rows)
  }

  update(entity: Table, old: Row, given: Row): Row {
    const { id, created_at } = old
    const row = completed(entity, { ...given, id, created_at } as Row)
    this.#check(entity, row, old)
    this.#put(entity.name, old, row)
    return row
  }

  remove(entity: string, row: Row): void {
    this.#put(entity, row, null)
    for (const [table, column] of cascades[entity] ?? []) {
      for (const child of this.rows(table, { [column]: idOf(row) })) this.remove(table, child)
    }
  }

  #put(entity: string, old: Row | null, next: Row | null): void {
    const rows = new Map(this.#tables.get(entity))
    if (next) rows.set(idOf(next), next)
    else if (old) rows.delete(idOf(old))
    this.#tables = new Map(this.#tables).set(entity, rows)
    this.list.push({ entity, old, new: next })
  }

  #check(entity: Table, row: Row, old: Row | null): void {
    const others = this.rows(entity.name).filter(({ id }) => id !== old?.id)
    for (const columns of uniqueRules[entity.name] ?? [['id']]) {
      const taken = others.some((other) => columns.every((column) => other[column] === row[column]))
      const values = Object.fromEntries(columns.map((column) => [column, row[column] ?? null]))
      if (!taken || (columns.length === 1 && Object.values(values)[0] === null)) continue
      throw new AlreadyExists(`already exists with value '${Object.values(values)}'`, values, undefined)
    }
    for (const [column, { references }] of Object.entries(entity.fields)) {
      const value = row[column] ?? null
      if (!references || value === null || this.#tables.get(references)?.has(String(value))) continue
      throw new DoesNotExist(`does not exist with value '${value}'`, column, value, undefined)
    }
  }
}

function completed(entity: Table, row: Row): Row {
  const columns = Object.entries(entity.fields).map(([column, { default: given }]) => {
    const absent: Json = typeof given === 'function' || given === undefined ? null : given
    return [column, row[column] ?? absent]
  })
  return Object.freeze(Object.fromEntries(columns))
}
