// The Admin API reads and corrects the usage that limits have counted.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import type { PeriodUsages } from '../../../src/model/limit-usage.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import type { NodeProcess, TestResponse } from '../../support/node/node-process.ts'
import { asReader, asWriter, type SharedCluster, sharedCluster } from '../../support/node/shared-cluster.ts'
import { chat, ScriptedModel } from '../../support/plugins/scripted-model.ts'
import { eventually, until } from '../../support/wait.ts'

describe("a caller's token usage", () => {
  let cluster: SharedCluster
  let upstream: Upstream
  let model: ScriptedModel

  before(async () => {
    cluster = await sharedCluster()
    upstream = await new Upstream().start()
    model = new ScriptedModel(upstream)
    await cluster.write('POST', '/consumers', { username: 'budgeted team' })
    await cluster.write('POST', '/consumers/budgeted team/key-auth', { key: 'budgeted' })
  })
  after(() => upstream.stop())

  /** Returns a function that reserves 100 tokens at the first node, and uses 15. */
  async function addBudget(name: string, config: JsonObject) {
    await cluster.addRoute(name, upstream.url)
    await cluster.write('POST', `/routes/${name}/plugins`, { name: 'key-auth' })
    await cluster.write('POST', `/routes/${name}/plugins`, { name: 'ai-budget', instance_name: name, config })
    const init = {
      method: 'POST',
      headers: { apikey: 'budgeted' },
      body: JSON.stringify({ ...chat, max_tokens: 78 }),
    }
    return async () => (await cluster.one.call(`/${name}/v1/chat/completions`, init)).status
  }

  const pathOf = (plugin: string, caller = 'budgeted team') => `/plugins/${plugin}/usage/${caller}`
  const read = (path: string, as = asReader) => cluster.two.askGateway('GET', path, undefined, as)
  const correct = (path: string, body: JsonObject, as = asWriter) =>
    cluster.two.askGateway('PATCH', path, body, as)

  it('has the spent, reserved and remaining tokens, and can be corrected', async () => {
    const post = await addBudget('usage-shared', { month: 1000, year: 5000 })
    const path = pathOf('usage-shared')
    const expectMonth = (counts: JsonObject) =>
      eventually(async () => expect((await read(path)).body.periods.month).include(counts))
    await post()
    const { promise, resolve } = Promise.withResolvers<void>()
    model.pause = promise
    const open = post()
    await expectMonth({ limit: 1000, spent: 15, reserved: 100, remaining: 885 })
    resolve()
    await open
    await expectMonth({ spent: 30, reserved: 0, remaining: 970 })

    const raised = await correct(path, { period: 'month', spent: 950 })
    expect([raised.headers.get('x-troop-applied'), raised.body.periods.year.spent]).deep.equal(['2/2', 950])
    expect(await post()).equal(429)
    expect((await correct(path, { spent: 0 })).body.periods.month).include({ spent: 0, remaining: 1000 })
    expect(await post()).equal(200)
    await expectMonth({ spent: 15 })
    await cluster.two.logged(/deploy.*token usage corrected/)
  })

  it('is kept separately for each node with policy local', async () => {
    const post = await addBudget('usage-local', { year: 110, policy: 'local' })
    const spentOf = ({ body }: { body: JsonObject }) =>
      Object.values<{ year: { spent: number } }>(body.nodes as never)
        .map(({ year }) => year.spent)
        .sort()
    await post()
    await until(async () => spentOf(await read(pathOf('usage-local'))).join() === '0,15')
    expect(await post()).equal(429)
    expect(spentOf(await correct(pathOf('usage-local'), { spent: 5 }))).deep.equal([5, 5])
    expect(await post()).equal(200)
  })

  it('rejects invalid input, and does not let read-only tokens correct it or guess a header value', async () => {
    await addBudget('usage-wrong', { year: 1000 })
    await addBudget('usage-header', { year: 1000, limit_by: 'header', header_name: 'apikey' })
    const path = pathOf('usage-wrong')
    const { body: other } = await read('/routes/usage-wrong/plugins?name=key-auth')
    for (const body of [
      {},
      { spent: -1 },
      { spent: 1.5 },
      { spent: '' },
      { spent: null },
      { spent: 0, period: 'day' },
    ])
      expect((await correct(path, body as JsonObject)).status, JSON.stringify(body)).equal(400)
    const keyAuth = other.data.find(({ name }: JsonObject) => name === 'key-auth')
    for (const unknown of [pathOf('none'), pathOf(keyAuth.id), pathOf('usage-wrong', 'typo')])
      expect((await read(unknown)).status, unknown).equal(404)
    expect((await correct(path, { spent: 0 }, asReader)).status).equal(403)
    expect((await read(pathOf('usage-header', 'budgeted'))).status).equal(403)
    expect((await read(pathOf('usage-header', 'budgeted'), asWriter)).status).equal(200)
  })
})

