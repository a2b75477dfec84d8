// A memory-limited node with a large configuration, and as many idle TLS WebSockets as it admits.
import { once } from 'node:events'
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import pg from 'pg'
import { WebSocket } from 'ws'
import { parse } from 'yaml'
import { systemClock } from '../../../src/base/clock.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { makeSelfSigned } from '../../../src/node/host/self-signed.ts'
import { insertWithoutEvents } from '../../support/datastore/insert-without-events.ts'
import type { Launch } from '../../support/node/node-process.ts'
import { until } from '../../support/wait.ts'
import { Clients } from './clients.ts'
import { LimitedNode, type Size } from './limited-node.ts'
import { Services } from './services.ts'

/** The consumers are `caller-1` and so on, in both models, and half of them are in the group `members`. */
export const consumerCount = 100_000

/** The change numbers of the transactions that built the configuration. */
export interface Changes {
  readonly start: number
  /** Created 20,000 keys. The later changes created one large plugin each. */
  readonly keys: number
}

export class FullNode {
  readonly node: LimitedNode
  readonly changes: Changes
  readonly #releases: AsyncDisposableStack
  #sockets: WebSocket[] = []

  private constructor(node: LimitedNode, changes: Changes, releases: AsyncDisposableStack) {
    this.node = node
    this.changes = changes
    this.#releases = releases
  }

  static async start(program: Launch, size: Size, releases: AsyncDisposableStack): Promise<FullNode> {
    const services = await Services.start(releases)
    const node = await LimitedNode.start(program, size, releases)
    const { process, group } = node
    const { limitBytes } = group
    const timeouts = { read_timeout: 3_600_000, write_timeout: 3_600_000 }
    await node.add('/services', { name: 'load', url: services.url, ...timeouts })
    await node.add('/services/load/routes', { name: 'load', paths: ['/load/'] })
    // Only responses are under test, so the node stores its configuration without a tight limit.
    await group.setLimit(8 * limitBytes)
    const changes = await withDatabase(node, size, (database) => configure(node, size, database))
    process.signal('SIGTERM')
    await process.ended()
    // The local copy lacks the rows that were inserted without events.
    await rm(join(process.dir, 'work', 'copy'), { recursive: true, force: true })
    await group.setLimit(limitBytes)
    await process.launch()
    const isCopied = async () =>
      (await node.metrics()).value('troop_local_copy_state', { state: 'complete' }) === 1
    if (!size.isDbless) await until(isCopied, { pause: () => systemClock.sleep(500) })
    await addLargePlugins(node)
    return new FullNode(node, changes, releases)
  }

  get openSockets(): number {
    return this.#sockets.filter(({ readyState }) => readyState === WebSocket.OPEN).length
  }

  /** Opens WebSockets until the node rejects an entire batch. Restarts the node if it was killed. */
  async fill(): Promise<void> {
    await this.node.process.revive()
    const clients = this.#releases.use(new Clients(this.node.process, {}))
    this.#sockets.push(...(await clients.fillWithWebSockets('/load/')))
  }

  /** Resolves once the oldest open WebSocket has echoed a message. */
  async echo(): Promise<void> {
    const socket = this.#sockets.find(({ readyState }) => readyState === WebSocket.OPEN)
    if (!socket) throw new Error('no WebSocket is open')
    socket.send('still open')
    await once(socket, 'message')
  }
}

/** Creates one entity of each type through the Admin API, and copies it with SQL. */
async function configure(node: LimitedNode, size: Size, database: pg.Client): Promise<Changes> {
  // The rows that every thread holds must leave room for traffic.
  const share = size.limitMb > 256 ? 1 : size.isDbless ? 0.05 : 0.2
  const validity = { validFrom: 0, validTo: Date.UTC(2100, 0), serial: systemRandom.hex(16) }
  const { certificate: cert, key } = makeSelfSigned(validity)
  await node.add('/certificates', { cert, key })
  await node.add('/upstreams', { name: 'pool' })
  await node.add('/upstreams/pool/targets', { target: '127.0.0.1:9' })
  await node.add('/consumer_groups', { name: 'members' })

  const newestEvent = async (text = '') => {
    const { rows } = await database.query('select max(position) from events where strpos(body, $1) > 0', [
      text,
    ])
    return Number(rows[0].max)
  }
  const copy = (table: string, from: number, to: number, columns: string) =>
    database.query(`
      insert into gateway_${table}
      select (jsonb_populate_record(original, jsonb_build_object('id', md5('${table}' || i)::uuid, ${columns}))).*
      from (select original from gateway_${table} original order by created_at limit 1) found(original),
        generate_series(${from}, ${to}) i`)
  const callers = `from generate_series(1, ${consumerCount}) i`
  const unlogged = {
    consumers: `(username) select 'caller-' || i ${callers}`,
    gateway_consumers: `(id, username) select md5(i::text)::uuid, 'caller-' || i ${callers}`,
    gateway_consumer_group_consumers: `(consumer, consumer_group)
      select md5(i::text)::uuid, (select id from gateway_consumer_groups) ${callers} where i % 2 = 0`,
  }
  for (const [table, rows] of Object.entries(unlogged))
    await insertWithoutEvents(database, table, () => database.query(`insert into ${table} ${rows}`))

  const start = await newestEvent()
  await database.query(`set troop.bulk = 'on'`)
  await copy('routes', 1, 10_000 * share, `'name', 'r' || i, 'paths', array['/r' || i]`)
  await copy('certificates', 1, 1000 * share, `'tags', null`)
  await copy('targets', 1, 1000 * share, `'target', '127.0.0.1:' || 10000 + i`)
  await copy('upstreams', 1, 1000 * share, `'name', 'pool-' || i`)
  await copy('targets', 1001, 1000 + 1000 * share, `'upstream', md5('upstreams' || i - 1000)::uuid`)
  await database.query(`insert into gateway_keyauth_credentials (consumer, key)
    select md5(i::text)::uuid, 'key-' || i from generate_series(1, 20000) i`)
  return { start, keys: await newestEvent('"key-') }
}

/** Gives 75 consumers a plugin with a body of 100 kB or 1 MB, 21 MB in all. */
async function addLargePlugins(node: LimitedNode): Promise<void> {
  for (let i = 1; i <= 75; i++) {
    const config = { body: systemRandom.hex(i % 5 === 0 ? 500_000 : 50_000) }
    await node.add(`/consumers/caller-${i}/plugins`, { name: 'request-termination', tags: ['mock'], config })
  }
}

async function withDatabase<T>(
  { process }: LimitedNode,
  { isDbless }: Size,
  work: (database: pg.Client) => Promise<T>,
): Promise<T> {
  const read = async (name: string) => (await readFile(join(process.dir, name), 'utf8')).trim()
  const { host, port, user, password, database } = isDbless
    ? {
        host: '127.0.0.1',
        port: Number(await read('work/postgres/port')),
        user: 'troop',
        password: await read('work/postgres/password'),
        database: 'troop',
      }
    : parse(await read('troop.yml')).postgres
  const client = new pg.Client({ host, port, user, password, database })
  await client.connect()
  return work(client).finally(() => client.end())
}
