// No credential for the gateway reaches a provider, and a provider's key reaches no other provider.
// test/clients/plugin-servers.test.ts tests the same for plugins in Go, Python and JavaScript.
import { mkdtemp, rm } from 'node:fs/promises'
import type { IncomingMessage } from 'node:http'
import https from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject, Row } from '../../../../src/base/json.ts'
import { declaredRole } from '../../../../src/model/plugin-traits.ts'
import { loadPlugins } from '../../../../src/node/host/plugins.ts'
import { definePlugin, Refusal } from '../../../../src/plugins/api/plugin.ts'
import { traitsKey } from '../../../../src/plugins/api/shipped.ts'
import { gatewayPlugins } from '../../../../src/plugins/shipped/plugins.ts'
import { basic, cheapHash } from '../../../support/model/passwords.ts'
import { writeLuaPlugin } from '../../../support/plugins/lua-folder.ts'
import { luaOptions } from '../../../support/plugins/lua-gateway.ts'
import { failsWith, type ProviderRequest } from '../../../support/plugins/mock-provider.ts'
import { type ModelRoute, startModelRoute } from '../../../support/plugins/model-route.ts'
import {
  authorityId,
  type Caller,
  type SecurityPluginSample,
  SecurityPluginSamples,
  sessionConfig,
} from '../../../support/plugins/security-plugin-samples.ts'
import { requireProgram } from '../../../support/programs/program.ts'
import { nextEvent } from '../../../support/wait.ts'

const chat = { messages: [{ role: 'user', content: 'Hello' }] }
const own = { authorization: 'Bearer sk-own-key' }

const authenticators = gatewayPlugins
  .filter((plugin) => /identifies|finds-consumers/.test(declaredRole(plugin[traitsKey], {})))
  .map(({ name }) => name)

/** These settings of `auth` let a request bring the provider's key. */
const openAuths = [
  null,
  { allow_override: true },
  { allow_override: true, header_name: 'Authorization', header_value: 'Bearer configured' },
]

const typescriptGuard = definePlugin({
  name: 'typescript-guard',
  priority: 1,
  phases: {
    access(request) {
      if (request.headers.get('authorization') !== 'Bearer gateway-key') throw new Refusal(401, 'no key')
      return undefined
    },
  },
})
const typescriptToken = definePlugin({
  name: 'typescript-token',
  priority: 900,
  phases: { access: (request) => void request.headers.set('Authorization', 'Bearer sk-short-lived') },
})
/** Passes a token on as openid-connect does for a browser with a cookie. */
const typescriptSession = definePlugin({
  name: 'typescript-session',
  priority: 1050,
  phases: {
    access(request) {
      request.callerToken = 'token-of-the-session'
      return void request.headers.set('X-Access-Token', request.callerToken)
    },
  },
})
const luaCheck =
  'if kong.request.get_header("authorization") ~= "Bearer gateway-key" then kong.response.exit(401) end'
const setsHeader = (value: string) => `kong.service.request.set_header("Authorization", ${value})`
const setsToken = setsHeader('"Bearer sk-short-lived"')