describe("a caller's usage of a rate limit", () => {
  const decade = 315_360_000
  let cluster: SharedCluster
  let upstream: Upstream

  before(async () => {
    cluster = await sharedCluster()
    upstream = await new Upstream().start()
    upstream.answer = (_, response) => response.writeHead(200, { 'X-Kong-Limit': 'video=1, image=1' }).end()
    await cluster.write('POST', '/consumers', { username: 'metered' })
    await cluster.write('POST', '/consumers/metered/key-auth', { key: 'metered' })
    await cluster.write('POST', '/consumer_groups', { name: 'metered' })
    await cluster.write('POST', '/consumers/metered/consumer_groups', { group: 'metered' })
  })
  after(() => upstream.stop())

  /** Returns a function that sends requests to the first node, one after the other. */
  async function addLimit(route: string, name: string, config: JsonObject, more: JsonObject = {}) {
    await cluster.addRoute(route, upstream.url)
    await cluster.write('POST', `/routes/${route}/plugins`, { name: 'key-auth' })
    await cluster.write('POST', `/routes/${route}/plugins`, { name, instance_name: route, config, ...more })
    return async (times: number) => {
      const statuses: number[] = []
      const headers = { apikey: 'metered', 'x-team': 'blue' }
      while (statuses.length < times) statuses.push((await cluster.one.call(`/${route}`, { headers })).status)
      return statuses
    }
  }

  const ask = (method: string, path: string, body?: JsonObject, as = asWriter) =>
    cluster.two.askGateway(method, `/plugins/${path}`, body, as)
  /** Returns the counts by period. With local counters, it returns the highest of each. */
  function spentOf({ body, status, text }: TestResponse): Record<string, number> {
    expect(status, text).equal(200)
    const counts: Record<string, number> = {}
    for (const periods of Object.values<PeriodUsages>(body.nodes ?? [body.periods]))
      for (const [period, { spent }] of Object.entries(periods))
        counts[period] = Math.max(spent, counts[period] ?? 0)
    return counts
  }

  const configs: Readonly<Record<string, (policy: string) => readonly [period: string, JsonObject]>> = {
    'rate-limiting': (policy) => ['year', { policy, year: 2 }],
    'rate-limiting-advanced': (strategy) => [`${decade}s`, { strategy, limit: [2], window_size: [decade] }],
    'response-ratelimiting': (policy) => ['video-year', { policy, limits: { video: { year: 2 } } }],
  }
  for (const [name, configOf] of Object.entries(configs))
    for (const policy of ['local', 'cluster'])
      it(`can be read and reset for ${name} with ${policy} counters${policy === 'local' ? ' @slow' : ''}`, async () => {
        const [period, config] = configOf(policy)
        const call = await addLimit(`reset-${name}-${policy}`, name, config)
        const path = `reset-${name}-${policy}/usage/metered`
        await call(2)
        await eventually(async () =>
          expect(spentOf(await ask('GET', path, undefined, asReader))).deep.equal({ [period]: 2 }),
        )
        expect(await call(1)).deep.equal([429])
        const reset = await ask('PATCH', path, { spent: 0 })
        expect(reset.headers.get('x-troop-applied')).equal('2/2')
        const [periods] = Object.values<PeriodUsages>(reset.body.nodes ?? [reset.body.periods])
        expect(periods?.[period]).include({ limit: 2, spent: 0, reserved: 0, remaining: 2 })
        expect(periods?.[period]?.resets_at).within(Date.now() / 1000, Date.now() / 1000 + decade)
        expect(await call(2)).deep.equal([200, 200])
      })

  for (const policy of ['local', 'cluster'])
    it(`gives each period its own value with ${policy} counters @slow`, async () => {
      const limits = { video: { month: 50, year: 100 }, image: { year: 100 } }
      await addLimit(`periods-${policy}`, 'response-ratelimiting', { policy, limits })
      const correct = async (body: JsonObject) =>
        Object.values(spentOf(await ask('PATCH', `periods-${policy}/usage/metered`, body)))
      // The order is image-year, video-month, video-year.
      expect(await correct({ spent: 10 })).deep.equal([10, 10, 10])
      expect(await correct({ periods: { 'video-year': { spent: 70 } } })).deep.equal([10, 10, 70])
      expect(await correct({ period: 'video-month', spent: 4 })).deep.equal([10, 4, 64])
      expect(await correct({ spent: 1 })).deep.equal([1, 0, 1])
    })

  for (const policy of ['local', 'cluster'])
    it(`warns about a reset by the wrong name with ${policy} counters, and stores no secret @slow`, async () => {
      const name = `by-key-${policy}`
      const call = await addLimit(name, 'rate-limiting', { policy, year: 1, limit_by: 'credential' })
      const secrets = [`hidden-key-${policy}`, `hidden-secret-${policy}`, `hidden-client-${policy}`] as const
      await cluster.write('POST', '/consumers/metered/key-auth', { key: secrets[0] })
      await cluster.write('POST', '/consumers/metered/jwt', { secret: secrets[1] })
      await cluster.write('POST', '/consumers/metered/oauth2', { name, client_secret: secrets[2] })
      for (const secret of secrets) await ask('GET', `${name}/usage/${secret}`)
      const warningOf = async (caller: string, spent: number) => {
        const { status, headers } = await ask('PATCH', `${name}/usage/${caller}`, { spent })
        expect([status, headers.get('x-troop-applied')]).deep.equal([200, '2/2'])
        return headers.get('x-troop-warning')
      }
      expect(await call(2)).deep.equal([200, 429])
      expect(await warningOf('metered', 0)).match(/^caller: no counter was found; .* identified by its id/)
      for (const secret of secrets) expect(await warningOf(secret, 1)).include('no counter was found')
      expect(await warningOf('pasted-token', 0)).include('no counter was found')
      expect(await call(1)).deep.equal([429])
      // Reading a name that no lookup finds leaves a row, but one that has already expired.
      const stored = await cluster.database.query(`select name from counter_markers union all
        select identifier from ratelimiting_metrics where identifier like 'hidden-%' or expires_at > now()`)
      expect(JSON.stringify(stored)).not.match(/hidden-|pasted-/)

      expect(await warningOf('row-less-user', 1)).include('no counter was found')
      expect(await warningOf('row-less-user', 0)).equal(null)
      const { body: credential } = await cluster.two.askGateway(
        'GET',
        '/key-auths/metered',
        undefined,
        asWriter,
      )
      expect(await warningOf(credential.id, 0)).equal(null)
      expect(await call(1)).deep.equal([200])
      await cluster.two.logged(new RegExp(`${credential.id}.*limit usage corrected`))
      expect(cluster.two.output).not.match(/hidden-|pasted-/)
    })

  it('is corrected only once by several identical concurrent corrections @slow', async () => {
    await addLimit('twice', 'rate-limiting', { policy: 'cluster', year: 9000 })
    await ask('PATCH', 'twice/usage/metered', { spent: 5000 })
    const correct = (node: NodeProcess) =>
      node.askGateway('PATCH', '/plugins/twice/usage/metered', { spent: 3000 }, asWriter)
    await Promise.all([cluster.one, cluster.two, cluster.one, cluster.two].map(correct))
    expect(spentOf(await ask('GET', 'twice/usage/metered'))).deep.equal({ year: 3000 })
  })

  it('accepts a form body, and clears a short window that holds more than the long one @slow', async () => {
    const config = { strategy: 'local', limit: [90, 9], window_size: [decade, decade / 2] }
    const call = await addLimit('windows', 'rate-limiting-advanced', config)
    const body = new URLSearchParams({ [`periods.${decade / 2}s.spent`]: '9' })
    const url = `${cluster.two.gatewayAdmin}/plugins/windows/usage/metered`
    expect((await fetch(url, { method: 'PATCH', body, headers: asWriter })).status).equal(200)
    expect(await call(1)).deep.equal([429])
    await ask('PATCH', 'windows/usage/metered', { spent: 0 })
    expect(await call(1)).deep.equal([200])
  })

  const windows = { strategy: 'cluster', limit: [2], window_size: [decade], header_name: 'x-team' }
  const ofGroup = { consumer_group: { name: 'metered' } }
  const callers: Readonly<Record<string, readonly [caller: string, JsonObject, JsonObject?]>> = {
    header: ['blue', { identifier: 'header' }],
    path: ['%2Fby-path', { identifier: 'path', path: '/by-path' }],
    namespace: ['by-namespace', { identifier: 'service', namespace: 'shared' }],
    member: ['metered', {}, ofGroup],
    group: ['metered', { identifier: 'consumer-group' }, ofGroup],
    address: ['127.0.0.1', { identifier: 'ip' }, ofGroup],
    compound: ['metered?header=blue', { compound_identifier: ['route', 'header', 'consumer'] }],
  }
  for (const [kind, [caller, config, more]] of Object.entries(callers))
    it(`finds the counter of rate-limiting-advanced by ${kind} @slow`, async () => {
      const call = await addLimit(`by-${kind}`, 'rate-limiting-advanced', { ...windows, ...config }, more)
      await call(1)
      expect(spentOf(await ask('GET', `by-${kind}/usage/${caller}`))).deep.equal({ [`${decade}s`]: 1 })
    })

  it("finds the counter of rate-limiting by a header's value @slow", async () => {
    const config = { policy: 'cluster', year: 2, limit_by: 'header', header_name: 'x-team' }
    await (await addLimit('by-team', 'rate-limiting', config))(1)
    expect(spentOf(await ask('GET', 'by-team/usage/blue'))).deep.equal({ year: 1 })
  })

  it('finds a header in UTF-8, and an address in any spelling @slow', async () => {
    const config = { ...windows, compound_identifier: ['header', 'ip'] }
    await addLimit('spelt', 'rate-limiting-advanced', config)
    const headers = { apikey: 'metered', 'x-team': Buffer.from('Köln').toString('latin1') }
    await cluster.one.call('/spelt', { headers })
    for (const ip of ['127.0.0.1', '0::FFFF:7f00:1'])
      expect(spentOf(await ask('GET', `spelt/usage/Köln?ip=${ip}`)), ip).deep.equal({ [`${decade}s`]: 1 })
  })

  it("explains invalid input, and hides a header's value from read-only tokens and from the log", async () => {
    const config = { ...windows, compound_identifier: ['consumer', 'header'] }
    await addLimit('unclear', 'rate-limiting-advanced', config)
    const path = 'unclear/usage/metered?header=hush'
    const periods = { [`${decade}s`]: { spent: 0 } }
    const cases: readonly (readonly [string, JsonObject, string])[] = [
      ['unclear/usage/metered', { spent: 0 }, 'the query parameter header is required'],
      [path, { spent: 0, period: 'day' }, `no limit per day; expected one of: ${decade}s`],
      [path, { periods: { day: { spent: 0 } } }, 'no limit per day'],
      [`unclear/usage/${'a'.repeat(2001)}?header=a`, { spent: 0 }, 'at most 2000 bytes'],
      [path, { periods: {} }, 'expected either spent'],
      [path, { periods, spent: 0 }, 'expected either spent'],
    ]
    for (const [target, body, message] of cases) {
      const { status, text } = await ask('PATCH', target, body)
      expect(status, text).equal(400)
      expect(text).include(message)
    }
    expect((await ask('GET', path, undefined, asReader)).status).equal(403)
    await ask('PATCH', path, { spent: 77_077 })
    await cluster.two.logged(/^(?!.*hush).*77077.*limit usage corrected/m)
  })
})
