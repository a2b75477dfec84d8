// The activations of the keyring (src/datastore/keyring/DESIGN.md). The newest row says which key seals which
// columns. Older rows say which keys the log still needs. No row has an event, since each comes with a
// `reset`.
import { type Kysely, sql } from 'kysely'
import { copyGrants } from './grants.ts'

export async function up(db: Kysely<unknown>): Promise<void> {
  // `pg_restore --clean` of an older dump leaves the table behind, beside rows that are not sealed.
  await sql`drop table if exists datastore_keyring cascade`.execute(db)
  // The id is the position of the `reset` event.
  await sql`create table datastore_keyring (id bigint primary key, key_id text, columns jsonb not null)`.execute(
    db,
  )
  await copyGrants(db, 'nodes', ['datastore_keyring'])
  await createFunctions(db)
}

async function createFunctions(db: Kysely<unknown>): Promise<void> {
  const { rows } = await sql<{ name: string }>`select current_schema() as name`.execute(db)
  const schema = rows[0]?.name as string
  const path = sql`set search_path = ${sql.id(schema)}, pg_temp`
  // A stable function reads the snapshot of the statement that calls it. After a restore or a failover,
  // an activation of another key can have the same position.
  await sql`
    create or replace function require_activation(expected bigint, expected_key text) returns boolean
    language plpgsql stable ${path}
    as $require$
    declare
      newest record;
    begin
      select id, key_id into newest from datastore_keyring order by id desc limit 1;
      if expected = coalesce(newest.id, 0) and expected_key is not distinct from newest.key_id then return true; end if;
      raise exception 'the statement was sealed for another activation of the keyring'
        using errcode = 'object_not_in_prerequisite_state', constraint = 'require_activation';
    end $require$`.execute(db)
  await sql`
    create or replace function refuse_unsealed() returns trigger
    language plpgsql
    as $refuse$
    begin
      raise exception '%.% takes only values that the active key of the keyring has sealed', tg_table_name, tg_argv[0]
        using errcode = 'check_violation', hint = 'write the row through the Admin API';
    end $refuse$`.execute(db)
  await sql`
    create or replace function forget_activations() returns void
    language plpgsql volatile ${path}
    as $forget$
    declare
      oldest constant bigint := (select max(id) from datastore_keyring where id <= (select min(position) from events));
    begin
      if not exists (select from datastore_keyring where id < oldest) then return; end if;
      perform pg_advisory_xact_lock(hashtextextended(${sql.lit(`troop:${schema}`)}, 0));
      delete from datastore_keyring where id < oldest;
    end $forget$`.execute(db)
}
