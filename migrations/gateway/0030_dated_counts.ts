// Counts calls in the window in which they arose. Each ask has that time as `at`, in ms since 1970; a missing
// or future one stands for the present. Both functions count `forced` calls regardless of limits, and then as
// many of `wanted` as the limits allow. Results carry the index of their ask.
//
// The rows are locked in one order, which prevents deadlocks, and before the clock is read, so that nodes
// cannot move each other's windows back. A crash of the server may lose the latest counts, as commits do not
// wait for the disk.
//
// `pg_restore --clean` of an older dump leaves the functions behind, so they may exist.
import { type Kysely, sql } from 'kysely'

const shippedTables = ['ratelimiting_metrics', 'response_ratelimiting_metrics']

const lockRows = `
  insert into <counters> (api_id, identifier, windows, used, expires_at)
  select distinct api, identifier, '{}'::timestamptz[], '{0,0,0,0,0,0}'::bigint[], now()
  from jsonb_to_recordset($1) as body (api uuid, identifier text) order by 1, 2
  on conflict (api_id, identifier) do update set used = excluded.used where false`

const readRows = `
  select (body.place - 1)::int as place, api, body.identifier, limits, at, wanted, forced, counter.*,
    row_number() over (partition by api, body.identifier order by body.place) = 1 as is_first
  from rows from (jsonb_to_recordset($1)
      as (api uuid, identifier text, limits float8[], at float8, wanted float8, forced float8))
    with ordinality as body (api, identifier, limits, at, wanted, forced, place),
    lateral (select windows, used, expires_at from <counters> counter
      where counter.api_id = body.api and counter.identifier = body.identifier limit 1) as counter
  order by api, body.identifier, body.place`

/** The rows exist. An upsert finds them by their index, whereas an update with a join may scan the table. */
const writeRows = `
  insert into <counters> (api_id, identifier, windows, used, expires_at)
  select api, identifier, $2, used, body.expires
  from jsonb_to_recordset($1) as body (api uuid, identifier text, used bigint[], expires timestamptz)
  on conflict (api_id, identifier) do update
  set windows = excluded.windows, used = excluded.used, expires_at = excluded.expires_at`

/**
 * Returns PL/pgSQL that runs `statement` on the table that the variable `counters` names. Postgres plans
 * dynamic SQL at each call, which doubles the time of a small batch, so the shipped tables get static SQL.
 * @param values  the expressions for `$1` and so on
 */
function onCounters(statement: string, values: readonly string[], prefix = ''): string {
  const withValues = statement.replace(/\$(\d)/g, (_, number) => values[number - 1] as string)
  const cases = shippedTables.map(
    (table) => `when '${table}' then ${prefix} ${withValues.replace('<counters>', table)};`,
  )
  const dynamic = `replace($text$${statement}$text$, '<counters>', quote_ident(counters))`
  return `case counters ${cases.join('\n')} else ${prefix} execute ${dynamic} using ${values.join()}; end case`
}

/**
 * Serves every table of src/plugins/kit/limits/counter-table.ts, also those of custom plugins. The first six
 * elements of `windows` and `used` belong to the current windows. The next six keep the windows before them,
 * so that a call that is on its way when its window ends is still judged exactly. A still older window has no
 * count and refuses nothing.
 */
const periodsFunction = `
  do $do$ begin execute format($create$
  create or replace function tally_periods(counters text, asks jsonb)
  returns table (place int, granted float8, used_now float8[], left_ms float8[], now_ms float8)
  language plpgsql volatile
  set search_path = %I, pg_temp
  set timezone = 'UTC'
  as $count$
  declare
    periods constant interval[] := '{1 second,1 minute,1 hour,1 day,1 month,1 year}';
    asked refcursor;
    ask record;
    present timestamptz;
    arose timestamptz;
    begins timestamptz[];
    held bigint[];
    slots int[];
    expires timestamptz;
    rows_changed jsonb[] := '{}';
    row_number int := 0;
  begin
    perform set_config('synchronous_commit', 'off', true);
    ${onCounters(lockRows, ['asks'])};
    present := clock_timestamp();
    now_ms := floor(extract(epoch from present) * 1000);
    begins := array[date_trunc('second', present), date_trunc('minute', present), date_trunc('hour', present),
      date_trunc('day', present), date_trunc('month', present), date_trunc('year', present)];
    for i in 1 .. 6 loop begins[6 + i] := begins[i] - periods[i]; end loop;
    ${onCounters(readRows, ['asks'], 'open asked for')};
    loop
      fetch asked into ask;
      exit when not found;
      if ask.is_first then
        row_number := row_number + 1;
        expires := ask.expires_at;
        for i in 1 .. 6 loop
          held[i] := case when ask.windows[i] = begins[i] then ask.used[i] else 0 end;
          held[6 + i] := case begins[6 + i]
            when ask.windows[i] then ask.used[i] when ask.windows[6 + i] then ask.used[6 + i] else 0 end;
        end loop;
      end if;
      arose := least(to_timestamp(ask.at / 1000), present);
      granted := ask.wanted;
      for i in 1 .. 6 loop
        slots[i] := case when arose >= begins[i] then i when arose >= begins[6 + i] then 6 + i end;
        used_now[i] := greatest(0, coalesce(held[slots[i]], 0) + ask.forced);
        left_ms[i] := case slots[i] when i then extract(epoch from begins[i] + periods[i] - present) * 1000 else 0 end;
        continue when ask.limits[i] is null;
        granted := least(granted, greatest(0, ceil(ask.limits[i] - used_now[i])));
        if ask.wanted > 0 or ask.forced > 0 then expires := begins[i] + periods[i]; end if;
      end loop;
      for i in 1 .. 6 loop
        used_now[i] := used_now[i] + granted;
        if slots[i] is not null then held[slots[i]] := used_now[i]; end if;
      end loop;
      place := ask.place;
      return next;
      continue when granted = 0 and ask.forced = 0;
      rows_changed[row_number] :=
        jsonb_build_object('api', ask.api, 'identifier', ask.identifier, 'used', held, 'expires', expires);
    end loop;
    close asked;
    if cardinality(rows_changed) = 0 then return; end if;
    ${onCounters(writeRows, ['to_jsonb(array_remove(rows_changed, null))', 'begins'])};
  end $count$
  $create$, current_schema()); end $do$`

