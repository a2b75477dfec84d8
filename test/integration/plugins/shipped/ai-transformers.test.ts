import { gzipSync } from 'node:zlib'
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import {
  completionWith,
  failsWith,
  type MockProvider,
  mockUsage,
} from '../../../support/plugins/mock-provider.ts'
import { type ModelRoute, startModelRoute } from '../../../support/plugins/model-route.ts'

for (const name of ['ai-request-transformer', 'ai-response-transformer'])
  describe(`${name} @slow`, () => {
    const isOfRequests = name === 'ai-request-transformer'
    let at: ModelRoute
    beforeEach(async () => {
      at = await startModelRoute(name)
      at.plugin.upstream.answer = (request, response) => request.pipe(response)
    })
    afterEach(() => at.stop())

    function configure(config: JsonObject = {}) {
      const logging = { log_statistics: true, log_payloads: true }
      const llm = { route_type: 'llm/v1/chat', logging, ...at.first.fieldsFor('one') }
      return at.plugin.configure({ prompt: 'Translate.', llm, ...config })
    }

    it("replaces the body with the model's completion, and logs the usage", async () => {
      await configure()
      expect(await at.post('Hello', ['apikey', 'client-key'])).include({ status: 200, body: 'Bonjour' })
      const messages = [
        { role: 'system', content: 'Translate.' },
        { role: 'user', content: 'Hello' },
      ]
      expect(at.first.asked[0]?.body).deep.equal({ messages, model: 'one', stream: false })
      expect(at.first.asked[0]?.headers)
        .include({ authorization: 'Bearer sk-secret/one' })
        .not.property('apikey')
      expect(at.records[0]).nested.property(`ai.${name}.usage`).include(mockUsage)
      expect([(await at.post('')).status, at.first.requests]).deep.equal([200, 1])
    })

    it('takes the first match of the pattern, also if it has a word that equals the key', async () => {
      await configure({ transformation_extract_pattern: '\\{(.|\n)*\\}' })
      at.first.reply = completionWith('Sure: {\n"é": "sk-secret/one"} Enjoy!')
      expect((await at.post('Hello')).body).equal('{\n"é": "sk-secret/one"}')
    })

    it('fails the request if the model fails, and shows neither the body nor the key', async () => {
      await configure({ transformation_extract_pattern: '\\d+' })
      const cases: [MockProvider['reply'], string][] = [
        [failsWith(401), 'status code 401'],
        [failsWith(200), "no 'choices'"],
        [completionWith('none'), 'did not match'],
        [completionWith('12', 'length'), 'cut its answer short'],
        [(response) => response.destroy(), 'no usable response'],
        [() => at.clock.advance(60_000), 'no usable response'],
      ]
      for (const [reply, message] of cases) {
        at.first.reply = reply
        expect(await at.post('Hello'))
          .include({ status: 400 })
          .property('body')
          .include(message)
          .not.match(/Hello|sk-secret/)
      }
      const errors = at.plugin.gateway.lines.map(({ fields }) => String(fields.error))
      expect(JSON.stringify([at.records, errors]))
        .include('status code 401')
        .not.include('sk-secret')
      expect(at.plugin.upstream.requests).equal(isOfRequests ? 0 : cases.length)
    })

    it("hides the caller's key in a body from the model", async () => {
      const { setup } = at.plugin
      setup.addKey(setup.addConsumer('team'), 'client-key')
      await setup.add('key-auth', { key_in_body: true, hide_credentials: false })
      await configure()
      await at.post({ apikey: 'client-key' }, ['Content-Type', 'application/json'])
      expect(at.first.asked[0]?.text).include('REDACTED').not.include('client-key')
    })

    it("leaves a word in the body that equals the caller's key", async () => {
      const { setup } = at.plugin
      setup.addKey(setup.addConsumer('team'), 'marketing')
      await setup.add('key-auth')
      await configure()
      at.first.reply = (response, request) =>
        completionWith(JSON.parse(request.text).messages[1].content)(response, request)
      expect((await at.post({ team: 'marketing' }, ['apikey', 'marketing'])).body).equal(
        '{"team":"marketing"}',
      )
      expect(at.first.asked[0]?.text).not.include('marketing')
    })

    it('calls the model through its proxy', async () => {
      await configure({ http_proxy_host: '127.0.0.1', http_proxy_port: at.second.port })
      await at.post('Hello')
      expect(at.second.asked[0]?.url).equal(`${at.first.url}/v1/chat/completions`)
    })

    if (isOfRequests) return

    it('follows valid instructions, and responds with 500 to invalid ones', async () => {
      await configure({ parse_llm_response_json_instructions: true })
      at.first.reply = completionWith(
        '{"status":209,"headers":{"x-a":1,"content-encoding":"br"},"body":"<a/>"}',
      )
      const response = await at.post('Hello')
      expect(response).include({ status: 209, body: '<a/>' })
      expect(response.headers).include({ 'x-a': '1' }).not.property('content-encoding')
      at.first.reply = completionWith('{"body":{"id":1234567890123456789}}')
      expect((await at.post('Hello')).body).equal('{"id":1234567890123456789}')
      for (const answer of ['Sure!', '{"status":101}', '{"headers":{"a":"b\\nc"}}']) {
        at.first.reply = completionWith(answer)
        expect(await at.post('Hello'))
          .include({ status: 500 })
          .property('body')
          .include('instructions')
      }
    })

    it("lets response-transformer edit the model's completion, and hide fields from the model", async () => {
      await configure()
      await at.plugin.setup.add('response-transformer', {
        remove: { json: ['usage'] },
        rename: { json: ['pan:card'] },
        replace: { json: ['card:x', 'pin:x'] },
        append: { json: ['m:1'] },
        add: { json: ['n:1'] },
      })
      at.plugin.upstream.answer = (_request, response) =>
        response
          .writeHead(200, { 'Content-Type': 'application/json' })
          .end('{"usage":0,"pan":"4111","pin":"1"}')
      at.first.reply = completionWith('{"usage":1}')
      expect((await at.post('Hello')).body).equal('{"n":"1","m":["1"]}')
      expect(at.first.asked[0]?.body).nested.property('messages[1].content', '{"pan":"x","pin":"x"}')
    })

    it('transforms compressed and cached responses', async () => {
      await configure()
      await at.plugin.setup.add('proxy-cache', { strategy: 'memory' })
      at.plugin.upstream.answer = (_request, response) =>
        response
          .writeHead(200, { 'Content-Type': 'text/plain', 'Content-Encoding': 'gzip' })
          .end(gzipSync('Hello'))
      for (const status of ['Miss', 'Hit'])
        expect(await at.plugin.send('/', ['Accept-Encoding', 'gzip'])).nested.include({
          body: 'Bonjour',
          'headers.x-cache-status': status,
        })
      expect(at.first.asked[1]?.text).include('Hello')
    })
  })
