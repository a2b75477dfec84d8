// The parts of the schema on which the log and the constraints depend: tables, unique indexes, foreign keys
// and triggers. A restore creates all but the tables after the rows, so a datastore that has every part also
// has all of its rows.
import { sql } from 'kysely'
import { type AnyDatabase, queryOneRow } from './migration-session.ts'

/** The tables of the schema, Troop's or not. */
export const schemaTables = sql`(
  select oid, relname::text as name, coalesce(obj_description(oid, 'pg_class'), '') as comment from pg_class
  where relnamespace = to_regnamespace(quote_ident(current_schema())) and relkind in ('r', 'p'))`

/**
 * A disabled trigger counts as missing. Triggers that users add for their own purposes do not count as parts.
 */
const presentParts = sql`(
  select t.name as "table", part.kind, part.name::text from ${schemaTables} t, lateral (
    select 'table' as kind, t.name
    union all select 'unique index', relname from pg_index join pg_class on pg_class.oid = indexrelid
      where indrelid = t.oid and indisunique and indisvalid
    union all select 'foreign key', conname from pg_constraint where conrelid = t.oid and contype = 'f'
    union all select 'trigger', tgname from pg_trigger
      where tgrelid = t.oid and tgenabled in ('A', 'O') and tgname ~ '^(log|refuse|require)_'
  ) part)`

/**
 * Selects a description such as `the trigger log_change of nodes`, or null if nothing is missing. An operator
 * may drop the tables of a custom plugin, so a table is required only if `datastore_parts` lists it as a
 * part.
 */
export const missingPart = sql<string | null>`(
  select concat('the ', kind, ' ', name, case when kind <> 'table' then ' of ' || "table" end)
  from (select "table", kind, name from datastore_parts except ${presentParts}) missing
  where kind = 'table' or "table" in (select name from ${schemaTables} t)
  order by kind <> 'table', "table", kind, name limit 1)`

/**
 * Like `missingPart`, for a datastore stored by 0.3.0 or older, which has no `datastore_parts`. It relies on
 * every core table having a primary key.
 */
export const missingBasicPart = sql<string | null>`(
  select concat('the ', kind, ' of ', "table") from (
    (select name as "table", 'unique index' as kind from ${schemaTables} t where comment like 'troop: core%'
      union values ('events', 'trigger'), ('nodes', 'trigger'))
    except select "table", kind from ${presentParts} present
  ) missing order by "table" limit 1)`

/**
 * Replaces the list in `datastore_parts` with the parts that exist now. Call it in the transaction of a
 * migration, after its comments are set.
 */
export async function recordParts(trx: AnyDatabase): Promise<void> {
  const listed = sql<{ hasList: boolean }>`select to_regclass('datastore_parts') is not null as "hasList"`
  if (!(await queryOneRow(trx, listed)).hasList) return
  // A restore with --no-comments leaves only the names and the triggers to identify Troop's tables.
  await sql`
    delete from datastore_parts;
    insert into datastore_parts
    select "table", kind, part.name from ${presentParts} part join ${schemaTables} t on t.name = "table"
    where case when kind = 'table' then comment like 'troop: core%'
      else comment like 'troop: %' or "table" ~ '^(cluster$|datastore_|migrations_core)'
        or exists (select from pg_trigger where tgrelid = t.oid and tgname in ('log_change', 'refuse_change'))
      end`.execute(trx)
}
