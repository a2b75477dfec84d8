// Counts requests in Postgres. All tables share one statement, so a failure has counted nothing.
import { type Kysely, sql } from 'kysely'
import type { Database } from '../../datastore/postgres/database.ts'
import type { Tables } from '../../datastore/postgres/tables.ts'
import type { CountRequest, CountResult } from '../../plugins/kit/limits/batch.ts'
import type { CountAll } from './counter-queue.ts'

/** Result of `count_<table>` for each request, see plugins/kit/limits/counter-table.ts. */
interface CountedRow {
  /** The index of the table, and that of the request among the table's. */
  readonly part: number
  readonly place: number
  readonly granted: number
  readonly used_now: number[]
  readonly left_ms: number[]
}

export function postgresCounters(database: Database): CountAll {
  return async (requests, isLate) => {
    if (requests.length === 0) return []
    return database.urgent
      .connection()
      .execute((connection) => count(connection, isLate?.() ? requests.map(onlyServed) : requests))
  }
}

/** Leaves out the calls that were refused because they timed out before a connection was free. */
function onlyServed(request: CountRequest): CountRequest {
  const { wanted, failingClosed = 0 } = request
  return { ...request, wanted: Math.max(0, wanted - failingClosed) }
}

async function count(connection: Kysely<Tables>, requests: readonly CountRequest[]): Promise<CountResult[]> {
  const numbered = requests.map((request, number) => ({ request, number }))
  // All nodes lock the tables in the same order, which prevents deadlocks.
  const groups = [...Map.groupBy(numbered, ({ request }) => request.table)].sort(([a], [b]) =>
    a < b ? -1 : 1,
  )
  const parts = groups.map(([table, group], part) => {
    const body = JSON.stringify(group.map(({ request }) => request))
    return sql`select ${sql.lit(part)} as part, * from ${sql.id(`count_${table}`)}(${body}::jsonb)`
  })
  const { rows } = await sql<CountedRow>`${sql.join(parts, sql` union all `)}`.execute(connection)
  const results = new Array<CountResult>(requests.length)
  for (const { part, place, granted, used_now: used, left_ms: leftMs } of rows)
    results[groups[part]?.[1][place]?.number as number] = { granted, used, leftMs }
  return results
}
