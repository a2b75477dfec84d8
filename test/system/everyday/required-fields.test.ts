// Access checks with only their required fields, on a real node.
import { createHash, createHmac } from 'node:crypto'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { asWriter, type SharedCluster, sharedCluster } from '../../support/node/shared-cluster.ts'
import { ScriptedIssuer } from '../../support/plugins/scripted-issuer.ts'
import { signedToken } from '../../support/plugins/token.ts'

describe('access checks with only their required fields', () => {
  const issuer = new ScriptedIssuer()
  let cluster: SharedCluster

  before(async () => {
    cluster = await sharedCluster()
    await issuer.start()
    await cluster.write('POST', '/consumers', { username: 'plain' })
  })
  after(() => issuer.stop())

  async function protect(route: string, name: string, config: JsonObject = {}): Promise<void> {
    await cluster.addRoute(route)
    await cluster.write('POST', `/routes/${route}/plugins`, { name, config })
  }
  const tryWrite = (path: string, body: JsonObject) => cluster.one.askGateway('POST', path, body, asWriter)
  const statusWith = async (path: string, token: string) =>
    (await cluster.two.call(path, { headers: { authorization: `Bearer ${token}` } })).status
  const failuresOf = (route: string) => cluster.troop('failures', '--status', '401', '--route', route)

  it('jwt rejects a token that has expired or is not valid yet', async () => {
    await protect('plain-jwt', 'jwt')
    await cluster.write('POST', '/consumers/plain/jwt', { key: 'plain', secret: 'secret' })
    const now = Date.now() / 1000
    const statuses = [{}, { exp: now + 3600 }, { exp: now - 1 }, { nbf: now + 3600 }].map((claims) =>
      statusWith('/plain-jwt', signedToken({ iss: 'plain', ...claims }, 'secret')),
    )
    expect(await Promise.all(statuses)).deep.equal([200, 200, 401, 401])
  })

  it("openid-connect rejects another application's token, and troop failures names the field", async () => {
    await protect('plain-openid', 'openid-connect', { issuer: issuer.url, client_id: 'gateway' })
    expect(await statusWith('/plain-openid', issuer.sign())).equal(200)
    expect(await statusWith('/plain-openid', issuer.sign({ aud: 'other', azp: 'other' }))).equal(401)
    expect(await failuresOf('plain-openid')).match(/another application.*audience_required/)
  })

  it('openid-connect needs a client or an audience, and trusts an introspection for a minute', async () => {
    await cluster.addRoute('plain-issuer')
    const add = (config: JsonObject) =>
      tryWrite('/routes/plain-issuer/plugins', {
        name: 'openid-connect',
        config: { issuer: issuer.url, ...config },
      })
    const rejected = await add({})
    expect(rejected.status).equal(400)
    expect(rejected.body.fields.config).keys('audience_required')
    expect(
      (await add({ audience_claim: ['iss'], audience_required: [issuer.url] })).body.config.cache_ttl,
    ).equal(60)
    expect(await statusWith('/plain-issuer', issuer.sign({ aud: 'other' }))).equal(200)
  })

  it('key-auth and basic-auth keep the credential from the service, and a limit still counts by it', async () => {
    await protect('plain-key', 'key-auth')
    await protect('plain-basic', 'basic-auth')
    const config = { hour: 1, limit_by: 'header', header_name: 'apikey' }
    await cluster.write('POST', '/routes/plain-key/plugins', { name: 'rate-limiting', config })
    for (const key of ['plain-1', 'plain-2'])
      await cluster.write('POST', '/consumers/plain/key-auth', { key })
    await cluster.write('POST', '/consumers/plain/basic-auth', { username: 'plain', password: 'word' })
    const calls = [
      ['/plain-key', { apikey: 'plain-1' }],
      ['/plain-key', { apikey: 'plain-2' }],
      ['/plain-basic', { authorization: `Basic ${btoa('plain:word')}` }],
    ] as const
    for (const [path, headers] of calls) {
      expect((await cluster.two.call(path, { headers })).status).equal(200)
      expect(cluster.upstream.seen.at(-1)?.headers).not.have.any.keys('apikey', 'authorization')
    }
    for (const name of ['hmac-auth', 'ldap-auth', 'oauth2', 'openid-connect']) {
      const { body } = await cluster.one.askGateway('GET', `/schemas/plugins/${name}`, undefined, asWriter)
      const { fields } = body.fields.find((field: JsonObject) => field.config).config
      expect(fields.find((field: JsonObject) => field.hide_credentials).hide_credentials.default, name).true
    }
  })

  it("with anonymous, one plugin does not hide another's credential, and an unused one is hidden too", async () => {
    await cluster.write('POST', '/consumers', { username: 'plain-guest' })
    await cluster.write('POST', '/consumers', { username: 'either' })
    await cluster.write('POST', '/consumers/either/key-auth', { key: 'either-key' })
    await cluster.write('POST', '/consumers/either/hmac-auth', { username: 'either', secret: 'secret' })
    await cluster.addRoute('either')
    const configs = {
      oauth2: { enable_client_credentials: true },
      'key-auth': { key_names: ['apikey', 'Authorization'] },
      'basic-auth': {},
      'hmac-auth': {},
    }
    for (const [name, config] of Object.entries(configs))
      await cluster.write('POST', '/routes/either/plugins', {
        name,
        config: { ...config, anonymous: 'plain-guest' },
      })
    const date = new Date().toUTCString()
    const signature = createHmac('sha256', 'secret').update(`date: ${date}`).digest('base64')
    const signed = `hmac username="either", algorithm="hmac-sha256", headers="date", signature="${signature}"`
    for (const headers of [
      { authorization: 'Bearer either-key' },
      { authorization: signed, date },
      { authorization: signed, apikey: 'either-key' },
      { authorization: `Basic ${btoa('either:word')}`, apikey: 'either-key' },
    ]) {
      await cluster.two.call('/either', { headers })
      const received = cluster.upstream.seen.at(-1)?.headers
      expect(received)
        .include({ 'x-consumer-username': 'either' })
        .and.not.have.any.keys('apikey', 'authorization')
    }
  })

  it('openid-connect stores its new hide_credentials, and an absent one keeps its old meaning', async () => {
    const config = { issuer: issuer.url, client_id: 'gateway', upstream_access_token_header: 'x-token' }
    await protect('plain-hidden', 'openid-connect', config)
    await protect('plain-shown', 'openid-connect', { ...config, hide_credentials: false })
    const token = issuer.sign()
    for (const [route, isHidden] of [
      ['plain-hidden', true],
      ['plain-shown', false],
    ] as const) {
      expect(await statusWith(`/${route}`, token)).equal(200)
      const { headers } = cluster.upstream.seen.at(-1) ?? expect.fail()
      expect([headers['x-token'], 'authorization' in headers]).deep.equal([token, !isHidden])
      const { body } = await cluster.one.askGateway('GET', `/routes/${route}/plugins`, undefined, asWriter)
      expect(body.data[0].config.hide_credentials).equal(isHidden)
    }
    const exported = await cluster.troop('config', 'export')
    expect(exported).match(/name: plain-shown[\s\S]*?hide_credentials: false/)
  })

  it('cors needs origins for credentials', async () => {
    await cluster.addRoute('plain-cors')
    const add = (config: JsonObject) => tryWrite('/routes/plain-cors/plugins', { name: 'cors', config })
    for (const origins of [null, []]) expect((await add({ credentials: true, origins })).status).equal(400)
    expect((await add({ credentials: true, origins: ['*'] })).status).equal(201)
    const { headers } = await cluster.two.call('/plain-cors', { headers: { origin: 'https://any.example' } })
    expect(headers.get('access-control-allow-origin')).equal('https://any.example')
  })

  it('hmac-auth needs a signed date, and compares a signed digest with the body', async () => {
    await protect('plain-hmac', 'hmac-auth')
    await cluster.write('POST', '/consumers/plain/hmac-auth', { username: 'plain', secret: 'secret' })
    const date = new Date().toUTCString()
    const digest = `SHA-256=${createHash('sha256').update('{"amount":1}').digest('base64')}`
    const statusOf = async (signed: Record<string, string>, body: string) => {
      const lines = Object.entries(signed).map(([name, value]) => `${name}: ${value}`)
      const signature = createHmac('sha256', 'secret').update(lines.join('\n')).digest('base64')
      const names = Object.keys(signed).join(' ')
      const authorization = `hmac username="plain", algorithm="hmac-sha256", headers="${names}", signature="${signature}"`
      const headers = { date, digest, authorization }
      return (await cluster.two.call('/plain-hmac', { method: 'POST', headers, body })).status
    }
    expect(await statusOf({ date, digest }, '{"amount":1}')).equal(200)
    expect(await statusOf({ date, digest }, '{"amount":9}')).equal(401)
    expect(await statusOf({ digest }, '{"amount":1}')).equal(401)
    expect(await failuresOf('plain-hmac')).include('must add date or x-date')
  })

  it('a preflight that skips a check reaches the service without a method in its query', async () => {
    await protect('plain-preflight', 'key-auth', { run_on_preflight: false })
    const response = await cluster.two.call(
      '/plain-preflight?a=1&_method=DELETE&%2Emethod=PUT&_method%00%ff=PUT',
      {
        method: 'OPTIONS',
      },
    )
    expect([response.status, response.body.url]).deep.equal([200, '/?a=1'])
  })

  it("a service's url discards nothing that is written beside it", async () => {
    const url = 'http://127.0.0.1:7000'
    for (const given of [url, `${url}/`, `${url}/pub`])
      expect((await tryWrite('/services', { url: given, path: '/public' })).body.path).equal('/public')
    const agreeing = { url: `${url}/a`, protocol: 'ws', host: '127.0.0.1', port: 7000, path: '/a' }
    const { body: created } = await tryWrite('/services', agreeing)
    for (const service of [
      { url, protocol: 'https' },
      { url, port: 7001 },
      { url: `${url}/a`, path: '/public' },
      { url: `${url}/a?code=1` },
      { url: 'http://user:password@127.0.0.1' },
    ]) {
      const { status, body, text } = await tryWrite('/services', service)
      expect([status, Object.keys(body.fields ?? {})], text).deep.equal([400, ['url']])
      expect(text).not.include('password@')
    }
    const patched = await cluster.write('PATCH', `/services/${created.id}`, {
      ...created,
      url: 'https://a.test',
    })
    expect(patched.body).include({ protocol: 'https', host: 'a.test', port: 443, path: null })
  })
})
