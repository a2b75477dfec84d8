// rate-limiting-advanced on real sockets, with a clock that the tests move. test/system has the shared
// stores.
import { expect } from 'chai'
import type { JsonObject, Row } from '../../../../src/base/json.ts'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { lookUpAnyRow } from '../../../support/plugins/late-lookup.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { ModelSetup, route } from '../../../support/proxy/models.ts'
import { ask } from '../../../support/proxy/raw-http.ts'
import { until } from '../../../support/wait.ts'

describe('rate-limiting-advanced', () => {
  let upstream: Upstream
  let gateway: TestGateway
  let setup: ModelSetup
  let clock: ManualClock
  let onPause: () => void
  const pause = definePlugin({
    name: 'pause',
    priority: 850,
    phases: {
      access: (_request, _config, tools) =>
        Promise.resolve()
          .then(onPause)
          .then(() => lookUpAnyRow(tools)),
    },
  })

  before(async () => {
    upstream = await new Upstream().start()
  })
  after(() => upstream.stop())
  beforeEach(async () => {
    clock = new ManualClock()
    clock.advance(Date.parse('2024-01-15T12:00:29Z'))
    gateway = await new TestGateway({ pluginClock: clock, plugins: [pause] }).start()
    setup = new ModelSetup(route, gateway, upstream)
  })
  afterEach(() => gateway.stop())

  const limit = (config: JsonObject) =>
    setup.add('rate-limiting-advanced', { limit: [4], window_size: [30], ...config })
  const get = (path = '/', ...headers: string[]) =>
    ask(gateway.port, path, { headers: ['Host', 'test', ...headers] })
  const change = (row: Row, config: JsonObject) =>
    setup.put('plugins', { ...row, config: { ...(row.config as JsonObject), ...config } })

  async function passedOf(requests: number, ...request: Parameters<typeof get>): Promise<number> {
    let passed = 0
    for (let i = 0; i < requests; i++) if ((await get(...request)).status === 200) passed++
    return passed
  }

  it('gives a burst across a window boundary no second allowance, and discounts the previous window gradually', async () => {
    await limit({ disable_penalty: true })
    for (const [stepMs, passed] of [
      [0, 4],
      [2000, 1],
      [14_000, 2],
      [45_000, 4],
    ] as const) {
      clock.advance(stepMs)
      expect(await passedOf(5)).equal(passed)
    }
  })

  it('admits a client that sends evenly at its limit', async () => {
    await limit({ limit: [2], window_size: [1] })
    for (let i = 0; i < 8; i++) {
      expect((await get()).status).equal(200)
      clock.advance(500)
    }
  })

  for (const seconds of [60, 61])
    it(`admits a client that sends its limit for a minute at once, every ${seconds} s @slow`, async () => {
      await limit({ limit: [10], window_size: [60] })
      for (let i = 0; i < 3; i++) {
        expect(await passedOf(10)).equal(10)
        clock.advance(seconds * 1000)
      }
    })

  it('counts a rejected request only in the sliding windows that have rejected it', async () => {
    await limit({ limit: [2, 5], window_size: [1, 86_400] })
    clock.advance(900)
    expect(await passedOf(8)).equal(2)
    clock.advance(600)
    expect(await passedOf(1)).equal(0)
    clock.advance(2000)
    expect((await get()).headers)
      .include({ 'x-ratelimit-remaining-day': '2' })
      .not.have.property('retry-after')
  })

  it('reports all windows, and counts a rejected request in none of the fixed ones', async () => {
    await limit({ limit: [9, 2, 3], window_size: [60, 30, 30], window_type: 'fixed' })
    expect(await passedOf(3)).equal(2)
    expect((await get()).headers).include({
      'x-ratelimit-remaining-minute': '7',
      'x-ratelimit-limit-30': '2',
      'ratelimit-limit': '2',
      'ratelimit-remaining': '0',
      'retry-after': '1',
    })
  })

  for (const config of [{}, { disable_penalty: true }, { window_type: 'fixed' }] as JsonObject[])
    it(`lets a client pass after Retry-After, with ${JSON.stringify(config)} @slow`, async () => {
      await limit({ limit: [3, 5], window_size: [30, 100], ...config })
      for (let round = 0; round < 6; round++) {
        await passedOf(3)
        clock.advance((Number((await get()).headers['retry-after']) - 1) * 1000)
        // With the penalty, an early attempt would extend the wait.
        if (Object.keys(config).length > 0) expect((await get()).status).equal(429)
        clock.advance(1000)
        expect((await get()).status).equal(200)
      }
    })

  it('adds jitter to Retry-After, and changes the rejection as configured', async () => {
    const row = await limit({ retry_after_jitter_max: 1, window_type: 'fixed' })
    await passedOf(4)
    const waits = new Set()
    await until(async () => waits.add((await get()).headers['retry-after']).size === 2)
    expect([...waits]).members(['1', '2'])
    change(row, { hide_client_headers: true, error_code: 503, error_message: 'later' })
    const { status, body, rawHeaders } = await get()
    expect([status, JSON.parse(body).message]).deep.equal([503, 'later'])
    expect(rawHeaders.join()).not.match(/ratelimit/i)
  })

  it('counts each combination of a compound identifier separately', async () => {
    await limit({
      limit: [1],
      compound_identifier: ['route', 'header', 'path'],
      header_name: 'team',
      path: '/a',
    })
    for (const path of ['/a', '/b'])
      for (const headers of [[], ['team', 'red'], ['team', '127.0.0.1']])
        expect(await passedOf(2, path, ...headers)).equal(1)
    expect(await passedOf(1, '/c')).equal(0)
  })

  for (const identifier of ['service', 'route', 'ip', 'path', 'header'])
    it(`keeps the counts of two groups apart with the identifier ${identifier}`, async () => {
      await setup.add('key-auth')
      for (const [name, most] of Object.entries({ free: 1, gold: 3 })) {
        const consumer = setup.addConsumer(name)
        setup.addKey(consumer, name)
        const consumer_group = gateway.add('consumer_groups', { name }).id as string
        gateway.add('consumer_group_consumers', { consumer_group, consumer: consumer.id as string })
        const row = await limit({ limit: [most], identifier, path: '/', header_name: 'host' })
        setup.put('plugins', { ...row, consumer_group })
      }
      expect(await passedOf(4, '/', 'apikey', 'free')).equal(1)
      expect(await passedOf(4, '/', 'apikey', 'gold')).equal(3)
    })

  it('counts a request once if the limits change while it waits', async () => {
    const row = await limit({})
    setup.configure('pause', {})
    const changes = [{ limit: [9, 7], window_size: [60, 30] }]
    onPause = () => {
      for (const config of changes.splice(0)) change(row, config)
    }
    expect((await get()).headers).include({
      'x-ratelimit-remaining-30': '6',
      'x-ratelimit-remaining-minute': '8',
    })
  })
})
