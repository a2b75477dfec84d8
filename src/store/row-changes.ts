// Writes many rows of several tables in one transaction, whatever unique values they exchange, unless one of them changed
// since they were read.
import { type Kysely, type RawBuilder, sql } from 'kysely'
import type { Row } from '../base/json.ts'
import type { Position } from '../base/stamp.ts'
import type { Tables } from '../database/tables.ts'
import type { Table } from '../tables/define.ts'
import { toViolation } from './constraints.ts'
import { RowsChanged } from './errors.ts'
import type { RowChange, StoreTransaction } from './store.ts'

/** Rows per statement. Each takes about 50 ms, far below the time limit of a statement. */
const rowsAtOnce = 2000

/** @throws {RowsChanged} {AlreadyExists} {DoesNotExist} {StillReferenced} */
export async function writeChanges(
  db: Kysely<Tables>,
  changes: readonly RowChange[],
  since: Position,
): Promise<void> {
  const entities = [...new Set(changes.map(({ entity }) => entity))]
  const inserted = changes.filter(({ before, after }) => after && after.id !== before?.id)
  const updated = changes.filter(({ before, after }) => before && after?.id === before.id)
  const deleted = changes.filter(({ before, after }) => before && after?.id !== before.id)

  // Two at once could wait for each other's rows.
  await sql`select pg_advisory_xact_lock(hashtextextended('troop changes:' || current_schema(), 0))`.execute(
    db,
  )
  // As deletions do: first the row that others refer to, then these. So neither waits for the other.
  for (const [table, ids] of newReferences(changes)) await lockRows(db, table, [...ids], 'key share')
  for (const entity of entities) {
    const idsIn = (rows: readonly RowChange[]) => idsOf(rows.filter((change) => change.entity === entity))
    // Others may refer to a row that is updated.
    await lockRows(db, entity.name, idsIn(updated), 'no key update')
    await lockRows(db, entity.name, idsIn(deleted), 'update')
  }
  await checkUnchanged(db, [...updated, ...deleted], deleted, since)

  // The log gets all events at once (migrations/bulk-changes.ts).
  await sql`set local troop.bulk = on`.execute(db)
  // By name: ALL would include the triggers of the log, whose lock all writers share.
  const constraints = entities.flatMap(uniqueConstraints).map((name) => sql.id(name))
  const setConstraints = async (mode: 'deferred' | 'immediate') => {
    if (constraints.length > 0)
      await sql`set constraints ${sql.join(constraints)} ${sql.raw(mode)}`.execute(db)
  }
  try {
    await setConstraints('deferred')
    for (const [entity, rows] of batches(inserted)) await insertRows(db, entity, rows)
    for (const [entity, rows] of batches(updated)) await updateRows(db, entity, rows)
    const replaced = deleted.filter(({ after }) => after)
    for (const [entity, rows] of batches(replaced)) await moveReferences(db, entity, rows, entities)
    for (const [entity, rows] of batches(deleted.toReversed()))
      await sql`delete from ${sql.table(entity.name)} where id = any(${idsOf(rows)}::uuid[])`.execute(db)
    await setConstraints('immediate')
  } catch (error) {
    const { table } = (error as { cause?: { table?: string } }).cause ?? {}
    const entity = entities.find(({ name }) => name === table)
    const written = changes.flatMap(({ after, ...change }) =>
      change.entity === entity && after ? [after] : [],
    )
    throw entity ? toViolation(error, entity, written) : error
  }
}

/** For stores without constraints that can wait: they refuse exchanged values. */
export async function writeEach(transaction: StoreTransaction, changes: readonly RowChange[]): Promise<void> {
  const removed = changes.filter(({ before, after }) => before && after?.id !== before.id)
  for (const { entity, before, after } of changes) {
    if (after && after.id === before?.id)
      await transaction.update(entity, { id: after.id as string }, () => after)
    else if (after) await transaction.insert(entity, after)
  }
  for (const { entity, before } of removed.toReversed())
    await transaction.remove(entity, { id: before?.id as string })
}

/** The ids of other rows that rows begin to refer to, by table. */
function newReferences(changes: readonly RowChange[]): ReadonlyMap<string, ReadonlySet<string>> {
  const tables = new Map<string, Set<string>>()
  for (const [entity, rows] of Map.groupBy(changes, ({ entity }) => entity)) {
    for (const [column, { references }] of Object.entries(entity.fields)) {
      if (references === undefined) continue
      const ids = tables.get(references) ?? new Set()
      tables.set(references, ids)
      for (const { before, after } of rows)
        if (after?.[column] && after[column] !== before?.[column]) ids.add(after[column] as string)
    }
  }
  return tables
}

