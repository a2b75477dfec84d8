// Keeps all nodes before 0.10.0 away, and drops the triggers, views and functions that served only them.
import { type Kysely, sql } from 'kysely'
import { readOlderNodes } from './older-nodes.ts'

export const version = '0.10.0'

const retiredNames = [
  'require_(version|feature)|(require_for|requirements_of)_(plugins|routes)',
  'newer_(feature|(plugins|routes)__[0-9a-f]{12})',
  'needs_lua|has_lua_(field|template)|is_ai_or_function|is_request_validator|invalidates_cluster',
  'forwards_claims|(has|adds)_transformer_reference|transformer_references',
  'count_(ratelimiting_)?windows',
]

/** Each table of counters, also that of a custom plugin, had a function `count_<table>`. */
const retiredFunctions = sql`
  select oid from pg_proc where pronamespace = to_regnamespace(quote_ident(current_schema())) and (
    proname ~ ${sql.lit(`^(${retiredNames.join('|')})$`)}
    or proname in (select 'count_' || table_name from information_schema.columns
      where table_schema = current_schema() and column_name = 'windows')
    and proargnames[1] = 'asks' and pg_has_role(proowner, 'usage'))`

export async function up(db: Kysely<unknown>): Promise<void> {
  await dropRetiredObjects(db)
  // A node that registers after this lock meets the new record in the trigger `refuse_old_node`.
  await sql`lock table nodes in share mode`.execute(db)
  const [older] = await readOlderNodes(db, version)
  if (older) throw new Error(`the node ${older.name} has registered with version ${older.version}`)
  // An empty `required_versions` means an unfinished restore (src/datastore/postgres/inspection.ts).
  await sql`
    delete from required_versions;
    insert into required_versions values ('nodes', ${sql.lit(version)});
    delete from migrations_core where name like 'requires-%';
    insert into migrations_core values (${sql.lit(`requires-${version}`)},
      to_char(clock_timestamp() at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"'))`.execute(db)
}

/** Writers lock the tables by name too, so this order of the triggers avoids deadlocks. */
async function dropRetiredObjects(db: Kysely<unknown>): Promise<void> {
  const { rows } = await sql<{ statements: string }>`
    select concat_ws(';',
      (select string_agg(format('drop trigger %I on %s', tgname, tgrelid::regclass), ';' order by relname)
        from pg_trigger join pg_class on pg_class.oid = tgrelid where tgfoid in (${retiredFunctions})),
      (select 'drop view ' || string_agg(oid::regclass::text, ', ')
        from required_versions join pg_class on oid = to_regclass(name) where relkind = 'v'),
      (select 'drop function ' || string_agg(oid::regprocedure::text, ', ') from (${retiredFunctions}) retired)
    ) as statements`.execute(db)
  if (rows[0]?.statements) await sql.raw(rows[0].statements).execute(db)
}
