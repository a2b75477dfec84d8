// A control plane and its data plane, whose statements for Postgres pass a relay that records lookups.
//
// At 50 writes per second, requests for unchanged consumers must never cause a lookup or receive a 503. All
// requests, cached or not, must also get their responses while a disk stalls. TEST_RELEASE=b4c05d60 runs
// 0.7.0, which fails.
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { idIn } from '../../support/datastore/numbered-rows.ts'
import { testDatabase } from '../../support/datastore/postgres.ts'
import { basic, cheapHash } from '../../support/model/passwords.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { type HeaderValues, type NodeProcess, patientPostgres } from '../../support/node/node-process.ts'
import { signedByDate } from '../../support/plugins/signing.ts'
import { signedToken } from '../../support/plugins/token.ts'
import { inTime, until } from '../../support/wait.ts'
import { loadShare } from '../memory/limited-node.ts'
import { CrowdedCluster, copyDirOf, type Population } from './crowded-cluster.ts'
import { ProxyClient } from './proxy-client.ts'

interface Kind {
  readonly name: string
  /** The name of the plugin, which is also the path of its route. */
  readonly plugin: string
  readonly status: number
  headersOf(caller: number): HeaderValues
}

type Write = readonly [line: string, body?: JsonObject]

const secret = 'a-shared-secret'
const byKey = { plugin: 'key-auth', headersOf: (i: number) => ({ apikey: `key-${i}` }) }

/** A consumer's number modulo 10 selects its kind, here and in `population`. The writes change the tenth. */
const kinds: readonly Kind[] = [
  { ...byKey, name: 'key-auth and acl', status: 200 },
  { ...byKey, name: 'no ACL group', status: 403 },
  { ...byKey, name: 'a plugin of the consumer', status: 202 },
  { ...byKey, name: 'a plugin of a consumer group', status: 203 },
  { ...byKey, name: 'an unknown key', status: 401 },
  {
    name: 'jwt',
    plugin: 'jwt',
    status: 200,
    headersOf: (i) => ({ authorization: `Bearer ${signedToken({ iss: `key-${i}` }, secret)}` }),
  },
  { name: 'oauth2', plugin: 'oauth2', status: 200, headersOf: (i) => ({ authorization: `Bearer key-${i}` }) },
  {
    name: 'basic-auth',
    plugin: 'basic-auth',
    status: 200,
    headersOf: (i) => ({ authorization: basic(`key-${i}`, secret) }),
  },
  { name: 'hmac-auth', plugin: 'hmac-auth', status: 200, headersOf: (i) => signedByDate(`key-${i}`, secret) },
]

/** Each table has more than 1,000 rows, except that of hmac-auth, whose callers end at this number. */
const hmacCallersMax = 6000
const consumers = 15_000

const is = (...numbers: readonly number[]) => `i % 10 in (${numbers})`
const consumer = idIn('consumers')
const key = `'key-' || i`
const answering = (status_code: number) => ({ name: 'request-termination', config: { status_code } })
const configs: Readonly<Record<string, JsonObject>> = {
  oauth2: { enable_client_credentials: true, global_credentials: true },
}