async function lockRows(
  db: Kysely<Tables>,
  table: string,
  ids: readonly string[],
  mode: 'key share' | 'no key update' | 'update',
): Promise<void> {
  if (ids.length === 0) return
  await sql`select from ${sql.table(table)} where id = any(${ids}::uuid[]) order by id for ${sql.raw(mode)}`.execute(
    db,
  )
}

/**
 * Reads the log after the rows were locked, so no change can be missed.
 * @param removed  new references to them count as well
 */
async function checkUnchanged(
  db: Kysely<Tables>,
  touched: readonly RowChange[],
  removed: readonly RowChange[],
  since: Position,
): Promise<void> {
  const names = touched.map(({ entity, before }) => `${entity.name} ${before?.id}`)
  const { rows } = await sql<{ event: Row | null }>`
    select null as event where not exists (select from events where position = ${since})
    union all
    (select event from (select position, body::jsonb as event from events where position > ${since}) later
    where concat(event->>'entity', ' ', coalesce(event->'old', event->'new')->>'id') in (select unnest(${names}::text[]))
      or exists (select from jsonb_each_text(case jsonb_typeof(event->'new') when 'object' then event->'new' end) field
        where field.value in (select unnest(${idsOf(removed)}::text[])))
    order by position limit 1)`.execute(db)
  if (rows[0]) throw new RowsChanged(rows[0].event)
}

async function insertRows(db: Kysely<Tables>, entity: Table, changes: readonly RowChange[]): Promise<void> {
  const names = sql.join(Object.keys(entity.fields).map((column) => sql.ref(column)))
  await sql`
    insert into ${sql.table(entity.name)} (${names}) select ${names} from ${recordsOf(entity, changes)} given`.execute(
    db,
  )
}

async function updateRows(db: Kysely<Tables>, entity: Table, changes: readonly RowChange[]): Promise<void> {
  const columns = Object.keys(entity.fields).filter((column) => column !== 'id')
  const assignments = columns.map((column) => sql`${sql.ref(column)} = ${sql.ref(`given.${column}`)}`)
  await sql`
    update ${sql.table(entity.name)} entity set ${sql.join(assignments)}
    from ${recordsOf(entity, changes)} given where entity.id = given.id`.execute(db)
}

/**
 * Makes rows of custom plugins refer to the new ids of `replaced`, since they would be deleted with the old ones. A plan
 * lacks such rows if they are issued, or if this node does not have their plugin, so only Postgres knows all of their tables.
 *
 * @param planned  the tables whose rows the changes take care of
 */
async function moveReferences(
  db: Kysely<Tables>,
  entity: Table,
  replaced: readonly RowChange[],
  planned: readonly Table[],
): Promise<void> {
  const { rows: references } = await sql<{ table: string; column: string }>`
    select relname as table, attname as column
    from pg_constraint
      join pg_class on pg_class.oid = conrelid
      join pg_attribute on attrelid = conrelid and conkey = array[attnum]
    where contype = 'f' and confrelid = quote_ident(${entity.name})::regclass and atttypid = 'uuid'::regtype
      and pg_table_is_visible(conrelid) and not starts_with(relname, 'gateway_')`.execute(db)
  const newIds = replaced.map(({ after }) => after?.id)
  for (const { table, column } of references) {
    if (planned.some(({ name }) => name === table)) continue
    await sql`
      update ${sql.id(table)} entity set ${sql.id(column)} = moved.new_id
      from unnest(${idsOf(replaced)}::uuid[], ${newIds}::uuid[]) moved (old_id, new_id)
      where ${sql.id('entity', column)} = moved.old_id`.execute(db)
  }
}

function recordsOf({ name }: Table, changes: readonly RowChange[]): RawBuilder<unknown> {
  const rows = JSON.stringify(changes.map(({ after }) => after))
  return sql`jsonb_populate_recordset(null::${sql.table(name)}, ${rows}::jsonb)`
}

/** In the order of the changes. */
function* batches(changes: readonly RowChange[]): Iterable<readonly [Table, readonly RowChange[]]> {
  for (const [entity, all] of Map.groupBy(changes, ({ entity }) => entity))
    for (let from = 0; from < all.length; from += rowsAtOnce)
      yield [entity, all.slice(from, from + rowsAtOnce)]
}

function uniqueConstraints({ name, fields, once }: Table): string[] {
  const unique = Object.keys(fields).filter((column) => column !== 'id' && fields[column]?.unique)
  return [...unique.map((column) => `${name}_${column}_key`), ...(once ? [`${name}_once`] : [])]
}

function idsOf(changes: readonly RowChange[]): string[] {
  return changes.map(({ before }) => before?.id as string)
}
