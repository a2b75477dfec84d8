// Each limiting plugin follows resets and empty restarts of its store, on a node and on a data plane.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { expect } from 'chai'
import { Redis } from 'ioredis'
import type { JsonObject } from '../../src/base/json.ts'
import { type TestServer, testServer } from '../support/datastore/postgres.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { Planes } from '../support/node/planes.ts'
import { chat } from '../support/plugins/scripted-model.ts'
import { requireProgram } from '../support/programs/program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'
import { eventually, until } from '../support/wait.ts'

/** Each configuration allows six requests. */
const plugins: Readonly<Record<string, (policy: string) => JsonObject>> = {
  'rate-limiting': (policy) => ({ policy, year: 6 }),
  'rate-limiting-advanced': (strategy) => ({
    strategy,
    limit: [6],
    window_size: [315_360_000],
    disable_penalty: true,
  }),
  'response-ratelimiting': (policy) => ({
    policy,
    limits: { video: { year: 6 } },
    block_on_first_violation: true,
  }),
  // The last request must fit beside the reservation of the one before, which ends after its charge.
  'ai-budget': (policy) => ({ policy, year: 650, max_tokens: 40 }),
}
const names = Object.keys(plugins)

describe('quotas on real nodes', () => {
  const resources = new AsyncDisposableStack()
  let postgres: TestServer
  let planes: Planes
  let controlPlane: NodeProcess
  let node: NodeProcess
  let dataPlane: NodeProcess
  let startRedis: (port?: number, address?: string) => Promise<ServerProcess>
  let redis: ServerProcess

  before(async function () {
    const program = requireProgram(this, 'redis-server')
    startRedis = (port, address = '127.0.0.1') =>
      ServerProcess.start(program, (free) => ['--port', `${free}`, '--save', '', '--bind', address], port)
    redis = await startRedis()
    resources.defer(() => redis.stop())
    postgres = resources.adopt(await testServer(), (made) => made.remove())
    planes = resources.adopt(await Planes.make(await postgres.database()), (made) => made.remove())
    controlPlane = await planes.startControlPlane()
    const resolving = async (address: string) => {
      const hosts_file = join(planes.dir, `hosts-${address}`)
      await writeFile(hosts_file, `${address} redis.test\n`)
      return { dns: { hosts_file } }
    }
    node = await planes.group.start({ workers: 2, ...(await resolving('127.0.0.1')) })
    dataPlane = await planes.startDataPlane([controlPlane], { workers: 1, ...(await resolving('127.0.0.2')) })
    const usage = { prompt_tokens: 20, completion_tokens: 80, total_tokens: 100 }
    planes.group.upstream.answer = (_, response) =>
      response
        .writeHead(200, { 'Content-Type': 'application/json', 'X-Kong-Limit': 'video=1' })
        .end(JSON.stringify({ choices: [], usage }))
    await node.askGateway('POST', '/services', { name: 'shop', url: planes.group.upstream.url })
  })
  after(() => resources.disposeAsync())

  async function inRedis<T>(work: (client: Redis) => Promise<T>): Promise<T> {
    const client = new Redis(redis.port)
    return work(client).finally(() => client.disconnect())
  }
  const query = (text: string) => planes.group.database.query(text)
  const truncate = (more = '') => query(`truncate ratelimiting_metrics, response_ratelimiting_metrics${more}`)

  const stores = {
    cluster: {
      reset: truncate,
      async restartEmpty() {
        await postgres.stop()
        await postgres.start()
        await until(() => truncate(', counter_markers').then(Boolean, () => false))
      },
      async counts() {
        const rows = await query(`select used[case cardinality(windows) when 0 then 2 else 6 end]::int as used
          from (table ratelimiting_metrics union all table response_ratelimiting_metrics) as counters
          where identifier <> '/probe/' and identifier not like '%:30'`)
        return rows.map(({ used }) => Number(used))
      },
    },
    redis: {
      reset: () => inRedis((client) => client.flushall()),
      async restartEmpty() {
        await redis.stop()
        redis = await startRedis(redis.port)
      },
      counts: () =>
        inRedis(async (client) => {
          const read = (key: string) => (key.includes('{') ? client.hget(key, 'current') : client.get(key))
          // The windows of 30 seconds have the reservations of ai-budget.
          const keys = (await client.keys('*')).filter((key) => !/:30$|:troop:/.test(key))
          return (await Promise.all(keys.map(read))).map(Number)
        }),
    },
  }

  for (const [policy, store] of Object.entries(stores))
    it(`apply a reset of the counters, and restore a store that restarts empty, with ${policy}`, async () => {
      const addRoute = async (route: string, name: string, config: JsonObject) => {
        await node.askGateway('POST', '/services/shop/routes', { name: route, paths: [`/${route}/`] })
        const { status, text } = await node.askGateway('POST', `/routes/${route}/plugins`, { name, config })
        expect(status, text).equal(201)
      }
      const settings = { redis: { host: '127.0.0.1', port: redis.port, timeout: 20_000 } }
      for (const [name, configOf] of Object.entries(plugins))
        await addRoute(`${policy}-${name}`, name, { ...configOf(policy), ...settings })
      if (policy === 'cluster')
        await addRoute('probe', 'rate-limiting', {
          policy,
          year: 1e6,
          fault_tolerant: false,
          limit_by: 'path',
          path: '/probe/',
        })
      const statusesAt = (at: NodeProcess) =>
        Promise.all(
          names.map(async (name) => {
            const init = { method: 'POST', body: JSON.stringify(chat) }
            return (await at.call(`/${policy}-${name}/v1/completions`, init)).status
          }),
        )
      const expectStored = (used: number) =>
        eventually(async () => expect(await store.counts()).members([used, used, used, 100 * used]))
      const use = async (at: NodeProcess, from: number, to: number) => {
        for (let used = from + 1; used <= to; used++) {
          expect(await statusesAt(at)).deep.equal([200, 200, 200, 200])
          await expectStored(used)
        }
      }

      const expectRefused = async (at: NodeProcess) =>
        expect(await statusesAt(at)).deep.equal([429, 429, 429, 429])
      const reset = async () => {
        await store.reset()
        // A worker keeps a result for a second.
        await setTimeout(1000)
      }

      await use(node, 0, 6)
      await expectRefused(node)
      await reset()
      await use(node, 0, 1)
      await use(dataPlane, 1, 6)
      await expectRefused(dataPlane)
      await reset()
      await use(node, 0, 1)
      await use(dataPlane, 1, 4)

      await store.restartEmpty()
      // A node notices a restart of Redis without a request. For Postgres, that of any caller is enough.
      if (policy === 'cluster') {
        await until(async () => (await dataPlane.call('/probe/')).status === 200)
      }
      await expectStored(4)
      await use(dataPlane, 4, 6)
      await expectRefused(dataPlane)
    })

  for (const policy of Object.keys(stores))
    for (const [name, configOf] of Object.entries(plugins))
      it(`are reset at once through a control plane, for ${name} with ${policy}`, async () => {
        const route = `api-${policy}-${name}`
        const config = {
          ...configOf(policy),
          ...(name !== 'response-ratelimiting' && { sync_rate: 60 }),
          redis: { host: '127.0.0.1', port: redis.port, timeout: 20_000 },
        }
        await node.askGateway('POST', '/services/shop/routes', { name: route, paths: [`/${route}/`] })
        await node.askGateway('POST', `/routes/${route}/plugins`, { name, instance_name: route, config })
        const path = `/plugins/${route}/usage/127.0.0.1`
        // New connections spread the requests over the workers, so that each has cached and unsent counts.
        const init = { method: 'POST', body: JSON.stringify(chat), headers: { connection: 'close' } }
        const statusAt = async (at: NodeProcess) => (await at.call(`/${route}/v1/completions`, init)).status
        const statusesAt = (...nodes: NodeProcess[]) => Promise.all(nodes.map(statusAt))
        const correct = async (spent: number) => {
          const { headers, text } = await controlPlane.askGateway('PATCH', path, { spent })
          expect(headers.get('x-troop-applied'), text).equal('3/3')
          return (await controlPlane.askGateway('GET', path)).text
        }

        await statusesAt(node, node, node, node, dataPlane)
        const raised = await correct(9000)
        // ai-budget may charge a request after the correction, since it does so after the response.
        if (name !== 'ai-budget') expect(raised).include('"spent":9000,')
        expect(await statusesAt(...Array(8).fill(node), dataPlane)).not.include(200)
        expect(await correct(0)).include('"spent":0,')
        for (const at of [node, node, node, dataPlane]) expect(await statusAt(at)).equal(200)
      })

  it('are reset in the Redis of each datacenter, and a node that cannot reach its own is named', async () => {
    const remote = await startRedis(redis.port, '127.0.0.2')
    resources.defer(() => remote.stop())
    await until(() => remote.output.includes('Ready to accept'))
    const correct = async (name: string, through: NodeProcess, spent: number) => {
      const { headers } = await through.askGateway('PATCH', `/plugins/both-${name}/usage/127.0.0.1`, {
        spent,
      })
      return [headers.get('x-troop-applied'), headers.get('x-troop-lagging')]
    }
    for (const [name, configOf] of Object.entries(plugins)) {
      const route = `both-${name}`
      const config = {
        ...configOf('redis'),
        redis: { host: 'redis.test', port: redis.port, timeout: 20_000 },
      }
      await node.askGateway('POST', '/services/shop/routes', { name: route, paths: [`/${route}/`] })
      await node.askGateway('POST', `/routes/${route}/plugins`, { name, instance_name: route, config })
      const init = { method: 'POST', body: JSON.stringify(chat) }
      const statuses = () =>
        Promise.all(
          [node, dataPlane].map(async (at) => (await at.call(`/${route}/v1/completions`, init)).status),
        )
      expect(await correct(name, node, 9000)).deep.equal(['3/3', null])
      expect(await statuses(), name).deep.equal([429, 429])
      expect(await correct(name, controlPlane, 0)).deep.equal(['3/3', null])
      expect(await statuses(), name).deep.equal([200, 200])
    }

    const path = '/plugins/both-rate-limiting/usage/127.0.0.1'
    await node.askGateway('PATCH', '/plugins/both-rate-limiting', { config: { month: 6 } })
    for (let round = 1; round <= 5; round++) {
      const set = (through: NodeProcess, period: string) =>
        through.askGateway('PATCH', path, { periods: { [period]: { spent: round } } })
      const responses = await Promise.all([set(node, 'month'), set(controlPlane, 'year'), set(node, 'year')])
      expect(responses.map(({ headers }) => headers.get('x-troop-applied'))).deep.equal(['3/3', '3/3', '3/3'])
      for (const at of [node, dataPlane]) {
        const { headers } = await at.call('/both-rate-limiting/')
        const remaining = ['month', 'year'].map((period) => headers.get(`x-ratelimit-remaining-${period}`))
        expect(remaining, 'after concurrent adjustments').deep.equal([`${5 - round}`, `${5 - round}`])
      }
    }

    await remote.stop()
    const [applied, lagging] = await correct('rate-limiting', node, 0)
    expect([applied, lagging?.split(',').length]).deep.equal(['2/3', 1])
  })

  it('are confirmed under traffic by all nodes that share a Redis without markers', async () => {
    await inRedis((client) =>
      client.call('ACL', 'SETUSER', 'narrow', 'on', '>s', '~ratelimit:*:year', '+@all'),
    )
    const login = { host: '127.0.0.1', port: redis.port, timeout: 20_000, username: 'narrow', password: 's' }
    const config = { policy: 'redis', year: 1e6, redis: login }
    await node.askGateway('POST', '/services/shop/routes', { name: 'narrow', paths: ['/narrow/'] })
    await node.askGateway('POST', '/routes/narrow/plugins', {
      name: 'rate-limiting',
      instance_name: 'narrow',
      config,
    })
    let isSending = true
    const traffic = [node, dataPlane].map(async (at) => {
      while (isSending) await at.call('/narrow/')
    })
    const applied: unknown[] = []
    for (let i = 0; i < 5; i++) {
      const { headers } = await controlPlane.askGateway('PATCH', '/plugins/narrow/usage/127.0.0.1', {
        spent: 0,
      })
      applied.push(headers.get('x-troop-applied'))
    }
    isSending = false
    await Promise.all(traffic)
    expect(applied).deep.equal(Array(5).fill('3/3'))
  })

  it('are reset for another configuration that shares the counter and has its own sync_rate', async () => {
    const settings = { policy: 'redis', redis: { host: '127.0.0.1', port: redis.port, timeout: 20_000 } }
    const add = (plugin: JsonObject) =>
      node.askGateway('POST', '/routes/shared/plugins', { name: 'rate-limiting', ...plugin })
    await node.askGateway('POST', '/services/shop/routes', { name: 'shared', paths: ['/shared/'] })
    await node.askGateway('POST', '/routes/shared/plugins', { name: 'key-auth' })
    await node.askGateway('POST', '/consumers', { username: 'bob' })
    await node.askGateway('POST', '/consumers/bob/key-auth', { key: 'bobs-key' })
    await add({ instance_name: 'everyone', config: { ...settings, year: 100 } })
    await add({ consumer: { username: 'bob' }, config: { ...settings, year: 2, sync_rate: 60 } })
    const call = async () => (await dataPlane.call('/shared/', { headers: { apikey: 'bobs-key' } })).status
    expect([await call(), await call(), await call()]).deep.equal([200, 200, 429])
    await node.askGateway('PATCH', '/plugins/everyone/usage/bob', { spent: 0 })
    expect([await call(), await call(), await call()]).deep.equal([200, 200, 429])
  })

  it('are not estimated for the Admin API while the store is unreachable', async () => {
    for (const [name, configOf] of Object.entries(plugins)) {
      const config = { ...configOf('redis'), redis: { host: '127.0.0.1', port: redis.port } }
      await node.askGateway('POST', '/services/shop/plugins', { name, instance_name: name, config })
    }
    await redis.stop()
    try {
      for (const path of names.map((name) => `/plugins/${name}/usage/127.0.0.1`)) {
        expect((await node.askGateway('GET', path)).status, path).equal(503)
        expect((await controlPlane.askGateway('PATCH', path, { spent: 0 })).status, path).equal(503)
      }
    } finally {
      redis = await startRedis(redis.port)
    }
  })
})
