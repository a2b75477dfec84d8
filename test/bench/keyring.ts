// The longest time without a successful write, while a node switches the keyring on and rotates it.
import assert from 'node:assert/strict'
import { systemClock } from '../../src/base/clock.ts'
import { insertWithoutEvents } from '../support/datastore/insert-without-events.ts'
import { durable, type TestDatabase, testServer } from '../support/datastore/postgres.ts'
import { markdownTable } from '../support/measure.ts'
import { testKey } from '../support/node/keyring.ts'
import { NodeProcess, patientCluster } from '../support/node/node-process.ts'
import type { BenchOptions } from './bench.ts'

const [first, second] = [testKey('first'), testKey('second')]

/** The pause between writes, which compete with the activation for CPU time. */
const writePauseMs = 50

export async function bench({ toy, quick, long, report = () => {} }: BenchOptions): Promise<string> {
  await using servers = new AsyncDisposableStack()
  // The Postgres default. Tests use a lower value.
  const server = await testServer({ ...durable, shared_buffers: '128MB' })
  servers.defer(() => server.remove())
  const rows = [['API keys', 'Switching on stops writes for, s', 'Rotating, s']]
  for (const count of toy ? [100] : quick ? [100_000] : [100_000, 1_000_000]) {
    await using releases = new AsyncDisposableStack()
    const database = releases.adopt(await server.database(), (made) => made.drop())
    await addKeys(database, count)
    // The first fill of a local copy would take a minute per million keys, and compete with the activation.
    const settings = {
      keyring_keys: [first.text, second.text],
      cluster: { ...patientCluster, start_without_postgres: 'never' },
    }
    const node = releases.adopt(await NodeProcess.prepare(database, settings), (made) => made.remove())
    await node.launch()
    const switchingOn = await pauseOf(node, first.id)
    rows.push([
      String(count),
      switchingOn,
      count < 1_000_000 || long ? await pauseOf(node, second.id) : 'with --long',
    ])
    report(String(rows.at(-1)?.join('  ')))
  }
  return markdownTable(rows)
}

/**
 * The consumers have change log events, so the datastore does not count as new, and does not activate a key
 * automatically.
 */
async function addKeys(database: TestDatabase, count: number): Promise<void> {
  await database.query(
    `insert into gateway_consumers (id, username) select md5('c' || i)::uuid, 'user-' || i from generate_series(0, 99) i`,
  )
  await insertWithoutEvents(database, 'gateway_keyauth_credentials', () =>
    database.query(`insert into gateway_keyauth_credentials (consumer, key)
      select md5('c' || i % 100)::uuid, md5(i::text) from generate_series(1, ${count}) i`),
  )
}

async function pauseOf(node: NodeProcess, key: string): Promise<string> {
  let isOver = false
  const activation = node.askGateway('POST', '/keyring/activate', { key }).finally(() => {
    isOver = true
  })
  let [lastMs, longestMs] = [systemClock.monotonic(), 0]
  for (let isLast = false; !isLast; await systemClock.sleep(writePauseMs)) {
    isLast = isOver
    const { status, text } = await node.askGateway('PATCH', '/consumers/user-0', {
      custom_id: String(lastMs),
    })
    assert(status === 200 || (status === 503 && !isLast), text)
    if (status === 503) continue
    longestMs = Math.max(longestMs, systemClock.monotonic() - lastMs)
    lastMs = systemClock.monotonic()
  }
  const { status, text } = await activation
  assert.equal(status, 200, text)
  return (longestMs / 1000).toFixed(1)
}
