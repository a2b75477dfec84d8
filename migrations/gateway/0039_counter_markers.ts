// Adds the markers by which nodes find out whether Postgres has lost counts, has already counted a request,
// or has a later correction of a counter. src/plugins/kit/limits/DESIGN.md describes them. They have a table
// of their own, so that emptying a table of counters is still a reset.
import { type Kysely, sql } from 'kysely'
import { copyGrants } from './grants.ts'

/** `expires_at` has no index, so that the frequent updates stay in their page. */
const table = `
  create table if not exists counter_markers (
    name text primary key,
    number bigint not null,
    expires_at timestamptz not null
  ) with (fillfactor = 20)`

/**
 * Returns the epoch. A new one begins if the caller's marker is missing or older although the epoch is the
 * one in which the caller wrote it.
 */
const epochFunction = `
  do $do$ begin execute format($create$
  create or replace function counter_epoch(known bigint, marker text, written bigint) returns bigint
  language plpgsql volatile
  set search_path = %I, pg_temp
  as $epoch$
  declare
    begins constant timestamptz := case when known is null then pg_postmaster_start_time() else clock_timestamp() end;
  begin
    perform set_config('synchronous_commit', 'off', true);
    insert into counter_markers as held values ('epoch', floor(extract(epoch from begins) * 1e6), 'infinity')
    on conflict (name) do update set number = excluded.number
    where held.number = known and written > coalesce((select number from counter_markers where name = marker), 0);
    delete from counter_markers
    where name in (select name from counter_markers where expires_at < now() for update skip locked);
    return (select number from counter_markers where name = 'epoch');
  end $epoch$
  $create$, current_schema()); end $do$`

/**
 * Raises each marker to `next`, if the epoch is `known` and each marker lies between `lowest` and `highest`.
 * Otherwise it changes no number and returns false. A missing marker is 0. A statement that its node has
 * abandoned can arrive after later ones, and a lower marker would look like a loss.
 */
const advanceFunction = `
  do $do$ begin execute format($create$
  create or replace function advance_markers(known bigint, markers jsonb) returns boolean
  language plpgsql volatile
  set search_path = %I, pg_temp
  as $advance$
  begin
    perform set_config('synchronous_commit', 'off', true);
    insert into counter_markers select name, 0, now() from jsonb_to_recordset(markers) as body (name text)
    order by 1 on conflict (name) do update set number = excluded.number where false;
    if known is distinct from (select number from counter_markers where name = 'epoch') or exists (
      select from jsonb_to_recordset(markers) as body (name text, lowest bigint, highest bigint)
      where (select number not between lowest and highest from counter_markers held where held.name = body.name)
    ) then return false; end if;
    insert into counter_markers as held select name, next, now() + seconds * interval '1 second'
    from jsonb_to_recordset(markers) as body (name text, next bigint, seconds int)
    on conflict (name) do update
    set number = greatest(held.number, excluded.number), expires_at = excluded.expires_at;
    return true;
  end $advance$
  $create$, current_schema()); end $do$`

export async function up(db: Kysely<unknown>): Promise<void> {
  for (const statement of [table, epochFunction, advanceFunction]) await sql.raw(statement).execute(db)
  await copyGrants(db, 'gateway_plugins', ['counter_markers'])
}
