import { once } from 'node:events'
import { request } from 'node:http'
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { lookUpAnyRow } from '../../../support/plugins/late-lookup.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'
import { chat, ScriptedModel } from '../../../support/plugins/scripted-model.ts'
import { eventually, until } from '../../../support/wait.ts'

describe('ai-budget', () => {
  const config = { minute: 1000, max_tokens: 100, policy: 'local' }
  let plugin: RoutePlugin
  let model: ScriptedModel
  let clock: ManualClock

  beforeEach(async () => {
    clock = new ManualClock()
    plugin = await RoutePlugin.start('ai-budget', { pluginClock: clock })
    model = new ScriptedModel(plugin.upstream)
    await plugin.configure(config)
  })
  afterEach(() => plugin.stop())

  const post = (more: JsonObject = {}, path = '/v1/chat/completions') =>
    plugin.send(path, ['Content-Type', 'application/json'], {
      method: 'POST',
      body: JSON.stringify({ ...chat, ...more }),
    })
  /** A request that can never fit the budget reveals the current count without changing it. */
  const expectUsed = (tokens: number) =>
    eventually(async () =>
      expect(1000 - Number((await post({ n: 9999 })).headers['x-ai-budget-remaining-minute'])).equal(tokens),
    )

  it('reserves tokens for the prompt and the longest possible completions, and charges what was used', async () => {
    expect((await post({ n: 3 })).headers['x-ai-budget-remaining-minute']).equal(String(1000 - 18 - 300))
    await post({ max_tokens: 500 })
    expect(model.prompts.map(({ max_tokens }) => max_tokens)).deep.equal([100, 500])
    await expectUsed(30)
  })

  it("rejects in OpenAI's error format", async () => {
    const { status, headers, body } = await post({ max_tokens: 990 })
    expect([status, JSON.parse(body).error.code]).deep.equal([429, 'insufficient_quota'])
    expect(headers).include({ 'x-should-retry': 'false', 'retry-after': '60' })
  })

  it('reports the needed and the remaining tokens, except in a configured message or a hidden budget', async () => {
    const messageWith = async (more: JsonObject) => {
      await plugin.configure({ ...config, ...more })
      return JSON.parse((await post({ max_tokens: 990 })).body).error.message
    }
    await post()
    await expectUsed(15)
    expect(await messageWith({})).equal(
      'Token budget exceeded: the prompt and the output limit need 1012 tokens, but the budget has 985 left',
    )
    expect(await messageWith({ error_message: 'No more' })).equal('No more')
    expect(await messageWith({ hide_client_headers: true })).equal('Token budget exceeded')
    await plugin.configure({ ...config, minute: 15, max_tokens: 1 })
    expect(JSON.parse((await post()).body).error.message).equal('Token budget exceeded')
  })

  it('reserves tokens for encrypted reasoning only as far as they fit', async () => {
    const content = [{ type: 'thinking', thinking: 'Hm', signature: 'x'.repeat(9000) }]
    const { status, headers } = await post({ messages: [{ role: 'assistant', content }] }, '/v1/messages')
    expect([status, headers['x-ai-budget-remaining-minute']]).deep.equal([200, '0'])
  })

  /** Returns once the provider holds one request, and the tokens that are left are too few for another. */
  async function block(): Promise<() => Promise<unknown>> {
    const { promise, resolve } = Promise.withResolvers<void>()
    model.pause = promise
    const open = post({ max_tokens: 900 })
    await until(() => model.prompts.length > 0)
    return () => {
      resolve()
      return open
    }
  }

  it('forwards a blocked request if another reservation is released during its wait', async () => {
    const finish = await block()
    const blocked = post({ max_tokens: 900 })
    await until(() => clock.hasTimerIn(10))
    await finish()
    await expectUsed(15)
    clock.advance(10)
    expect((await blocked).status).equal(200)
  })

  it('ends the wait of a blocked request when its client disconnects', async () => {
    const finish = await block()
    const to = { host: '127.0.0.1', port: plugin.gateway.port, path: '/v1/chat/completions' }
    const call = request({ ...to, method: 'POST', headers: { host: 'test' } })
    call.on('error', () => {}).end(JSON.stringify({ ...chat, max_tokens: 900 }))
    await until(() => clock.hasTimerIn(10))
    call.destroy()
    await finish()
    await until(() => new ProxyCounters(plugin.gateway.counters).get('open') === 0)
    expect(model.prompts).length(1)
  })

  it('rejects a request whose completion length it cannot limit', async () => {
    const faults: JsonObject[] = [{ max_tokens: -1 }, { max_tokens: '9' }, { n: 0 }, { n: 1e30 }, { N: 9 }]
    for (const fault of faults) expect((await post(fault)).status).equal(400)
    expect((await plugin.send('/', [], { method: 'POST', body: 'hi' })).status).equal(400)
    expect((await plugin.send('/', ['Connection', 'Upgrade', 'Upgrade', 'websocket'])).status).equal(400)
    expect(plugin.upstream.requests).equal(0)
  })

  it('rejects a WebSocket whose handshake has a prompt', async () => {
    const headers = ['Connection', 'Upgrade', 'Upgrade', 'websocket', 'Content-Length', '2']
    expect((await plugin.send('/', headers, { body: '{}' })).status).equal(400)
  })

  it("passes a request without a body that offers HTTP/2, as Java's requests do", async () => {
    plugin.upstream.answer = (_, response) => response.end()
    expect((await plugin.send('/models', ['Connection', 'Upgrade', 'Upgrade', 'h2c'])).status).equal(200)
  })

  it('rejects a body that is nested too deeply', async () => {
    const body = `{"prompt":${'['.repeat(20_000)}${']'.repeat(20_000)}}`
    expect((await plugin.send('/', [], { method: 'POST', body })).status).equal(400)
  })

  it('counts a stream whose client does not request usage data, and shows the usage only on request', async () => {
    for (const include_usage of [false, true]) {
      const { body } = await post({ stream: true, stream_options: { include_usage } })
      expect([body.includes('usage'), body.endsWith('[DONE]\n\n')]).deep.equal([include_usage, true])
    }
    await expectUsed(30)
  })

  it('estimates the usage of a stream whose client disconnects', async () => {
    model.pause = new Promise(() => {})
    const call = request({
      host: '127.0.0.1',
      port: plugin.gateway.port,
      method: 'POST',
      headers: { host: 'test' },
    })
    call.on('error', () => {}).end(JSON.stringify({ ...chat, stream: true }))
    await once((await once(call, 'response'))[0], 'data')
    call.destroy()
    await expectUsed(21 + 5)
  })

  it('charges nothing for an error, a provider that is unreachable, or a response from a plugin', async () => {
    plugin.upstream.answer = (_, response) => response.writeHead(500).end('{}')
    expect((await post()).status).equal(500)
    await plugin.upstream.stop()
    expect((await post()).status).equal(502)
    await plugin.setup.add('request-termination', { status_code: 200 })
    expect((await post()).status).equal(200)
    await expectUsed(0)
  })

  for (const [promptTokens, further] of [
    [10, 0],
    [211, 100],
  ] as const)
    it(`${further ? 'counts a further cost in' : 'gives nothing back to'} the next window`, async () => {
      const { promise, resolve } = Promise.withResolvers<void>()
      Object.assign(model, { pause: promise, promptTokens })
      const late = post()
      await until(() => model.prompts.length > 0)
      clock.advance(60_000)
      Object.assign(model, { pause: undefined, promptTokens: 10 })
      await post()
      resolve()
      await late
      await expectUsed(15 + further)
    })

  for (const max_tokens of [900, 800])
    it(`holds one reservation if access runs again with ${max_tokens === 900 ? 'the same' : 'another'} cost`, async () => {
      let runs = 0
      const changer = definePlugin({
        name: 'changer',
        phases: {
          async access(_request, _config, tools) {
            if (++runs === 1) await plugin.configure({ ...config, max_tokens })
            return lookUpAnyRow(tools)
          },
        },
      })
      await plugin.stop()
      plugin = await RoutePlugin.start('ai-budget', { pluginClock: clock, plugins: [changer] })
      model = new ScriptedModel(plugin.upstream)
      await plugin.configure({ ...config, max_tokens: 900 })
      plugin.setup.configure('changer', {})
      expect([(await post()).status, runs, model.prompts[0]?.max_tokens]).deep.equal([200, 2, max_tokens])
      await expectUsed(15)
    })

  it('charges nothing for storing metadata or a conversation, unless the body could be a prompt', async () => {
    const store = (path: string, body: JsonObject) =>
      plugin.send(path, [], { method: 'POST', body: JSON.stringify(body) })
    const items = [{ role: 'user', content: 'word'.repeat(9000) }]
    const replies = [
      await store('/v1/chat/completions/chatcmpl-1', { metadata: { team: 'a' } }),
      await store('/v1/conversations', { items }),
      await store('/v1/conversations/conv_1/items', { items }),
      await store('/v1/chat/completions/chatcmpl-1', { ...chat, metadata: {} }),
      await store('/v1/conversations', { inputs: 'Hello' }),
      await store('/completion/conversations', { metadata: {} }),
    ]
    expect(replies.map(({ status }) => status)).deep.equal(Array(6).fill(200))
    await expectUsed(3 * 15)
  })

  it('counts separately from rate-limiting', async () => {
    await plugin.setup.add('rate-limiting', { minute: 900 })
    await post()
    await expectUsed(15)
  })

  it("covers ai-proxy's options and fallbacks with a single reservation", async () => {
    await using resources = new AsyncDisposableStack()
    const busy = resources.adopt(await new Upstream().start(), (made) => made.stop())
    busy.answer = (_, response) => response.writeHead(429).end()
    const providerAt = ({ url }: Upstream, max_tokens: number) => ({
      auth: { header_name: 'Authorization', header_value: 'Bearer key' },
      model: { provider: 'openai', name: 'small', options: { upstream_url: url, max_tokens } },
    })
    await plugin.setup.add('ai-proxy', {
      route_type: 'llm/v1/chat',
      ...providerAt(busy, 300),
      fallbacks: [providerAt(plugin.upstream, 600)],
    })
    // The provider's path, not the client's, determines whether tokens are reserved for a completion.
    const { headers, body } = await post({ stream: true, max_tokens: 400 }, '/embeddings')
    expect(1000 - Number(headers['x-ai-budget-remaining-minute'])).within(400, 450)
    expect([busy.requests, model.prompts[0]?.max_tokens]).deep.equal([1, 400])
    expect(body).include('word').and.not.include('usage')
    await expectUsed(15)
    expect(985 - Number((await post()).headers['x-ai-budget-remaining-minute'])).within(600, 650)
    expect(model.prompts[1]?.max_tokens).equal(600)
  })
})
