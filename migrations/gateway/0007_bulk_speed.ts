// Replaces the functions of 0003_bulk_changes.ts by faster ones that write the same events. All writers wait
// for the second.
import { type Kysely, sql } from 'kysely'

export async function up(db: Kysely<unknown>): Promise<void> {
  const schema = (await sql<{ name: string }>`select current_schema() as name`.execute(db)).rows[0]?.name
  const path = sql.id(schema as string)

  // A transaction that is still in the old trigger function fails on the not-null constraint, so no event is
  // corrupted.
  await sql`alter table gateway_changes add members text not null`.execute(db)

  // The column `members` has the JSON of an event after its timestamp. Concatenation is faster than jsonb,
  // and must keep jsonb's key order: by length first. Rows are matched by id, so one that gets another is
  // deleted and created.
  await sql`
    create or replace function prepare_events() returns trigger
    language plpgsql volatile
    set search_path = ${path}, pg_temp set timezone = 'UTC'
    as $prepare$
    declare
      image constant text := (
        select format($$concat('{', %s, '}')$$, string_agg(
          format($$%L, coalesce(to_json(%I), 'null')$$, to_json(attname) || ': ', attname), $$, ', ', $$
          order by octet_length(attname::text), attname::text collate "C"))
        from pg_attribute where attrelid = tg_relid and attnum > 0 and not attisdropped);
      common constant text := format(', "actor": %s, "entity": %s, "schema": %s, "operation": ',
        coalesce(to_json(nullif(current_setting('troop.actor', true), '')), 'null'), to_json(tg_table_name), tg_argv[0]::int);
    begin
      execute format($insert$
        insert into gateway_changes (first_of, body, members)
        select case row_number() over () when 1 then $1 end, $3,
          concat('"new": ', coalesce(a.image, 'null'), ', "old": ', coalesce(b.image, 'null'), $2,
            case when b.id is null then '"create"}' when a.id is null then '"delete"}' else '"update"}' end)
        from (select id, %1$s as image from %2$s) b full join (select id, %1$s as image from %3$s) a using (id)$insert$,
        image,
        case tg_op when 'INSERT' then 'after where false' else 'before' end,
        case tg_op when 'DELETE' then 'before where false' else 'after' end)
      using case tg_op when 'INSERT' then 'create' else lower(tg_op) end, common,
        jsonb_build_object('entity', tg_table_name)::text;
      return null;
    end $prepare$`.execute(db)

  // The events are read twice, which takes less than keeping them in an array.
  await sql`
    create or replace function append_prepared_events() returns trigger
    language plpgsql volatile
    set search_path = ${path}, pg_temp
    as $append$
    declare
      event constant jsonb := '{' || new.members;
      head record;
      stamp timestamptz;
      start text;
      text_of_event text;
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
      for text_of_event in select start || members from gateway_changes
        where number > new.number and number < next_number order by number
      loop
        added := added + 1;
        digest := event_digest(digest, head.position + added, text_of_event);
        digests[added] := digest;
      end loop;
      insert into events (position, first, digest, at, body)
      select head.position + place, head.first, digests[place], stamp, start || members
      from (select row_number() over (order by number) as place, members from gateway_changes
        where number > new.number and number < next_number) prepared;
      delete from gateway_changes where number >= new.number and number < next_number;
      return null;
    end $append$`.execute(db)
}
