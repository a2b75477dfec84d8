// Writes many rows of several tables in one transaction. The rows may swap unique values. Fails if one of
// them has changed since it was read.

import { type Kysely, type RawBuilder, sql } from 'kysely'
import type { Row } from '../../base/json.ts'
import type { Position } from '../../base/stamp.ts'
import type { Table } from '../../model/tables/define.ts'
import type { Sealing } from '../postgres/sealing.ts'
import type { Tables } from '../postgres/tables.ts'
import { toViolation } from './constraints.ts'
import { RowsChanged } from './errors.ts'
import { arrayOf, StatementBatch } from './statement-batch.ts'
import type { RowChange, StoreTransaction } from './store.ts'

/**
 * Rows per statement, and roughly per message, since the client's time limit covers a whole message.
 * Inserting them takes about 25 ms. Deleting consumers takes up to a second, as Postgres looks for the rows
 * that refer to each.
 */
const batchRowsMax = 1000

interface SortedChanges {
  readonly entities: readonly Table[]
  /** A row that is replaced by one with another id is both inserted and deleted. */
  readonly inserted: readonly RowChange[]
  readonly updated: readonly RowChange[]
  readonly deleted: readonly RowChange[]
}

/** A column of a table that refers to rows of the table `target`. */
interface Reference {
  readonly target: string
  readonly table: string
  readonly column: string
}

/** The results of `selectConflict` and `selectReferences`. */
interface Inspection {
  /** Null without a conflict. */
  readonly conflict: readonly [event: Row | null] | null
  readonly referring: readonly Reference[] | null
}

/**
 * Takes three round trips for up to `batchRowsMax` rows, however many tables they belong to.
 * @throws {RowsChanged} {AlreadyExists} {DoesNotExist} {StillReferenced}
 */
export async function writeChanges(
  db: Kysely<Tables>,
  sealing: Sealing,
  given: readonly RowChange[],
  since: Position,
): Promise<void> {
  const changes = given.map((change) => sealChange(sealing, change))
  const entities = [...new Set(changes.map(({ entity }) => entity))]
  const inserted = changes.filter(({ before, after }) => after && after.id !== before?.id)
  const updated = changes.filter(({ before, after }) => before && after?.id === before.id)
  const deleted = changes.filter(({ before, after }) => before && after?.id !== before.id)
  const sorted = { entities, inserted, updated, deleted }

  const batch = new StatementBatch(db)
  batch.add(
    ...lockStatements(changes, sorted),
    sql`select (${selectConflict(sorted, since)}) as conflict, (${selectReferences(sorted)}) as referring`,
  )
  const [{ conflict, referring }] = (await batch.send()) as [Inspection]
  if (conflict) throw new RowsChanged(conflict[0])
  try {
    for (const statement of writeStatements(batch, sorted, referring ?? [])) {
      batch.add(statement)
      if (batch.rowCount >= batchRowsMax) await batch.send()
    }
    await batch.send()
  } catch (error) {
    const { table } = (error as { cause?: { table?: string } }).cause ?? {}
    const entity = entities.find(({ name }) => name === table)
    const written = changes.flatMap(({ after, ...change }) =>
      change.entity === entity && after ? [after] : [],
    )
    throw entity ? toViolation(error, entity, written, sealing) : error
  }
}

function sealChange(sealing: Sealing, change: RowChange): RowChange {
  const after = change.after && sealing.seal(change.entity.name, change.after)
  return after === change.after ? change : { ...change, after }
}

/**
 * Writes the changes one by one, for stores without deferrable constraints. Those reject swapped unique
 * values.
 */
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

/** Returns the ids of the rows that the changes add references to, by table. */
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

function* lockStatements(
  changes: readonly RowChange[],
  { entities, updated, deleted }: SortedChanges,
): Iterable<RawBuilder<unknown>> {
  // Two concurrent bulk writes could deadlock on each other's rows.
  yield sql`select pg_advisory_xact_lock(hashtextextended('troop changes:' || current_schema(), 0))`
  // Same lock order as deletions, to avoid a deadlock: first the referenced row, then the rows that refer to
  // it.
  for (const [table, ids] of newReferences(changes)) yield* lockRows(table, [...ids], 'key share')
  for (const entity of entities) {
    const idsIn = (rows: readonly RowChange[]) => idsOf(rows.filter((change) => change.entity === entity))
    // Other transactions may still add references to a row that is being updated.
    yield* lockRows(entity.name, idsIn(updated), 'no key update')
    yield* lockRows(entity.name, idsIn(deleted), 'update')
  }
}

function* lockRows(
  table: string,
  ids: readonly string[],
  mode: 'key share' | 'no key update' | 'update',
): Iterable<RawBuilder<unknown>> {
  if (ids.length === 0) return
  yield sql`select from ${sql.table(table)} where id = any(${arrayOf('uuid', ids)}) order by id for ${sql.raw(mode)}`
}

/**
 * Selects the first event after `since` that changes one of the rows or refers to a deleted one, or a null
 * event if the log no longer reaches back so far. It must follow the locks in a later statement, so that no
 * change is missed.
 */
