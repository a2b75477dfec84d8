// The table of a plugin's cluster-wide counters (`Counters.cluster`), with its SQL function.
import type { Migration } from 'kysely/migration'
import { defineEntity, type Table } from '../../../model/tables/define.ts'
import { sqlMigration } from '../sql-migration.ts'

export interface CounterTable {
  /** Belongs in the plugin's `entities`: `/status` counts its rows, and expired ones are deleted. */
  readonly entity: Table
  /** Belongs in the plugin's `migrations`. Changing it needs another migration, as it runs only once. */
  readonly migration: Migration
}

/** @param name  lower-case letters and `_`; unique among all tables */
export function counterTable(name: string): CounterTable {
  const entity = defineEntity({
    name,
    fields: {
      api_id: { type: 'id' },
      identifier: { type: 'string', help: 'whose requests are counted' },
      windows: { type: 'array', help: 'when the last window of each period began, short periods first' },
      used: { type: 'array', help: 'what was counted in each' },
      expires_at: { type: 'timestamp', help: 'when the window of the longest limit is over' },
    },
    lookups: [],
    logged: false,
    expires: 'expires_at',
  })
  const migration = sqlMigration(
    createTable(name),
    `create index ${name}_expires_at on "${name}" (expires_at)`,
    createFunction(name),
  )
  return { entity, migration }
}

/** A custom plugin may have its table from another copy of this module, so the columns decide. */
export function isCounterTable({ fields, logged }: Table): boolean {
  return logged === false && ['api_id', 'identifier', 'windows', 'used'].every((column) => column in fields)
}

/**
 * One row holds the windows of all periods, so one lock covers check and count. The fill factor leaves room
 * for updates in place, which touch no index. There is no reference to `apis`: deleting an API must not fail
 * the batch that counts for it.
 */
function createTable(name: string): string {
  return `
    create table "${name}" (
      api_id uuid not null,
      identifier text not null,
      windows timestamptz[] not null,
      used bigint[] not null,
      expires_at timestamptz not null,
      primary key (api_id, identifier)
    ) with (fillfactor = 50)`
}

/**
 * Nodes before 0.7.0 count by `count_<table>(asks)`. Newer ones call `tally_periods` of
 * migrations/gateway/0030_dated_counts.ts, which describes the argument `asks` and the locks.
 */
function createFunction(name: string): string {
  return `
    do $do$ begin execute format($create$
    create function count_${name}(asks jsonb)
    returns table (place int, granted float8, used_now float8[], left_ms float8[])
    language plpgsql volatile
    set search_path = %I, pg_temp
    set timezone = 'UTC'
    as $count$
    declare
      periods constant text[] := '{second,minute,hour,day,month,year}';
      ask record;
      held "${name}";
      at timestamptz;
      -- Of the current windows; null before the first ask.
      begins timestamptz[];
      ends timestamptz[];
    begin
      perform set_config('synchronous_commit', 'off', true);
      for ask in
        select (element.place - 1)::int as place, body.*
        from jsonb_array_elements(asks) with ordinality as element (body, place),
          jsonb_to_record(element.body)
            as body (api uuid, identifier text, limits float8[], wanted float8, forced float8)
        order by body.api, body.identifier, element.place
      loop
        loop
          select * into held from "${name}" counter
          where counter.api_id = ask.api and counter.identifier = ask.identifier for update;
          exit when found;
          insert into "${name}" (api_id, identifier, windows, used, expires_at)
          values (ask.api, ask.identifier, '{}', '{0,0,0,0,0,0}', now()) on conflict do nothing;
        end loop;
        at := clock_timestamp();
        if (at >= begins[1] and at < ends[1]) is not true then
          select array_agg(date_trunc(period, at) order by rank),
            array_agg(date_trunc(period, at) + ('1 ' || period)::interval order by rank)
          into begins, ends from unnest(periods) with ordinality as listed (period, rank);
        end if;
        granted := ask.wanted;
        for i in 1 .. 6 loop
          if held.windows[i] is distinct from begins[i] then held.used[i] := 0; end if;
          held.used[i] := held.used[i] + ask.forced;
          left_ms[i] := extract(epoch from ends[i] - at) * 1000;
          continue when ask.limits[i] is null;
          granted := least(granted, greatest(0, ceil(ask.limits[i] - held.used[i])));
          held.expires_at := ends[i];
        end loop;
        for i in 1 .. 6 loop held.used[i] := held.used[i] + granted; end loop;
        place := ask.place;
        used_now := held.used;
        return next;
        continue when granted + ask.forced = 0;
        update "${name}" counter set windows = begins, used = held.used, expires_at = held.expires_at
        where counter.api_id = ask.api and counter.identifier = ask.identifier;
      end loop;
    end $count$
    $create$, current_schema()); end $do$`
}
