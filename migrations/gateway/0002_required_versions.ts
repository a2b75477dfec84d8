// Keeps nodes away that are too old for some rows. The first row of such a table is refused while one of them
// is registered, and adds the record `requires-<version>` to the core's migrations, which older nodes refuse
// to start with. The record goes with the last such row. All of this happens at the commit, under the log's
// lock, so the nodes that are registered then are those that would have to serve the row.
import { type Kysely, sql } from 'kysely'

/** By table, the first version that serves its rows. */
const firstVersions = {
  gateway_certificates: '0.2.0',
  gateway_snis: '0.2.0',
  gateway_services: '0.2.0',
  gateway_routes: '0.2.0',
  gateway_consumers: '0.2.0',
  gateway_plugins: '0.2.0',
  gateway_keyauth_credentials: '0.2.0',
  gateway_acls: '0.2.0',
}

export async function up(db: Kysely<unknown>): Promise<void> {
  const schema = (await sql<{ name: string }>`select current_schema() as name`.execute(db)).rows[0]?.name
  const path = sql.id(schema as string)
  await sql`create table required_versions (name text primary key, version text not null)`.execute(db)
  await sql`
    create function version_parts(version text) returns int[]
    language sql immutable
    return string_to_array(substring(version from '^[0-9]+(?:[.][0-9]+)*'), '.')::int[]`.execute(db)

  // Deleted rows are slow to skip, so only the first deletion of a transaction looks whether any row is left.
  await sql`
    create function require_version() returns trigger
    language plpgsql volatile
    set search_path = ${path}, pg_temp
    as $require$
    declare
      needed constant text := tg_argv[0];
      record constant text := 'requires-' || needed;
      own constant text := pg_current_xact_id()::text;
      older text;
      other text;
      is_left boolean;
    begin
      if tg_op = 'INSERT' then
        if exists (select from migrations_core where name = record) then return null; end if;
        select string_agg(name, ', ' order by name) into older from nodes
        where status <> 'left' and last_seen >= clock_timestamp() - make_interval(secs => ttl_on_failure)
          and version_parts(version) < version_parts(needed);
        if older is not null then
          -- Rows of gateway_changes contain the name of their table.
          raise exception 'nodes with a version before % cannot serve %: %', needed,
            coalesce((to_jsonb(new)->>'body')::jsonb->>'entity', tg_table_name), older
            using errcode = 'object_not_in_prerequisite_state', constraint = 'require_version',
            hint = 'update them, or remove those that are gone: troop cluster force-leave <name>';
        end if;
        insert into migrations_core values
          (record, to_char(clock_timestamp() at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"'));
      elsif current_setting('troop.emptied', true) is distinct from own then
        perform set_config('troop.emptied', own, true);
        for other in select name from required_versions where version = needed loop
          execute format('select exists (select from %I)', other) into is_left;
          if is_left then return null; end if;
        end loop;
        delete from migrations_core where name = record;
      end if;
      return null;
    end $require$`.execute(db)

  // A node that was removed but still runs would register again.
  await sql`
    create function refuse_old_node() returns trigger
    language plpgsql volatile
    set search_path = ${path}, pg_temp
    as $refuse$
    declare
      needed text;
    begin
      select substr(name, 10) into needed from migrations_core
      where name like 'requires-%' and version_parts(substr(name, 10)) > version_parts(new.version);
      if found then
        raise exception 'the datastore requires troop % or newer, and node % has %', needed, new.name, new.version
          using errcode = 'object_not_in_prerequisite_state';
      end if;
      return null;
    end $refuse$`.execute(db)

  // By their names, these triggers fire after log_change, which takes the lock.
  for (const [name, version] of Object.entries(firstVersions)) {
    await sql`insert into required_versions values (${name}, ${version})`.execute(db)
    await sql`
      create constraint trigger require_version after insert or delete on ${sql.table(name)}
      deferrable initially deferred for each row execute function require_version(${sql.lit(version)})`.execute(
      db,
    )
  }
  await sql`
    create constraint trigger refuse_old_node after insert or update of version on nodes
    deferrable initially deferred for each row execute function refuse_old_node()`.execute(db)
}

export async function down(db: Kysely<unknown>): Promise<void> {
  await sql`drop function require_version(), refuse_old_node() cascade`.execute(db)
  await sql`drop function version_parts(text)`.execute(db)
  await sql`drop table required_versions`.execute(db)
}
