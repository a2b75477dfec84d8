// The Admin API reads and corrects the usage that ai-budget has counted.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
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

  it('is that of each node with policy local', async () => {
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

  it('refuses wrong input, corrections by readers, and their guesses of a header', async () => {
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
