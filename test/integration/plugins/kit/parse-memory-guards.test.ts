// Plugins that authenticate, charge or rewrite reject a body that does not fit into memory. They must not
// carry on as if it had no token, no logout or no prompt. parse-memory.test.ts covers each kind of parser.
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { type FixedMemory, fixedMemory } from '../../../support/base/fixed-memory.ts'
import { type Body, jsonBodies } from '../../../support/base/large-bodies.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { completionWith, MockProvider } from '../../../support/plugins/mock-provider.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'
import { ScriptedIssuer } from '../../../support/plugins/scripted-issuer.ts'
import { CatalogWriter } from '../../../support/plugins/writer.ts'
import { ask, type RawResponse } from '../../../support/proxy/raw-http.ts'

const wide: JsonObject = JSON.parse(String(jsonBodies.emptyObjects(200_000).bytes))
const members: JsonObject = JSON.parse(String(jsonBodies.manyMembers(200_000).bytes))

/** A body can never fit into the first budget, does not fit into the second now, and fits into the third. */
const budgets = [
  { reservableBytes: 1, freeBytes: 1 },
  { reservableBytes: 1e9, freeBytes: 1 },
  { reservableBytes: 1e9, freeBytes: 1e9 },
]

describe('a body that does not fit into memory, at a security plugin', () => {
  let releases: AsyncDisposableStack
  let memory: FixedMemory
  let clock: ManualClock
  let plugin: RoutePlugin

  beforeEach(() => {
    releases = new AsyncDisposableStack()
    memory = fixedMemory(1e9)
    clock = new ManualClock()
  })
  afterEach(() => releases.disposeAsync())

  const keep = <Part extends { stop(): Promise<void> }>(part: Part) => releases.adopt(part, () => part.stop())

  async function start(name: string, config: JsonObject): Promise<void> {
    const writer = new CatalogWriter()
    plugin = keep(await RoutePlugin.start(name, { memory, writer, pluginClock: clock }))
    writer.catalog = plugin.gateway.catalog
    plugin.upstream.answer = (request, response) => request.pipe(response)
    plugin.setup.addConsumer('guest')
    await plugin.configure(config)
  }

  function post({ type, bytes }: Body, target = '/', headers: readonly string[] = []): Promise<RawResponse> {
    return ask(plugin.gateway.tlsPort, target, {
      method: 'POST',
      tls: {},
      headers: ['Host', 'test', 'Content-Type', type, ...headers],
      body: bytes,
    })
  }

  /** Sends a request under each budget, checks the statuses, and returns the last response. */
  async function expectStatuses(expected: number[], send: () => Promise<RawResponse>): Promise<RawResponse> {
    const responses: RawResponse[] = []
    for (const budget of budgets) {
      Object.assign(memory, budget)
      responses.push(await send())
      expect(memory.reservedBytes, 'reserved after the request').to.equal(0)
    }
    expect(responses.map(({ status }) => status)).to.deep.equal(expected)
    return responses.at(-1) as RawResponse
  }

  /** Returns the response to the only request that has reached the service. */
  async function expectRejected(send: () => Promise<RawResponse>): Promise<RawResponse> {
    const before = plugin.upstream.requests
    const response = await expectStatuses([413, 503, 200], send)
    expect(plugin.upstream.requests - before, 'requests that reached the service').to.equal(1)
    return response
  }

  describe('oauth2', () => {
    const client = { client_id: 'app', client_secret: 'secret' }
    const grant = { ...client, grant_type: 'client_credentials' }

    beforeEach(async () => {
      await start('oauth2', { enable_client_credentials: true, hide_credentials: true, anonymous: 'guest' })
      const consumer = plugin.setup.addConsumer('bob').id as string
      const kind = { client_type: 'confidential', hash_secret: false }
      plugin.gateway.add('oauth2_credentials', { consumer, ...kind, ...client })
    })

    it('issues no token, although the query string has all parameters', async () => {
      const target = `/oauth2/token?${new URLSearchParams(grant)}`
      const { body } = await expectStatuses([413, 503, 200], () => post(paddedForm({}), target))
      expect(JSON.parse(body)).to.have.property('access_token')
    })

    for (const [kind, bodyOf] of Object.entries({ JSON: paddedJson, 'a form': paddedForm }))
      it(`does not forward an access token in ${kind} as an anonymous request`, async () => {
        const { access_token } = JSON.parse((await post(json(grant), '/oauth2/token')).body)
        const { body } = await expectRejected(() => post(bodyOf({ access_token })))
        expect(access_token).to.be.a('string')
        expect(body).not.to.include(access_token)
      })
  })

  for (const [kind, bodyOf] of Object.entries({ JSON: paddedJson, 'a form': paddedForm }))
    it(`does not make session ignore a logout in ${kind}`, async () => {
      await start('session', { secret: 's'.repeat(32), read_body_for_logout: true })
      plugin.setup.addKey(plugin.setup.addConsumer('bob'), 'key')
      await plugin.setup.add('key-auth', { anonymous: 'guest' })
      const [cookie = ''] = String((await post(json({}), '/?apikey=key')).headers['set-cookie']).split(';')
      const logOut = () => post(bodyOf({ session_logout: 'yes' }), '/', ['Cookie', cookie])
      const { headers } = await expectStatuses([413, 503, 200], logOut)
      expect(String(headers['set-cookie'])).to.match(/^session=;/)
      expect(plugin.upstream.requests, 'only the login reached the service').to.equal(1)
    })

  it('is neither forwarded nor charged by ai-budget', async () => {
    await start('ai-budget', { minute: 1_000_000, max_tokens: 100, policy: 'local' })
    const usage = { prompt_tokens: 10, completion_tokens: 5, total_tokens: 15 }
    plugin.upstream.answer = (request, response) =>
      request.resume().on('end', () => response.end(JSON.stringify({ usage })))
    const send = (prompt: JsonObject) => post(json(prompt), '/v1/chat/completions')
    await expectRejected(() => send(wide))
    // A request that can never fit into the token budget shows the count.
    const { headers } = await send({ messages: wide.messages ?? [], max_tokens: 2_000_000 })
    expect(Number(headers['x-ai-budget-remaining-minute'])).to.equal(1_000_000 - usage.total_tokens)
  })

  it('does not pass ai-prompt-template as an untemplated request', async () => {
    const templates = [{ name: 'say', template: '{"prompt":"Say {{word}}"}' }]
    await start('ai-prompt-template', { templates, allow_untemplated_requests: true })
    const prompt = json({ ...wide, messages: '{template://say}', properties: { word: 'hi' } })
    expect((await expectRejected(() => post(prompt))).body).to.equal('{"prompt":"Say hi"}')
  })

  describe("as a model's completion", () => {
    const original = json({ secret: 'original' })
    let model: MockProvider

    async function startTransformer(name: string, config: JsonObject = {}): Promise<void> {
      model = keep(await new MockProvider().start())
      const answer = { ...wide, choices: [{ message: { content: 'Bonjour' }, finish_reason: 'stop' }] }
      model.reply = (response) => response.end(JSON.stringify(answer))
      const llm = { route_type: 'llm/v1/chat', ...model.fieldsFor('one') }
      await start(name, { prompt: 'Translate.', llm, ...config })
    }

    it('does not make ai-request-transformer forward the original request', async () => {
      await startTransformer('ai-request-transformer')
      expect((await expectRejected(() => post(original))).body).to.equal('Bonjour')
    })

    it('does not make ai-response-transformer send the original response', async () => {
      await startTransformer('ai-response-transformer')
      expect((await expectStatuses([502, 503, 200], postOriginal)).body).to.equal('Bonjour')
    })

    it('does not make ai-response-transformer ignore its instructions', async () => {
      await startTransformer('ai-response-transformer', { parse_llm_response_json_instructions: true })
      model.reply = completionWith(JSON.stringify({ ...wide, status: 403, body: 'withheld' }))
      expect((await expectStatuses([502, 503, 403], postOriginal)).body).to.equal('withheld')
    })

    async function postOriginal(): Promise<RawResponse> {
      const response = await post(original)
      expect(response.body).not.to.include('original')
      return response
    }
  })

  describe('openid-connect', () => {
    let issuer: ScriptedIssuer

    beforeEach(async () => {
      issuer = keep(await new ScriptedIssuer().start())
      const client = { client_id: 'gateway', client_secret: 'secret' }
      const auth_methods = ['bearer', 'introspection']
      await start('openid-connect', { issuer: issuer.url, ...client, auth_methods, anonymous: 'guest' })
    })

    async function expectOutage(token: string): Promise<void> {
      await expectStatuses([503, 503, 200], () => {
        // A failed fetch is not repeated for two seconds.
        clock.advance(3000)
        return post(json({}), '/', ['Authorization', `Bearer ${token}`])
      })
      expect(plugin.upstream.requests, 'requests that reached the service').to.equal(1)
      const errors = plugin.gateway.lines.map(({ fields }) => String(fields.error))
      expect(errors.join()).to.include('parsing the body needs')
    }

    const documents = { discovery: '.well-known/openid-configuration', keys: 'keys' }
    for (const [name, path] of Object.entries(documents))
      it(`counts as an outage if it is the ${name} document, and admits no anonymous caller`, async () => {
        const document = (await (await fetch(`${issuer.url}/${path}`)).json()) as JsonObject
        issuer.answers[path.split('/').at(-1) as string] = [200, { ...wide, ...document }]
        await expectOutage(issuer.sign())
      })

    it('counts as an outage if it is the result of an introspection, which is not cached', async () => {
      issuer.opaque.token = { ...wide, active: true, sub: 'ann', aud: 'gateway' }
      await expectOutage('token')
    })
  })
})

function json(value: JsonObject): Body {
  return { type: 'application/json', bytes: Buffer.from(JSON.stringify(value)) }
}

function paddedJson(fields: Record<string, string>): Body {
  return json({ ...members, ...fields })
}

/** The form is small enough for the token endpoint, which reads at most 64 KiB. */
function paddedForm(fields: Record<string, string>): Body {
  const text = `${'&'.repeat(60_000)}${new URLSearchParams(fields)}`
  return { type: 'application/x-www-form-urlencoded', bytes: Buffer.from(text) }
}
