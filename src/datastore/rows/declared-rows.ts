// Records which credentials files have declared. Such a row stays stored after it has expired, since the next
// apply would otherwise create it again with a new lifetime.
//
// The ids have a table of their own, without events. So an apply that only declares existing rows is not a
// change, and the tables of custom plugins need no further column.
import { type Kysely, type RawBuilder, sql } from 'kysely'
import type { Tables } from '../postgres/tables.ts'
import { arrayOf } from './statement-batch.ts'
import type { RowChange } from './store.ts'

/** Ids per statement, which takes about 50 ms. An import can have millions. */
const batchIdsMax = 10_000

/** Records `declared`, and forgets the rows that `changes` delete. */
export async function recordDeclared(
  db: Kysely<Tables>,
  changes: readonly RowChange[],
  declared: readonly string[],
): Promise<void> {
  const deleted = changes.flatMap(({ entity, before, after }) =>
    entity.expires && before && before.id !== after?.id ? [before.id as string] : [],
  )
  for (const ids of batches(deleted)) await sql`delete from declared_rows where id = any(${ids})`.execute(db)
  for (const ids of batches(declared))
    await sql`insert into declared_rows select unnest(${ids}) on conflict do nothing`.execute(db)
}

/** Returns a condition for the declared rows of the table with this alias. */
export function isDeclared(alias: string): RawBuilder<boolean> {
  return sql`exists (select from declared_rows where id = ${sql.id(alias, 'id')})`
}

/** Sorts the ids, so that concurrent applies lock them in the same order. */
function* batches(ids: readonly string[]): Iterable<RawBuilder<unknown>> {
  const sorted = ids.toSorted()
  for (let from = 0; from < sorted.length; from += batchIdsMax)
    yield arrayOf('uuid', sorted.slice(from, from + batchIdsMax))
}
