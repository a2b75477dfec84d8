// Counts requests in Postgres. All tables share one statement, so a failure has counted nothing or
// everything.
import { type Kysely, sql } from 'kysely'
import type { Database } from '../../datastore/postgres/database.ts'
import { DatastoreAway, DatastoreUnusable, OutcomeUnknown } from '../../datastore/postgres/errors.ts'
import type { Tables } from '../../datastore/postgres/tables.ts'
import { type CountRequest, type CountResult, floorFor } from '../../plugins/kit/limits/batch.ts'
import { windowsTable } from '../../plugins/kit/limits/window-batch.ts'
import type { CountAll } from './counter-queue.ts'
import { raiseCounts } from './postgres-floors.ts'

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

/** Differs after a restart or a failover. */
const presentServerId = sql<number>`floor(extract(epoch from pg_postmaster_start_time()) * 1e6)::bigint`

export function postgresCounters(database: Database): CountAll {
  let serverId: number | undefined
  const countOn = async (connection: Kysely<Tables>, requests: readonly CountRequest[]) => {
    // Behind a pooler, a connection can outlast its server. So the statement itself checks the id.
    for (let attempts = 0; attempts < 2; attempts++) {
      const id = serverId ?? (await identify(connection))
      const lost = requests.flatMap((request) => {
        const floor = floorFor(request, id)
        return floor ? { ...request, floor } : []
      })
      await raiseCounts(connection, lost)
      const results = await count(connection, requests, id).catch((error) => {
        const isLost = error instanceof DatastoreAway && !(error instanceof DatastoreUnusable)
        throw isLost ? new OutcomeUnknown(error) : error
      })
      serverId = results && id
      if (results) return results
    }
    throw new DatastoreAway(undefined, 'the server keeps changing')
  }
  return async (requests) => {
    if (requests.length === 0) return []
    return database.urgent.connection().execute((connection) => countOn(connection, requests))
  }
}

async function identify(connection: Kysely<Tables>): Promise<number> {
  const { rows } = await sql<{ id: number }>`select ${presentServerId} as id`.execute(connection)
  return rows[0]?.id as number
}

/** Returns undefined, and counts nothing, on a server with another id. */
async function count(
  connection: Kysely<Tables>,
  requests: readonly CountRequest[],
  serverId: number,
): Promise<CountResult[] | undefined> {
  const numbered = requests.map(({ floor: _, ...request }, number) => ({ request, number }))
  // All nodes lock the tables in the same order, which prevents deadlocks.
  const groups = [...Map.groupBy(numbered, ({ request }) => request.table)].sort(([a], [b]) =>
    a < b ? -1 : 1,
  )
  const parts = groups.map(([table, group], part) => {
    const asks = sql`${JSON.stringify(group.map(({ request }) => request))}::jsonb`
    const call = table === windowsTable ? sql`tally_windows(${asks})` : sql`tally_periods(${table}, ${asks})`
    return sql`select ${sql.lit(part)} as part, * from ${call} where ${presentServerId} = ${serverId}`
  })
  const { rows } = await sql<CountedRow>`${sql.join(parts, sql` union all `)}`.execute(connection)
  if (rows.length === 0) return undefined
  const results = new Array<CountResult>(requests.length)
  for (const { part, place, granted, used_now: used, left_ms: leftMs, now_ms: now } of rows)
    results[groups[part]?.[1][place]?.number as number] = { granted, used, leftMs, now, serverId }
  return results
}
