// Keeps nodes before 0.3.0 away from secrets of jwt and hmac-auth that refer to a vault: they would take the
// text of the reference for the secret. It extends 0002_required_versions.ts from whole tables to some of
// their rows. Such rows are a view, which is listed in `required_versions` as a table is.
//
// Rows that exist already add no requirement: the nodes that have stored them must be able to restart during
// the upgrade.
import { type Kysely, sql } from 'kysely'

const version = '0.3.0'

const isReference = (row: string) => `${row}.secret like '{vault://%}'`

/** By table, the condition for a row. Credentials with a public key do not use their secret. */
const conditions: Readonly<Record<string, (row: string) => string>> = {
  hmacauth_credentials: isReference,
  jwt_secrets: (row) => `${isReference(row)} and ${row}.algorithm like 'HS%'`,
}

export async function up(db: Kysely<unknown>): Promise<void> {
  await replaceFunction(db)
  for (const [name, condition] of Object.entries(conditions)) {
    const [table, view] = [`gateway_${name}`, viewOf(name)]
    await sql.raw(`create view ${view} as select id from ${table} where ${condition(table)}`).execute(db)
    await sql`insert into required_versions values (${view}, ${version})`.execute(db)

    const [was, is] = ['old', 'new'].map((row) => `coalesce(${condition(row)}, false)`)
    const adding = `'${version}', 'a vault reference as the secret of ${table}'`
    const triggers = [
      ['insert', 'insert', is, adding],
      ['update', 'update', `${is} and not (${was} and old.secret = new.secret)`, adding],
      ['undo', 'update', `${was} and not ${is}`, `'${version}'`],
      ['delete', 'delete', was, `'${version}'`],
    ]
    for (const [suffix, operation, when, values] of triggers) {
      const trigger = `create constraint trigger require_version_on_${suffix} after ${operation} on ${table}
        deferrable initially deferred for each row when (${when}) execute function require_version(${values})`
      await sql.raw(trigger).execute(db)
    }
  }
}

/**
 * A second argument names what the row has, and says that the change needs the version even if it is an
 * update. The function takes the log's lock itself, since in a bulk write the triggers of rows fire before
 * the one that logs them.
 */
async function replaceFunction(db: Kysely<unknown>): Promise<void> {
  const schema = (await sql<{ name: string }>`select current_schema() as name`.execute(db)).rows[0]?.name
  await sql`
    create or replace function require_version() returns trigger
    language plpgsql volatile
    set search_path = ${sql.id(schema as string)}, pg_temp
    as $require$
    declare
      needed constant text := tg_argv[0];
      record constant text := 'requires-' || needed;
      emptied constant text := 'troop.emptied_' || replace(needed, '.', '_');
      own constant text := pg_current_xact_id()::text;
      older text;
      other text;
      is_left boolean;
    begin
      perform pg_advisory_xact_lock(hashtextextended(${sql.lit(`troop:${schema}`)}, 0));
      if tg_op = 'INSERT' or tg_nargs > 1 then
        if exists (select from migrations_core where name = record) then return null; end if;
        select string_agg(name, ', ' order by name) into older from nodes
        where status <> 'left' and last_seen >= clock_timestamp() - make_interval(secs => ttl_on_failure)
          and version_parts(version) < version_parts(needed);
        if older is not null then
          -- Rows of gateway_changes contain the name of their table.
          raise exception 'nodes with a version before % cannot serve %: %', needed,
            coalesce(tg_argv[1], (to_jsonb(new)->>'body')::jsonb->>'entity', tg_table_name), older
            using errcode = 'object_not_in_prerequisite_state', constraint = 'require_version',
            hint = 'update them, or remove those that are gone: troop cluster force-leave <name>';
        end if;
        insert into migrations_core values
          (record, to_char(clock_timestamp() at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"'));
      -- Deleted rows are slow to skip, so a transaction looks once for each version whether any row is left.
      elsif current_setting(emptied, true) is distinct from own then
        perform set_config(emptied, own, true);
        for other in select name from required_versions where version = needed loop
          execute format('select exists (select from %I)', other) into is_left;
          if is_left then return null; end if;
        end loop;
        delete from migrations_core where name = record;
      end if;
      return null;
    end $require$`.execute(db)
}

function viewOf(name: string): string {
  return `${name}_with_references`
}

/** The function stays, as it does for whole tables what it did before. */
export async function down(db: Kysely<unknown>): Promise<void> {
  for (const name of Object.keys(conditions)) {
    for (const suffix of ['insert', 'update', 'undo', 'delete'])
      await sql.raw(`drop trigger require_version_on_${suffix} on gateway_${name}`).execute(db)
    await sql`delete from required_versions where name = ${viewOf(name)}`.execute(db)
    await sql`drop view ${sql.table(viewOf(name))}`.execute(db)
  }
}