const population: Population = {
  file: {
    routes: [...new Set(kinds.map(({ plugin }) => plugin))].map((name) => ({
      name,
      paths: [`/${name}`],
      plugins: [{ name, config: configs[name] ?? {} }],
    })),
    consumer_groups: [{ name: 'gold', plugins: [answering(203)] }],
    plugins: [{ name: 'acl', config: { allow: ['customers'] } }, answering(200)],
  },
  consumers,
  tables: [
    ['consumers', { username: `'caller-' || i` }],
    ['acls', { consumer, group: `'customers'` }, `not ${is(1)}`],
    ['keyauth_credentials', { consumer, key }, is(0, 1, 2, 3, 9)],
    [
      'plugins',
      {
        consumer,
        name: `'request-termination'`,
        config: `'{"status_code": 202, "echo": false}'`,
        protocols: `'["http"]'`,
      },
      is(2),
    ],
    [
      'consumer_group_consumers',
      { consumer, consumer_group: '(select id from gateway_consumer_groups)' },
      is(3),
    ],
    ['jwt_secrets', { consumer, key, secret: `'${secret}'`, algorithm: `'HS256'` }, is(5)],
    [
      'oauth2_credentials',
      { consumer, name: key, client_id: key, client_type: `'public'`, hash_secret: 'false' },
      is(6),
    ],
    ['oauth2_tokens', { credential: idIn('oauth2_credentials'), access_token: key, expires_in: '0' }, is(6)],
    ['basicauth_credentials', { consumer, username: key, password: `'${cheapHash(secret)}'` }, is(7)],
    [
      'hmacauth_credentials',
      { consumer, username: key, secret: `'${secret}'` },
      `${is(8)} and i <= ${hmacCallersMax}`,
    ],
  ],
}

/** The writes touch the tables that the requests read. */
function writesFor(caller: number): readonly Write[] {
  const path = `/consumers/caller-${caller}`
  const name = `new-${caller}`
  return [
    [`DELETE ${path}/key-auth/key-${caller}`],
    [`POST ${path}/key-auth`, { key: name }],
    [`POST ${path}/acls`, { group: name }],
    [`POST ${path}/jwt`, { key: name }],
    [`POST ${path}/hmac-auth`, { username: name }],
    [`POST ${path}/oauth2`, { name }],
    [`POST ${path}/plugins`, answering(204)],
    [`POST ${path}/consumer_groups`, { group: 'gold' }],
    [`PATCH ${path}`, { custom_id: name }],
  ]
}

function* allWrites(): Generator<Write, never> {
  yield* numbers(9, consumers, 10).flatMap(writesFor)
  for (let i = 0; ; i++) yield ['POST /consumers', { username: `new-${i}` }]
}

const writesPerS = 50
/** Without a bound, writes would pile up on a machine that is too slow for that rate. */
const openWritesMax = 25
const requestsAtOnce = 8

/** Fills and checks of the copy read pages, and all other reads of these entities count as lookups. */
const readsTable = new RegExp(`from "gateway_(${population.tables.map(([name]) => name).join('|')})" entity`)
const readsPage = /order by entity\.id limit/

