// The time of a page of history from the Admin API, with 1,000,000 events in the log, and the price of the
// index that it needs.
import { type Kysely, sql } from 'kysely'
import * as migration from '../../migrations/datastore/0003_history.ts'
import { ChangeLog } from '../../src/admin/history/change-log.ts'
import { systemClock } from '../../src/base/clock.ts'
import type { Database } from '../../src/datastore/postgres/database.ts'
import { PostgresStore } from '../../src/datastore/rows/postgres-store.ts'
import { startGatewayAdmin } from '../support/admin/gateway-admin.ts'
import { type TestDatabase, testDatabase } from '../support/datastore/postgres.ts'
import { openDatabase } from '../support/event-log/log.ts'
import { median, table } from '../support/measure.ts'
import type { BenchOptions } from './bench.ts'

const pageMsMax = 200

const pages = {
  'a route with 45 changes': 'entity=route&name=r7',
  'a route whose only change is the oldest': 'entity=route&name=quiet',
  'a route with a tenth of all changes': 'entity=route&name=busy',
  'a service with 100 routes': 'entity=service&name=s7',
  'all entities': '',
  'an author without changes, one request': 'actor=nobody',
}

export async function bench({ toy, report }: BenchOptions): Promise<string> {
  const [events, routes, rounds] = toy ? [1000, 200, 1] : [1_000_000, 20_000, 9]
  const test = await testDatabase()
  const database = openDatabase(test, { connectTimeoutMs: 60_000, queryTimeoutMs: 600_000 })
  const db = database.primary as Kysely<unknown>
  const sources = { store: new PostgresStore(database), changeLog: new ChangeLog(database) }
  const admin = await startGatewayAdmin({ ...sources, plugins: [] })
  try {
    await migration.down(db)
    await fill(test, events, routes)
    const migrationMs = await timed(() => migration.up(db))
    await test.query('analyze')
    const rows = [['a page of 20 changes', 'least ms', 'median ms', `ratio to ${pageMsMax} ms`]]
    for (const [title, query] of Object.entries(pages)) {
      const times = await repeated(rounds, () => timed(() => readPage(`${admin.origin}/history?${query}`)))
      const ms = median(times)
      rows.push([title, Math.min(...times).toFixed(0), ms.toFixed(0), (ms / pageMsMax).toFixed(2)])
    }
    report?.(table(rows))
    const indexedMs = median(await repeated(Math.min(rounds, 3), () => timeCommit(database)))
    await migration.down(db)
    const plainMs = median(await repeated(Math.min(rounds, 3), () => timeCommit(database)))
    return [
      table(rows),
      `The migration indexes ${events} events in ${(migrationMs / 1000).toFixed(1)} s.`,
      `The commit of ${routes} rows takes ${indexedMs.toFixed(0)} ms with the index, and ${plainMs.toFixed(0)} ms without.`,
    ].join('\n')
  } finally {
    await admin.stop()
    await database.stop()
    await test.drop()
  }
}

/**
 * Creates the routes, and appends changes of one route each. They are not chained, as no node follows this
 * log.
 */
async function fill(test: TestDatabase, events: number, routes: number): Promise<void> {
  await test.query(`
    set local troop.bulk = on;
    insert into gateway_services (id, created_at, updated_at, name, host, port, protocol, enabled)
    select md5('s' || n)::uuid, 0, 0, 's' || n, 'orders.test', 80, 'http', true from generate_series(0, ${routes / 100 + 7}) n;
    insert into gateway_routes (id, created_at, updated_at, name, paths, protocols, service)
    select md5(name)::uuid, 0, 0, name, jsonb_build_array('/' || name), '["http", "https"]', md5('s' || service)::uuid
    from (select 'r' || n, n % ${routes / 100} + 1 from generate_series(0, ${routes - 1}) n
      union all values ('quiet', 0), ('busy', 0)) named(name, service)`)
  await test.query(`
    insert into events (position, first, digest, at, body)
    select head + n, head + n, sha256(''), now(), concat('{"at": ', (extract(epoch from now()) * 1000)::bigint,
      ', "new": ', image, ', "old": ', replace(image, '"/', '"/old/'),
      ', "actor": "mira", "entity": "gateway_routes", "schema": 1, "operation": "update"}')
    from (select max(position) as head from events) newest, generate_series(1, ${events}) n,
      lateral (select to_jsonb(route)::text as image from gateway_routes route
        where id = md5(case when n % 10 = 0 then 'busy' else 'r' || n::bigint * 9 / 10 % ${routes} end)::uuid limit 1) found`)
}

async function readPage(url: string): Promise<void> {
  const response = await fetch(url)
  const text = await response.text()
  if (!response.ok) throw new Error(text)
}

/** Returns the time for which a change of all routes holds the log's lock. */
async function timeCommit(database: Database): Promise<number> {
  let startMs = 0
  await database.transaction(
    async (trx) => {
      await sql`set local troop.bulk = on`.execute(trx)
      await sql`update gateway_routes set updated_at = updated_at + 1`.execute(trx)
      startMs = systemClock.monotonic()
    },
    { actor: null },
  )
  return systemClock.monotonic() - startMs
}

async function timed(act: () => Promise<unknown>): Promise<number> {
  const startMs = systemClock.monotonic()
  await act()
  return systemClock.monotonic() - startMs
}

async function repeated(rounds: number, measure: () => Promise<number>): Promise<number[]> {
  const times: number[] = []
  while (times.length < rounds) times.push(await measure())
  return times
}
