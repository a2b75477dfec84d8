// Counts requests in Postgres, with one statement for each table.
import { sql } from 'kysely'
import type { Database } from '../../datastore/postgres/database.ts'
import type { CountResult } from '../../plugins/kit/limits/batch.ts'
import type { CountAll } from './counter-queue.ts'

/** Result of `count_<table>` for each request, see plugins/kit/limits/counter-table.ts. */
interface CountedRow {
  readonly place: number
  readonly granted: number
  readonly used_now: number[]
  readonly left_ms: number[]
}

export function postgresCounters(database: Database): CountAll {
  return async (requests) => {
    const results = new Array<CountResult>(requests.length)
    const numbered = requests.map((request, number) => ({ request, number }))
    for (const [table, group] of Map.groupBy(numbered, ({ request }) => request.table)) {
      const body = JSON.stringify(group.map(({ request }) => request))
      const query = sql<CountedRow>`select * from ${sql.id(`count_${table}`)}(${body}::jsonb)`
      const { rows } = await query.execute(database.urgent)
      for (const { place, granted, used_now: used, left_ms: leftMs } of rows) {
        results[group[place]?.number as number] = { granted, used, leftMs }
      }
    }
    return results
  }
}