/**
 * Has the arithmetic of src/base/window-count.ts. Each size has a row in the table of rate-limiting, under
 * the identifier `<hash>:<size>`. Its `used` has the number of the window, its count, the previous count, the
 * present part and the eight marks; a row stored by 0.4.0 has only the first three. A call of the window
 * before is judged by the count of that window alone, and its result describes that window.
 */
const windowsFunction = `
  do $do$ begin execute format($create$
  create or replace function tally_windows(asks jsonb)
  returns table (place int, granted float8, used_now float8[], left_ms float8[], now_ms float8)
  language plpgsql volatile
  set search_path = %I, pg_temp
  as $count$
  declare
    ask record;
    present bigint;
    size_ms bigint;
    held bigint[];
    numbers bigint[];
    counts bigint[];
    earlier bigint[];
    weighed bigint[];
    parts bigint[];
    marks bigint[];
    first_ended bigint;
    -- The part in which the calls arose. It is negative before the current window.
    arose bigint[];
    tallies float8[];
    overlap float8;
    added bigint;
  begin
    perform set_config('synchronous_commit', 'off', true);
    insert into ratelimiting_metrics (api_id, identifier, windows, used, expires_at)
    select distinct body.api, body.identifier || ':' || size, '{}'::timestamptz[], '{-2,0,0}'::bigint[], now()
    from jsonb_to_recordset(asks) as body (api uuid, identifier text, sizes bigint[]), unnest(body.sizes) as size
    order by 1, 2
    on conflict (api_id, identifier) do update set used = excluded.used where false;
    present := floor(extract(epoch from clock_timestamp()) * 1000);
    now_ms := present;
    for ask in
      select (element.place - 1)::int as place, body.*
      from jsonb_array_elements(asks) with ordinality as element (body, place),
        jsonb_to_record(element.body) as body (api uuid, identifier text, sizes bigint[], limits float8[],
          slides boolean, at float8, wanted float8, forced float8)
    loop
      granted := ask.wanted;
      tallies := '{}';
      weighed := '{}';
      marks := '{}';
      left_ms := '{}';
      for i in 1 .. cardinality(ask.sizes) loop
        select used into held from ratelimiting_metrics
        where api_id = ask.api and identifier = ask.identifier || ':' || ask.sizes[i];
        size_ms := ask.sizes[i] * 1000;
        numbers[i] := present / size_ms;
        counts[i] := case numbers[i] - held[1] when 0 then held[2] else 0 end;
        earlier[i] := case numbers[i] - held[1] when 0 then held[3] when 1 then held[2] else 0 end;
        parts[i] := present * 8 / size_ms - numbers[i] * 8;
        first_ended := held[4] - (numbers[i] - held[1]) * 8;
        for j in 0 .. 7 loop
          marks[i * 8 - 7 + j] := case
            when j < parts[i] and j >= first_ended then counts[i]
            when j >= parts[i] and j - 8 >= first_ended then earlier[i]
            else coalesce(held[5 + j], 0) end;
        end loop;
        arose[i] := least(floor(ask.at)::bigint, present) * 8 / size_ms - numbers[i] * 8;
        tallies[i] := greatest(0,
          ask.forced + case when arose[i] >= 0 then counts[i] when arose[i] >= -8 then earlier[i] else 0 end);
        left_ms[i] := case when arose[i] >= 0 then (numbers[i] + 1) * size_ms - present else 0 end;
        weighed[i] := case when ask.slides and arose[i] >= 0 then earlier[i] else 0 end;
        overlap := least(floor(weighed[i] * (left_ms[i] - 1) / size_ms), weighed[i] - marks[i * 8 - 7 + parts[i]]);
        granted := least(granted, greatest(0, ask.limits[i] - tallies[i] - greatest(0, overlap)));
      end loop;
      for i in 1 .. cardinality(ask.sizes) loop
        tallies[i] := tallies[i] + granted;
        continue when (granted = 0 and ask.forced = 0) or arose[i] < -8;
        if arose[i] >= 0 then
          added := tallies[i] - counts[i];
          counts[i] := tallies[i];
        else
          added := tallies[i] - earlier[i];
          earlier[i] := tallies[i];
        end if;
        -- The calls belong into the marks of their window, from their part on.
        for part in greatest(arose[i], parts[i] - 8) .. case when arose[i] >= 0 then parts[i] - 1 else -1 end loop
          marks[i * 8 - 7 + (part & 7)] := greatest(0, marks[i * 8 - 7 + (part & 7)] + added);
        end loop;
        update ratelimiting_metrics
        set used = array[numbers[i], counts[i], earlier[i], parts[i]] || marks[i * 8 - 7 : i * 8],
          expires_at = to_timestamp((numbers[i] + 2) * ask.sizes[i])
        where api_id = ask.api and identifier = ask.identifier || ':' || ask.sizes[i];
      end loop;
      place := ask.place;
      used_now := tallies || weighed::float8[] || marks::float8[];
      return next;
    end loop;
  end $count$
  $create$, current_schema()); end $do$`

export async function up(db: Kysely<unknown>): Promise<void> {
  await sql.raw(periodsFunction).execute(db)
  await sql.raw(windowsFunction).execute(db)
}
