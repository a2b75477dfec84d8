// Measures what the local copy (a node's on-disk replica of the configuration) costs for N and 10 N
// credentials: the time and disk space to fill it, the memory of the process, and a lookup while Postgres is
// unreachable. The key filter is off, since its memory grows with the keys and has its own limit.
//
// The peak includes garbage, for which V8 grows its young generation up to a fixed size. Only the retained
// heap is data.
import { hash } from 'node:crypto'
import { mkdtemp, readdir, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { systemClock } from '../../src/base/clock.ts'
import { keyauthCredential } from '../../src/kong08/plugins/key-auth-credential.ts'
import { CopyNode } from '../support/catalog/copy-node.ts'
import { type TestDatabase, testDatabase } from '../support/datastore/postgres.ts'
import { openDatabase } from '../support/event-log/log.ts'
import { p50p99, table } from '../support/measure.ts'
import type { BenchOptions } from './bench.ts'

const lookups = 1000

export async function bench({ toy, quick }: BenchOptions): Promise<string> {
  const most = toy ? 1000 : quick ? 100_000 : 1_000_000
  const rows = [
    [
      'credentials',
      'fill, s',
      'disk, MB',
      'peak, MB',
      'of it young',
      'retained heap',
      'lookup p50, ms',
      'p99',
    ],
  ]
  // Both sizes start from here: the process keeps much of the memory that the first one frees.
  const idle = { heap: await retainedBytes(), young: youngBytes(), rss: process.memoryUsage.rss() }
  for (const count of [most / 10, most]) {
    const test = await testDatabase()
    const folder = await mkdtemp(join(tmpdir(), 'troop-copy-'))
    const database = openDatabase(test)
    const node = new CopyNode(database, folder)
    try {
      await addCredentials(test, count)
      const { seconds, peakBytes } = await fill(node)
      const added = [peakBytes - idle.rss, youngBytes() - idle.young, (await retainedBytes()) - idle.heap]
      const sizes = [await bytesIn(folder), ...added].map((bytes) => (bytes / 1e6).toFixed(0))
      rows.push([String(count), seconds.toFixed(1), ...sizes, ...p50p99(await timeLookups(node, count))])
    } finally {
      await node.stop()
      await database.stop()
      await test.drop()
      await rm(folder, { recursive: true })
    }
  }
  return table(rows)
}

/** The rows get no change log events, which would take a minute per million. */
async function addCredentials(test: TestDatabase, count: number): Promise<void> {
  await test.query('alter table keyauth_credentials disable trigger log_change')
  await test.query(`
    with bob as (insert into consumers (username) values ('bob') returning id)
    insert into keyauth_credentials (consumer_id, key) select id, md5(i::text) from bob, generate_series(1, ${count}) i`)
  await test.query('analyze keyauth_credentials')
}

async function fill(node: CopyNode): Promise<{ readonly seconds: number; readonly peakBytes: number }> {
  const startMs = systemClock.monotonic()
  let peakBytes = 0
  await node.start()
  while (node.copy.status.state === 'filling') {
    await systemClock.sleep(20)
    peakBytes = Math.max(peakBytes, process.memoryUsage.rss())
  }
  await node.filled()
  return { seconds: (systemClock.monotonic() - startMs) / 1000, peakBytes }
}

function youngBytes(): number {
  return (
    getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space')?.physical_space_size ?? 0
  )
}

async function retainedBytes(): Promise<number> {
  setFlagsFromString('--expose-gc')
  for (let i = 0; i < 3; i++) await setImmediate(runInNewContext('gc')())
  const { heapUsed, external } = process.memoryUsage()
  return heapUsed + external
}

async function bytesIn(folder: string): Promise<number> {
  const files = await Promise.all((await readdir(folder)).map((name) => stat(join(folder, name))))
  return files.reduce((sum, { size }) => sum + size, 0)
}

/** Each key is used once, so no result comes from the cache. */
async function timeLookups(node: CopyNode, count: number): Promise<readonly number[]> {
  node.isUnreachable = true
  const times: number[] = []
  for (let n = 1; n <= Math.min(lookups, count); n++) {
    const key = hash('md5', String(n))
    const startMs = systemClock.monotonic()
    const { value } = await node.catalog.find(keyauthCredential, keyauthCredential.lookups[0], [key])
    times.push(systemClock.monotonic() - startMs)
    if (value === null) throw new Error(`the copy lacks credential ${n}`)
  }
  return times
}
