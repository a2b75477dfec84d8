import { once } from 'node:events'
import { request as httpRequest, type ServerResponse } from 'node:http'
import { gzipSync } from 'node:zlib'
import { expect } from 'chai'
import type { Json, JsonObject } from '../../../../src/base/json.ts'
import { completionWith, failsWith, mockUsage } from '../../../support/plugins/mock-provider.ts'
import { type ModelRoute, startModelRoute } from '../../../support/plugins/model-route.ts'
import { ask } from '../../../support/proxy/raw-http.ts'
import { until } from '../../../support/wait.ts'

const chat = { messages: [{ role: 'user', content: 'Hello' }] }
const event = (data: Json) => `data: ${JSON.stringify(data)}\n\n`
const eventStream = { 'Content-Type': 'text/event-stream' }
const piece = event({ choices: [{ delta: { content: 'Bon' } }] })

describe('ai-proxy @slow', () => {
  let at: ModelRoute
  beforeEach(async () => {
    at = await startModelRoute('ai-proxy')
  })
  afterEach(() => at.stop())

  const logging = { log_statistics: true, log_payloads: true }
  const configure = (config: JsonObject = {}) =>
    at.plugin.configure({ route_type: 'llm/v1/chat', logging, ...at.first.fieldsFor('one'), ...config })
  const withFallback = (config: JsonObject = {}) =>
    configure({ fallbacks: [at.second.fieldsFor('two')], ...config })

  /** Returns both ends of a stream, once its first piece has reached the client. */
  async function openStream(start = piece) {
    const provider = new Promise<ServerResponse>((resolve) => {
      at.first.reply = resolve
    })
    const client = httpRequest({
      host: '127.0.0.1',
      port: at.plugin.gateway.port,
      method: 'POST',
      headers: { host: 'test' },
      agent: false,
    })
    client.end(JSON.stringify({ ...chat, stream: true }))
    const sender = await provider
    sender.writeHead(200, eventStream).write(start)
    const [response] = await once(client, 'response')
    const received: string[] = []
    response.on('data', (chunk: Buffer) => received.push(String(chunk))).on('error', () => {})
    await until(() => received.join('') === start)
    return { sender, response, received }
  }

  it('sends the key, the model and its options, and logs and counts the usage', async () => {
    const { id } = await configure(
      at.first.fieldsFor('one', { temperature: 0, max_tokens: 50, input_cost: 10, output_cost: 10 }),
    )
    await at.plugin.setup.add('prometheus', { ai_metrics: true })
    at.first.reply = (...args) => {
      at.clock.advance(24)
      completionWith('Bonjour')(...args)
    }
    const { status, headers, body } = await at.post({ ...chat, temperature: 1, top_k: 3 })
    expect([status, headers['x-kong-llm-model']]).deep.equal([200, 'openai/one'])
    expect(at.first.asked[0]).deep.include({
      url: '/v1/chat/completions',
      body: { ...chat, model: 'one', temperature: 0, max_tokens: 50 },
    })
    expect(at.first.asked[0]?.headers).include({
      authorization: 'Bearer sk-secret/one',
      'accept-encoding': 'identity',
    })
    expect(at.records[0]).deep.nested.include({
      'ai.proxy.meta': {
        plugin_id: id,
        provider_name: 'openai',
        request_model: 'one',
        response_model: 'exact-model',
        llm_latency: 24,
      },
      'ai.proxy.usage': { ...mockUsage, cost: 0.00037, time_per_token: 2 },
      'ai.proxy.payload.response': body,
    })
    const counts = at.plugin.gateway.series
      .takeBatch(true)
      .map(({ metric, labels, numbers }) => [metric.name, ...labels.filter(Boolean), numbers[0]].join(' '))
    expect(counts).include.members([
      'kong_ai_llm_requests_total openai one default 1',
      'kong_ai_llm_cost_total openai one default 0.00037',
      'kong_ai_llm_tokens_total openai one total_tokens default 37',
      'kong_ai_llm_provider_latency_ms openai one default 1',
    ])
    expect(at.plugin.upstream.requests).equal(0)
  })

  it('logs no usage unless configured to, and needs no service', async () => {
    const { gateway } = at.plugin
    const { config = null } = await configure({
      logging: {},
      model_name_header: false,
      response_streaming: 'always',
    })
    expect((await at.post(chat)).headers).not.property('x-kong-llm-model')
    expect(at.records[0]).not.property('ai')
    expect(at.first.asked[0]?.body).include({ stream: true })
    const route = gateway.add('routes', { hosts: ['bare'] }).id as string
    gateway.add('plugins', { name: 'ai-proxy', enabled: true, config, route })
    const { body } = await ask(gateway.port, '/', {
      method: 'POST',
      headers: ['Host', 'bare'],
      body: JSON.stringify(chat),
    })
    expect(body).include('Bonjour')
  })

  it('rejects requests that do not fit its configuration, without calling the provider', async () => {
    await configure({ response_streaming: 'deny' })
    const cases: [Json, string][] = [
      ['{', 'bad JSON formatting'],
      [{ messages: [] }, "doesn't contain valid prompts"],
      [{ prompt: 'a' }, 'not compatible with [llm/v1/chat]'],
      [{ ...chat, prompt: 'a' }, 'multiple LLM request formats'],
      [{ ...chat, model: 'dear' }, 'cannot use own model - must be: one'],
      [{ ...chat, Model: 'dear' }, 'lower case'],
      [{ ...chat, stream: true }, 'streaming is not enabled'],
    ]
    for (const [body, message] of cases)
      expect(await at.post(body))
        .include({ status: 400 })
        .property('body')
        .include(message)
    expect(at.first.requests).equal(0)
  })

  it('passes a stream piece by piece, and counts the usage that the client has not asked for', async () => {
    await configure()
    const { sender, response, received } = await openStream()
    sender.end(`${event({ choices: [], usage: mockUsage })}data: [DONE]\n\n`)
    await once(response, 'end')
    await until(() => at.records.length > 0)
    expect(at.first.asked[0]?.body?.stream_options).deep.equal({ include_usage: true })
    expect(received.join('')).equal(`${piece}data: [DONE]\n\n`)
    expect(at.records[0]).nested.property('ai.proxy.usage').include(mockUsage)
  })

  it('ends the call and estimates its usage when the client disconnects', async () => {
    await withFallback()
    const { sender, response } = await openStream()
    response.destroy()
    await once(sender, 'close')
    expect(at.records[0]).nested.property('ai.proxy.usage.estimated', true)
    expect(at.second.requests).equal(0)
  })

  it('preserves paths, uploads and requests without a body', async () => {
    await configure({ route_type: 'preserve', ...at.first.fieldsFor('one', { max_tokens: 5 }) })
    const upload = '--b\r\nContent-Disposition: form-data; name="file"\r\n\r\nsound\r\n--b--\r\n'
    await at.post({ input: 'a' }, [], '/v1/embeddings')
    await at.post(upload, ['Content-Type', 'multipart/form-data; boundary=b'], '/v1/files')
    await at.plugin.send('/v1/models?limit=2')
    expect(at.first.asked.map(({ url, text }) => [url, text])).deep.equal([
      ['/v1/embeddings', '{"input":"a"}'],
      ['/v1/files', upload],
      ['/v1/models?limit=2', ''],
    ])
    expect((await at.post('\ufeff{"model":"dear"}')).status).equal(400)
  })

  it('logs no usage for the retrieval of a stored response, or for a free call', async () => {
    await configure({ route_type: 'preserve' })
    await at.plugin.send('/v1/responses/resp_1')
    const moderation = { results: [{ flagged: false }], usage: { prompt_tokens: 25, total_tokens: 25 } }
    at.first.reply = (response) => response.end(JSON.stringify(moderation))
    await at.post({ input: 'Hello' }, [], '/v1/moderations')
    await until(() => at.records.length === 2)
    for (const record of at.records) expect(record).nested.property('ai.proxy.usage.total_tokens', 0)
  })

  it('fills templates, but does not let a client escape the configured path', async () => {
    await configure(
      at.first.fieldsFor('$(query_params.m)', { upstream_url: `${at.first.url}/v1/$(headers.op)` }),
    )
    await at.post(chat, ['op', 'a/b'], '/?m=small')
    expect(at.first.asked[0]).nested.include({ url: '/v1/a/b', 'body.model': 'small' })
    expect((await at.post(chat, ['op', 'a'])).body).include('query_params key m was not provided')
    for (const op of ['../keys', '%2e%2e/keys', 'a?b'])
      expect((await at.post(chat, ['op', op], '/?m=a')).status).equal(400)
  })

  it("leaves a placeholder key in the model's text, and redacts it in an error of the same stream", async () => {
    const { model } = at.first.fieldsFor('one', { upstream_url: `${at.first.url}/?env=production` })
    await configure({ model, auth: { header_name: 'Authorization', header_value: 'Bearer anything' } })
    const content = 'Is there anything else in production? {"error": "anything"}'
    at.first.reply = completionWith(content)
    expect(JSON.parse((await at.post(chat)).body)).nested.property('choices[0].message.content', content)
    const text = event({ choices: [{ delta: { content } }] })
    const failure = (key: string) => event({ error: { message: `bad key ${key}` } })
    at.first.reply = (response) => response.writeHead(200, eventStream).end(text + failure('anything') + text)
    expect((await at.post({ ...chat, stream: true })).body).equal(text + failure('REDACTED') + text)
  })

  it("adds error.message to the gateway's own errors, only on its route", async () => {
    const { setup, gateway, upstream } = at.plugin
    const errorOf = async (...request: Parameters<typeof at.post>) => {
      const { status, body } = await at.post(...request)
      const { message, error } = JSON.parse(body)
      return [status, message, error?.message]
    }
    const both = (status: number, message: string) => [status, message, message]
    const headers = ['apikey', 'client-key', 'Accept', 'application/json']
    setup.addKey(setup.addConsumer('team'), 'client-key')
    await setup.add('key-auth')
    expect(await errorOf(chat)).deep.equal([401, 'No API key found in request', undefined])
    await configure(at.first.fieldsFor('away', { upstream_url: upstream.url }))
    await upstream.stop()
    expect(await errorOf(chat)).deep.equal(both(401, 'No API key found in request'))
    expect(await errorOf(chat, headers)).deep.equal(
      both(502, 'An invalid response was received from the upstream server'),
    )
    const tooLarge = await ask(gateway.port, '/', {
      method: 'POST',
      headers: ['Host', 'test', ...headers, 'Content-Length', '9000000'],
    })
    expect([tooLarge.status, JSON.parse(tooLarge.body).error.message]).deep.equal([
      413,
      'The request body is larger than can be buffered for a plugin',
    ])
    await configure()
    at.first.reply = (response) =>
      response.writeHead(404, { 'Content-Type': 'application/json' }).end('{"message":"own"}')
    expect(await errorOf(chat, headers)).deep.equal([404, 'own', undefined])
  })

  describe('with fallbacks', () => {
    for (const status of [402, 429, 500, 529])
      it(`rebuilds the request after status ${status}`, async () => {
        await withFallback(at.first.fieldsFor('one', { temperature: 2, max_tokens: 5 }))
        at.first.reply = failsWith(status)
        const long = { messages: [{ role: 'user', content: 'a'.repeat(700_000) }] }
        const { headers, body } = await at.post({ ...long, model: 'one' })
        expect(body).include('Bonjour')
        expect(headers['x-kong-llm-model']).equal('openai/two')
        expect(at.second.asked[0]?.body).deep.equal({ ...long, model: 'two' })
        expect(at.records[0]).nested.include({
          upstream_status: `${status}, 200`,
          'ai.proxy.meta.request_model': 'two',
        })
      })

    it('skips providers that are unreachable, disconnect or stay silent', async () => {
      const { gateway, upstream } = at.plugin
      const away = at.first.fieldsFor('away', { upstream_url: upstream.url })
      await upstream.stop()
      const fallbacks = [at.first.fieldsFor('rude'), at.first.fieldsFor('silent'), at.second.fieldsFor('two')]
      const { config = null } = await configure({ ...away, fallbacks })
      const service = gateway.add('services', { host: '127.0.0.1', port: at.first.port, read_timeout: 300 })
        .id as string
      const route = gateway.add('routes', { hosts: ['test'], paths: ['/quick'], service }).id as string
      for (const name of ['ai-proxy', 'recorder'])
        gateway.add('plugins', { name, enabled: true, config, route })
      at.first.reply = (response, { body }) => body?.model === 'rude' && response.destroy()
      await at.post(chat, [], '/quick')
      expect(at.records[0]?.upstream_status).equal('502, 502, 504, 200')
    })

    it('gives the client a 400 of the first provider, and any error of the last', async () => {
      await withFallback()
      at.first.reply = failsWith(400)
      expect([(await at.post(chat)).status, at.second.requests]).deep.equal([400, 0])
      at.first.reply = failsWith(500)
      at.second.reply = failsWith(429)
      expect([(await at.post(chat)).status, at.second.requests]).deep.equal([429, 1])
    })

    const opening = `: ping\n\n${event({ choices: [{ delta: { role: 'assistant', content: '' } }] })}`
    const overloaded = event({ type: 'error', error: { type: 'overloaded_error' } })
    const failedStarts: Record<string, (sender: ServerResponse) => unknown> = {
      'an error as its first event': (sender) => sender.write(`event: error\n${overloaded}`),
      'an error after its role': (sender) => sender.write(opening + event({ error: { code: 502 } })),
      'an error after message_start': (sender) => sender.write(event({ type: 'message_start' }) + overloaded),
      'an error after an empty block': (sender) =>
        sender.write(event({ type: 'content_block_start', content_block: { text: '' } }) + overloaded),
      'an error in plain text': (sender) => sender.write('event: error\ndata: Overloaded\n\n'),
      'a failed response': (sender) =>
        sender.end(
          event({ type: 'response.created', response: { error: null } }) +
            event({ type: 'response.failed', response: { error: { code: 'a' } } }),
        ),
      'a broken connection': (sender) => sender.write(opening, () => sender.destroy()),
      'no content': (sender) => sender.end(opening),
      silence: (sender) => sender.write(opening),
    }
    for (const [name, fail] of Object.entries(failedStarts))
      it(`serves a stream that begins with ${name} from the fallback, and puts the provider on cooldown`, async () => {
        const { gateway } = at.plugin
        const { config = null } = await withFallback()
        const timeout = name === 'silence' && { read_timeout: 300 }
        const service = gateway.add('services', { host: '127.0.0.1', port: at.first.port, ...timeout })
          .id as string
        const route = gateway.add('routes', { hosts: ['test'], paths: ['/s'], service }).id as string
        for (const name of ['ai-proxy', 'recorder'])
          gateway.add('plugins', { name, enabled: true, config, route })
        at.first.reply = (response) => fail(response.writeHead(200, eventStream))
        at.second.reply = (response) => response.writeHead(200, eventStream).end(piece)
        for (const _ of [1, 2])
          expect(await at.post({ ...chat, stream: true }, [], '/s')).include({ status: 200, body: piece })
        expect(at.records.map((record) => record.upstream_status)).deep.equal([
          `${timeout ? 504 : 502}, 200`,
          '200',
        ])
      })

    it("holds a stream's opening events until its first content, and forwards each later event immediately", async () => {
      await withFallback()
      const { sender, received } = await openStream(opening + piece)
      sender.write(overloaded)
      await until(() => received.join('') === opening + piece + overloaded)
      expect(at.second.requests).equal(0)
    })

    it("passes on a stream that begins with the client's own error, and puts no provider on cooldown", async () => {
      await withFallback()
      for (const error of [{ type: 'invalid_request_error' }, { code: 400 }]) {
        const body = `event: error\n${event({ error })}`
        at.first.reply = (response) => response.writeHead(200, eventStream).end(body)
        expect(await at.post({ ...chat, stream: true })).include({ body })
      }
      expect(at.second.requests).equal(0)
    })

    it("does not hold back a stream's opening events if no fallback is left", async () => {
      await configure()
      expect((await openStream(opening)).response.statusCode).equal(200)
    })

    it('drops the fallbacks of long prompts before it rejects a request for lack of memory', async () => {
      await at.stop()
      at = await startModelRoute('ai-proxy', { budgetBytes: 2 ** 21 })
      // A custom plugin keeps the body, since it could read it in its `log` phase.
      at.plugin.gateway.catalog.remove('gateway_plugins', ({ name }) => name === 'recorder')
      await withFallback({ logging: {} })
      const waiting: ServerResponse[] = []
      at.first.reply = (response) => waiting.push(response)
      const body = JSON.stringify({ messages: [{ role: 'user', content: 'a'.repeat(200_000) }] })
      const responses = []
      for (let sent = 1; sent <= 20; sent++) {
        responses.push(at.plugin.send('/', [], { method: 'POST', body }))
        await until(() => waiting.length === sent)
      }
      for (const response of waiting) response.writeHead(529).end()
      const statuses = (await Promise.all(responses)).map(({ status }) => status)
      expect(statuses).deep.equal([...Array(6).fill(200), ...Array(14).fill(529)])
      at.first.reply = failsWith(500)
      at.clock.advance(10_000)
      expect((await at.plugin.send('/', [], { method: 'POST', body })).status).equal(200)
    })

    it('does not retry a stream that has begun', async () => {
      await withFallback()
      const { sender, response } = await openStream()
      sender.destroy()
      await once(response, 'error')
      expect(at.second.requests).equal(0)
    })

    it('tries a provider last for ten seconds after its failure', async () => {
      await withFallback()
      const served = async () => (await at.post(chat)).headers['x-kong-llm-model']
      at.first.reply = failsWith(503)
      await served()
      at.first.reply = completionWith('Back')
      expect(await served()).equal('openai/two')
      at.clock.advance(10_000)
      expect(await served()).equal('openai/one')
    })

    it('requests no more tokens from any provider than ai-budget has reserved, and charges once', async () => {
      const fallbacks = [at.first.fieldsFor('open'), at.second.fieldsFor('o3', { max_tokens: 5000 })]
      await configure({ ...at.first.fieldsFor('one', { max_tokens: 20 }), fallbacks })
      await at.plugin.setup.add('ai-budget', { day: 1000, max_tokens: 100, policy: 'local' })
      at.first.reply = failsWith(500)
      // Based on the client's path, the budget would expect no completion.
      const remaining = async () =>
        Number((await at.post({ ...chat, n: 2 }, [], '/embeddings')).headers['x-ai-budget-remaining-day'])
      const before = await remaining()
      expect(before).within(750, 800)
      expect(at.first.asked.map(({ body }) => body?.max_tokens)).deep.equal([20, 100])
      expect(at.second.asked[0]?.body).deep.equal({ ...chat, model: 'o3', n: 2, max_completion_tokens: 100 })
      expect(await remaining()).equal(before - mockUsage.total_tokens)
    })

    it("skips a fallback whose key is missing in its vault, but requires the first provider's key", async () => {
      const absent = '{vault://env/troop-test-absent}'
      const keyless = ['Authorization', absent].map((header_name) => ({
        ...at.second.fieldsFor('keyless'),
        auth: { header_name, header_value: absent },
      }))
      await configure({ fallbacks: [...keyless, at.second.fieldsFor('two')] })
      at.first.reply = failsWith(500)
      expect((await at.plugin.send('/', [], { method: 'POST', body: JSON.stringify(chat) })).status).equal(
        200,
      )
      expect(at.second.asked.map(({ body }) => body?.model)).deep.equal(['two'])
      expect(JSON.stringify(at.plugin.gateway.lines)).include(absent)
      await withFallback(keyless[0])
      expect((await at.plugin.send('/')).status).equal(503)
    })

    it("tries a client's own key first, even while the configured one is on cooldown", async () => {
      await withFallback({ auth: { ...at.first.fieldsFor('one').auth, allow_override: true } })
      at.first.reply = failsWith(429)
      await at.post(chat)
      await at.post(chat, ['Authorization', 'Bearer own'])
      expect(at.first.asked[1]?.headers.authorization).equal('Bearer own')
    })
  })

  describe('isolates keys', () => {
    const places: Record<string, (key: string) => JsonObject> = {
      header: (key) => ({ header_name: 'api-key', header_value: key }),
      query: (key) => ({ param_name: 'key', param_value: key, param_location: 'query' }),
      body: (key) => ({ param_name: 'key', param_value: key, param_location: 'body' }),
    }

    async function requireKey(): Promise<void> {
      const { setup } = at.plugin
      setup.addKey(setup.addConsumer('team'), 'client-key')
      await setup.add('key-auth', {
        key_names: ['token', 'authorization'],
        key_in_body: true,
        hide_credentials: false,
      })
    }

    for (const [place, authWith] of Object.entries(places))
      it(`so that a key in the ${place} is in no response and no log, and reaches no other provider`, async () => {
        await withFallback({ auth: authWith('sk-secret/one') })
        at.second.reply = failsWith(401)
        const responses = []
        for (const status of [200, 401, 500]) {
          at.first.reply = (response, request) => {
            const quote = JSON.stringify({ error: request })
            response.writeEarlyHints({ link: '</a>; rel=preload', 'x-quote': quote })
            response.writeHead(status, 'sk-secret/one', {
              'X-Quote': quote,
              'Content-Encoding': 'gzip',
              'Set-Cookie': 'a=b',
              'OpenAI-Organization': 'shop',
            })
            response.addTrailers({ 'X-Late': quote })
            response.end(gzipSync(quote + quote.replaceAll('/', '\\/')))
          }
          responses.push(await at.post(chat))
        }
        for (const { body } of responses) expect(body).include('REDACTED')
        expect(JSON.stringify([responses, at.records, at.plugin.gateway.lines])).not.match(
          /sk-secret|set-cookie|openai-organization/,
        )
        expect(JSON.stringify(at.first.asked)).not.include('two')
        expect(JSON.stringify(at.second.asked).match(/sk-secret[^"]*/g)).deep.equal(['sk-secret/two'])
      })

    it("so that an error does not name the provider's account", async () => {
      await withFallback()
      at.first.reply = at.second.reply = (response) =>
        void response
          .writeHead(429, { 'OpenAI-Organization': 'org-1234567890' })
          .end('limit of org-1234567890')
      expect((await at.post(chat)).body).equal('limit of REDACTED')
    })

    it('so that only the first provider gets the headers of request-transformer and of an account', async () => {
      await requireKey()
      await withFallback()
      await at.plugin.setup.add('request-transformer', {
        replace: { headers: ['X-Title:shop', 'X-Absent:a', 'Host:other'] },
        add: { headers: ['X-Title:shop', 'X-Copy:$(headers.token)', 'Authorization:other'] },
        append: { headers: ['X-Tags:a', 'X-Tags:b'] },
      })
      at.first.reply = failsWith(500)
      await at.post(chat, ['token', 'client-key', 'X-Tags', 'own', 'OpenAI-Project', 'p'])
      const added = { 'x-title': 'shop', 'x-tags': 'a, b', 'openai-project': 'p' }
      expect(at.first.asked[0]?.headers)
        .include({ ...added, authorization: 'Bearer sk-secret/one', host: `127.0.0.1:${at.first.port}` })
        .not.any.keys('x-copy', 'x-absent')
      expect(at.second.asked[0]?.headers).not.any.keys(added)
    })

    it('so that a fallback gets none of these headers while the first provider is tried last', async () => {
      await withFallback()
      await at.plugin.setup.add('request-transformer', { add: { headers: ['X-Title:shop'] } })
      at.first.reply = failsWith(500)
      await at.post(chat)
      at.second.reply = failsWith(500)
      await at.post(chat, ['OpenAI-Project', 'p'])
      expect(at.records[1]).nested.include({ 'ai.proxy.meta.request_model': 'one' })
      const added = { 'x-title': 'shop', 'openai-project': 'p' }
      expect(at.second.asked[1]?.headers).not.any.keys(added)
      expect(at.first.asked[1]?.headers).include(added)
    })

    it('in the responses of proxy-cache', async () => {
      await configure({ route_type: 'preserve' })
      await at.plugin.setup.add('proxy-cache', { strategy: 'memory' })
      at.first.reply = (response, request) =>
        failsWith(404)(response.setHeader('Content-Type', 'application/json'), request)
      await at.plugin.send('/models')
      const { headers, body } = await at.plugin.send('/models')
      expect(headers['x-cache-status']).equal('Hit')
      expect(body).include('"Bearer REDACTED"')
    })

    for (const route_type of ['llm/v1/chat', 'preserve'])
      it(`so that the client's key reaches no provider with ${route_type}`, async () => {
        await requireKey()
        await withFallback({ route_type, auth: null })
        at.first.reply = failsWith(500)
        const headers = [
          'token',
          'client-key',
          'Authorization',
          'Bearer client-key',
          'Cookie',
          'a=client-key',
        ]
        expect((await at.post({ ...chat, token: 'client-key' }, headers, '/?token=client-key')).status).equal(
          200,
        )
        const upload = '--b\r\nContent-Disposition: form-data; name="token"\r\n\r\nclient-key\r\n--b--\r\n'
        expect((await at.post(upload, ['Content-Type', 'multipart/form-data; boundary=b'])).status).equal(400)
        expect(JSON.stringify([at.first.asked, at.second.asked])).not.match(/client-key|team/)
      })

    it("with allow_override, which passes the client's own key only to the first provider", async () => {
      await requireKey()
      await withFallback({ auth: { ...at.first.fieldsFor('one').auth, allow_override: true } })
      at.first.reply = failsWith(429)
      await at.post(chat, ['token', 'client-key', 'Authorization', 'Bearer own'])
      await at.post(chat, ['Authorization', 'Bearer client-key'])
      const keys = [...at.first.asked, ...at.second.asked].map(({ headers }) => headers.authorization)
      expect(keys).deep.equal([
        'Bearer own',
        'Bearer sk-secret/one',
        'Bearer sk-secret/two',
        'Bearer sk-secret/two',
      ])
    })
  })
})
