// Restores rate limit counters that Postgres has lost from the counts that a node has seen, which are a lower
// bound (`floor` in a request; see `LowerBound`). It is idempotent. The rows are those of
// migrations/gateway/0030_dated_counts.ts, and are locked in the same order.
import { type Kysely, type RawBuilder, sql } from 'kysely'
import { type Period, periods, windowEndsAt, windowStartsAt } from '../../base/calendar.ts'
import { partOf } from '../../base/window-count.ts'
import type { Tables } from '../../datastore/postgres/tables.ts'
import { type CountRequest, correctionSeconds, storedKey } from '../../plugins/kit/limits/batch.ts'
import { periodCountsTable } from '../../plugins/kit/limits/period-limit.ts'
import { windowsTable } from '../../plugins/kit/limits/window-batch.ts'

type Sql = RawBuilder<unknown>

/** Each period keeps the later of both windows, or the higher count of the same one. */
const mergePeriods = sql`(windows, used) = (
  select array_agg(greatest(held.windows[i], excluded.windows[i]) order by i),
    array_agg(case when held.windows[i] = excluded.windows[i] then greatest(held.used[i], excluded.used[i])
      when excluded.windows[i] is null or held.windows[i] > excluded.windows[i] then held.used[i]
      else excluded.used[i] end order by i)
  from generate_series(1, greatest(6, cardinality(held.windows))) as i)`

/**
 * `used` has the number of the window, its count, the previous count, the current part of the window, and the
 * cumulative count at the end of each part (base/window-count.ts).
 */
const mergeSize = sql`used = case excluded.used[1] - held.used[1]
  when 0 then array(select greatest(one, other) from unnest(held.used, excluded.used) as pair (one, other))
  when 1 then excluded.used[1:2] || greatest(held.used[2], excluded.used[3]) || excluded.used[4:]
  when -1 then held.used[1:2] || greatest(held.used[3], excluded.used[2]) || held.used[4:]
  else greatest(held.used, excluded.used) end`

/** Returns the name of the row of `counter_markers` that has the time of a counter's last correction. */
export function correctionMarkerOf(request: CountRequest): string {
  return `correction ${storedKey(request)}`
}

export async function restoreCounts(db: Kysely<Tables>, requests: readonly CountRequest[]): Promise<void> {
  for (const [name, group] of Map.groupBy(requests, ({ table }) => table)) {
    const hasSizes = name === windowsTable
    const table = sql.table(hasSizes ? periodCountsTable : name)
    const rows = group.flatMap((request) => {
      const correction = { marker: correctionMarkerOf(request), corrected: request.floor?.correctedAt ?? 0 }
      return (hasSizes ? sizeRows(request) : periodRows(request)).map((row) => ({ ...row, ...correction }))
    })
    const byCounter = [...Map.groupBy(rows, ({ api, identifier }) => `${api} ${identifier}`).values()]
    const corrected = byCounter.map((same) => same.reduce((a, b) => (b.corrected > a.corrected ? b : a)))
    await replace(
      db,
      table,
      corrected.filter((row) => row.corrected > 0),
    )
    // A statement can change a row only once. A counter's first request has the lower bound before its
    // refunds, and the last one has that of the latest windows.
    const firsts = byCounter.flatMap((same) => same.slice(0, 1))
    const lasts = byCounter.flatMap((same) => same.slice(1).slice(-1))
    for (const round of [firsts, lasts]) await raise(db, table, hasSizes ? mergeSize : mergePeriods, round)
  }
}

/** Overwrites the counters whose last correction is older than that of their rows. */
async function replace(db: Kysely<Tables>, table: Sql, rows: readonly object[]): Promise<void> {
  if (rows.length === 0) return
  await sql`
    with body as (select * from ${recordsOf(rows)}), newer as (
      insert into counter_markers as held (name, number, expires_at)
      select marker, max(corrected), now() + ${correctionSeconds} * interval '1 second'
      from body group by 1 order by 1
      on conflict (name) do update set number = excluded.number, expires_at = excluded.expires_at
      where held.number < excluded.number returning name)
    insert into ${table} as counter (api_id, identifier, windows, used, expires_at)
    select api, identifier, windows, used, expires from body where marker in (select name from newer)
    order by 1, 2
    on conflict (api_id, identifier) do update
    set windows = excluded.windows, used = excluded.used,
      expires_at = greatest(counter.expires_at, excluded.expires_at)`.execute(db)
}

/** Raises counters to the given counts. Skips the rows that lack the last correction of their counter. */
async function raise(db: Kysely<Tables>, table: Sql, merge: Sql, rows: readonly object[]): Promise<void> {
  if (rows.length === 0) return
  await sql`
    insert into ${table} as held (api_id, identifier, windows, used, expires_at)
    select api, identifier, windows, used, expires from ${recordsOf(rows)}
    where not exists (select from counter_markers where name = marker and number > corrected)
    order by 1, 2
    on conflict (api_id, identifier) do update
    set ${merge}, expires_at = greatest(held.expires_at, excluded.expires_at)`.execute(db)
}

function recordsOf(rows: readonly object[]): Sql {
  return sql`jsonb_to_recordset(${JSON.stringify(rows)}::jsonb) as body (api uuid, identifier text,
    windows timestamptz[], used bigint[], expires timestamptz, marker text, corrected bigint)`
}

function periodRows({ api, identifier, limits, at = 0, floor }: CountRequest) {
  const used = floor?.counts ?? []
  const longest = periods.findLast((_, i) => limits[i] !== null) as Period
  const windows = periods.map((period, i) => (used[i] ? new Date(windowStartsAt(period, at)) : null))
  return [{ api, identifier, windows, used, expires: new Date(windowEndsAt(longest, at)) }]
}

function sizeRows({ api, identifier, sizes = [], at = 0, floor }: CountRequest) {
  return sizes.flatMap((seconds, i) => {
    const current = floor?.counts[i] ?? 0
    const [previous = 0, ...marks] = floor?.windows?.[i] ?? []
    if (current + previous === 0 && !floor?.correctedAt) return []
    const number = Math.floor(at / (seconds * 1000))
    const endsAt = (number + 1) * seconds * 1000
    const used: readonly number[] = [number, current, previous, partOf(seconds, endsAt - at), ...marks]
    const expires = new Date(endsAt + seconds * 1000)
    return [{ api, identifier: `${identifier}:${seconds}`, windows: [] as (Date | null)[], used, expires }]
  })
}
