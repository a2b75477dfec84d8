// Rewrites the sealed (encrypted) columns of one table, without events: these would put each old value into
// the log again. Its locks block other writers, but not readers.
import { isDeepStrictEqual } from 'node:util'
import { type Kysely, sql } from 'kysely'
import type { Row } from '../../base/json.ts'
import type { Keyring } from '../../base/keyring.ts'
import { decryptRow, findSealed, whyUndecryptable } from '../../base/sealed-row.ts'
import type { Sealing } from '../postgres/sealing.ts'
import type { Tables } from '../postgres/tables.ts'
import { ActivationRefused } from './errors.ts'
import type { SealedTable } from './sealed-tables.ts'

type Trx = Kysely<Tables>

interface StoredRow {
  /** The `ctid`, since not all tables have an id. It stays valid while the table is locked. */
  readonly place: string
  readonly id: string | null
  readonly values: Row
}

/** Sealing this many rows takes about 30 ms. */
const batchRows = 1000

/** An entry of a b-tree has 2,704 bytes at most. That leaves about 1,950 for the plaintext. */
const keyLengthMax = 2680

/**
 * Must come before the first rewrite, whose triggers may lock the log. A writer that holds a later table and
 * waits for the log would then be in a deadlock.
 */
export async function lockTables(trx: Trx, tables: readonly SealedTable[]): Promise<void> {
  for (const { name } of tables)
    await sql`lock table ${sql.id(name)} in share row exclusive mode`.execute(trx)
}

/**
 * Yields the number of rows after each batch. The table must be locked.
 * @param sealing  of the new activation
 * @throws {ActivationRefused} with the row that prevents the activation
 */
export async function* rewriteTable(
  trx: Trx,
  table: SealedTable,
  keyring: Keyring,
  sealing: Sealing,
): AsyncGenerator<number> {
  const name = sql.id(table.name)
  const triggers = await findTriggers(trx, table)
  for (const trigger of triggers)
    await sql`alter table ${name} disable trigger ${sql.id(trigger)}`.execute(trx)
  for await (const rows of readBatches(trx, table)) {
    const changed = rows.flatMap((row) => {
      const values = reseal(table, row, keyring, sealing)
      return isDeepStrictEqual(values, row.values) ? [] : [{ ...row, values }]
    })
    if (changed.length > 0) await update(trx, table, changed)
    yield rows.length
  }
  // A table cannot be altered while its triggers wait for the commit.
  await sql`set constraints all immediate`.execute(trx)
  for (const trigger of triggers.filter((one) => one.startsWith('log_')))
    await sql`alter table ${name} enable always trigger ${sql.id(trigger)}`.execute(trx)
  const key = keyring.find(sealing.activation.key_id ?? undefined)
  if (key) await rejectOtherKeys(trx, table, key.prefix)
  // The statistics of the planner quote values, which would stay in plaintext or under the previous key.
  await sql`analyze ${name} (${sql.join(Object.keys(table.kinds).map((column) => sql.id(column)))})`.execute(
    trx,
  )
}

/** Dropping a trigger would block readers, so the triggers of a previous key are only disabled. */
async function findTriggers(trx: Trx, { name }: SealedTable): Promise<string[]> {
  const { rows } = await sql<{ name: string }>`
    select tgname::text as name from pg_trigger
    where tgrelid = to_regclass(quote_ident(${name})) and tgenabled <> 'D'
      and (tgname in ('log_change', 'log_bulk_update') or tgfoid = 'refuse_unsealed'::regproc)`.execute(trx)
  return rows.map(({ name }) => name)
}

async function* readBatches(trx: Trx, { name, kinds, hasId }: SealedTable): AsyncGenerator<StoredRow[]> {
  const members = Object.keys(kinds).map((column) => sql`${sql.lit(column)}, ${sql.id(column)}`)
  await sql`
    declare resealed no scroll cursor for
    select ctid::text as place, ${hasId ? sql`id` : sql`null`}::text as id, jsonb_build_object(${sql.join(members)}) as values
    from ${sql.id(name)}`.execute(trx)
  for (;;) {
    const { rows } = await sql<StoredRow>`fetch ${sql.lit(batchRows)} from resealed`.execute(trx)
    if (rows.length > 0) yield rows
    if (rows.length < batchRows) break
  }
  await sql`close resealed`.execute(trx)
}

function reseal({ name, kinds }: SealedTable, row: StoredRow, keyring: Keyring, sealing: Sealing): Row {
  const rejection = (column: string, reason: string) =>
    new ActivationRefused(
      `${column} of the entity ${row.id ?? row.place} in ${name} ${reason}`,
      name === 'cluster'
        ? 'run "troop cluster rotate-key", or restart a node'
        : "change the entity's value, or delete the entity",
    )
  const decrypted = decryptRow(keyring, name, row.values)
  const undecryptable = findSealed(decrypted)
  if (undecryptable) throw rejection(undecryptable.column, whyUndecryptable(keyring, undecryptable))
  const sealed = sealing.sealFilter(name, decrypted)
  // A value that does not grow has fitted before.
  const isTooLong = (column: string) =>
    kinds[column] === 'key' &&
    sealing.isSealed(name, column) &&
    String(sealed[column]).length > Math.max(keyLengthMax, String(row.values[column]).length)
  const tooLong = Object.keys(kinds).find(isTooLong)
  if (tooLong) throw rejection(tooLong, 'is too long for an index once it is sealed')
  return sealed
}

async function update(trx: Trx, { name, types }: SealedTable, rows: readonly StoredRow[]): Promise<void> {
  const assignments = Object.entries(types).map(([column, type]) => {
    const value = sql`given.values ->> ${sql.lit(column)}`
    return sql`${sql.id(column)} = ${type === 'jsonb' ? sql`(${value})::jsonb` : value}`
  })
  // With the second condition, Postgres fetches the rows by their ctids, and does not scan the table.
  await sql`
    update ${sql.id(name)} entity set ${sql.join(assignments)}
    from jsonb_to_recordset(${JSON.stringify(rows)}::jsonb) given (place tid, "values" jsonb)
    where entity.ctid = given.place and entity.ctid = any(${rows.map(({ place }) => place)}::tid[])`.execute(
    trx,
  )
}

/**
 * Adds triggers that reject lookup keys which are not sealed with the active key. A row with any other value
 * could not be found, so its credential could be neither used nor revoked.
 */
async function rejectOtherKeys(trx: Trx, { name, kinds }: SealedTable, start: string): Promise<void> {
  for (const column of Object.keys(kinds).filter((one) => kinds[one] === 'key')) {
    const [table, trigger] = [sql.id(name), sql.id(`sealed_${column}`)]
    await sql`
      create or replace trigger ${trigger} before insert or update on ${table} for each row
      when (not starts_with(new.${sql.id(column)}, ${sql.lit(start)})) execute function refuse_unsealed(${sql.lit(column)});
      alter table ${table} enable always trigger ${trigger}`.execute(trx)
  }
}
