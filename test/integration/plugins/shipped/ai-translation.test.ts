// Fallbacks, budgets, guards, redaction, logs and the transformers, with translated providers.
import { once } from 'node:events'
import { request } from 'node:http'
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { type BudgetRoute, startBudgetRoute } from '../../../support/plugins/budget-route.ts'
import { failsWith, mockUsage } from '../../../support/plugins/mock-provider.ts'
import { type ModelRoute, startModelRoute } from '../../../support/plugins/model-route.ts'
import {
  awsKeys,
  encodeStream,
  nativeFields,
  nativeProviders,
  nativeUsage,
  streamsEvents,
  streamTypes,
  textBody,
  textEvents,
} from '../../../support/plugins/native-models.ts'
import { chat } from '../../../support/plugins/scripted-model.ts'
import { smithyAuthorization } from '../../../support/plugins/smithy-signature.ts'
import { readChatStream } from '../../../support/plugins/translated-call.ts'
import { until } from '../../../support/wait.ts'

const route_type = 'llm/v1/chat'
const stream = { ...chat, stream: true }
const total = nativeUsage.total_tokens

for (const provider of nativeProviders) {
  const { opening, content, closing, all } = textEvents(provider, ['Bon', 'jour'])
  const isBedrock = provider === 'bedrock'
  const failure = (isClients: boolean, message = 'No'): JsonObject =>
    isBedrock
      ? { [isClients ? 'validationException' : 'throttlingException']: { message } }
      : { type: 'error', error: { type: isClients ? 'invalid_request_error' : 'overloaded_error', message } }

  describe(`ai-proxy with a translation for ${provider}`, () => {
    let at: ModelRoute
    beforeEach(async () => {
      at = await startModelRoute('ai-proxy')
      at.first.reply = (response) => response.end(textBody(provider, 'Hallo'))
    })
    afterEach(() => at.stop())

    const configure = (config: JsonObject = {}) =>
      at.plugin.configure({ route_type, ...nativeFields(provider, at.first.url), ...config })
    const withFallback = () => configure({ fallbacks: [at.second.fieldsFor('two')] })
    const contentOf = async (prompt: JsonObject = chat) =>
      JSON.parse((await at.post(prompt)).body).choices[0].message.content

    it("authenticates with its own key, and logs the usage and payloads in OpenAI's format", async () => {
      await configure({ logging: { log_statistics: true, log_payloads: true } })
      const { body, headers } = await at.post(chat, [
        'Authorization',
        'Bearer clients-own',
        'api-key',
        'clients-own',
      ])
      expect(headers).include({
        'content-type': 'application/json',
        'x-kong-llm-model': `${provider}/claude`,
      })
      expect(at.records[0]).nested.include({
        'ai.proxy.usage.total_tokens': total,
        'ai.proxy.payload.response': body,
      })
      const asked = at.first.asked[0] ?? expect.fail()
      expect(JSON.stringify(asked)).not.include('clients-own')
      if (!isBedrock)
        expect(asked.headers).include({
          'x-api-key': 'sk-ant-api-made-up',
          'anthropic-version': '2023-06-01',
        })
      const credentials = {
        accessKeyId: awsKeys.aws_access_key_id,
        secretAccessKey: awsKeys.aws_secret_access_key,
      }
      const received = {
        method: 'POST',
        url: new URL(asked.url, at.first.url),
        headers: asked.headers,
        body: asked.text,
      }
      if (isBedrock)
        expect(asked.headers.authorization).equal(await smithyAuthorization(received, credentials))
    })

    it("passes on an error with its status and Retry-After, in OpenAI's form and without keys", async () => {
      await configure()
      const message = `Bad: ${Object.values(nativeFields(provider, '').auth).at(-1)}`
      const body = isBedrock ? { message } : { type: 'error', error: { type: 'Throttled', message } }
      at.first.reply = (response) =>
        response
          .writeHead(429, { 'Retry-After': '7', 'X-Amzn-ErrorType': 'Throttled:http://internal' })
          .end(JSON.stringify(body))
      const response = await at.post(stream)
      expect([response.status, response.headers['retry-after'], JSON.parse(response.body)]).deep.equal([
        429,
        '7',
        { error: { message: 'Bad: REDACTED', type: 'Throttled', param: null, code: null } },
      ])
      at.first.reply = streamsEvents(provider, [...opening, ...content, failure(false, message)])
      expect(readChatStream((await at.post(stream)).body).error.message).equal('Bad: REDACTED')
      at.first.reply = (response) => response.writeHead(503).end('<html>')
      expect((await at.post(chat)).body).include('the provider returned status 503')
    })

    it('responds with 502 to an unreadable 200, unless a fallback serves the request', async () => {
      await configure()
      at.first.reply = (response) => response.end('<html>')
      for (const prompt of [chat, stream]) {
        const { status, body } = await at.post(prompt, ['Accept', 'application/json'])
        expect([status, typeof JSON.parse(body).error.message]).deep.equal([502, 'string'])
      }
      await withFallback()
      expect(await contentOf()).equal('Bonjour')
    })

    it('falls back if a stream fails or ends before its content, unless the request is at fault', async () => {
      for (const events of [[...opening, failure(false)], opening]) {
        await withFallback()
        at.first.reply = streamsEvents(provider, events)
        expect(await contentOf(stream)).equal('Bonjour')
      }
      await withFallback()
      at.first.reply = streamsEvents(provider, [...opening, failure(true)])
      expect(readChatStream((await at.post(stream)).body).error).include({ type: 'invalid_request_error' })
      expect([at.first.requests, at.second.requests]).deep.equal([3, 2])
    })

    it('is a fallback, and is skipped for a request that it cannot express', async () => {
      await configure({ ...at.second.fieldsFor('one'), fallbacks: [nativeFields(provider, at.first.url)] })
      at.second.reply = failsWith(503)
      expect((await at.post({ ...chat, n: 2 })).status).equal(503)
      at.first.reply = streamsEvents(provider, all)
      expect(readChatStream((await at.post(stream)).body)).include({
        content: 'Bonjour',
        isDone: true,
        usage: undefined,
      })
      await withFallback()
      expect((await at.post({ ...chat, n: 2 })).status).equal(400)
      expect([at.first.requests, at.second.requests]).deep.equal([1, 2])
    })

    it('sends what the decorator adds, and nothing that the guard rejects', async () => {
      await configure()
      await at.plugin.setup.add('ai-prompt-guard', { deny_patterns: ['password'] })
      await at.plugin.setup.add('ai-prompt-decorator', {
        prompts: { prepend: [{ role: 'system', content: 'Be brief.' }] },
      })
      expect((await at.post({ messages: [{ role: 'user', content: 'My password' }] })).status).equal(400)
      expect(await contentOf()).equal('Hallo')
      expect(at.first.asked.map(({ body }) => body))
        .length(1)
        .nested.property('[0].system[0].text', 'Be brief.')
    })

    if (isBedrock)
      it('takes only a region from a template, since other labels lead to foreign hosts', async () => {
        const { model } = nativeFields(provider, at.first.url)
        await configure({
          model: {
            ...model,
            options: { upstream_url: at.first.url, bedrock: { aws_region: '$(headers.region)' } },
          },
        })
        const statusIn = async (region: string) => (await at.post(chat, ['region', region])).status
        expect([await statusIn('us-gov-west-1'), await statusIn('s3-us-west-2')]).deep.equal([200, 400])
      })

    const failures: [string, JsonObject[], number][] = [
      ['ends early', [...opening, ...content], 502],
      ['reports an error', [...opening, ...content, failure(false)], 502],
      ['blames the request', [...opening, failure(true)], 400],
    ]
    for (const [fault, events, outcome] of failures) {
      it(`responds with ${outcome} instead of a rewrite to a stream that ${fault}`, async () => {
        await configure()
        const llm = { route_type, ...at.second.fieldsFor('two') }
        await at.plugin.setup.add('ai-response-transformer', { prompt: 'Translate.', llm })
        at.first.reply = streamsEvents(provider, events)
        const { status, body } = await at.post(stream)
        expect([status, body.includes('jour'), at.second.asked.length]).deep.equal([outcome, false, 0])
      })

      it(`counts a stream that ${fault} as ${outcome}, and caches only the next one`, async () => {
        await configure()
        const cached = { request_method: ['POST'], content_type: ['text/event-stream'] }
        await at.plugin.setup.add('proxy-cache', { strategy: 'memory', ...cached })
        async function ask(sent: JsonObject[]) {
          at.first.reply = streamsEvents(provider, sent)
          const { headers, body } = await at.post(stream)
          return [headers['x-cache-status'], readChatStream(body).isDone]
        }
        expect([await ask(events), await ask(all), await ask(events)]).deep.equal([
          ['Miss', false],
          ['Miss', true],
          ['Hit', true],
        ])
        expect(at.outcomes).deep.equal([outcome, 200, 200])
      })
    }

    it('ends a stream after a failure, even if the provider keeps sending', async () => {
      await configure()
      let closed: Promise<unknown> | undefined
      at.first.reply = (response) => {
        closed = once(response, 'close')
        response.setHeader('Content-Type', streamTypes[provider]).write(encodeStream(provider, opening))
        response.write(Buffer.alloc(5 * 2 ** 20, 'a'))
      }
      expect(readChatStream((await at.post(stream)).body).error.message).include('an event of over')
      await closed
    })
  })

  describe(`ai-budget with a translation for ${provider}`, () => {
    let at: BudgetRoute
    afterEach(() => at.stop())

    async function start(config: JsonObject = {}, service: JsonObject = {}): Promise<void> {
      at = await startBudgetRoute(service)
      await at.addBudget()
      await at.addProxy({ ...nativeFields(provider, at.first.url), ...config })
    }

    /** Returns both ends of a stream, once the client has received `awaited`. */
    async function begin(events: JsonObject[], awaited: string) {
      const { client, provider: upstream } = await at.open(stream)
      upstream.setHeader('Content-Type', streamTypes[provider]).write(encodeStream(provider, events))
      const [response] = await once(client, 'response')
      const received = { text: '' }
      response.on('error', () => {}).on('data', (chunk: Buffer) => (received.text += chunk))
      await until(() => received.text.includes(awaited))
      return { client, response, upstream, received }
    }

    const untilEnded = () => until(() => new ProxyCounters(at.gateway.counters).get('open') === 0)

    it('charges the reported usage, which a client gets only on request', async () => {
      await start({ include_usage: false })
      at.first.reply = (response) => response.end(textBody(provider, 'Hallo'))
      await at.post(chat)
      at.first.reply = streamsEvents(provider, all)
      expect((await at.post(stream)).body)
        .include('[DONE]')
        .not.include('usage')
      const { body } = await at.post({ ...stream, stream_options: { include_usage: true } })
      expect(readChatStream(body).usage).deep.equal(nativeUsage)
      await at.expectUsed(3 * total)
    })

    it('charges the reported usage with route_type preserve', async () => {
      await start({ route_type: 'preserve' })
      const path = isBedrock ? '/model/claude/converse' : '/v1/messages'
      at.first.reply = (response) => response.end(textBody(provider, 'Hallo'))
      expect((await at.post(chat, path)).body).equal(textBody(provider, 'Hallo'))
      at.first.reply = streamsEvents(provider, all)
      await at.post(isBedrock ? chat : stream, isBedrock ? `${path}-stream` : path)
      await at.expectUsed(2 * total)
    })

    it('charges a response that arrives after its client has left', async () => {
      await start()
      const { client, provider: upstream } = await at.open(chat)
      client.destroy()
      await untilEnded()
      upstream.end(textBody(provider, 'Hallo'))
      await at.expectUsed(total)
    })

    it('charges a response that has begun before its timeout', async () => {
      await start({}, { read_timeout: 200 })
      const { client, provider: upstream } = await at.open(chat)
      const body = textBody(provider, 'Hallo')
      upstream.write(body.slice(0, -20))
      expect((await once(client, 'response'))[0].resume().statusCode).equal(504)
      upstream.end(body.slice(-20))
      await at.expectUsed(total)
    })

    it('charges a stream whose client has left after the finish reason, even if its provider then fails', async () => {
      await start()
      const { client, upstream } = await begin(all.slice(0, -1), 'finish_reason":"stop')
      const last = encodeStream(provider, closing.slice(-1))
      upstream.write(last.subarray(0, 9))
      client.destroy()
      await untilEnded()
      upstream.write(last.subarray(9), () => upstream.destroy())
      await at.expectUsed(total)
    })

    it('charges the prompt that a stream has reported before it failed over', async () => {
      at = await startBudgetRoute()
      await at.addBudget()
      await at.addProxy({ ...nativeFields(provider, at.first.url), fallbacks: [at.second.fieldsFor('two')] })
      at.first.reply = streamsEvents(provider, [...opening, failure(false)])
      await at.post(stream)
      await at.expectUsed((isBedrock ? 0 : nativeUsage.prompt_tokens) + mockUsage.total_tokens)
    })

    it('charges the usage of a whole completion in place of a stream, and responds with 502', async () => {
      await start()
      at.first.reply = (response) =>
        response.setHeader('Content-Type', 'application/json').end(textBody(provider, 'Hallo'))
      const { status, body } = await at.post(stream)
      expect([status, body.includes('Hallo')]).deep.equal([502, false])
      await at.expectUsed(total)
    })

    it('charges the output limit for an unreadable completion', async () => {
      await start()
      at.first.reply = (response) => response.end('<html>')
      const prompt = { ...chat, max_tokens: 500, model: 'claude' }
      expect((await at.post(prompt)).status).equal(502)
      await at.expectUsed(Math.ceil(JSON.stringify(prompt).length / 3) + 500)
    })

    it('cancels a stream whose client has left earlier, and charges the prompt as far as it is reported', async () => {
      await start()
      const { client, upstream } = await begin([...opening, ...content], 'jour')
      client.destroy()
      await once(upstream, 'close')
      const estimate = Math.ceil(JSON.stringify({ ...stream, model: 'claude' }).length / 3)
      await at.expectUsed((isBedrock ? estimate : nativeUsage.prompt_tokens) + content.length)
    })

    it("sends an error event before it closes a stream whose provider's connection has failed", async () => {
      await start()
      const { response, upstream, received } = await begin([...opening, ...content], 'jour')
      upstream.destroy()
      await once(response, 'error')
      expect(readChatStream(received.text))
        .include({ isDone: false })
        .nested.include({ 'error.message': "the provider's stream ended early" })
    })
  })

  for (const name of ['ai-request-transformer', 'ai-response-transformer'])
    describe(`${name} with a translation for ${provider}`, () => {
      let at: ModelRoute
      afterEach(() => at.stop())

      it('uses the completion and logs its usage, or rejects the request', async () => {
        at = await startModelRoute(name)
        at.plugin.upstream.answer = (request, response) => request.pipe(response)
        const llm = { route_type, logging: { log_statistics: true }, ...nativeFields(provider, at.first.url) }
        await at.plugin.configure({ prompt: 'Translate.', llm })
        at.first.reply = (response) => response.end(textBody(provider, 'Hallo'))
        expect(await at.post('Hello')).include({ status: 200, body: 'Hallo' })
        expect(at.first.asked[0]).nested.include({
          'body.system[0].text': 'Translate.',
          'body.messages[0].content[0].text': 'Hello',
        })
        expect(at.first.asked[0]?.headers).property(isBedrock ? 'x-amz-date' : 'x-api-key')
        expect(at.records[0]).nested.include({ [`ai.${name}.usage.total_tokens`]: total })
        at.first.reply = (response) => response.end('<html>')
        expect((await at.post('Hello')).status).equal(400)
      })
    })
}

