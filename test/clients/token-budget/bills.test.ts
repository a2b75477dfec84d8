// Seeded teams use up their budgets on a node with two workers and on a data plane, with a provider that
// keeps its own bill. TEST_SEEDS and TEST_SEED choose the runs, and TEST_RELEASE another commit.
import { randomUUID } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { expect } from 'chai'
import { Redis } from 'ioredis'
import type { JsonObject } from '../../../src/base/json.ts'
import { seededRandom } from '../../simulation/chance.ts'
import { type TestServer, testServer } from '../../support/datastore/postgres.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { Planes } from '../../support/node/planes.ts'
import { checkOutRelease } from '../../support/node/released-checkout.ts'
import { chat } from '../../support/plugins/scripted-model.ts'
import { requireProgram } from '../../support/programs/program.ts'
import { ServerProcess } from '../../support/programs/server-process.ts'
import { eventually, until } from '../../support/wait.ts'
import { BillingProvider } from './billing-provider.ts'
import { drawSerialCalls, makeSerialCalls } from './serial-client.ts'
import { drawCall, makeCall, readTimeoutMs, teams } from './team-client.ts'

const budget = 6000
const budgetId = randomUUID()
const clientsPerTeam = 6
const callsPerClient = 6

/** The seeds cycle through these. */
const setups = [
  ['cluster', 'none'],
  ['redis', 'none'],
  ['local', 'none'],
  ['redis', 'outage'],
  ['cluster', 'kill'],
  ['redis', 'kill'],
  ['cluster', 'outage'],
] as const

const first = Number(process.env.TEST_SEED ?? 0)
const count = Number(process.env.TEST_SEEDS ?? (process.env.TEST_SEED ? 1 : setups.length))

