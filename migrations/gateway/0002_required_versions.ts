// Keeps nodes away that are too old for the database. They refuse to start, and cannot register, while the
// core's migrations have a record `requires-<version>` with a newer version. 0047_oldest_node.ts adds one for
// good, and version-requirement.ts for as long as a row needs it.
import { type Kysely, sql } from 'kysely'

export async function up(db: Kysely<unknown>): Promise<void> {
  const schema = (await sql<{ name: string }>`select current_schema() as name`.execute(db)).rows[0]?.name
  const path = sql.id(schema as string)
  await sql`create table required_versions (name text primary key, version text not null)`.execute(db)
  await sql`
    create function version_parts(version text) returns int[]
    language sql immutable
    return string_to_array(substring(version from '^[0-9]+(?:[.][0-9]+)*'), '.')::int[]`.execute(db)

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

  await sql`
    create constraint trigger refuse_old_node after insert or update of version on nodes
    deferrable initially deferred for each row execute function refuse_old_node()`.execute(db)
}