describe('the credentials of a request to ai-proxy @slow', () => {
  let at: ModelRoute
  let dir: string
  let surroundings: SecurityPluginSamples
  let samples: Readonly<Record<string, SecurityPluginSample>>
  let rows: Row[] = []

  before(async function () {
    requireProgram(this, 'openssl')
    dir = await mkdtemp(join(tmpdir(), 'troop-ai-credentials-'))
    const folder = await writeLuaPlugin(dir, 'lua-guard', `function Plugin:access() ${luaCheck} end`)
    const logger = await writeLuaPlugin(dir, 'lua-logger', 'function Plugin:log() end')
    const inLua = (await loadPlugins([folder, logger], undefined)).filter(({ name }) =>
      name.startsWith('lua-'),
    )
    surroundings = await new SecurityPluginSamples().start()
    at = await startModelRoute('ai-proxy', {
      plugins: [typescriptGuard, typescriptToken, typescriptSession, ...inLua],
      lua: luaOptions(),
      tls: { clientAuthoritiesFor: () => [] },
    })
    at.clock.advance(Date.now() + 60_000)
    at.first.reply = failsWith(500)
    const { setup, gateway } = at.plugin
    const ann = setup.addConsumer('ann')
    setup.addConsumer('guest')
    setup.addKey(ann, 'ann')
    setup.addCredential('basicauth_credentials', ann, { username: 'ann', password: cheapHash('ann') })
    setup.addCredential('hmacauth_credentials', ann, { username: 'ann', secret: 'ann' })
    setup.addCredential('jwt_secrets', ann, { key: 'ann', secret: 'ann', algorithm: 'HS256' })
    const application = gateway.add('oauth2_credentials', { consumer: ann.id as string, client_id: 'app' })
    gateway.add('oauth2_tokens', {
      access_token: 'ann',
      credential: application.id as string,
      expires_in: 0,
      service: null,
    })
    gateway.add('ca_certificates', { id: authorityId, cert: surroundings.authorities[0]?.cert as string })
    await use({ 'key-auth': {}, session: sessionConfig })
    const signedIn = await send({ headers: { apikey: 'ann' } })
    samples = surroundings.byName(at.clock.now(), [String(signedIn.headers['set-cookie']).replace(/;.*/, '')])
  })
  after(async () => {
    await Promise.all([at?.stop(), surroundings?.stop(), dir && rm(dir, { recursive: true })])
  })

  /** Replaces the route's plugins other than ai-proxy. */
  async function use(plugins: Record<string, JsonObject>): Promise<void> {
    const { setup, gateway } = at.plugin
    for (const row of rows) setup.remove('plugins', row)
    rows = []
    for (const [name, config] of Object.entries(plugins))
      rows.push(
        /^(?:lua|typescript)-/.test(name)
          ? gateway.add('plugins', { name, config })
          : await setup.add(name, config),
      )
  }

  async function send({ headers, certificate }: Caller, path = '/', body: JsonObject = chat) {
    const tls = { ...certificate, rejectUnauthorized: false, port: at.plugin.gateway.tlsPort, agent: false }
    const request = https.request({
      ...tls,
      host: '127.0.0.1',
      path,
      method: 'POST',
      headers: { host: 'test', ...headers },
    })
    const [response] = (await nextEvent(request.end(JSON.stringify(body)), 'response')) as [IncomingMessage]
    await nextEvent(response.resume(), 'end')
    return response
  }

  /**
   * Returns what the first provider has received beyond the standard fields. Its fallback must get no extras.
   */
  async function extrasFor(auth: JsonObject | null, ...request: Parameters<typeof send>) {
    const fallbacks = [{ model: at.second.fieldsFor('two').model }]
    await at.plugin.configure({ route_type: 'llm/v1/chat', ...at.first.fieldsFor('one'), auth, fallbacks })
    expect((await send(...request)).statusCode).equal(200)
    expect(extrasOf(at.second.asked.pop())).deep.equal({})
    return extrasOf(at.first.asked.pop())
  }

  function extrasOf(asked: ProviderRequest | undefined): Record<string, unknown> {
    const { url, headers, body } = asked as ProviderRequest
    const usual = /^(?:host|via|connection|accept-encoding|content-(?:type|length)|messages|model)$/
    const all = [...Object.entries({ ...headers, ...body }), ...new URL(url, 'http://test').searchParams]
    return Object.fromEntries(
      all.filter(([name, value]) => !usual.test(name) && value !== 'Bearer configured'),
    )
  }

  async function expectNoExtras(...request: Parameters<typeof send>): Promise<void> {
    for (const auth of openAuths)
      expect(await extrasFor(auth, ...request), JSON.stringify(auth)).deep.equal({})
  }

  /** A client can repeat its credential wherever an SDK expects a key. */
  function repeating(caller: Caller): Caller {
    const [value] = Object.entries(caller.headers ?? {})
      .filter(([name]) => name !== 'date')
      .map(([, text]) => text)
    const copies = value && { authorization: `Bearer ${value}`, 'x-api-key': value }
    return { ...caller, headers: { ...copies, ...caller.headers } }
  }

  it("include the access token of a session, which is not in the client's request", async () => {
    const copying = { add: { headers: ['Authorization:Bearer $(headers["x-access-token"])'] } }
    await use({ 'typescript-session': {}, 'request-transformer': copying })
    await expectNoExtras({})
  })

  it('include those of every shipped authentication plugin', () => {
    expect(authenticators).include.members(
      gatewayPlugins.filter((one) => one.authenticates).map(({ name }) => name),
    )
    expect(authenticators).include.members(['forward-auth', 'session'])
  })

  for (const name of authenticators)
    it(`stay in the gateway with ${name}, also with anonymous and combined with key-auth`, async () => {
      const {
        configs,
        callers: [caller = {}],
      } = samples[name] as SecurityPluginSample
      for (const config of configs) {
        await use({ [name]: config })
        await expectNoExtras(repeating(caller))
        await use({ 'key-auth': { anonymous: 'guest' }, [name]: config })
        await expectNoExtras(repeating({ ...caller, headers: { ...caller.headers, apikey: 'ann' } }))
        if (!config.anonymous) continue
        await use({ [name]: config })
        const mistyped = Object.entries(caller.headers ?? {}).map(([name, value]) => [name, `${value}x`])
        await expectNoExtras(repeating({ headers: Object.fromEntries(mistyped) }))
      }
    })

  it('stay in the gateway if another plugin has accepted the caller first', async () => {
    const keyAuth = { anonymous: 'guest', key_names: ['key', 'x-api-key'], key_in_body: true }
    await use({
      jwt: { anonymous: 'guest', header_names: ['x-token'] },
      'key-auth': keyAuth,
      'basic-auth': { anonymous: 'guest' },
    })
    const token = String(samples.jwt?.callers[0]?.headers?.authorization)
    const headers = { 'x-token': token, 'x-api-key': 'ann', authorization: basic('ann', 'ann') }
    await expectNoExtras({ headers }, '/?key=ann', { ...chat, key: 'ann' })
  })

  it('stay in the gateway if an authentication plugin sets them as headers', async () => {
    const {
      configs: [config],
      callers: [caller = {}],
    } = samples.oidc as SecurityPluginSample
    await use({ oidc: { ...config, access_token_header_name: 'X-Api-Key' }, 'typescript-token': {} })
    expect(await extrasFor(null, caller)).deep.equal({ authorization: 'Bearer sk-short-lived' })
    await use({ oidc: { ...config, access_token_header_name: 'X-Api-Key' } })
    await expectNoExtras(caller)
    const authenticate = 'kong.client.authenticate(nil, { id = "ann" })'
    await use({ 'pre-function': { access: [`${authenticate} ${setsToken}`] } })
    await expectNoExtras({})
  })

  const guards = {
    'typescript-guard': {},
    'lua-guard': {},
    'pre-function': { access: [luaCheck] },
    'post-function': { access: [luaCheck] },
  }
  for (const [name, config] of Object.entries(guards))
    it(`stay in the gateway if ${name} checks them`, async () => {
      await use({ [name]: config })
      expect((await send({})).statusCode).equal(401)
      await expectNoExtras(
        repeating({ headers: { authorization: 'Bearer gateway-key' } }),
        '/?key=gateway-key',
      )
    })

  it('stay in the gateway if custom code prepares them for a later plugin', async () => {
    await use({
      'pre-function': { access: [setsHeader('"Bearer " .. kong.request.get_query_arg("k")')] },
      'lua-guard': {},
    })
    await expectNoExtras({}, '/?k=gateway-key')
    await use({
      'pre-function': { access: [setsHeader('"Basic " .. ngx.encode_base64("ann:ann")')] },
      'basic-auth': {},
    })
    await expectNoExtras({})
  })

  it("include the client's own key for the first provider, if nothing authenticates", async () => {
    await use({ cors: {} })
    const headers = { ...own, 'x-api-key': 'sk-other', 'x-private': 'a' }
    for (const auth of openAuths.slice(0, 2))
      expect(await extrasFor(auth, { headers }, '/?key=k&other=a')).deep.equal({
        ...own,
        'x-api-key': 'sk-other',
        key: 'k',
      })
    expect(await extrasFor({ ...openAuths[2], allow_override: false }, { headers })).deep.equal({})
  })

  it("include the client's own key next to key-auth only with allow_override", async () => {
    await use({ 'key-auth': {} })
    const caller = { headers: { ...own, apikey: 'ann' } }
    expect(await extrasFor(null, caller)).deep.equal({})
    for (const auth of openAuths.slice(1)) expect(await extrasFor(auth, caller)).deep.equal(own)
  })

  it('include a key and parameters that a transformer or custom code sets', async () => {
    const token = { authorization: 'Bearer sk-short-lived' }
    const signedIn = { headers: { authorization: basic('ann', 'ann') } }
    const setsQuery = 'kong.service.request.set_query({ tenant = "a", other = "b" })'
    await use({ 'key-auth': {}, 'pre-function': { access: [setsToken, setsQuery] } })
    const caller = { headers: { apikey: 'ann', 'x-word': 'short' } }
    expect(await extrasFor(null, caller, '/?other=b')).deep.equal({ ...token, tenant: 'a' })
    for (const plugins of [{ 'typescript-token': {} }, { 'post-function': { access: [setsToken] } }]) {
      await use({ 'basic-auth': {}, ...plugins })
      expect(await extrasFor(null, signedIn)).deep.equal(token)
      expect(await extrasFor({ ...openAuths[2], allow_override: false }, signedIn)).deep.equal({})
    }
    const add = { querystring: ['tenant:a', 'copy:$(headers.authorization)'] }
    await use({
      'basic-auth': { hide_credentials: false },
      'request-transformer': { replace: { headers: ['Authorization:Bearer sk-short-lived'] }, add },
    })
    expect(await extrasFor(null, signedIn, '/?other=b')).deep.equal({ ...token, tenant: 'a' })
  })

  it("include the client's own key next to code that runs only after the request is sent", async () => {
    await use({
      'post-function': { header_filter: ['kong.response.set_header("A", "1")'] },
      'lua-logger': {},
    })
    for (const auth of openAuths) expect(await extrasFor(auth, { headers: own })).deep.equal(own)
  })

  it('stay in the gateway if the route matches on them', async () => {
    await use({})
    const { gateway } = at.plugin
    const { config = null } = await at.plugin.configure({
      route_type: 'llm/v1/chat',
      model: at.first.fieldsFor('one').model,
    })
    const headers = { authorization: ['Bearer Gateway-Key'] }
    const route = gateway.add('routes', { hosts: ['test'], paths: ['/secret'], headers })
    rows.push(gateway.add('plugins', { name: 'ai-proxy', config, route: route.id as string }))
    await send({ headers: { authorization: 'Bearer gateway-key', 'x-api-key': 'sk-own' } }, '/secret')
    expect(extrasOf(at.first.asked.pop())).deep.equal({ 'x-api-key': 'sk-own' })
  })

  it('stay in the gateway if forward-auth has got them in the query', async () => {
    const {
      configs: [config = {}],
      callers: [caller = {}],
    } = samples['forward-auth'] as SecurityPluginSample
    await use({ 'forward-auth': config })
    await expectNoExtras(caller, '/?key=gateway-key')
  })

  /** Only a global configuration runs in `rewrite`. */
  async function useRewrite(code: string, plugins: Record<string, JsonObject>): Promise<void> {
    await use(plugins)
    rows.push(at.plugin.gateway.add('plugins', { name: 'pre-function', config: { rewrite: [code] } }))
  }

  it('include a key that custom code sets in rewrite, unless it is for the gateway', async () => {
    await useRewrite(setsToken, { 'key-auth': {} })
    for (const auth of openAuths)
      expect(await extrasFor(auth, { headers: { apikey: 'ann' } })).deep.equal({
        authorization: 'Bearer sk-short-lived',
      })
    await useRewrite(setsHeader('"Basic " .. ngx.encode_base64("ann:ann")'), { 'basic-auth': {} })
    await expectNoExtras({})
    const {
      configs: [config],
      callers: [caller = {}],
    } = samples.oidc as SecurityPluginSample
    await useRewrite('return', {
      oidc: { ...config, access_token_header_name: 'X-Api-Key' },
      'pre-function': { log: ['return'] },
    })
    await expectNoExtras(caller)
  })

  it('do not reach the provider if a global Lua rewrite checks them, although the route has its own snippet', async () => {
    await useRewrite(luaCheck, { 'pre-function': { log: ['return'] } })
    expect((await send({})).statusCode).equal(401)
    await expectNoExtras({ headers: { authorization: 'Bearer gateway-key' } })
  })

  it("include a key that custom code sets before a consumer's own ai-proxy applies", async () => {
    const { setup, gateway } = at.plugin
    const bob = setup.addConsumer('bob')
    setup.addKey(bob, 'bob')
    setup.addCredential('basicauth_credentials', bob, { username: 'bob', password: cheapHash('bob') })
    const general = await at.plugin.configure({
      route_type: 'llm/v1/chat',
      model: at.first.fieldsFor('one').model,
    })
    setup.remove('plugins', general)
    gateway.add('plugins', { name: 'ai-proxy', config: general.config ?? null, consumer: bob.id as string })
    const extrasWith = async (code: string, guard: string) => {
      await use({ 'pre-function': { access: [code] }, [guard]: {} })
      await send({ headers: { apikey: 'bob' } })
      return extrasOf(at.first.asked.pop())
    }
    expect(await extrasWith(setsToken, 'key-auth')).deep.equal({ authorization: 'Bearer sk-short-lived' })
    expect(await extrasWith(setsHeader('"Basic " .. ngx.encode_base64("bob:bob")'), 'basic-auth')).deep.equal(
      {},
    )
    const identifies = `kong.client.authenticate({ id = "${bob.id}" }, { id = "bob" }) ${setsToken}`
    expect(await extrasWith(identifies, 'cors')).deep.equal({})
  })

  it("keep a transformer's constant even if a client sends it as its key", async () => {
    await use({
      'key-auth': { anonymous: 'guest' },
      'request-transformer': { add: { headers: ['X-Guardrail:strict'] } },
    })
    expect(await extrasFor(null, { headers: { apikey: 'strict' } })).deep.equal({ 'x-guardrail': 'strict' })
  })

  describe('with headers that request-transformer renames', () => {
    const renaming = (...headers: string[]) => ({ 'request-transformer': { rename: { headers } } })
    const tenant = { 'x-tenant': 'blue' }

    it('do not include other headers, which the first provider gets as a service would', async () => {
      const extrasWith = async (edits: JsonObject, headers: Record<string, string>) => {
        const rename = { headers: ['X-Team:X-Group', 'x-group:X-Tenant'] }
        await use({ 'key-auth': {}, 'request-transformer': { rename, ...edits } })
        return extrasFor(null, { headers: { apikey: 'ann', ...headers } })
      }
      const team = { 'x-team': 'blue', x_tenant: 'red' }
      const other = { headers: ['X-Tenant:other'] }
      expect(await extrasWith({}, team)).deep.equal(tenant)
      expect(await extrasWith({}, { 'x-tenant': 'red', x_team: 'red' })).deep.equal({})
      expect(await extrasWith({ add: other }, team)).deep.equal(tenant)
      expect(await extrasWith({ add: other }, {})).deep.equal({ 'x-tenant': 'other' })
      expect(await extrasWith({ replace: other }, team)).deep.equal({ 'x-tenant': 'other' })
      expect(await extrasWith({ append: other }, team)).deep.equal({ 'x-tenant': 'blue, other' })
    })

    it("include the client's own key", async () => {
      await use({ 'basic-auth': {}, ...renaming('x-provider-key:authorization') })
      const headers = { authorization: basic('ann', 'ann') }
      await expectNoExtras({ headers })
      for (const auth of openAuths)
        expect(
          await extrasFor(auth, { headers: { ...headers, 'x-provider-key': own.authorization } }),
        ).deep.equal(own)
    })

    for (const name of ['key-auth', 'basic-auth', 'jwt'])
      it(`stay in the gateway with ${name}, under any new name`, async () => {
        const { headers = {} } = samples[name]?.callers[0] ?? {}
        const [[header, value]] = Object.entries(headers) as [[string, string]]
        for (const to of ['x-moved', 'x_moved', 'x-api-key', 'idempotency-key', 'openai-project']) {
          const renames = renaming(`${header}:${to}`, 'x-copy:x-other', 'x-team:x-tenant')
          await use({ [name]: { anonymous: 'guest' }, ...renames })
          for (const sent of [value, `${value}x`])
            expect(
              await extrasFor(null, { headers: { [header]: sent, 'x-copy': sent, 'x-team': 'blue' } }),
              to,
            ).deep.equal(tenant)
        }
      })

    it('stay in the gateway if their name is spelled with underscores', async () => {
      const keyAuth = { key_names: ['gate_key'], anonymous: 'guest' }
      await use({ 'key-auth': keyAuth, ...renaming('gate-key:x-one', 'gate_key:x-two') })
      for (const name of ['gate-key', 'gate_key'])
        for (const key of ['ann', 'mistyped']) await expectNoExtras({ headers: { [name]: key } })
    })

    it('stay in the gateway if an authentication plugin has set them', async () => {
      await use({ 'key-auth': {}, ...renaming('x-consumer-username:x-user') })
      await expectNoExtras({ headers: { apikey: 'ann', 'x-consumer-username': 'bob' } })
    })

    it('stay in the gateway if custom code could have checked them', async () => {
      for (const to of ['x-moved', 'idempotency-key', 'openai-project']) {
        const renames = renaming('authorization:x-api-key', `x_token:${to}`)
        await use({ 'pre-function': { access: [luaCheck] }, ...renames })
        await expectNoExtras({ headers: { authorization: 'Bearer gateway-key', x_token: 'other-key' } })
      }
    })
  })

  it('are redacted in errors if custom code has set them', async () => {
    await use({ 'typescript-token': {} })
    await at.plugin.configure({ route_type: 'llm/v1/chat', model: at.first.fieldsFor('one').model })
    expect((await at.post(chat)).body)
      .include('Bearer REDACTED')
      .not.include('sk-short-lived')
  })
})
