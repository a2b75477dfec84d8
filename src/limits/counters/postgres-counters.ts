// Updates rate limit counters in Postgres. All tables share one statement with the markers (sequence numbers
// that detect lost or repeated counts; see postgres-marker.ts), so a failure has counted either nothing or
// everything. The epoch changes whenever Postgres has lost counts.
import { type Kysely, sql } from 'kysely'
import type { Database } from '../../datastore/postgres/database.ts'
import { DatastoreAway, DatastoreUnusable, OutcomeUnknown } from '../../datastore/postgres/errors.ts'
import type { Tables } from '../../datastore/postgres/tables.ts'
import { type CountRequest, type CountResult, lowerBoundFor } from '../../plugins/kit/limits/batch.ts'
import { windowsTable } from '../../plugins/kit/limits/window-batch.ts'
import type { CountAll } from './counter-queue.ts'
import { correctionMarkerOf, restoreCounts } from './postgres-floors.ts'
import { PostgresMarker, withoutCopies, withoutRepeats } from './postgres-marker.ts'

/** Result for each request, see migrations/gateway/0030_dated_counts.ts. */
interface CountedRow {
  /** `part` is the index of the table, and `place` the index of the request among that table's requests. */
  readonly part: number
  readonly place: number
  readonly granted: number
  readonly used_now: number[]
  readonly left_ms: number[]
  readonly now_ms: number
  readonly corrected_at: number | null
}

/** The second attempt follows a new epoch or a repeated request. The third covers a change meanwhile. */
const attemptsMax = 3

/** The returned function must have only one call under way. */
export function postgresCounters(database: Database): CountAll {
  const marker = new PostgresMarker()
  const countOn = async (connection: Kysely<Tables>, given: readonly CountRequest[]) => {
    await marker.checkOthers(connection, given)
    // Behind a pooler, a connection can outlast its server. So the statement itself checks the markers.
    for (let attempts = 0; attempts < attemptsMax; attempts++) {
      const epoch = marker.epoch ?? (await marker.readEpoch(connection))
      const requests = attempts === 0 ? withoutCopies(given) : await withoutRepeats(connection, given)
      const lost = requests.filter((request) => lowerBoundFor(request, epoch))
      await restoreCounts(connection, lost)
      const results = await count(connection, requests, marker, epoch).catch((error) => {
        const isLost = error instanceof DatastoreAway && !(error instanceof DatastoreUnusable)
        throw isLost ? new OutcomeUnknown(error) : error
      })
      if (results) return results
      await marker.readEpoch(connection)
    }
    throw new DatastoreAway(undefined, 'the server keeps changing')
  }
  return async (requests) => {
    if (requests.length === 0) return []
    return database.urgent.connection().execute((connection) => countOn(connection, requests))
  }
}

/** Returns undefined, and counts nothing, if a marker is not as expected. */
async function count(
  connection: Kysely<Tables>,
  requests: readonly CountRequest[],
  marker: PostgresMarker,
  epoch: number,
): Promise<CountResult[] | undefined> {
  const numbered = requests.map(({ floor: _, serial: __, ...request }, number) => ({ request, number }))
  // All nodes lock the tables in the same order, which prevents deadlocks.
  const groups = [...Map.groupBy(numbered, ({ request }) => request.table)].sort(([a], [b]) =>
    a < b ? -1 : 1,
  )
  const parts = groups.map(([table, group], part) => {
    const requestsJson = sql`${JSON.stringify(group.map(({ request }) => request))}::jsonb`
    const call =
      table === windowsTable
        ? sql`tally_windows(${requestsJson})`
        : sql`tally_periods(${table}, ${requestsJson})`
    const names = sql`${JSON.stringify(group.map(({ request }) => correctionMarkerOf(request)))}::jsonb`
    return sql`
      select ${sql.lit(part)} as part, *,
        (select number from counter_markers where name = ${names} ->> place) as corrected_at
      from ${call} where (select is_advanced from markers)`
  })
  const { rows } = await sql<CountedRow>`
    with markers as materialized (select ${marker.advance(requests)} as is_advanced)
    ${sql.join(parts, sql` union all `)}`.execute(connection)
  if (rows.length === 0) return undefined
  marker.confirm()
  const results = new Array<CountResult>(requests.length)
  for (const { part, place, granted, used_now: used, left_ms: leftMs, now_ms: now, corrected_at } of rows) {
    const number = groups[part]?.[1][place]?.number as number
    const result = { granted, used, leftMs, now, epoch, correctedAt: corrected_at ?? 0 }
    results[number] = requests[number]?.marker ? { ...result, marker: marker.current } : result
  }
  return results
}