describe("token budgets compared with the provider's bill", () => {
  const resources = new AsyncDisposableStack()
  let postgres: TestServer
  let planes: Planes
  let controlPlane: NodeProcess
  let nodes: NodeProcess[]
  let redis: Redis
  let redisLink: TcpProxy

  before(async function () {
    const program = requireProgram(this, 'redis-server')
    const server = await ServerProcess.start(program, (port) => [
      '--port',
      `${port}`,
      '--save',
      '',
      '--bind',
      '127.0.0.1',
    ])
    resources.defer(() => server.stop())
    redis = resources.adopt(new Redis(server.port), (made) => made.disconnect())
    redisLink = resources.adopt(await TcpProxy.to('127.0.0.1', server.port), (made) => made.stop())
    postgres = resources.adopt(await testServer(), (made) => made.remove())
    planes = resources.adopt(await Planes.make(await postgres.database()), (made) => made.remove())
    const commit = process.env.TEST_RELEASE
    const how = commit
      ? { checkout: resources.adopt(await checkOutRelease(this, commit), (one) => one.remove()).dir }
      : {}
    if (commit) await planes.group.database.query('drop schema public cascade; create schema public')
    controlPlane = await planes.startControlPlane({}, how)
    nodes = [
      await planes.group.start({ workers: 2 }, how),
      await planes.startDataPlane([controlPlane], { workers: 1 }, how),
    ]
    const service = { url: planes.group.upstream.url, retries: 0 }
    await put('/services/hasty', { ...service, read_timeout: readTimeoutMs })
    await put('/services/patient', service)
    await put('/services/fallback', { ...service, read_timeout: readTimeoutMs })
    const options = { upstream_url: `${service.url}/v1/chat/completions` }
    const provider = {
      auth: { header_name: 'Authorization', header_value: 'Bearer key' },
      model: { provider: 'openai', name: 'small', options },
    }
    await put(`/services/fallback/plugins/${randomUUID()}`, {
      name: 'ai-proxy',
      config: { route_type: 'llm/v1/chat', ...provider, fallbacks: [provider] },
    })
  })
  after(() => resources.disposeAsync())

  /** Waits for the control plane, which can still be recovering from the last seed's outage. */
  const put = (path: string, body: JsonObject) =>
    eventually(async () => expect(await controlPlane.askGateway('PUT', path, body)).include({ status: 200 }))

  const usageOf = (name: string, team: string) => `/plugins/budget/usage/${name} ${team}`

  /**
   * Sets the global budget, and adds a route to each service. Only slow calls use the route with the short
   * timeout, since a stream that timed out on a slow machine would be estimated.
   */
  async function addBudget(name: string, policy: string): Promise<void> {
    const config = {
      year: budget,
      policy,
      limit_by: 'header',
      header_name: 'Team',
      redis: { host: '127.0.0.1', port: redisLink.port, timeout: 2000 },
    }
    await put(`/plugins/${budgetId}`, { name: 'ai-budget', instance_name: 'budget', config })
    for (const service of ['hasty', 'fallback', 'patient'])
      await put(`/services/${service}/routes/${name}-${service}`, { paths: [`/${name}/${service}/`] })
    for (const node of nodes)
      await eventually(async () => expect(await chargeOf(node, name, 'nobody')).equal(0))
  }

  /** A request that can never fit the budget reveals the current count, up to the budget. */
  async function chargeOf(node: NodeProcess, name: string, team: string): Promise<number> {
    const body = JSON.stringify({ ...chat, max_tokens: 10 * budget })
    const { headers } = await node.call(`/${name}/patient/v1/chat/completions`, {
      method: 'POST',
      headers: { team: `${name} ${team}` },
      body,
    })
    return budget - Number(headers.get('x-ai-budget-remaining-year') ?? Number.NaN)
  }

  async function storedCounts(): Promise<[key: string, count: number][]> {
    const query = `select api_id || identifier as key, used[6] from ratelimiting_metrics where identifier like 'tokens:%'`
    const rows = await planes.group.database.query(query).catch(() => [])
    const keys = await redis.keys('ai-budget:*:year')
    const inRedis = await Promise.all(keys.map(async (key) => ({ key, used: await redis.get(key) })))
    return [...rows, ...inRedis].map(({ key, used }) => [String(key), Number(used)])
  }

  /** Returns the counts that have decreased before `work` ended. */
  async function fallsDuring(work: Promise<unknown>): Promise<string[]> {
    const highest = new Map<string, number>()
    const falls: string[] = []
    const ended = work.then(() => true)
    do
      for (const [key, count] of await storedCounts()) {
        if (count < (highest.get(key) ?? 0)) falls.push(`${key} fell from ${highest.get(key)} to ${count}`)
        highest.set(key, count)
      }
    while (!(await Promise.race([ended, setTimeout(25)])))
    return falls
  }

  const faults = {
    async none() {},
    async kill(_policy: string, victim: NodeProcess) {
      victim.signal('SIGKILL')
      await victim.ended()
      await victim.launch()
    },
    async outage(policy: string) {
      await (policy === 'redis' ? redisLink.isolate() : postgres.stop())
      await setTimeout(2500)
      await (policy === 'redis' ? redisLink.reconnect() : postgres.start())
    },
  }

  it('keeps a correction of the usage through the Admin API that follows a restart of Postgres', async () => {
    await addBudget('corrected', 'cluster')
    const usage = (method: string, body?: JsonObject) =>
      controlPlane.askGateway(method, usageOf('corrected', 'team'), body)
    await usage('PATCH', { spent: 5000 })
    await postgres.stop()
    await postgres.start()
    await until(async () => {
      const { status, headers } = await usage('PATCH', { spent: 10 })
      return status === 200 && !headers.has('x-troop-lagging')
    })
    for (const node of nodes) expect(await chargeOf(node, 'corrected', 'team')).equal(10)
  })

  for (let seed = first; seed < first + count; seed++) {
    const [policy, fault] = setups[seed % setups.length] as (typeof setups)[number]

    it(`agree in a random run with seed ${seed}, policy ${policy} and fault ${fault}`, async () => {
      const random = seededRandom(seed + 1)
      const provider = new BillingProvider()
      planes.group.upstream.answer = provider.answer
      const name = `seed-${seed}`
      await addBudget(name, policy)
      const used = policy === 'local' ? nodes.slice(0, 1) : nodes
      const anyNode = () => used[Math.floor(random.fraction() * used.length)] as NodeProcess
      const plans = teams.flatMap((team) =>
        Array.from({ length: clientsPerTeam }, () =>
          Array.from({ length: callsPerClient }, () => drawCall(random, team)),
        ),
      )
      const [victim, faultAtMs] = [anyNode(), random.fraction() * 400]
      const serialCalls = drawSerialCalls(random, budget)
      const urls = new Map(used.map((node) => [node, `${node.proxy}/${name}`]))

      const wronglyRefused: string[] = []
      const clients = plans.map(async (calls) => {
        for (const call of calls) {
          const outcome = await makeCall(call, name, () => urls.get(anyNode()) as string)
          const bill = provider.billOf(call.team)
          if (outcome === 'final refusal' && bill + call.needs <= budget)
            wronglyRefused.push(`${call.team} needed ${call.needs} tokens at a bill of ${bill}`)
        }
      })
      const serial = makeSerialCalls(serialCalls, name, () => urls.get(anyNode()) as string)
        // A dead node's reservations, or those in a store that is unreachable, may cause a 429 that SDKs
        // retry.
        .then(
          (refusal) => refusal && (fault === 'none' || refusal.isFinal) && wronglyRefused.push(refusal.text),
        )
        .finally(() => provider.recover())
      const disturbed = until(() => teams.every((team) => provider.billOf(team) > 0))
        .then(() => setTimeout(faultAtMs))
        .then(() => faults[fault](policy, victim))
      const done = Promise.all([...clients, serial, disturbed]).then(() => until(() => provider.open === 0))

      expect({ falls: await fallsDuring(done), wronglyRefused }).deep.equal({ falls: [], wronglyRefused: [] })
      for (const team of [...teams, 'serial']) {
        const bill = provider.billOf(team)
        expect(await chargeOf(anyNode(), name, team), `the charge of ${team}`).at.most(bill)
      }
      if (fault !== 'none') return
      // A response that arrives after its timeout has no reservation.
      const excess = provider.billOf('bounded', (call) =>
        call.delayMs > readTimeoutMs ? call.tokens : call.error,
      )
      expect(provider.billOf('bounded')).at.most(budget + excess)
      for (const team of ['bounded', 'open', 'serial'])
        await eventually(async () => {
          const { body } = await controlPlane.askGateway('GET', usageOf(name, team))
          const counts = Object.values<typeof body>(body.nodes ?? { all: body.periods }).map(
            ({ year }) => year,
          )
          const sumOf = (item: string) => counts.reduce((sum, count) => sum + count[item], 0)
          expect([sumOf('spent'), sumOf('reserved')], team).deep.equal([provider.billOf(team), 0])
        })
    })
  }
})
