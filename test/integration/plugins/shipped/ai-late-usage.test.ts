// ai-budget charges what a provider bills, also if the client never gets the response.
import { once } from 'node:events'
import { request } from 'node:http'
import { type AddressInfo, createServer } from 'node:net'
import { expect } from 'chai'
import type { Clock } from '../../../../src/base/clock.ts'
import type { JsonObject } from '../../../../src/base/json.ts'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { fairClock } from '../../../support/base/fair-clock.ts'
import { ScriptedMemory } from '../../../support/base/scripted-memory.ts'
import { type BudgetRoute, startBudgetRoute } from '../../../support/plugins/budget-route.ts'
import { completionWith, mockUsage } from '../../../support/plugins/mock-provider.ts'
import { chat, eventOf } from '../../../support/plugins/scripted-model.ts'
import { eventually, until } from '../../../support/wait.ts'

const usage = { prompt_tokens: 25, completion_tokens: 8000 }
const answer = JSON.stringify({ choices: [{ message: { content: 'Yes' } }], usage })
const events = { 'Content-Type': 'text/event-stream' }
const impatient = { read_timeout: 200 }
/** The estimated prompt tokens of `chat`. */
const promptTokens = 16

describe('the usage of an abandoned request', () => {
  let at: BudgetRoute
  afterEach(() => at.stop())

  async function start(...options: Parameters<typeof startBudgetRoute>): Promise<void> {
    at = await startBudgetRoute(...options)
    await at.addBudget()
  }

  const untilEnded = () => until(() => new ProxyCounters(at.gateway.counters).get('open') === 0)

  /** Returns the provider's end of a request, once the gateway has noticed that the client has left. */
  async function leave(body: JsonObject, path?: string, firstEvents?: readonly JsonObject[]) {
    const { client, provider } = await at.open(body, path)
    if (firstEvents) {
      provider.writeHead(200, events).write(firstEvents.map(eventOf).join(''))
      await once((await once(client, 'response'))[0], 'data')
    }
    client.destroy()
    await untilEnded()
    return provider
  }

  it('is read after the 504', async () => {
    await start(impatient)
    const { client, provider } = await at.open(chat)
    expect((await once(client, 'response'))[0].resume().statusCode).equal(504)
    provider.end(answer)
    await at.expectUsed(8025)
  })

  for (const path of ['/v1/chat/completions', '/unknown'])
    it(`is read after the client of ${path} has disconnected`, async () => {
      await start()
      const provider = await leave(chat, path)
      provider.end(answer)
      await at.expectUsed(8025)
    })

  it('is read from a body that has begun', async () => {
    await start()
    const { client, provider } = await at.open(chat)
    provider.write(answer.slice(0, -9))
    await once((await once(client, 'response'))[0], 'data')
    client.destroy()
    await untilEnded()
    provider.end(answer.slice(-9))
    await at.expectUsed(8025)
  })

  it('is added to that of a fallback', async () => {
    await start(impatient)
    await at.addProxy({ fallbacks: [at.second.fieldsFor('two')] })
    const { client, provider } = await at.open(chat)
    expect((await once(client, 'response'))[0].resume().statusCode).equal(200)
    provider.end(answer)
    await at.expectUsed(8025 + mockUsage.total_tokens)
  })

  it("does not block a team's fallback while a provider hangs @slow", async () => {
    await start(impatient)
    await at.addProxy({ fallbacks: [at.second.fieldsFor('two')] })
    at.first.reply = () => {}
    const post = async () => (await at.post({ ...chat, max_tokens: 60_000 })).status
    expect([await post(), await post(), await post()]).deep.equal([200, 200, 200])
    await at.expectUsed(3 * mockUsage.total_tokens)
  })

  it('is charged after its reservation has ended with the 504', async () => {
    await start(impatient)
    const large = { ...chat, max_tokens: 60_000 }
    const { client, provider } = await at.open(large)
    await once(client, 'response')
    at.first.reply = completionWith('Yes')
    expect((await at.post(large)).status).equal(200)
    provider.end(answer)
    await at.expectUsed(8025 + mockUsage.total_tokens)
  })

  it('keeps its reservation after the client has disconnected', async () => {
    await start()
    await leave({ ...chat, max_tokens: 60_000 })
    at.first.reply = completionWith('Yes')
    expect(Number((await at.post(chat)).headers['x-ai-budget-remaining-year'])).within(38_000, 39_000)
  })

  it('loses its reservation at the read timeout after the client has disconnected @slow', async () => {
    await start(impatient)
    const large = { ...chat, max_tokens: 60_000 }
    await leave(large)
    at.first.reply = completionWith('Yes')
    await eventually(async () => expect((await at.post(large)).status).equal(200))
  })

  it("is the prompt's tokens for a stream that times out before a fallback", async () => {
    await start(impatient)
    await at.addProxy({ fallbacks: [at.second.fieldsFor('two')] })
    const { provider } = await at.open({ ...chat, stream: true })
    await once(provider, 'close')
    await at.expectUsed(26 + mockUsage.total_tokens)
  })

  const ofResponses = { input_tokens: 25, output_tokens: 8000 }
  const streams: [path: string, content: JsonObject[], last: JsonObject][] = [
    [
      '/v1/chat/completions',
      [{ choices: [{ delta: { content: 'Yes' }, finish_reason: 'stop' }] }],
      { usage },
    ],
    [
      '/v1/responses',
      [{ delta: 'Yes' }, { type: 'response.output_text.done', text: 'Yes' }],
      { response: { usage: ofResponses } },
    ],
    [
      '/v1/messages',
      [
        { message: { usage: { input_tokens: 25 } } },
        { delta: { text: 'Yes' } },
        { type: 'content_block_stop' },
      ],
      { usage: { output_tokens: 8000 } },
    ],
  ]
  for (const [path, content, last] of streams)
    it(`is read from a stream of ${path} that has finished its content`, async () => {
      await start()
      const provider = await leave({ ...chat, stream: true }, path, content)
      provider.write(eventOf(last))
      await at.expectUsed(8025)
    })

  it('is estimated if the content continues, and the stream is cancelled', async () => {
    await start()
    const piece = { choices: [{ delta: { content: 'Yes' } }] }
    const ended = { choices: [{ finish_reason: 'stop' }] }
    const provider = await leave({ ...chat, stream: true }, undefined, [piece, ended])
    provider.write(eventOf(piece))
    await once(provider, 'close')
    await at.expectUsed(21 + 2)
  })

  it('is zero if the provider responds with an error', async () => {
    await start()
    const provider = await leave(chat)
    provider.writeHead(500).end('{}')
    at.first.reply = completionWith('Yes')
    // This fits only once the reservation has ended.
    await eventually(async () => expect((await at.post({ ...chat, max_tokens: 99_900 })).status).equal(200))
    await at.expectUsed(mockUsage.total_tokens)
  })

  it('is zero if the client disconnects during the handshake with the provider', async () => {
    await using silent = createServer().listen(0, '127.0.0.1')
    await once(silent, 'listening')
    await start({ protocol: 'https', port: (silent.address() as AddressInfo).port })
    const to = { host: '127.0.0.1', port: at.gateway.port, path: '/v1/chat/completions' }
    const client = request({ ...to, method: 'POST', headers: { host: 'test' } })
    client.on('error', () => {}).end(JSON.stringify(chat))
    const [socket] = await once(silent, 'connection')
    client.destroy()
    await once(socket.resume(), 'close')
    await untilEnded()
    await at.expectUsed(0)
  })

  it("is the prompt's tokens if the provider has not responded after ten minutes", async () => {
    let expire = () => {}
    const after: Clock['after'] = (ms, act) => {
      if (ms === 600_000) expire = act
      return fairClock.after(ms, act)
    }
    const clock = new Proxy(fairClock, {
      get: (own, name) => (name === 'after' ? after : Reflect.get(own, name).bind(own)),
    })
    await start({}, { clock })
    const provider = await leave(chat)
    expire()
    await once(provider, 'close')
    await at.expectUsed(promptTokens)
  })

  it('is not awaited while memory is low', async () => {
    const memory = new ScriptedMemory(fairClock)
    await start({}, { memory })
    const provider = await leave(chat)
    memory.enter('moderate')
    await once(provider, 'close')
    memory.enter('none')
    await at.expectUsed(promptTokens)
  })

  it('does not delay a shutdown', async () => {
    await start()
    const provider = await leave(chat)
    await Promise.all([at.gateway.stop(), once(provider, 'close')])
  })

  it('is not awaited without a budget', async () => {
    at = await startBudgetRoute()
    await at.addProxy({ logging: { log_statistics: true } })
    const provider = await leave(chat)
    await until(() => provider.closed)
  })

  describe('for a background response', () => {
    const queued = { id: 'resp_1', status: 'queued', usage: null }
    const prompt = { input: 'Hello', background: true, max_output_tokens: 50_000 }

    it("is polled with the provider's key @slow", async () => {
      await start()
      await at.addProxy({ route_type: 'preserve' })
      const done = { ...queued, status: 'completed', usage: { input_tokens: 30, output_tokens: 100 } }
      const replies = [queued, { ...queued, status: 'in_progress' }, done]
      at.first.reply = (response) => response.end(JSON.stringify(replies.shift()))
      await at.post(prompt, '/v1/responses?api-version=1')
      await at.expectUsed(130)
      const polls = at.first.asked.slice(1).map(({ url, headers }) => [url, headers.authorization])
      expect(polls).deep.equal(Array(2).fill(['/v1/responses/resp_1?api-version=1', 'Bearer sk-secret/one']))
    })

    it('is polled if the client disconnects from its stream before the first event @slow', async () => {
      await start()
      const provider = await leave({ ...prompt, stream: true }, '/v1/responses')
      at.first.reply = (response) => response.end(JSON.stringify({ ...queued, status: 'completed', usage }))
      provider.writeHead(200, events).write(eventOf({ type: 'response.created', response: queued }))
      await at.expectUsed(8025)
    })

    it('is the whole reservation if the provider rejects the poll @slow', async () => {
      await start()
      at.first.reply = (response, { body }) =>
        response.writeHead(body ? 200 : 404).end(JSON.stringify(queued))
      await at.post(prompt, '/v1/responses')
      await at.expectUsed(21 + 50_000)
    })
  })
})
