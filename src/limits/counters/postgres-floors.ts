// Raises counters in Postgres to the counts that a node knows. A raise can be repeated without harm.
// The rows are those of migrations/gateway/0030_dated_counts.ts, and are locked in the same order.
import { type Kysely, sql } from 'kysely'
import { type Period, periods, windowEndsAt, windowStartsAt } from '../../base/calendar.ts'
import { partOf } from '../../base/window-count.ts'
import type { Tables } from '../../datastore/postgres/tables.ts'
import type { CountRequest } from '../../plugins/kit/limits/batch.ts'
import { periodCountsTable } from '../../plugins/kit/limits/period-limit.ts'
import { windowsTable } from '../../plugins/kit/limits/window-batch.ts'

/** Each period keeps the later of both windows, or the higher count of the same one. */
const mergePeriods = sql`(windows, used) = (
  select array_agg(greatest(held.windows[i], excluded.windows[i]) order by i),
    array_agg(case when held.windows[i] = excluded.windows[i] then greatest(held.used[i], excluded.used[i])
      when excluded.windows[i] is null or held.windows[i] > excluded.windows[i] then held.used[i]
      else excluded.used[i] end order by i)
  from generate_series(1, greatest(6, cardinality(held.windows))) as i)`

/** `used` has the number of the window, its count, the previous count, the part and the marks. */
const mergeSize = sql`used = case excluded.used[1] - held.used[1]
  when 0 then array(select greatest(one, other) from unnest(held.used, excluded.used) as pair (one, other))
  when 1 then excluded.used[1:2] || greatest(held.used[2], excluded.used[3]) || excluded.used[4:]
  when -1 then held.used[1:2] || greatest(held.used[3], excluded.used[2]) || held.used[4:]
  else greatest(held.used, excluded.used) end`

export async function raiseCounts(db: Kysely<Tables>, requests: readonly CountRequest[]): Promise<void> {
  for (const [table, group] of Map.groupBy(requests, ({ table }) => table)) {
    const hasSizes = table === windowsTable
    const rows = group.flatMap((request) => (hasSizes ? sizeRows(request) : periodRows(request)))
    const byCounter = [...Map.groupBy(rows, ({ api, identifier }) => `${api} ${identifier}`).values()]
    // A statement can change a row only once. A counter's first request has the floor before its refunds, and
    // the last one has that of the latest windows.
    const firsts = byCounter.map(([first]) => first)
    const lasts = byCounter.flatMap((same) => same.slice(1).slice(-1))
    for (const round of [firsts, lasts].filter(({ length }) => length > 0))
      await sql`
        insert into ${sql.table(hasSizes ? periodCountsTable : table)} as held
          (api_id, identifier, windows, used, expires_at)
        select * from jsonb_to_recordset(${JSON.stringify(round)}::jsonb)
          as body (api uuid, identifier text, windows timestamptz[], used bigint[], expires timestamptz)
        order by 1, 2
        on conflict (api_id, identifier) do update
        set ${hasSizes ? mergeSize : mergePeriods}, expires_at = greatest(held.expires_at, excluded.expires_at)
      `.execute(db)
  }
}

function periodRows({ api, identifier, limits, at = 0, floor }: CountRequest) {
  if (!floor?.counts.some((count) => count > 0)) return []
  const longest = periods.findLast((_, i) => limits[i] !== null) as Period
  const windows = periods.map((period, i) => (floor.counts[i] ? new Date(windowStartsAt(period, at)) : null))
  return [{ api, identifier, windows, used: floor.counts, expires: new Date(windowEndsAt(longest, at)) }]
}

function sizeRows({ api, identifier, sizes = [], at = 0, floor }: CountRequest) {
  return sizes.flatMap((seconds, i) => {
    const current = floor?.counts[i] ?? 0
    const [previous = 0, ...marks] = floor?.windows?.[i] ?? []
    if (current + previous === 0) return []
    const number = Math.floor(at / (seconds * 1000))
    const endsAt = (number + 1) * seconds * 1000
    const used = [number, current, previous, partOf(seconds, endsAt - at), ...marks]
    const expires = new Date(endsAt + seconds * 1000)
    return [{ api, identifier: `${identifier}:${seconds}`, windows: [] as (Date | null)[], used, expires }]
  })
}
