// Tests which kinds of JWT openid-connect and oidc accept as bearer tokens, and how the rejection of other
// kinds is reported.
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'
import { ScriptedIssuer } from '../../../support/plugins/scripted-issuer.ts'

/**
 * The claims besides `iss`, `sub`, `aud: gateway`, `iat` and `exp`, and the type in the header if that is not
 * `JWT`.
 */
type Shape = readonly [claims: JsonObject, typ?: string]

const session = { jti: 'j', azp: 'gateway', sid: 's' }
const scope = 'openid profile'
const nobody = { sub: null, iat: null }
const events = { 'http://schemas.openid.net/event/backchannel-logout': {} }

const accessTokens: Record<string, Shape> = {
  Keycloak: [{ ...session, typ: 'Bearer', scope }],
  'Keycloak, by RFC 9068': [{ ...session, typ: 'Bearer', scope }, 'at+jwt'],
  'Keycloak, of a service account': [{ azp: 'gateway', client_id: 'gateway', typ: 'Bearer', scope }],
  'Keycloak, lightweight': [{ ...session, typ: 'Bearer', scope, sub: null }],
  Cognito: [{ token_use: 'access', client_id: 'app', scope }],
  'a client alone': [{ sub: null, client_id: 'app' }],
  'at+jwt with a nonce': [{ nonce: 'n' }, 'application/at+JWT'],
  unmarked: [{}],
}

const idTokens: Record<string, Shape> = {
  Keycloak: [{ ...session, typ: 'ID', nonce: 'n', at_hash: 'h' }],
  'Keycloak, after a refresh': [{ ...session, typ: 'ID', at_hash: 'h' }],
  'typed in a claim': [{ typ: 'ID' }],
  'with c_hash': [{ c_hash: 'h' }],
  'typed in the header': [{}, 'id_token+jwt'],
}

/**
 * Keycloak 26 signs its refresh, offline, action, initial and registration tokens and its cookie with a
 * secret, and gives some no expiry. Here they have its public key, an expiry and a fitting audience, which is
 * the worst case.
 */
const otherTokens: Record<string, Shape> = {
  refresh: [{ ...session, typ: 'Refresh', scope }],
  offline: [{ ...session, typ: 'Offline', scope }],
  logout: [{ typ: 'Logout', sid: 's', events }, 'logout+jwt'],
  'user info': [{ iat: null, exp: null, preferred_username: 'ann' }],
  'authorization response with an error': [{ ...nobody, error: 'login_required' }],
  'authorization response with a code': [{ ...nobody, code: 'c', session_state: 's' }],
  'authorization response with a token': [{ ...nobody, access_token: 't', token_type: 'Bearer' }],
  action: [{ typ: 'verify-email', azp: 'gateway', nonce: 'n', eml: 'ann@example.test' }],
  'action, by its type alone': [{ typ: 'execute-actions', azp: 'gateway' }],
  'initial access': [{ typ: 'InitialAccessToken', sub: null }],
  'registration access': [{ typ: 'RegistrationAccessToken', sub: null, registration_auth: 'anonymous' }],
  'identity cookie': [{ typ: 'Serialized-ID', sid: 's' }],
  'bound to a key': [{ ...session, typ: 'DPoP', cnf: { jkt: 'k' } }],
  'logout, by its header alone': [{}, 'logout+jwt'],
  'result of introspection': [{}, 'token-introspection+jwt'],
  'refresh, by token_use': [{ token_use: 'refresh' }],
  'refresh with the header of an access token': [{ typ: 'Refresh' }, 'at+jwt'],
  'empty subject': [{ sub: '' }],
}

