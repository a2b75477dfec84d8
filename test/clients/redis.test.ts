// Limits that nodes share in a real Redis, with Kong's nodes, too.
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { type AddressInfo, connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { expect } from 'chai'
import { Redis } from 'ioredis'
import { describeError } from '../../src/base/errors.ts'
import type { JsonObject, Row } from '../../src/base/json.ts'
import type { CountRequest } from '../../src/plugins/kit/limits/batch.ts'
import { countPeriodsInRedis } from '../../src/plugins/kit/limits/redis-periods.ts'
import type { CountInRedis, RunScript } from '../../src/plugins/kit/limits/redis-script.ts'
import { countWindowsInRedis } from '../../src/plugins/kit/limits/redis-windows.ts'
import { Upstream } from '../../src/testing/upstream.ts'
import { ManualClock } from '../support/base/manual-clock.ts'
import {
  expectLowerBoundsApplied,
  expectPeriodAgreement,
  expectWindowAgreement,
} from '../support/limits/store-agreement.ts'
import { certificate, certificateKey } from '../support/network/certificate.ts'
import { freePort } from '../support/network/free-port.ts'
import { TcpProxy } from '../support/network/tcp-proxy.ts'
import { requireProgram } from '../support/programs/program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'
import { TestGateway } from '../support/proxy/gateway.ts'
import { ModelSetup, route } from '../support/proxy/models.ts'
import { ask, type RawResponse } from '../support/proxy/raw-http.ts'
import { eventually, retryUntil, until } from '../support/wait.ts'

const nowhere = '00000000-0000-0000-0000-000000000000'
/** Monday, 12:34:56; the hour began at `hourStart`. */
const now = Date.parse('2024-01-15T12:34:56Z')
const hourStart = Date.parse('2024-01-15T12:00:00Z')
const timeoutMs = 20_000

async function counterKeysIn(client: Redis) {
  return (await client.keys('*')).filter((key) => !key.includes(':troop:'))
}

async function countsIn(client: Redis) {
  return Promise.all((await counterKeysIn(client)).map((key) => client.get(key)))
}

/** Forwards each new connection to the current `target`, and leaves the others open. */
class SwitchedAddress {
  target = 0
  readonly #server = createServer((socket) =>
    pipeline(socket, connect(this.target, '127.0.0.1'), socket, () => {}),
  )

  static async to(target: number): Promise<SwitchedAddress> {
    const address = Object.assign(new SwitchedAddress(), { target })
    await once(address.#server.listen(0, '127.0.0.1'), 'listening')
    return address
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  [Symbol.dispose](): void {
    this.#server.close()
  }
}

describe('rate limits with policy redis', () => {
  let program: string
  let server: ServerProcess
  let redis: Redis
  let upstream: Upstream
  let clock: ManualClock
  let nodes: { gateway: TestGateway; setup: ModelSetup }[]

  before(async function () {
    program = requireProgram(this, 'redis-server')
    server = await ServerProcess.start(program, (port) => [
      '--port',
      `${port}`,
      '--save',
      '',
      '--bind',
      '127.0.0.1',
    ])
    redis = new Redis(server.port)
    upstream = await new Upstream().start()
  })
  after(async () => {
    redis?.disconnect()
    await upstream?.stop()
    await server?.stop()
  })

  beforeEach(async () => {
    await redis.flushall()
    clock = new ManualClock()
    clock.advance(now)
    nodes = []
    for (let i = 0; i < 2; i++) {
      const gateway = await new TestGateway({ pluginClock: clock }).start()
      nodes.push({ gateway, setup: new ModelSetup(route, gateway, upstream) })
    }
  })
  afterEach(() => Promise.all(nodes.map(({ gateway }) => gateway.stop())))

  const addTo = (node: number, plugin: string, { redis: settings, ...config }: JsonObject): Promise<Row> => {
    const usual = { host: '127.0.0.1', port: server.port, timeout: timeoutMs }
    const redis = { ...usual, ...(settings as JsonObject) }
    // With `fault_tolerant`, a node's own count would hide a failure of Redis.
    const strict = { policy: 'redis', fault_tolerant: false, redis }
    return (nodes[node] as (typeof nodes)[0]).setup.add(plugin, { ...strict, ...config })
  }
  const add = (plugin: string, config: JsonObject): Promise<Row[]> =>
    Promise.all(nodes.map((_, node) => addTo(node, plugin, config)))
  const get = (node: number, ...headers: string[]) =>
    ask((nodes[node] as (typeof nodes)[0]).gateway.port, '/', { headers: ['Host', 'test', ...headers] })
  const told = ({ status, headers }: RawResponse) => [status, headers['x-ratelimit-remaining-hour']]

  describe('of rate-limiting', () => {
    it('counts the requests of all nodes, and grants exactly the limit', async () => {
      await add('rate-limiting', { hour: 50, year: 500 })
      const answers = await Promise.all(Array.from({ length: 200 }, (_, i) => get(i % 2)))
      expect(answers.filter(({ status }) => status === 200)).length(50)
      expect(told(await get(0))).deep.equal([429, '0'])
      // Rejected requests are not counted.
      expect(await countsIn(redis)).deep.equal(['50', '50'])
    })

    it("continues Kong's counters, under Kong's Redis keys", async () => {
      const [row] = await add('rate-limiting', { hour: 5, day: 10 })
      const key = `ratelimit:${row?.route}:${nowhere}:127.0.0.1:${hourStart}:hour`
      await redis.multi().incr(key).incr(key).incr(key).expire(key, 3600).exec()
      expect(told(await get(0))).deep.equal([200, '1'])
      expect(await redis.get(key)).equal('4')
      expect(await counterKeysIn(redis)).members([
        key,
        `ratelimit:${row?.route}:${nowhere}:127.0.0.1:${Date.parse('2024-01-15')}:day`,
      ])
      await redis.incr(key)
      expect(told(await get(1))).deep.equal([429, '0'])
    })

    it('keeps counters for as long as their window, and for calls that are in flight when it ends', async () => {
      await add('rate-limiting', { minute: 2, month: 5 })
      await get(0)
      const ttlOf = async (period: string) => redis.ttl((await redis.keys(`*:${period}`))[0] as string)
      expect(await ttlOf('minute')).within(32, 62)
      expect(await ttlOf('month')).within(31 * 86_400 - 28, 31 * 86_400 + 2)
    })

    it('sets an expiry on a key that an operator has created by hand', async () => {
      const [row] = await add('rate-limiting', { hour: 5 })
      const key = `ratelimit:${row?.route}:${nowhere}:127.0.0.1:${hourStart}:hour`
      await redis.set(key, 2)
      expect(told(await get(0))).deep.equal([200, '2'])
      expect(await redis.ttl(key)).within(3570, 3602)
    })

    it('starts counting from zero in the next window', async () => {
      await add('rate-limiting', { hour: 1 })
      expect([(await get(0)).status, (await get(0)).status]).deep.equal([200, 429])
      clock.advance(hourStart + 3_600_000 - now)
      expect([(await get(1)).status, (await get(0)).status]).deep.equal([200, 429])
    })

    it('counts by header value as Kong does', async () => {
      const [row] = await add('rate-limiting', { hour: 5, limit_by: 'header', header_name: 'X-Who' })
      await get(0, 'X-Who', 'bob')
      expect(await counterKeysIn(redis)).deep.equal([
        `ratelimit:${row?.route}:${nowhere}:bob:${hourStart}:hour`,
      ])
    })

    it('decides in memory with sync_rate, and shares its counts with other nodes at that interval', async () => {
      await add('rate-limiting', { hour: 4, sync_rate: 5 })
      for (const left of ['3', '2', '1']) expect(told(await get(0))).deep.equal([200, left])
      // Only its first request has waited for Redis.
      expect(told(await get(1))).deep.equal([200, '2'])
      clock.advance(5000)
      const [key] = await counterKeysIn(redis)
      await until(async () => (await redis.get(key as string)) === '4')
      clock.advance(10_000)
      expect(told(await get(1))).deep.equal([429, '0'])
    })

    it('writes the counts of sync_rate into the minute of their requests', async () => {
      await add('rate-limiting', { minute: 100, hour: 1000, sync_rate: 10 })
      for (const waitMs of [0, 5000]) {
        clock.advance(waitMs)
        for (let i = 0; i < 80; i++) expect((await get(0)).status).equal(200)
      }
      clock.advance(10_000)
      const countsOf = async (period: string) => redis.mget(await redis.keys(`*:${period}`))
      await eventually(async () => expect(await countsOf('hour')).deep.equal(['160']))
      expect(await countsOf('minute')).deep.equal(['80', '80'])
    })

    it('admits a steady client that stays within its per-second limit, with sync_rate', async () => {
      await add('rate-limiting', { second: 10, sync_rate: 1 })
      for (let i = 0; i < 80; i++) {
        expect((await get(0)).status).equal(200)
        clock.advance(125)
      }
    })

    describe('with fault_tolerant', () => {
      const limit = (config: JsonObject) => add('rate-limiting', { fault_tolerant: true, ...config })
      const passedOf = async (length: number, node: number) =>
        (await Promise.all(Array.from({ length }, () => get(node)))).filter(({ status }) => status === 200)
          .length
      const startRedis = () =>
        ServerProcess.start(program, (port) => ['--port', `${port}`, '--save', '', '--bind', '127.0.0.1'])

      it('grants the remaining quota that its headers report after a limit has got a longer period', async () => {
        const [row] = await limit({ second: 1000 })
        expect(await passedOf(30, 0)).equal(30)
        nodes[0]?.setup.remove('plugins', row as Row)
        await limit({ month: 33 })
        for (let left = 32; left >= 0; left--) {
          const { status, headers } = await get(0)
          expect([status, headers['ratelimit-remaining']]).deep.equal([200, `${left}`])
        }
        expect((await get(0)).status).equal(429)
      })

      for (const sync_rate of [-1, 0.1])
        it(`unblocks a client whose keys are deleted, with sync_rate ${sync_rate}`, async () => {
          await limit({ hour: 3, sync_rate })
          expect(await passedOf(5, 0)).equal(3)
          await redis.del(await redis.keys('*'))
          clock.advance(1000)
          expect(await passedOf(5, 0)).equal(3)
        })

      it('treats deleted keys as a reset after it has closed an idle connection', async () => {
        await limit({ hour: 3 })
        expect(await passedOf(5, 0)).equal(3)
        clock.advance(120_000)
        await redis.flushall()
        expect(await passedOf(5, 0)).equal(3)
      })

      it("continues from the last count of Redis during an outage, which includes other nodes' requests", async () => {
        const proxy = await TcpProxy.to('127.0.0.1', server.port)
        await limit({ hour: 10, redis: { port: proxy.port } })
        expect([await passedOf(6, 1), await passedOf(1, 0)]).deep.equal([6, 1])
        await proxy.stop()
        expect(await passedOf(10, 0)).equal(3)
      })

      it('does not grant a quota twice after Redis has restarted empty', async () => {
        await using servers = new AsyncDisposableStack()
        const first = servers.adopt(await startRedis(), (made) => made.stop())
        await limit({ hour: 10, limit_by: 'header', header_name: 'X-Who', redis: { port: first.port } })
        expect([await passedOf(6, 1), await passedOf(1, 0)]).deep.equal([6, 1])
        await first.stop()
        const args = ['--port', `${first.port}`, '--save', '', '--bind', '127.0.0.1']
        servers.adopt(await ServerProcess.start(program, () => args, first.port), (made) => made.stop())
        const restarted = servers.adopt(new Redis(first.port), (made) => made.disconnect())
        // The request of any caller makes a node restore all counts that it knows.
        await get(0, 'X-Who', 'bob')
        await eventually(async () => expect(await countsIn(restarted)).members(['1', '7']))
        expect([await passedOf(10, 1), await passedOf(10, 0)]).deep.equal([3, 0])
      })

      it('reconnects without a request, but leaves an unused server alone', async () => {
        await addTo(0, 'rate-limiting', { hour: 10, fault_tolerant: true })
        expect(await passedOf(4, 0)).equal(4)
        const [marker = ''] = await redis.keys('*:troop:node:*')
        const loseAfter = async (idleMs: number) => {
          // The node would drop a connection whose reply is still on its way, and then not replace it.
          await until(() => !clock.hasTimerIn(timeoutMs))
          clock.advance(idleMs)
          const counters = await redis.keys('*:hour')
          await redis.multi().del(counters).decr(marker).call('CLIENT', 'KILL', 'TYPE', 'normal').exec()
          await until(() => clock.hasTimerIn(100))
          clock.advance(100)
          await until(() => clock.hasTimerIn(60_000))
        }
        await loseAfter(40_000)
        await eventually(async () => expect(await countsIn(redis)).deep.equal(['4']))
        await loseAfter(40_000)
        await eventually(async () => {
          clock.advance(1000)
          expect(String(await redis.client('LIST')).trim()).not.contain('\n')
        })
        expect(await countsIn(redis)).deep.equal([])
      })

      it('honours a Redis flush that coincides with a lost connection', async () => {
        await limit({ hour: 3 })
        expect(await passedOf(5, 0)).equal(3)
        await redis.multi().flushall().call('CLIENT', 'KILL', 'TYPE', 'normal').exec()
        await until(() => clock.hasTimerIn(100))
        clock.advance(1000)
        expect(await passedOf(5, 0)).equal(3)
      })

      it('counts for a user whose ACL allows only the keys of one route', async () => {
        const pattern = `~ratelimit:${'?'.repeat(36)}:*`
        await redis.call('ACL', 'SETUSER', 'narrow', 'on', '>secret', pattern, '+@all')
        await limit({ hour: 10, fault_tolerant: false, redis: { username: 'narrow', password: 'secret' } })
        expect([await passedOf(6, 1), await passedOf(6, 0)]).deep.equal([6, 4])
        expect(await redis.keys('*')).length(1)
        await redis.call('ACL', 'DELUSER', 'narrow')
      })

      it('sends Redis at most 1.5 kB per request once it has loaded the scripts', async () => {
        const link = await TcpProxy.to('127.0.0.1', server.port)
        await using _ = { [Symbol.asyncDispose]: () => link.stop() }
        await limit({ minute: 1000, month: 1000, redis: { port: link.port } })
        let bytes = 0
        link.onRequest = (data) => {
          bytes += data.length
        }
        await eventually(async () => {
          bytes = 0
          expect(await passedOf(1, 0)).equal(1)
          expect(bytes).within(100, 1500)
        })
      })

      it('grants exactly the limit while the scripts are flushed and EVALSHA is revoked', async () => {
        const changes = [
          ['SCRIPT', 'FLUSH'],
          ['ACL', 'SETUSER', 'changing', '-evalsha'],
        ] as const
        await redis.call('ACL', 'SETUSER', 'changing', 'on', '>secret', '~*', '+@all')
        const login = { username: 'changing', password: 'secret' }
        await limit({
          hour: 300,
          limit_by: 'header',
          header_name: 'x-caller',
          fault_tolerant: false,
          redis: login,
        })
        const statuses = new Set<number>()
        for (let round = 0; round < 60; round++) {
          const burst = Array.from({ length: 10 }, (_, i) => get(i % 2, 'x-caller', `${i % 5}`))
          const [command, ...args] = changes[round < 54 ? 0 : 1]
          if (round % 3 === 2) await redis.call(command, ...args)
          for (const { status } of await Promise.all(burst)) statuses.add(status)
        }
        expect([...statuses, ...(await countsIn(redis))]).deep.equal([200, ...Array(5).fill('120')])
        expect(await redis.info('errorstats'))
          .include('NOSCRIPT')
          .and.include('NOPERM')
        await redis.call('ACL', 'DELUSER', 'changing')
      })

      it('keeps counting behind a proxy that closes the connection on EVALSHA', async () => {
        const link = await TcpProxy.to('127.0.0.1', server.port)
        await using _ = { [Symbol.asyncDispose]: () => link.stop() }
        let cuts = 0
        link.onRequest = (data, wire) => {
          if (!/evalsha/i.test(data.toString())) return
          cuts++
          wire.cut()
        }
        await limit({ hour: 100, redis: { port: link.port } })
        await eventually(async () => expect([await passedOf(1, 0), cuts]).deep.equal([1, 1]))
        const before = Number((await countsIn(redis))[0])
        for (let i = 0; i < 10; i++) await passedOf(1, 0)
        expect(Number((await countsIn(redis))[0])).least(before + 10)
        expect(cuts).equal(1)
      })

      it('reports a command that the Redis user may not run, and writes the counts once it is allowed', async () => {
        await redis.call('ACL', 'SETUSER', 'lacking', 'on', '>secret', '~*', '+@all', '-expire')
        await limit({ hour: 10, redis: { username: 'lacking', password: 'secret' } })
        expect(await passedOf(5, 0)).equal(5)
        expect(describeError(nodes[0]?.gateway.lines[0]?.fields.error)).contain('lacking may not run EXPIRE')
        await redis.call('ACL', 'SETUSER', 'lacking', '+expire')
        expect(await passedOf(1, 0)).equal(1)
        expect(await countsIn(redis)).deep.equal(['6'])
        await redis.call('ACL', 'DELUSER', 'lacking')
      })

      it('restores the counts if the marker key is missing on a new connection, without INFO', async () => {
        await redis.call('ACL', 'SETUSER', 'counter', 'on', '>secret', '~*', '+@all', '-info')
        await limit({ hour: 10, redis: { username: 'counter', password: 'secret' } })
        expect([await passedOf(6, 1), await passedOf(1, 0)]).deep.equal([6, 1])
        await redis.multi().flushall().call('CLIENT', 'KILL', 'USER', 'counter').exec()
        await until(() => !clock.hasTimerIn(60_000))
        expect(await passedOf(10, 0)).equal(3)
        await redis.call('ACL', 'DELUSER', 'counter')
      })
    })
  })

  /** Counts with the clocks of the node and of Redis at `nowMs`. */
  const countingAt = (count: CountInRedis) => (nowMs: number, requests: readonly CountRequest[]) => {
    clock.advance(nowMs - clock.now())
    const time = `{${Math.floor(nowMs / 1000)}, ${(nowMs % 1000) * 1000}}`
    const run: RunScript = (script, keys, ask) =>
      redis.eval(script.replace("call('TIME')", time), keys.length, ...keys, JSON.stringify(ask)) as never
    return Promise.all(requests.map((request) => count(run, request, true)))
  }

  it('counts early and late calls in sliding windows as the reference model does', () =>
    expectWindowAgreement(countingAt(countWindowsInRedis('ratelimit'))))

  it('counts early and late calls in periods as the reference model does', () =>
    expectPeriodAgreement(
      countingAt(countPeriodsInRedis('quota', (_, start, period) => `${start}:${period}`, clock)),
    ))

  it('raises the counts of periods and of sliding windows to their known lower bounds', async () => {
    const run: RunScript = (script, keys, ask) =>
      redis.eval(script, keys.length, ...keys, JSON.stringify(ask)) as never
    const countPeriods = countPeriodsInRedis('quota', (_, start, period) => `${start}:${period}`, clock)
    await expectLowerBoundsApplied((request) => countPeriods(run, request, true), 'periods')
    await expectLowerBoundsApplied((request) => countWindowsInRedis('ratelimit')(run, request, true), 'sizes')
  })

  it('passes numbers to commands as strings, since Redis 7.2.4 turns round numbers into exponents', async () => {
    const strict = `local real = redis
      local redis = {pcall = function(...)
        for _, value in ipairs({...}) do assert(type(value) == 'string', 'got a number') end
        return real.pcall(...)
      end}`
    const run: RunScript = (script, keys, ask) =>
      redis.eval(strict + script, keys.length, ...keys, JSON.stringify(ask)) as never
    const limits = [null, null, null, null, 1e10, null]
    const request = { table: 'table', api: 'api', identifier: 'ada', limits, wanted: 0, forced: 5e9 }
    await countPeriodsInRedis('quota', () => 'quota:ada', clock)(run, request, true)
    expect(await redis.get('quota:ada')).equal('5000000000')
  })

  it('counts the usage that upstreams report to response-ratelimiting, in the keys of Kong', async () => {
    const [row] = await add('response-ratelimiting', { limits: { video: { hour: 5 } } })
    const key = `response-ratelimit:${row?.route}:${nowhere}:127.0.0.1:${hourStart}:video:hour`
    await redis.incrby(key, 2)
    upstream.answer = (_, response) => response.setHeader('X-Kong-Limit', 'video=2').end()
    try {
      const left = async (node: number) => (await get(node)).headers['x-ratelimit-remaining-video-hour']
      expect(await left(0)).equal('1')
      await eventually(async () => expect(await redis.get(key)).equal('4'))
      expect(await left(1)).equal('0')
      await eventually(async () => expect(await redis.get(key)).equal('6'))
      expect((await get(0)).status).equal(429)
    } finally {
      upstream.answer = undefined
    }
  })

  it('unblocks a client of response-ratelimiting whose keys are deleted', async () => {
    await add('response-ratelimiting', {
      limits: { video: { hour: 2 } },
      fault_tolerant: true,
      block_on_first_violation: true,
    })
    upstream.answer = (_, response) => response.setHeader('X-Kong-Limit', 'video=2').end()
    await get(0).finally(() => {
      upstream.answer = undefined
    })
    await eventually(async () => expect(await countsIn(redis)).deep.equal(['2']))
    expect((await get(0)).status).equal(429)
    await redis.flushall()
    expect((await get(0)).status).equal(200)
  })

  it('treats a timeout of 0 as the default timeout', async () => {
    await add('rate-limiting', { hour: 20, redis: { timeout: 0 } })
    for (let left = 19; left > 7; left--) expect(told(await get(0))).deep.equal([200, `${left}`])
  })

  it("logs the server's error for a database number that does not exist, and counts in no other database", async () => {
    await add('rate-limiting', { hour: 1, redis: { database: 99 } })
    expect(told(await get(0))).deep.equal([500, undefined])
    expect(describeError(nodes[0]?.gateway.lines[0]?.fields.error)).contain('DB index is out of range')
    expect(await redis.keys('*')).deep.equal([])
  })

  it('counts behind twemproxy', async function () {
    const twemproxy = requireProgram(this, 'nutcracker')
    await using resources = new AsyncDisposableStack()
    const dir = resources.adopt(await mkdtemp(join(tmpdir(), 'troop-redis-')), (made) =>
      rm(made, { recursive: true }),
    )
    const [port, file] = [await freePort(), join(dir, 'pool.yml')]
    const pool = [`listen: 127.0.0.1:${port}`, 'redis: true', 'servers:', ` - 127.0.0.1:${server.port}:1`]
    await writeFile(file, ['pool:', ...pool].join('\n  '))
    const args = ['-c', file, '-a', '127.0.0.1', '-s', `${await freePort()}`]
    resources.adopt(await ServerProcess.start(twemproxy, () => args, port), (made) => made.stop())
    await add('rate-limiting', { hour: 3, redis: { port } })
    const statuses = []
    for (let i = 0; i < 4; i++) statuses.push((await get(i % 2)).status)
    expect(statuses).deep.equal([200, 200, 200, 429])
  })

  describe('with a dedicated Redis server', () => {
    let dir: string
    let own: ServerProcess
    let client: Redis

    async function start(...flags: string[]): Promise<void> {
      dir = await mkdtemp(join(tmpdir(), 'troop-redis-'))
      const usual = ['--save', '', '--bind', '127.0.0.1', '--dir', dir]
      own = await ServerProcess.start(program, (port) => ['--port', `${port}`, ...usual, ...flags])
      client = new Redis(own.port)
    }
    afterEach(async () => {
      client.disconnect()
      await own.stop()
      await rm(dir, { recursive: true })
    })

    it('counts on the new primary after a failover, from the first request', async () => {
      await start()
      using address = await SwitchedAddress.to(own.port)
      const { port } = address
      await add('rate-limiting', { hour: 5, redis: { port } })
      expect(told(await get(0))).deep.equal([200, '4'])
      await client.replicaof('127.0.0.1', server.port)
      address.target = server.port
      expect((await get(0)).status).equal(200)
      // The new primary lacks the first request, so the node restores it.
      expect(await countsIn(redis)).deep.equal(['2'])
    })

    it('restores the counts of an older replica although the previous primary keeps its connections', async () => {
      await start()
      using address = await SwitchedAddress.to(own.port)
      const { port } = address
      await addTo(0, 'rate-limiting', { hour: 5, fault_tolerant: true, redis: { port } })
      await get(0)
      await client.migrate(
        '127.0.0.1',
        server.port,
        '',
        0,
        20_000,
        'COPY',
        'KEYS',
        ...(await client.keys('*')),
      )
      for (let i = 0; i < 4; i++) await get(0)
      await redis.config('SET', 'repl-diskless-sync-delay', '0')
      await client.replicaof('127.0.0.1', server.port)
      await until(async () => (await client.info('replication')).includes('master_link_status:up'))
      address.target = server.port
      clock.advance(1000)
      expect(told(await get(0))).deep.equal([429, '0'])
      expect(await countsIn(redis)).deep.equal(['5'])
    })

    it('preserves a reset although the address has pointed to an empty replica for a while', async () => {
      await start('--replicaof', '127.0.0.1', `${await freePort()}`)
      using address = await SwitchedAddress.to(server.port)
      await addTo(0, 'rate-limiting', { hour: 5, redis: { port: address.port } })
      await get(0)
      await redis.del(await counterKeysIn(redis))
      address.target = own.port
      await redis.call('CLIENT', 'KILL', 'TYPE', 'normal')
      await until(() => clock.hasTimerIn(100))
      expect(told(await get(0))).deep.equal([500, undefined])
      address.target = server.port
      const response = await retryUntil(
        () => {
          clock.advance(1000)
          return get(0)
        },
        ({ status }) => status === 200,
      )
      expect(told(response)).deep.equal([200, '4'])
    })

    it('reads the usage from a server that is out of memory', async () => {
      await start()
      await addTo(0, 'response-ratelimiting', { limits: { video: { hour: 5 } }, redis: { port: own.port } })
      await get(0)
      await client.config('SET', 'maxmemory', '1')
      expect([(await get(0)).status, (await get(0)).status]).deep.equal([200, 200])
    })

    it('does not connect for each request while the address points to a replica', async () => {
      await start('--replicaof', '127.0.0.1', `${server.port}`)
      const connections = async () =>
        Number(/total_connections_received:(\d+)/.exec(await client.info())?.[1])
      await add('rate-limiting', { hour: 5, redis: { port: own.port } })
      expect(told(await get(0))).deep.equal([500, undefined])
      const before = await connections()
      for (let i = 0; i < 5; i++) await get(0)
      expect(await connections()).equal(before)
      expect(describeError(nodes[0]?.gateway.lines[0]?.fields.error)).contain('READONLY')
    })

    it('grants exactly the limits of several periods in cluster mode', async () => {
      await start('--cluster-enabled', 'yes', '--cluster-port', `${await freePort()}`)
      await client.call('CLUSTER', 'ADDSLOTSRANGE', 0, 16_383)
      await until(async () => String(await client.call('CLUSTER', 'INFO')).includes('cluster_state:ok'))
      await add('rate-limiting', { minute: 20, hour: 20, redis: { port: own.port } })
      for (let i = 0; i < 5; i++) await get(0)
      clock.advance(60_000)
      const answers = await Promise.all(Array.from({ length: 60 }, (_, i) => get(i % 2)))
      expect(answers.filter(({ status }) => status === 200)).length(15)
      const counts = await countsIn(client)
      // In the second minute, the minute counter was refunded the requests that the hourly limit rejected.
      expect(counts).members(['5', '15', '20'])
    })
  })

  describe('without Redis', () => {
    for (const [pause, pauseMs] of Object.entries({ short: 1000, long: 120_000 }))
      it(`counts the first request after an outage that ended in a ${pause} pause`, async () => {
        const proxy = await TcpProxy.to('127.0.0.1', server.port)
        proxy.onRequest = (_, connection) => connection.cut()
        await addTo(0, 'rate-limiting', { hour: 5, redis: { port: proxy.port } })
        expect((await get(0)).status).equal(500)
        proxy.onRequest = () => {}
        clock.hold(pauseMs)
        // A connection that is ready starts the timer that closes it. Before that, its login has a shorter
        // one.
        if (pause === 'short') await until(() => clock.hasTimerIn(60_000))
        expect(told(await get(0))).deep.equal([200, '4'])
        await proxy.stop()
      })

    it('counts on each node, or rejects requests without fault_tolerant, until Redis is back', async () => {
      const proxy = await TcpProxy.to('127.0.0.1', server.port)
      const config = { hour: 1000, redis: { port: proxy.port, timeout: 1000 } }
      await addTo(0, 'rate-limiting', { ...config, fault_tolerant: true })
      await addTo(1, 'rate-limiting', config)
      const uncounted = () => nodes[0]?.gateway.pluginCounters.get('uncountedRequests')
      let passed = 0
      const bothCount = async () => {
        clock.advance(1000)
        const before = uncounted()
        expect((await get(0)).status).equal(200)
        passed++
        return uncounted() === before && (await get(1)).status === 200
      }
      await until(bothCount)
      proxy.isolate()
      const timeOut = async (node: number) => {
        const timers = setInterval(() => clock.advance(100), 5)
        return told(await get(node).finally(() => clearInterval(timers)))
      }
      expect(await timeOut(0)).deep.equal([200, `${999 - passed}`])
      expect(await timeOut(1)).deep.equal([500, undefined])
      proxy.reconnect()
      await until(bothCount)
      await proxy.stop()
    })

    it('writes the requests of an outage afterwards, so that no node grants them again', async () => {
      const proxy = await TcpProxy.to('127.0.0.1', server.port)
      await addTo(0, 'rate-limiting', { hour: 20, fault_tolerant: true, redis: { port: proxy.port } })
      await addTo(1, 'rate-limiting', { hour: 20 })
      const passedOf = async (length: number, node: number) =>
        (await Promise.all(Array.from({ length }, () => get(node)))).filter(({ status }) => status === 200)
          .length
      expect(await passedOf(5, 1)).equal(5)
      proxy.onRequest = (_, connection) => connection.cut()
      expect(await passedOf(15, 0)).equal(15)
      proxy.onRequest = () => {}
      await eventually(async () => {
        clock.advance(100)
        expect(await countsIn(redis)).deep.equal(['20'])
      })
      expect([await passedOf(15, 0), await passedOf(15, 1)]).deep.equal([0, 0])
      await proxy.stop()
    })

    for (const [fault_tolerant, status, count] of [
      [true, 200, '2'],
      [false, 500, '1'],
    ] as const)
      it(`corrects the count of a request that got ${status} when Redis replies after the timeout`, async () => {
        await add('rate-limiting', { hour: 20, fault_tolerant, redis: { timeout: 1000 } })
        await get(0)
        const markerNumber = async () => Number(await redis.get(String(await redis.keys('*:troop:node:*'))))
        const before = await markerNumber()
        // The probe for EVALSHA must not be the client that Redis blocks.
        await until(async () => String(await redis.call('CLIENT', 'LIST')).includes('cmd=evalsha'))
        await redis.call('CLIENT', 'PAUSE', 600_000, 'WRITE')
        const response = get(0)
        await until(async () => /blocked_clients:1/.test(await redis.info('clients')))
        clock.advance(1000)
        expect((await response).status).equal(status)
        await redis.call('CLIENT', 'UNPAUSE')
        // The marker follows each batch, and precedes the refund on the new connection.
        await until(async () => (await markerNumber()) === before + (fault_tolerant ? 1 : 3))
        expect(await countsIn(redis)).deep.equal([count])
      })

    it('logs why Redis is unavailable', async () => {
      await add('rate-limiting', { hour: 1, redis: { port: await freePort() } })
      expect(told(await get(0))).deep.equal([500, undefined])
      const [line] = nodes[0]?.gateway.lines ?? []
      expect(line?.sentence).equal('requests could not be counted')
      expect(describeError(line?.fields.error)).contain('ECONNREFUSED')
    })
  })

  it('connects with TLS, by a user with a password from the environment', async () => {
    const dir = await mkdtemp(join(tmpdir(), 'troop-redis-'))
    const [cert, key] = [join(dir, 'certificate.pem'), join(dir, 'key.pem')]
    await writeFile(cert, certificate)
    await writeFile(key, certificateKey)
    const safe = await ServerProcess.start(program, (port) => [
      '--port',
      '0',
      '--tls-port',
      `${port}`,
      '--save',
      '',
      '--bind',
      '127.0.0.1',
      '--tls-cert-file',
      cert,
      '--tls-key-file',
      key,
      '--tls-auth-clients',
      'no',
      '--user',
      'troop',
      'on',
      '>secret',
      '~*',
      '+@all',
      '--user',
      'default',
      'off',
    ])
    process.env.TEST_REDIS_PASSWORD = 'secret'
    try {
      const login = { username: 'troop', password: '{vault://env/test-redis-password}' }
      const config = { port: safe.port, ssl: true, database: 3, ...login }
      await addTo(0, 'rate-limiting', { hour: 5, redis: { ...config, ssl_verify: false } })
      expect(told(await get(0))).deep.equal([200, '4'])
      await addTo(1, 'rate-limiting', { hour: 5, redis: config })
      expect(told(await get(1))).deep.equal([500, undefined])
      const gateway = await new TestGateway({
        pluginClock: clock,
        trust: { authorities: certificate },
      }).start()
      nodes.push({ gateway, setup: new ModelSetup(route, gateway, upstream) })
      await addTo(2, 'rate-limiting', {
        day: 5,
        redis: { ...config, ssl_verify: true, server_name: 'localhost' },
      })
      expect((await get(2)).headers['x-ratelimit-remaining-day']).equal('4')
    } finally {
      delete process.env.TEST_REDIS_PASSWORD
      await safe.stop()
      await rm(dir, { recursive: true })
    }
  })
})
