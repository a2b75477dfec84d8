// Windows of any size on three real nodes, with Postgres and Redis, and through their outages.
import { expect } from 'chai'
import { Redis } from 'ioredis'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { type TestServer, testServer } from '../../support/datastore/postgres.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { requireProgram } from '../../support/programs/program.ts'
import { ServerProcess } from '../../support/programs/server-process.ts'
import { retryUntil, until } from '../../support/wait.ts'

const name = 'rate-limiting-advanced'

/** Returns the size of a window that lasts for years, and of which this share has passed. */
const sizeAt = (share: number) => Math.floor(Date.now() / 1000 / (10 + share))

describe('rate-limiting-advanced on real nodes @slow', () => {
  const size = sizeAt(0)
  let postgres: TestServer
  let group: NodeGroup
  let routes = 0

  before(async () => {
    postgres = await testServer()
    group = await NodeGroup.make(await postgres.database())
    await group.start({ workers: 2 })
    await Promise.all([group.start({ workers: 1 }), group.start({ workers: 1 })])
    await post('/services', { name: 'shop', url: group.upstream.url })
  })
  after(async () => {
    await group?.remove()
    await postgres?.remove()
  })

  const nodeFor = (client: number) => group.nodes[client % 3] as NodeProcess

  async function post(path: string, body: JsonObject): Promise<string> {
    const { status, text } = await nodeFor(0).askGateway('POST', path, body)
    expect(status, text).below(300)
    return text
  }

  /** Returns the path of a new route. */
  async function addRoute(config: JsonObject): Promise<string> {
    const route = `r${routes++}x`
    await post('/services/shop/routes', { name: route, paths: [`/${route}`] })
    await post(`/routes/${route}/plugins`, { name, config: { window_size: [size], ...config } })
    return `/${route}`
  }

  /** Sends requests from 30 clients, and returns how many have passed. */
  async function passedOf(requests: number, ...paths: string[]): Promise<number> {
    let passed = 0
    const send = async (client: number) => {
      for (let i = client; i < requests; i += 30) {
        const { status } = await nodeFor(client).call(paths[client % paths.length] as string)
        expect(status).oneOf([200, 429])
        if (status === 200) passed++
      }
    }
    await Promise.all(Array.from({ length: 30 }, (_, client) => send(client)))
    return passed
  }

  /** @param age  makes all counts of the store one window older, and without buckets, as 0.4.0 leaves them */
  function storeSuite(store: () => JsonObject, age: () => Promise<unknown>, stop: () => Promise<void>): void {
    const limit = (config: JsonObject) => addRoute({ ...store(), ...config })

    it('grants exactly 100 of 600 requests, and counts the rejected ones only in the window that is full', async () => {
      const path = await limit({ limit: [100, 500], window_size: [size, size - 1] })
      expect(await passedOf(600, path)).equal(100)
      for (let i = 0; i < 2; i++)
        expect(await post('/explain', { url: `http://localhost${path}` }))
          .include('600 of 100 used')
          .include('100 of 500 used')
    })

    it('counts in all windows or in none, for all plugins of a namespace', async () => {
      const shared = { namespace: `shared ${routes}`, disable_penalty: true }
      const one = await limit({ ...shared, limit: [50, 20], window_size: [size, size - 1] })
      const other = await limit({ ...shared, limit: [20, 50], window_size: [size - 1, size] })
      expect(await passedOf(90, one, other)).equal(20)
      expect((await nodeFor(0).call(one)).headers.get(`x-ratelimit-remaining-${size}`)).equal('30')
    })

    it('grants, after a window boundary, only the share of the limit that the previous window no longer covers', async () => {
      const configs = [{}, { window_size: [sizeAt(0.35)] }, { window_type: 'fixed' }]
      const paths = await Promise.all(
        configs.map((config) => limit({ limit: [10], disable_penalty: true, ...config } as JsonObject)),
      )
      const rounds = [
        [10, 10, 10],
        [1, 4, 10],
        [10, 8, 10],
      ]
      // Only the store's counts age, so each round needs a node whose own count is empty.
      for (const [node, expected] of rounds.entries()) {
        const passedAt = async (path: string) => {
          const answers = await Promise.all(Array.from({ length: 12 }, () => nodeFor(node).call(path)))
          return answers.filter(({ status }) => status === 200).length
        }
        expect(await Promise.all(paths.map(passedAt))).deep.equal(expected)
        await age()
      }
    })

    it('lets a client pass that obeys Retry-After', async () => {
      const path = await limit({ limit: [1], window_size: [1] })
      const secondsToWait = async () => Number((await nodeFor(0).call(path)).headers.get('retry-after'))
      const seconds = await retryUntil(secondsToWait, Boolean)
      // The wait is the behaviour under test, and the store has its own clock.
      await systemClock.sleep(seconds * 1000 + 5)
      expect((await nodeFor(1).call(path)).status).equal(200)
    })

    it('counts per node with sync_rate -1, and syncs in the background with a sync_rate above 0', async () => {
      expect(await passedOf(30, await limit({ limit: [5], sync_rate: -1 }))).equal(15)
      const path = await limit({ limit: [5], sync_rate: 0.1, disable_penalty: true })
      for (let i = 0; i < 7; i++) expect((await nodeFor(1).call(path)).status).equal(i < 5 ? 200 : 429)
      await until(async () =>
        (await post('/explain', { url: `http://localhost${path}` })).includes('5 of 5 used'),
      )
      expect((await nodeFor(2).call(path)).status).equal(429)
    })

    it('continues on each node from its last count while the store is unreachable', async () => {
      const [path, other] = [await limit({ limit: [100] }), await limit({ limit: [100] })]
      expect(await passedOf(60, path)).equal(60)
      for (const node of group.nodes) await node.call(path)
      await stop()
      // Until a node notices the outage, it assumes that the store may have counted its requests.
      await passedOf(30, other)
      expect(await passedOf(360, path)).equal(39 + 38 + 37)
    })
  }

  it('accepts unsupported fields at their defaults, and otherwise reports the field that it rejects', async () => {
    const redis = {
      sentinel_nodes: null,
      keepalive_pool_size: 256,
      cloud_authentication: { aws_is_serverless: true },
    }
    await addRoute({
      limit: [1],
      redis,
      throttling: { enabled: false, interval: 5 },
      enforce_consumer_groups: false,
    })
    const refused: Record<string, JsonObject> = {
      'throttling.enabled': { throttling: { enabled: true } },
      enforce_consumer_groups: { enforce_consumer_groups: true },
      'Redis Sentinel': { redis: { sentinel_master: 'main' } },
      consumer_group: { identifier: 'consumer-group' },
      compound_identifier: { compound_identifier: { length: 1 } },
      'same length': { limit: [1, 2] },
      window_size: { window_size: [0] },
      required: { limit: null },
      header_name: { compound_identifier: ['ip', 'header'] },
      'redis.host': { strategy: 'redis', redis: { host: null } },
    }
    for (const [words, fields] of Object.entries(refused)) {
      const config = { limit: [1], window_size: [1], ...fields }
      const { status, text } = await nodeFor(0).askGateway('POST', '/plugins', { name, config })
      expect(status, text).equal(400)
      expect(text).include(words)
    }
  })

  it('keeps the count of a consumer that moves to another group, and can count a group as one', async () => {
    const path = await addRoute({ limit: [1] })
    await post(`/routes${path}/plugins`, { name: 'key-auth' })
    const plans = {
      free: { limit: [2] },
      gold: { limit: [5] },
      team: { limit: [3], identifier: 'consumer-group' },
    }
    for (const [plan, fields] of Object.entries(plans)) {
      await post('/consumer_groups', { name: plan })
      const config = { window_size: [size], strategy: 'cluster', disable_penalty: true, ...fields }
      await post(`/consumer_groups/${plan}/plugins`, { name, config, route: { name: path.slice(1) } })
    }
    for (const [username, plan] of Object.entries({ ann: 'free', bob: 'free', eve: 'team', joe: 'team' })) {
      await post('/consumers', { username })
      await post(`/consumers/${username}/key-auth`, { key: username })
      await post(`/consumer_groups/${plan}/consumers`, { consumer: username })
    }
    const passedAs = (...keys: string[]) => passedOf(12, ...keys.map((key) => `${path}?apikey=${key}`))
    expect(await passedAs('ann', 'bob')).equal(4)
    expect(await passedAs('eve', 'joe')).equal(3)
    await post('/consumer_groups/gold/consumers', { consumer: 'ann' })
    await nodeFor(0).askGateway('DELETE', '/consumer_groups/free/consumers/ann')
    expect(await passedAs('ann')).equal(3)
  })

  describe('with Redis', () => {
    let server: ServerProcess
    let redis: Redis
    before(async function () {
      server = await ServerProcess.start(requireProgram(this, 'redis-server'), (port) => [
        '--port',
        `${port}`,
        '--save',
        '',
        '--bind',
        '127.0.0.1',
      ])
      redis = new Redis(server.port)
    })
    async function stop(): Promise<void> {
      redis?.disconnect()
      await server?.stop()
    }
    after(stop)
    storeSuite(
      () => ({ strategy: 'redis', redis: { host: '127.0.0.1', port: server.port, read_timeout: 20_000 } }),
      async () => Promise.all((await redis.keys('*{*')).map((key) => redis.hincrby(key, 'number', -1))),
      stop,
    )
  })

  describe('with Postgres', () => {
    after(() => postgres.start())
    storeSuite(
      () => ({ strategy: 'cluster' }),
      () => group.database.query('update ratelimiting_metrics set used = (used[1] - 1) || used[2:3]'),
      () => postgres.stop(),
    )
  })
})