describe('bearer tokens of an OpenID issuer', () => {
  let plugin: RoutePlugin
  let issuer: ScriptedIssuer
  let clock: ManualClock
  afterEach(async () => {
    await plugin?.stop()
    await issuer?.stop()
  })

  async function start(name: string, config: JsonObject): Promise<void> {
    clock = new ManualClock()
    issuer = await new ScriptedIssuer().start()
    plugin = await RoutePlugin.start(name, { pluginClock: clock })
    const place = { [name === 'oidc' ? 'discovery' : 'issuer']: issuer.url }
    await plugin.configure({ ...place, client_id: 'gateway', client_secret: 'secret', ...config })
  }

  const send = (token: string) => plugin.send('/', ['Authorization', `Bearer ${token}`])
  const sign = ([claims, typ = 'JWT']: Shape) => issuer.sign(claims, undefined, { typ })

  async function passing(shapes: Record<string, Shape>): Promise<string[]> {
    const names = []
    for (const [name, shape] of Object.entries(shapes)) {
      const { status } = await send(sign(shape))
      expect(status, name).oneOf([200, 401])
      if (status === 200) names.push(name)
    }
    return names
  }

  const configurations: [plugin: string, config: JsonObject, takesIdTokens?: true][] = [
    ['openid-connect', {}],
    ['openid-connect', { auth_methods: ['bearer'], audience_required: ['gateway'] }],
    ['openid-connect', { id_token_audiences: ['other'] }],
    ['openid-connect', { id_token_audiences: ['gateway'] }, true],
    ['oidc', { use_jwks: 'yes', bearer_only: 'yes' }],
    ['oidc', { bearer_jwt_auth_enable: 'yes', bearer_jwt_auth_signing_algs: ['ES256'] }, true],
  ]
  for (const [name, config, takesIdTokens] of configurations)
    it(`pass ${name} with ${JSON.stringify(config)} only if they are of a kind that it accepts`, async () => {
      await start(name, config)
      expect(await passing(otherTokens)).deep.equal([])
      expect(await passing(accessTokens)).deep.equal(Object.keys(accessTokens))
      expect(await passing(idTokens)).deep.equal(takesIdTokens ? Object.keys(idTokens) : [])
    })

  it('need the type at+jwt with require_at_jwt, even if the issuer reports them as active', async () => {
    await start('openid-connect', { require_at_jwt: true })
    expect(await passing(accessTokens)).deep.equal(['Keycloak, by RFC 9068', 'at+jwt with a nonce'])
    issuer.opaque = { good: { active: true, token_type: 'Bearer', sub: 'ann' } }
    expect((await send('good')).status).equal(401)
  })

  for (const [name, config] of [
    ['openid-connect', {}],
    ['openid-connect', { auth_methods: ['introspection'] }],
    ['oidc', { bearer_only: 'yes' }],
    ['oidc', { bearer_only: 'yes', use_jwks: 'yes' }],
  ] as const)
    it(`pass ${name} with ${JSON.stringify(config)} only if they name its client`, async () => {
      await start(name, config)
      const statusOf = async (claims: JsonObject) => {
        const token = issuer.sign({ aud: 'other', ...claims })
        issuer.opaque[token] = { active: true, token_type: 'Bearer', sub: 'ann', aud: 'other', ...claims }
        return (await send(token)).status
      }
      for (const claims of [{ aud: ['a', 'gateway'] }, { azp: 'gateway' }, { client_id: 'gateway' }])
        expect(await statusOf(claims), JSON.stringify(claims)).equal(200)
      for (const claims of [{ azp: 'other' }, { aud: null }, { aud: 'gateway other' }, { sub: 'gateway' }])
        expect(await statusOf(claims), JSON.stringify(claims)).equal(401)
    })

  it('pass an introspection without issuer, client or audience only if the whole issuer is accepted', async () => {
    await start('openid-connect', { auth_methods: ['introspection'] })
    issuer.opaque = { bare: { active: true, token_type: 'Bearer', sub: 'ann' } }
    expect((await send('bare')).status).equal(401)
    const client = { issuer: issuer.url, client_id: 'gateway', client_secret: 'secret' }
    await plugin.configure({ ...client, audience_claim: ['iss'], audience_required: [issuer.url] })
    expect((await send('bare')).status).equal(200)
  })

  it('are rejected beside a forged one that a service could read', async () => {
    await start('oidc', { bearer_only: 'yes', use_jwks: 'yes' })
    const lines = ['Authorization', 'Bearer a.b.c x', 'Authorization', `Bearer ${issuer.sign()}`]
    expect((await plugin.send('/', lines)).status).equal(401)
  })

  it("are not the client's own refreshed ID tokens, which have no nonce", async () => {
    await start('openid-connect', { auth_methods: ['bearer'] })
    expect((await send(issuer.sign({ auth_time: 1000 }))).status).equal(401)
    expect((await send(issuer.sign({ auth_time: 1000, scope: 'read' }))).status).equal(200)
  })

  it('need a subject or a client in the result of introspection, which then identifies the caller', async () => {
    await start('openid-connect', {})
    const active = { active: true, token_type: 'Bearer', aud: 'gateway' }
    issuer.opaque = { nameless: active, named: { ...active, azp: 'app' } }
    expect((await send('nameless')).status).equal(401)
    expect(JSON.parse((await send('named')).body).headers['x-credential-identifier']).equal('app')
  })

  it('exempt their caller from the plugins of the anonymous consumer, to which key-auth has fallen back', async () => {
    await start('openid-connect', { anonymous: 'guest' })
    const { setup } = plugin
    const guest = setup.addConsumer('guest')
    await setup.add('key-auth', { anonymous: 'guest' })
    await setup.add('request-termination', { status_code: 401 }, guest)
    await setup.add('rate-limiting', { year: 2 }, guest)
    await setup.add('rate-limiting', { year: 1000 })
    const responses = [await send(sign([{}])), await send('wrong')]
    expect(responses.map(({ status, headers }) => [status, headers['ratelimit-limit']])).deep.equal([
      [200, '1000'],
      [401, '2'],
    ])
  })

  it('do not exempt their caller from the plugins of a consumer whose key is also required', async () => {
    await start('openid-connect', {})
    const { setup } = plugin
    const banned = setup.addConsumer('banned')
    setup.addKey(banned, 'key')
    await setup.add('key-auth')
    await setup.add('request-termination', { status_code: 403 }, banned)
    const { status } = await plugin.send('/', ['apikey', 'key', 'Authorization', `Bearer ${sign([{}])}`])
    expect(status).equal(403)
  })

  it('leave the reason for their rejection in the log, with one line for many', async () => {
    await start('openid-connect', {})
    for (const token of ['unknown', sign([nobody]), sign([nobody]), sign([{ nbf: 3e9 }])]) await send(token)
    clock.advance(10_000)
    const lines = plugin.gateway.lines.filter(({ sentence }) => sentence === 'bearer tokens were refused')
    expect(lines.map(({ fields }) => [fields.reason, fields.requests])).deep.equal([
      ['the issuer reports it as inactive', 1],
      ['it specifies neither a subject nor a client', 2],
      ['it is not valid yet', 1],
    ])
  })
})