describe('requests on nodes with a complete local copy', function () {
  this.timeout(900_000)
  const releases = new AsyncDisposableStack()
  const lookups: string[] = []
  const writes = allWrites()
  let cluster: CrowdedCluster
  let client: ProxyClient
  /** Has a connection to Postgres of its own, since writes read the same tables. */
  let writer: NodeProcess
  let controlPlane: NodeProcess
  let dataPlane: NodeProcess

  before(async function () {
    const database = await testDatabase()
    cluster = await CrowdedCluster.make(this, database, population, releases)
    const relay = releases.adopt(await TcpProxy.to(database.host, database.port), (one) => one.stop())
    let readAtMs = 0
    relay.onRequest = (data) => {
      const text = data.toString('latin1')
      if (!readsTable.test(text)) return
      readAtMs = systemClock.monotonic()
      if (!readsPage.test(text)) lookups.push(text.replace(/[^!-~]+/g, ' ').slice(0, 2000))
    }
    const { host, user, password } = database
    const postgres = {
      host,
      user,
      password,
      database: database.database,
      port: relay.port,
      ...patientPostgres,
    }
    writer = await cluster.startControlPlane({ workers: 1, cluster: { ack_timeout: '1s' } })
    // Without the key filter, the copy must also resolve lookups of unknown keys.
    controlPlane = await cluster.startControlPlane({ postgres, filter_keys_max: 0 })
    dataPlane = await cluster.startDataPlane([controlPlane])
    await cluster.untilWhole()
    // After a join, small tables are looked up in Postgres until the copy is checked.
    await until(() => systemClock.monotonic() - readAtMs > 3000)
    client = releases.use(new ProxyClient())
  })
  afterEach(() => cluster?.disk.resume())
  after(() => releases.disposeAsync())

  it(`send no lookup to Postgres for unchanged consumers, during ${writesPerS} writes a second`, async () => {
    lookups.length = 0
    const callers = numbers(1, 10_000 * loadShare).filter(
      (i) => i % 10 !== 9 && (i % 10 !== 8 || i <= hmacCallersMax),
    )
    const unexpected = await whileWriting(() => unexpectedStatuses([controlPlane, dataPlane], callers))
    expect(unexpected.slice(0, 20), `${unexpected.length} unexpected statuses`).to.deep.equal([])
    expect(lookups.slice(0, 1), `${lookups.length} lookups`).to.deep.equal([])
  })

  for (const [name, nodeOf, first] of [
    ['control plane', () => controlPlane, 10_000],
    ['data plane', () => dataPlane, 12_000],
  ] as const)
    it(`are served from the cache while the disk of a ${name} stalls, and query Postgres on a cache miss`, async () => {
      const node = nodeOf()
      const cached = numbers(100, 117).filter((i) => i % 10 !== 9)
      const askForCached = () => unexpectedStatuses([node], Array.from({ length: 50 }, () => cached).flat())
      expect(await askForCached()).to.deep.equal([])
      await cluster.disk.stall(copyDirOf(node), 'reads', 'writes')
      lookups.length = 0
      await whileWriting(async () => {
        const uncached = unexpectedStatuses([node], numbers(first, first + 1990, 10))
        await cluster.disk.untilBlocked('reads')
        await cluster.disk.untilBlocked('writes')
        expect(await inTime(askForCached(), 'the cached requests')).to.deep.equal([])
        expect(await inTime(uncached, 'the other requests')).to.deep.equal([])
        expect(lookups).not.to.deep.equal([])
        await cluster.disk.resume()
      })
    })

  async function unexpectedStatuses(
    nodes: readonly NodeProcess[],
    callers: readonly number[],
  ): Promise<string[]> {
    const unexpected: string[] = []
    const left = callers.values()
    const ask = async () => {
      for (const caller of left) {
        const kind = kinds[caller % 10] as Kind
        for (const node of nodes) {
          const status = await client.statusOf(node, `/${kind.plugin}`, kind.headersOf(caller))
          if (status !== kind.status) unexpected.push(`${status} for ${kind.name}, caller ${caller}`)
        }
      }
    }
    await Promise.all(Array.from({ length: requestsAtOnce }, ask))
    return unexpected
  }

  /** Starts each write when it is due, even if earlier ones have not returned. */
  async function whileWriting<T>(work: () => Promise<T>): Promise<T> {
    const written: Promise<string | undefined>[] = []
    const startMs = systemClock.monotonic()
    let isOver = false
    const write = async () => {
      while (!isOver) {
        await written.at(-openWritesMax)
        written.push(failureOf(writes.next().value))
        const dueMs = startMs + (1000 * written.length) / writesPerS
        await systemClock.sleep(Math.max(0, dueMs - systemClock.monotonic()))
      }
    }
    const writing = write()
    const result = await work().finally(() => {
      isOver = true
    })
    await writing
    expect((await Promise.all(written)).filter(Boolean), 'failed writes').to.deep.equal([])
    return result
  }

  /** A write may list a node whose disk stalls as lagging. */
  function failureOf([line, body]: Write): Promise<string | undefined> {
    const [method, path] = line.split(' ') as [string, string]
    const answer = writer.askGateway(method, path, body)
    return answer.then(
      ({ status, text }) => (status < 300 ? undefined : `${line}: ${status} ${text}`),
      String,
    )
  }
})

function numbers(from: number, to: number, step = 1): number[] {
  return Array.from({ length: Math.floor((to - from) / step) + 1 }, (_, i) => from + i * step)
}
