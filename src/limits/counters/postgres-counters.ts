// Counts requests in Postgres. All tables share one statement, so a failure has counted nothing or
// everything.
import { type Kysely, sql } from 'kysely'
import type { Database } from '../../datastore/postgres/database.ts'
import { DatastoreAway, DatastoreUnusable, OutcomeUnknown } from '../../datastore/postgres/errors.ts'
import type { Tables } from '../../datastore/postgres/tables.ts'
import type { CountRequest, CountResult } from '../../plugins/kit/limits/batch.ts'
import { windowsTable } from '../../plugins/kit/limits/window-batch.ts'
import type { CountAll } from './counter-queue.ts'

/** Result for each request, see migrations/gateway/0030_dated_counts.ts. */
interface CountedRow {
  /** The index of the table, and that of the request among the table's. */
  readonly part: number
  readonly place: number
  readonly granted: number
  readonly used_now: number[]
  readonly left_ms: number[]
  readonly now_ms: number
}

export function postgresCounters(database: Database): CountAll {
  return async (requests) => {
    if (requests.length === 0) return []
    return database.urgent.connection().execute((connection) =>
      count(connection, requests).catch((error) => {
        const isLost = error instanceof DatastoreAway && !(error instanceof DatastoreUnusable)
        throw isLost ? new OutcomeUnknown(error) : error
      }),
    )
  }
}

async function count(connection: Kysely<Tables>, requests: readonly CountRequest[]): Promise<CountResult[]> {
  const numbered = requests.map((request, number) => ({ request, number }))
  // All nodes lock the tables in the same order, which prevents deadlocks.
  const groups = [...Map.groupBy(numbered, ({ request }) => request.table)].sort(([a], [b]) =>
    a < b ? -1 : 1,
  )
  const parts = groups.map(([table, group], part) => {
    const asks = sql`${JSON.stringify(group.map(({ request }) => request))}::jsonb`
    const call = table === windowsTable ? sql`tally_windows(${asks})` : sql`tally_periods(${table}, ${asks})`
    return sql`select ${sql.lit(part)} as part, * from ${call}`
  })
  const { rows } = await sql<CountedRow>`${sql.join(parts, sql` union all `)}`.execute(connection)
  const results = new Array<CountResult>(requests.length)
  for (const { part, place, granted, used_now: used, left_ms: leftMs, now_ms: now } of rows)
    results[groups[part]?.[1][place]?.number as number] = { granted, used, leftMs, now }
  return results
}
