// Appends many rows of one transaction to the log at once. A trigger for each row takes about 0.1 ms under
// the log's lock, so a file of 20,000 entities would stop all writers for seconds. With `troop.bulk`, the
// events are prepared by the statements that write the rows, and the commit only numbers and chains them,
// which takes about a fifth of that time. Single rows are logged as before, since that is faster for them.
import { type Kysely, sql } from 'kysely'

const tables = [
  'certificates',
  'snis',
  'services',
  'routes',
  'consumers',
  'plugins',
  'keyauth_credentials',
  'acls',
].map((name) => `gateway_${name}`)

export async function up(db: Kysely<unknown>): Promise<void> {
  const schema = (await sql<{ name: string }>`select current_schema() as name`.execute(db)).rows[0]?.name
  const path = sql.id(schema as string)

  // Only its own transaction sees a row, and deletes it at the commit. So nothing is lost if a crash empties
  // the table. The first row of a statement has the statement's operation, and fires the triggers.
  await sql`
    create unlogged table gateway_changes (
      number bigint generated always as identity primary key,
      first_of text,
      body text not null
    )`.execute(db)

  // Rows are matched by id. One that gets another id is a deleted and a created one.
  await sql`
    create function prepare_events() returns trigger
    language plpgsql volatile
    set search_path = ${path}, pg_temp set timezone = 'UTC'
    as $prepare$
    declare
      actor constant text := nullif(current_setting('troop.actor', true), '');
      version constant int := tg_argv[0]::int;
    begin
      if tg_op = 'INSERT' then
        insert into gateway_changes (first_of, body)
        select case row_number() over () when 1 then 'create' end, jsonb_build_object(
          'entity', tg_table_name, 'operation', 'create', 'old', null, 'new', to_jsonb(a), 'actor', actor, 'schema', version)::text
        from after a;
      elsif tg_op = 'DELETE' then
        insert into gateway_changes (first_of, body)
        select case row_number() over () when 1 then 'delete' end, jsonb_build_object(
          'entity', tg_table_name, 'operation', 'delete', 'old', to_jsonb(b), 'new', null, 'actor', actor, 'schema', version)::text
        from before b;
      else
        insert into gateway_changes (first_of, body)
        select case row_number() over () when 1 then 'update' end, jsonb_build_object('entity', tg_table_name,
          'operation', case when b.id is null then 'create' when a.id is null then 'delete' else 'update' end,
          'old', to_jsonb(b), 'new', to_jsonb(a), 'actor', actor, 'schema', version)::text
        from before b full join after a using (id);
      end if;
      return null;
    end $prepare$`.execute(db)

  // The first event takes the lock. The others get their time here, as it must rise with the position: "at"
  // is the first name of an event.
  await sql`
    create function append_prepared_events() returns trigger
    language plpgsql volatile
    set search_path = ${path}, pg_temp
    as $append$
    declare
      event constant jsonb := new.body::jsonb;
      head record;
      stamp timestamptz;
      start text;
      body text;
      bodies text[];
      digest bytea;
      digests bytea[];
      added int := 0;
      next_number bigint;
    begin
      -- Single rows may have changed before the next statement.
      select coalesce(min(number), 9223372036854775807) into next_number
      from gateway_changes where number > new.number and first_of is not null;
      perform append_event(event->>'entity', event->>'operation', event->'old', event->'new', (event->>'schema')::int);
      select e.position, e.first, e.digest into head from events e order by e.position desc limit 1;
      stamp := clock_timestamp();
      start := format('{"at": %s, ', (extract(epoch from stamp) * 1000)::bigint);
      digest := head.digest;
      for body in select start || substr(c.body, 2) from gateway_changes c
        where number > new.number and number < next_number order by number
      loop
        added := added + 1;
        digest := event_digest(digest, head.position + added, body);
        digests[added] := digest;
        bodies[added] := body;
      end loop;
      insert into events (position, first, digest, at, body)
      select head.position + place, head.first, e.digest, stamp, e.body
      from unnest(digests, bodies) with ordinality e(digest, body, place);
      delete from gateway_changes where number >= new.number and number < next_number;
      return null;
    end $append$`.execute(db)
  await sql`
    create constraint trigger log_change after insert on gateway_changes deferrable initially deferred
    for each row when (new.first_of is not null) execute function append_prepared_events()`.execute(db)
  await sql`alter table gateway_changes enable always trigger log_change`.execute(db)

  await sql`
    create function log_bulk_changes(target regclass, version int default 1) returns void
    language plpgsql
    set search_path = ${path}, pg_temp
    as $log$
    declare
      bulk constant text := 'current_setting(''troop.bulk'', true) = ''on''';
      name text;
      kind record;
    begin
      perform log_changes(target, version);
      execute format('drop trigger log_change on %s', target);
      execute format('create constraint trigger log_change after insert or update or delete on %s
        deferrable initially deferred for each row when ((%s) is not true) execute function log_change(%L)',
        target, bulk, version);
      for kind in select * from (values ('insert', 'new table as after'), ('delete', 'old table as before'),
        ('update', 'old table as before new table as after')) kinds(operation, images) loop
        name := 'log_bulk_' || kind.operation;
        execute format('drop trigger if exists %I on %s', name, target);
        execute format('create trigger %I after %s on %s referencing %s
          for each statement when (%s) execute function prepare_events(%L)',
          name, kind.operation, target, kind.images, bulk, version);
        execute format('alter table %s enable always trigger %I', target, name);
      end loop;
      execute format('alter table %s enable always trigger log_change', target);
    end $log$`.execute(db)
  for (const table of tables) await followTable(db, table)
}

/** Logs changes of a table, many at once if asked to. */
export async function followTable(db: Kysely<unknown>, table: string): Promise<void> {
  await sql`select log_bulk_changes(${sql.lit(table)}::regclass)`.execute(db)
}