function selectConflict({ updated, deleted }: SortedChanges, since: Position): RawBuilder<unknown> {
  const names = [...updated, ...deleted].map(({ entity, before }) => `${entity.name} ${before?.id}`)
  return sql`
    select jsonb_build_array(event) from (
      select null as event where not exists (select from events where position = ${sql.lit(since)})
      union all
      (select event from (select position, body::jsonb as event from events where position > ${sql.lit(since)}) later
      where concat(event->>'entity', ' ', coalesce(event->'old'->>'id', event->'new'->>'id')) in (select unnest(${arrayOf('text', names)}))
        or exists (select from jsonb_each_text(case jsonb_typeof(event->'new') when 'object' then event->'new' end) field
          where field.value in (select unnest(${arrayOf('text', idsOf(deleted))})))
      order by position limit 1)
    ) conflicts limit 1`
}

/**
 * Selects the columns of custom plugins that refer to tables with replaced rows. A plan lacks their rows if
 * the plugin issues them at run time (such as tokens), or if this node does not have the plugin, so only
 * Postgres has the full list of these tables.
 */
function selectReferences({ entities, deleted }: SortedChanges): RawBuilder<unknown> {
  const targets = new Set(deleted.filter(({ after }) => after).map(({ entity }) => entity.name))
  const planned = entities.map(({ name }) => name)
  return sql`
    select jsonb_agg(jsonb_build_object('target', target, 'table', relname, 'column', attname))
    from unnest(${arrayOf('text', [...targets])}) target
      join pg_constraint on confrelid = quote_ident(target)::regclass
      join pg_class on pg_class.oid = conrelid
      join pg_attribute on attrelid = conrelid and conkey = array[attnum]
    where contype = 'f' and atttypid = 'uuid'::regtype and pg_table_is_visible(conrelid)
      and not starts_with(relname, 'gateway_') and relname <> all(${arrayOf('text', planned)})`
}

/** Each statement must be added to `batch` before the next one is taken. */
function* writeStatements(
  batch: StatementBatch,
  { entities, inserted, updated, deleted }: SortedChanges,
  references: readonly Reference[],
): Iterable<RawBuilder<unknown>> {
  // The log gets all events at once (migrations/gateway/0003_bulk_changes.ts).
  yield sql`set local troop.bulk = on`
  yield* setConstraints(entities, 'deferred')
  for (const [entity, rows] of batches(inserted)) yield insertRows(entity, recordsOf(batch, entity, rows))
  for (const [entity, rows] of batches(updated)) yield updateRows(entity, recordsOf(batch, entity, rows))
  for (const [{ name }, rows] of batches(deleted.filter(({ after }) => after)))
    for (const reference of references) if (reference.target === name) yield moveReference(reference, rows)
  for (const [{ name }, rows] of batches(deleted.toReversed()))
    yield sql`delete from ${sql.table(name)} where id = any(${batch.ids(idsOf(rows))})`
  yield* setConstraints(entities, 'immediate')
}

/** Lists the constraints by name: ALL would include the triggers of the log, whose lock all writers share. */
function* setConstraints(
  entities: readonly Table[],
  mode: 'deferred' | 'immediate',
): Iterable<RawBuilder<unknown>> {
  const constraints = entities.flatMap(uniqueConstraints).map((name) => sql.id(name))
  if (constraints.length > 0) yield sql`set constraints ${sql.join(constraints)} ${sql.raw(mode)}`
}

/** @param records  rows of the table's type */
export function insertRows(entity: Table, records: RawBuilder<unknown>): RawBuilder<unknown> {
  const names = sql.join(Object.keys(entity.fields).map((column) => sql.ref(column)))
  return sql`insert into ${sql.table(entity.name)} (${names}) select ${names} from ${records} given`
}

function updateRows(entity: Table, records: RawBuilder<unknown>): RawBuilder<unknown> {
  const columns = Object.keys(entity.fields).filter((column) => column !== 'id')
  const assignments = columns.map((column) => sql`${sql.ref(column)} = ${sql.ref(`given.${column}`)}`)
  return sql`
    update ${sql.table(entity.name)} entity set ${sql.join(assignments)}
    from ${records} given where entity.id = given.id`
}

/** Makes rows refer to the new ids of `replaced`, since they would be deleted with the old ones. */
function moveReference({ table, column }: Reference, replaced: readonly RowChange[]): RawBuilder<unknown> {
  const newIds = replaced.map(({ after }) => after?.id as string)
  return sql`
    update ${sql.id(table)} entity set ${sql.id(column)} = moved.new_id
    from unnest(${arrayOf('uuid', idsOf(replaced))}, ${arrayOf('uuid', newIds)}) moved (old_id, new_id)
    where ${sql.id('entity', column)} = moved.old_id`
}

function recordsOf(
  batch: StatementBatch,
  { name }: Table,
  changes: readonly RowChange[],
): RawBuilder<unknown> {
  const rows = batch.rows(changes.map(({ after }) => after as Row))
  return sql`jsonb_populate_recordset(null::${sql.table(name)}, ${rows})`
}

/** Splits the changes into batches for one table each, in the order of the changes. */
function* batches(changes: readonly RowChange[]): Iterable<readonly [Table, readonly RowChange[]]> {
  for (const [entity, all] of Map.groupBy(changes, ({ entity }) => entity))
    for (let from = 0; from < all.length; from += batchRowsMax)
      yield [entity, all.slice(from, from + batchRowsMax)]
}

function uniqueConstraints({ name, fields, once }: Table): string[] {
  const unique = Object.keys(fields).filter((column) => column !== 'id' && fields[column]?.unique)
  return [...unique.map((column) => `${name}_${column}_key`), ...(once ? [`${name}_once`] : [])]
}

function idsOf(changes: readonly RowChange[]): string[] {
  return changes.map(({ before }) => before?.id as string)
}