describe('ai-proxy without a translation', () => {
  const eventOf = (data: JsonObject) => `data: ${JSON.stringify(data)}\n\n`
  const content = eventOf({ choices: [{ delta: { content: 'Bon' } }] })
  const error = eventOf({ error: { message: 'Overloaded' } })
  const failedResponse = (fields: JsonObject) =>
    `event: response.failed\n${eventOf({ response: { error: { code: 'server_error' }, ...fields } })}`
  let at: ModelRoute

  beforeEach(async () => {
    at = await startModelRoute('ai-proxy')
    await at.plugin.configure({ route_type, ...at.first.fieldsFor('one') })
  })
  afterEach(() => at.stop())

  for (const [kind, event] of Object.entries({
    'an error event': error,
    'an unterminated error event': error.slice(0, -1),
    'an event named error': 'event: error\ndata: Overloaded\n\n',
    "llama.cpp's error field": 'error: {"code":500,"message":"Overloaded"}\n\n',
    'a very long failed response': failedResponse({ instructions: 'x'.repeat(300_000) }),
    "a failed response that repeats a client's code": failedResponse({ metadata: { code: 'product_image' } }),
  }))
    it(`counts a stream with ${kind} as failed, and does not cache it`, async () => {
      const cached = { request_method: ['POST'], content_type: ['text/event-stream'] }
      await at.plugin.setup.add('proxy-cache', { strategy: 'memory', ...cached })
      const text = content + event
      at.first.reply = (response) => response.setHeader('Content-Type', 'text/event-stream').end(text)
      expect([(await at.post(stream)).body, (await at.post(stream)).body]).deep.equal([text, text])
      expect([at.first.asked.length, at.outcomes]).deep.equal([2, [502, 502]])
    })

  it('counts a stream as failed if the client disconnects at its error event', async () => {
    at.first.reply = (response) =>
      response.setHeader('Content-Type', 'text/event-stream').write(content + error)
    const { port } = at.plugin.gateway
    const call = request({ host: '127.0.0.1', port, method: 'POST', headers: { host: 'test' } })
    const [response] = await once(call.end(JSON.stringify(stream)), 'response')
    for await (const chunk of response) if (String(chunk).includes('Overloaded')) break
    await until(() => at.outcomes.length > 0)
    expect(at.outcomes).deep.equal([502])
  })
})
