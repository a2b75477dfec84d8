// The administrators of a gateway, and the check that keeps a revoked one from committing.
import { type Kysely, sql } from 'kysely'
import { createTables, type Tables, unique } from './0001_entities.ts'
import { followTable } from './0003_bulk_changes.ts'
import { copyGrants } from './grants.ts'

const tables: Tables = [
  [
    'rbac_users',
    `id uuid primary key default gen_random_uuid(),
      created_at bigint not null default extract(epoch from clock_timestamp())::bigint,
      updated_at bigint not null default extract(epoch from clock_timestamp())::bigint,
      name text collate "C" not null,
      token_hash text collate "C" not null,
      enabled boolean not null default true,
      roles jsonb not null default '[]' check (jsonb_typeof(roles) = 'array'),
      comment text,
      issuer text,
      subject text,
      expires_at bigint,
      ${unique('rbac_users', 'token_hash')}`,
  ],
]

export async function up(db: Kysely<unknown>): Promise<void> {
  // `pg_restore --clean` of an older dump leaves these behind. The users go, since the restored log lacks
  // them.
  await sql`drop table if exists gateway_rbac_users cascade; drop function if exists require_user`.execute(db)
  await createTables(db, tables)
  await followTable(db, 'gateway_rbac_users')
  // A person has one sign-in for each browser tab.
  await sql`
    create unique index gateway_rbac_users_name_key on gateway_rbac_users (name) where subject is null`.execute(
    db,
  )
  // A role that can write plugins can run code on the nodes, and so gains nothing by this.
  await copyGrants(db, 'gateway_plugins', ['gateway_rbac_users'])
  await createCheck(db)
}

/**
 * The function runs in the message of the commit, under the log's lock. So it sees each revocation that the
 * log has before the transaction, and all others come after it. A lock on the user's row would not do:
 * Postgres lets new `for share` locks pass a waiting deletion, so a busy user could put off its revocation.
 */
async function createCheck(db: Kysely<unknown>): Promise<void> {
  const { rows } = await sql<{ name: string }>`select current_schema() as name`.execute(db)
  const schema = rows[0]?.name as string
  await sql`
    create function require_user(user_id uuid, held_roles jsonb) returns void
    language plpgsql volatile
    set search_path = ${sql.id(schema)}, pg_temp
    as $require$
    declare
      needed constant jsonb := jsonb_build_object('enabled', true, 'roles', held_roles);
      mark constant text[] := string_to_array(current_setting('troop.transaction', true), ':');
      image jsonb;
    begin
      perform pg_advisory_xact_lock(hashtextextended(${sql.lit(`troop:${schema}`)}, 0));
      select to_jsonb(u) into image from gateway_rbac_users u where id = user_id;
      -- Users may revoke themselves, so the row counts as it was before this transaction.
      if (image @> needed) is not true and mark[1] = pg_current_xact_id()::text then
        select body::jsonb -> 'old' into image from events
        where position >= mark[2]::bigint and strpos(body, user_id::text) > 0
          and body::jsonb @> jsonb_build_object('entity', 'gateway_rbac_users', 'old', jsonb_build_object('id', user_id))
        order by position limit 1;
      end if;
      if (image @> needed) is not true
        or (image ->> 'expires_at')::bigint <= extract(epoch from clock_timestamp()) * 1000
      then
        raise exception 'the user % is revoked', user_id
          using errcode = 'object_not_in_prerequisite_state', constraint = 'require_user';
      end if;
    end $require$`.execute(db)
}
