import { once } from 'node:events'
import { type AddressInfo, connect } from 'node:net'
import { pipeline } from 'node:stream'
import { createServer } from 'node:tls'
import { expect } from 'chai'
import type { JsonObject } from '../../src/base/json.ts'
import { tableOf } from '../../src/model/stored.ts'
import { sessionEntity } from '../../src/plugin-kit/auth/session-entity.ts'
import { certificate, certificateKey } from '../support/certificate.ts'
import { until } from '../support/log.ts'
import { ManualClock } from '../support/manual-clock.ts'
import type { RawResponse } from '../support/raw-http.ts'
import { RoutePlugin } from '../support/route-plugin.ts'
import { ScriptedIssuer, signingKey } from '../support/scripted-issuer.ts'
import { encodedPart, signedToken } from '../support/token.ts'
import { CatalogWriter } from '../support/writer.ts'

const form = ['Content-Type', 'application/x-www-form-urlencoded']
const bearer = (token: string) => ['Authorization', `Bearer ${token}`]
const seenBy = ({ body }: RawResponse): Record<string, string> => JSON.parse(body).headers
const locationOf = ({ headers }: RawResponse) => String(headers.location)
const setCookies = ({ headers }: RawResponse) => [headers['set-cookie'] ?? []].flat()
/** Returns the header with the last cookie that a response sets. */
const cookieOf = (response: RawResponse) => ['Cookie', String(setCookies(response).at(-1)?.split(';')[0])]

describe('sign-in by OpenID Connect', () => {
  let plugin: RoutePlugin
  let issuer: ScriptedIssuer
  let clock: ManualClock
  let writer: CatalogWriter

  function startEach(name: string): void {
    beforeEach(async () => {
      clock = new ManualClock()
      clock.advance(2_000_000)
      writer = new CatalogWriter()
      issuer = await new ScriptedIssuer().start()
      plugin = await RoutePlugin.start(name, {
        pluginClock: clock,
        writer,
        trust: { authorities: certificate },
      })
      writer.catalog = plugin.gateway.catalog
    })
    afterEach(async () => {
      await plugin?.stop()
      await issuer?.stop()
    })
  }

  const statusOf = async (headers: readonly string[], target = '/') =>
    (await plugin.send(target, headers)).status
  const statusFor = (claims: JsonObject) => statusOf(bearer(issuer.sign(claims)))
  const rows = () => writer.rows(tableOf(sessionEntity))

  async function callBack(claims: JsonObject = {}, target = '/'): Promise<RawResponse> {
    const begun = await plugin.send(target)
    return plugin.send(issuer.approve(locationOf(begun), claims), cookieOf(begun))
  }
  const signIn = async (claims: JsonObject = {}) => cookieOf(await callBack(claims))

  describe('openid-connect', () => {
    startEach('openid-connect')
    const configOf = (config: JsonObject) => ({
      issuer: issuer.url,
      client_id: 'gateway',
      client_secret: 'secret',
      ...config,
    })
    const configure = (config: JsonObject = {}) => plugin.configure(configOf(config))

    it("passes a token's claims on, and removes the client's own copies of these headers", async () => {
      await configure({
        upstream_headers_claims: ['name', 'roles', 'email'],
        upstream_headers_names: ['X-Name', 'X-Roles', 'X-Email'],
      })
      const token = issuer.sign({ name: 'A\r\nB', roles: ['a', 'b'] })
      const own = ['X-Email', 'x', 'X_Name', 'x', 'X-Consumer-ID', 'x']
      const seen = seenBy(await plugin.send('/', [...bearer(token), ...own]))
      expect(seen).include({ 'x-name': 'A%0D%0AB', 'x-roles': 'a, b', 'x-credential-identifier': 'ann' })
      expect(seen).not.any.keys('x-email', 'x_name', 'x-consumer-id')
    })

    it('refuses tokens that are expired, unsigned, forged, of another issuer or of another kind', async () => {
      await configure({ auth_methods: ['bearer'] })
      const claims = { iss: issuer.url, exp: 4_000_000_000 }
      const publicKey = String(issuer.keys[0]?.publicKey.export({ type: 'spki', format: 'pem' }))
      const wrong: JsonObject[] = [
        { exp: 2000 },
        { exp: null },
        { nbf: 2001 },
        { iss: 'other' },
        { events: {} },
        { cnf: {} },
      ]
      const tokens = [
        ...wrong.map((one) => issuer.sign(one)),
        `${encodedPart({ alg: 'none' })}.${encodedPart(claims)}.`,
        signedToken(claims, publicKey, { alg: 'HS256', kid: 'first' }),
        issuer.sign({}, signingKey('first')),
      ]
      for (const token of tokens) {
        const { status, headers } = await plugin.send('/', bearer(token))
        expect([status, headers['www-authenticate']], token).deep.equal([401, 'Bearer error="invalid_token"'])
      }
      expect(await statusFor({ exp: 2001 })).equal(200)
    })

    it('refuses ID tokens as bearer tokens, but not access tokens that repeat the nonce', async () => {
      await configure({ audience_required: ['gateway'] })
      const ofIdTokens: JsonObject[] = [{ nonce: 'n' }, { at_hash: 'h' }, { typ: 'ID' }, { token_use: 'id' }]
      for (const claims of ofIdTokens) expect(await statusFor(claims), JSON.stringify(claims)).equal(401)
      for (const claims of [{ scope: '' }, { scp: 'read' }, { typ: 'Bearer' }] as JsonObject[])
        expect(await statusFor({ nonce: 'n', ...claims }), JSON.stringify(claims)).equal(200)
      issuer.opaque = { id: { active: true, aud: 'gateway', nonce: 'n' } }
      expect(await statusOf(bearer('id'))).equal(401)
    })

    it('refuses a known token once it has expired, after the leeway', async () => {
      await configure({ leeway: 5 })
      const token = bearer(issuer.sign({ exp: 1996 }))
      expect(await statusOf(token)).equal(200)
      clock.advance(1000)
      expect(await statusOf(token)).equal(401)
    })

    it('takes a token from the query or a form, but not two different ones', async () => {
      await configure()
      const parameter = `access_token=${issuer.sign()}`
      expect(await statusOf([], `/?${parameter}`)).equal(200)
      expect((await plugin.send('/', form, { method: 'POST', body: parameter })).status).equal(200)
      expect(await statusOf(bearer(issuer.sign({ sub: 'bob' })), `/?${parameter}`)).equal(401)
    })

    it('demands the required audience, scopes, roles and groups', async () => {
      await configure({
        ...{
          audience_required: ['api'],
          scopes_required: ['read write', 'admin'],
          groups_required: ['The Team'],
        },
        ...{ roles_required: ['staff'], roles_claim: ['realm_access', 'roles'] },
      })
      const all = {
        aud: ['x', 'api'],
        scope: 'write read',
        groups: ['The Team'],
        realm_access: { roles: ['staff'] },
      }
      expect([await statusFor(all), await statusFor({ ...all, scope: 'admin' })]).deep.equal([200, 200])
      const lacks: JsonObject[] = [
        { aud: 'apis' },
        { scope: 'read' },
        { groups: ['Team'] },
        { realm_access: null },
      ]
      for (const lack of lacks) expect(await statusFor({ ...all, ...lack }), JSON.stringify(lack)).equal(403)
    })

    it('finds the consumer and the groups for acl by claims', async () => {
      await configure({ consumer_claim: ['sub'], authenticated_groups_claim: ['groups'] })
      await plugin.setup.add('acl', { allow: ['team'], always_use_authenticated_groups: true })
      plugin.setup.addConsumer('anna', 'ann')
      const seen = seenBy(await plugin.send('/', bearer(issuer.sign({ groups: ['team'] }))))
      expect(seen).include({ 'x-consumer-username': 'anna', 'x-authenticated-groups': 'team' })
      expect(await statusFor({ groups: ['other'] })).equal(403)
      expect(await statusFor({ sub: 'bob', groups: ['team'] })).equal(403)
    })

    it('lets a request without a valid token pass as the anonymous consumer, without its own claims', async () => {
      plugin.setup.addConsumer('guest')
      await configure({ auth_methods: ['bearer'], anonymous: 'guest', upstream_id_token_header: 'X-Id' })
      const seen = seenBy(await plugin.send('/', ['X-Id', 'x']))
      expect(seen).include({ 'x-consumer-username': 'guest' }).and.not.any.keys('x-id')
    })

    it('takes a new key at once, and drops the tokens of a withdrawn one', async () => {
      await configure()
      const old = bearer(issuer.sign())
      expect(await statusOf(old)).equal(200)
      issuer.keys.unshift(signingKey('second'))
      expect([await statusFor({}), await statusOf(old)]).deep.equal([200, 200])
      issuer.keys.pop()
      clock.advance(301_000)
      await until(async () => (await statusOf(old)) === 401)
    })

    it('fetches the keys once for 1,000 unknown key ids', async () => {
      await configure()
      const key = signingKey('')
      for (let round = 0; round < 50; round++) {
        const tokens = Array.from({ length: 20 }, (_, i) => issuer.sign({}, { ...key, kid: `${round}-${i}` }))
        const statuses = await Promise.all(tokens.map((token) => statusOf(bearer(token))))
        expect([...new Set(statuses)]).deep.equal([401])
      }
      expect(issuer.count('keys')).equal(1)
    }).timeout(120_000)

    it('answers 503 until it has the keys, and keeps these while the issuer is away', async () => {
      await configure()
      issuer.isAway = true
      expect([await statusFor({}), await statusFor({}), issuer.calls.length]).deep.equal([503, 503, 1])
      issuer.isAway = false
      clock.advance(2000)
      expect(await statusFor({})).equal(200)
      issuer.isAway = true
      clock.advance(86_400_000)
      expect(await statusFor({})).equal(200)
      await until(() => issuer.count('keys') === 2)
      expect(await statusFor({ sub: 'bob' })).equal(200)
    })

    it('trusts an issuer of another name only if the configuration says so', async () => {
      await configure({ issuer: `${issuer.url}/inner` })
      expect(await statusFor({})).equal(503)
      await configure({ issuer: `${issuer.url}/inner`, issuers_allowed: [issuer.url] })
      expect(await statusFor({})).equal(200)
    })

    it("verifies the issuer's certificate, unless ssl_verify is false", async () => {
      const front = createServer({ cert: certificate, key: certificateKey }, (socket) =>
        pipeline(socket, connect(issuer.port, '127.0.0.1'), socket, () => {}),
      )
      await once(front.listen(0, '127.0.0.1'), 'listening')
      const statusAt = async (host: string, ssl_verify: boolean) => {
        issuer.origin = `https://${host}:${(front.address() as AddressInfo).port}`
        await configure({ ssl_verify })
        return statusFor({})
      }
      try {
        expect([await statusAt('127.0.0.1', false), await statusAt('127.0.0.1', true)]).deep.equal([200, 503])
        expect([await statusAt('localhost', true), await statusOf(await signIn())]).deep.equal([200, 200])
      } finally {
        front.close()
      }
    })

    it('introspects an opaque token once within cache_ttl, and refuses refresh tokens', async () => {
      await configure({ cache_ttl: 60 })
      const active = { active: true, sub: 'ann' }
      issuer.opaque = {
        good: { ...active, token_type: 'Bearer' },
        untyped: active,
        refresh: { ...active, aud: 'a', token_use: 'refresh_token' },
      }
      expect(await Promise.all([1, 2, 3].map(() => statusOf(bearer('good'))))).deep.equal([200, 200, 200])
      expect(issuer.count('introspection')).equal(1)
      for (const token of ['untyped', 'refresh', 'unknown'])
        expect(await statusOf(bearer(token)), token).equal(401)
      issuer.opaque = {}
      clock.advance(60_000)
      expect(await statusOf(bearer('good'))).equal(401)
    })

    it('signs a browser in, returns it to its page, and keeps cookie and tokens secret', async () => {
      await configure({ redirect_uri: 'https://test/callback' })
      const response = await callBack({}, '/page?a=1')
      expect([response.status, locationOf(response)]).deep.equal([302, '/page?a=1'])
      expect(setCookies(response)[1]).match(/^session=oidc\.\w{64}; Path=\/; HttpOnly; Secure; SameSite=Lax$/)
      const seen = seenBy(await plugin.send('/', ['Cookie', `a=1; ${cookieOf(response)[1]}`]))
      expect(seen).include({ cookie: 'a=1', authorization: 'Bearer access-2' })
      expect(JSON.stringify(rows()))
        .not.include('access-2')
        .and.not.include(cookieOf(response)[1]?.slice(-64))
    })

    it('keeps the query of redirect_uri when it redeems the code', async () => {
      await configure({ redirect_uri: 'http://test/callback?app=wiki' })
      expect(await statusOf(await signIn())).equal(200)
    })

    it('gives a session only the scopes that the issuer names, since a browser can ask for fewer', async () => {
      await configure({ scopes: ['admin'], scopes_required: ['admin'] })
      expect(await statusOf(await signIn())).equal(403)
      issuer.granted = { scope: 'openid admin' }
      expect(await statusOf(await signIn())).equal(200)
    })

    it('keeps the tokens and the secret of a session out of log records', async () => {
      await configure({
        upstream_access_token_header: 'X-Access',
        upstream_id_token_header: 'X-Id',
        logout_uri_suffix: '/logout',
      })
      plugin.setup.configure('recorder', {})
      const cookie = await signIn()
      const seen = seenBy(await plugin.send('/', cookie))
      await plugin.send('/logout', cookie, { method: 'POST' })
      const records = JSON.stringify(await Promise.all([1, 2, 3, 4].map((n) => plugin.gateway.record(n))))
      for (const secret of [seen['x-access'], seen['x-id'], cookie[1]]) expect(records).not.include(secret)
    })

    it('refuses callbacks with a wrong state, nonce, audience or signature, and a used code', async () => {
      await configure()
      const [begun, other] = [await plugin.send('/'), await plugin.send('/')]
      const callback = issuer.approve(locationOf(begun))
      expect([await statusOf([], callback), await statusOf(cookieOf(other), callback)]).deep.equal([401, 401])
      expect(await statusOf(cookieOf(begun), `${callback}x`)).equal(401)
      const wrong: JsonObject[] = [{ nonce: 'other' }, { aud: 'other' }, { iss: 'other' }, { exp: 1001 }]
      for (const claims of wrong) expect((await callBack(claims)).status).equal(401)
      expect(
        await statusOf(cookieOf(other), issuer.approve(locationOf(other), {}, signingKey('first'))),
      ).equal(401)
      expect(rows()).deep.equal([])
      expect([
        await statusOf(cookieOf(begun), callback),
        await statusOf(cookieOf(begun), callback),
      ]).deep.equal([302, 401])
    })

    it('never returns a browser to another host', async () => {
      await configure()
      for (const target of ['//other.test', '/\\other.test', 'https://other.test', '/\t/other.test']) {
        const begun = await plugin.send('/')
        const cookie = String(cookieOf(begun)[1]).replace(/\..*/, `.${encodedPart(target)}`)
        expect(locationOf(await plugin.send(issuer.approve(locationOf(begun)), ['Cookie', cookie]))).equal(
          '/',
        )
      }
    })

    it('refuses scripts in place of redirecting them, and bounds the cookies of attempts', async () => {
      await configure()
      expect(await statusOf(['Sec-Fetch-Dest', 'empty'])).equal(401)
      const five = [1, 2, 3, 4, 5].map((i) => `session_signin_0000000${i}=x`).join('; ')
      const cookies = setCookies(await plugin.send('/', ['Cookie', five]))
      expect(cookies).length(2)
      expect(cookies[0]).match(/^session_signin_00000001=; Max-Age=0/)
    })

    it("checks a session against each configuration, and ignores another client's", async () => {
      await configure()
      issuer.granted = { access_token: issuer.sign({ roles: ['staff'] }) }
      const cookie = await signIn()
      const cases: [JsonObject, number][] = [
        [{ roles_required: ['staff'] }, 200],
        [{ roles_required: ['boss'] }, 403],
        [{ client_id: 'other' }, 302],
      ]
      for (const [config, status] of cases) {
        await configure(config)
        expect(await statusOf(cookie)).equal(status)
      }
    })

    it('refreshes once for parallel requests, and ends the session when the issuer refuses', async () => {
      await configure()
      const cookie = await signIn()
      clock.advance(300_000)
      const responses = await Promise.all(Array.from({ length: 20 }, () => plugin.send('/', cookie)))
      expect([...new Set(responses.map((one) => seenBy(one).authorization))]).deep.equal(['Bearer access-3'])
      issuer.refreshTokens.clear()
      clock.advance(300_000)
      expect([await statusOf(cookie), rows().length]).deep.equal([302, 0])
    })

    it('keeps a session while the issuer is away, and refreshes it afterwards', async () => {
      await configure()
      const cookie = await signIn()
      issuer.isAway = true
      clock.advance(300_000)
      expect([await statusOf(cookie), await statusOf(cookie), issuer.count('token')]).deep.equal([
        200, 200, 2,
      ])
      issuer.isAway = false
      clock.advance(60_000)
      expect(seenBy(await plugin.send('/', cookie)).authorization).equal('Bearer access-3')
    })

    it('keeps a session while writes fail, until its access token expires', async () => {
      await configure({ logout_uri_suffix: '/logout' })
      const cookie = await signIn()
      writer.onWrite = () => {
        throw Object.assign(new Error('away'), { code: 'write-failed' })
      }
      clock.advance(290_000)
      expect(await statusOf(cookie)).equal(200)
      expect((await plugin.send('/logout', cookie, { method: 'POST' })).status).equal(503)
      clock.advance(10_000)
      expect([await statusOf(cookie), (await callBack()).status]).deep.equal([503, 503])
      writer.onWrite = () => {}
      expect(await statusOf(cookie)).equal(200)
    })

    it('keeps its sessions beside those of the session plugin', async () => {
      await configure({ consumer_claim: ['sub'], session_cookie_name: 'sso', logout_uri_suffix: '/logout' })
      await plugin.setup.add('session', { secret: 's'.repeat(32), storage: 'kong' })
      plugin.setup.addConsumer('ann')
      const own = await signIn()
      const other = cookieOf(await plugin.send('/', own))
      await until(() => rows().length === 2)
      const both = ['Cookie', `${other[1]}; ${own[1]}`]
      expect([await statusOf(both), await statusOf(other)]).deep.equal([200, 302])
      await plugin.send('/logout', both, { method: 'POST' })
      expect([await statusOf(both), rows().length]).deep.equal([302, 1])
    })

    it('ends a session that is idle, and a busy one at the absolute timeout', async () => {
      await configure({ session_idling_timeout: 100, session_absolute_timeout: 200 })
      const [busy, idle] = [await signIn(), await signIn()]
      for (const _ of [1, 2]) {
        clock.advance(90_000)
        expect(await statusOf(busy)).equal(200)
      }
      expect(await statusOf(idle)).equal(302)
      clock.advance(20_000)
      expect(await statusOf(busy)).equal(302)
    })

    it('logs out by POST, revokes the tokens, and sends the browser to the issuer', async () => {
      await configure({
        logout_uri_suffix: '/logout',
        logout_revoke: true,
        logout_redirect_uri: ['http://test/bye'],
      })
      const cookie = await signIn()
      expect(await statusOf(cookie, '/logout')).equal(200)
      const response = await plugin.send('/logout', cookie, { method: 'POST' })
      expect(locationOf(response)).match(
        /end_session\?client_id=gateway&id_token_hint=ey.*&post_logout_redirect_uri=http/,
      )
      expect([cookieOf(response)[1], issuer.count('revocation'), await statusOf(cookie)]).deep.equal([
        'session=',
        2,
        302,
      ])
    })

    it('ends the sessions that a logout token names, and no later ones', async () => {
      await configure({ backchannel_logout_uri_suffix: '/back' })
      const events = { 'http://schemas.openid.net/event/backchannel-logout': {} }
      const post = async (token: string) =>
        (await plugin.send('/back', form, { method: 'POST', body: `logout_token=${token}` })).status
      const [one, two] = [await signIn({ sid: '1' }), await signIn({ sid: '2' })]
      const wrong: JsonObject[] = [
        {},
        { events, nonce: 'n' },
        { events, aud: 'other' },
        { events, exp: 1001 },
      ]
      for (const claims of wrong) expect(await post(issuer.sign(claims))).equal(400)
      expect(await post(issuer.sign({ events }, signingKey('first')))).equal(400)
      expect(await post(issuer.sign({ events, sid: '1' }))).equal(200)
      expect([await statusOf(one), await statusOf(two)]).deep.equal([302, 200])
      expect(await post(issuer.sign({ events }))).equal(200)
      const later = await signIn({ iat: 1001 })
      expect(await post(issuer.sign({ events }))).equal(200)
      expect([await statusOf(two), await statusOf(later)]).deep.equal([302, 200])
    })

    it("accepts Kong's other fields at their defaults, and refuses other values and contradictions", async () => {
      const refusal = (config: JsonObject) => plugin.refusalOf(configOf(config))
      expect(
        await refusal({
          verify_nonce: true,
          domains: null,
          response_type: ['code'],
          session_storage: 'redis',
        }),
      ).equal('none')
      expect(await refusal({ domains: ['example.test'] })).include('domains')
      expect(await refusal({ upstream_headers_claims: ['a'] })).include('the same length')
      expect(await refusal({ auth_methods: ['password'] })).include('no caller could authenticate')
    })

    it('closes the route while the secret is missing from its vault', async () => {
      await configure({ client_secret: '{vault://env/absent-oidc-secret}' })
      expect(await statusFor({})).equal(503)
    })
  })

  describe('oidc', () => {
    startEach('oidc')
    const configure = (config: JsonObject = {}) =>
      plugin.configure({
        discovery: `${issuer.url}/.well-known/openid-configuration`,
        client_id: 'gateway',
        client_secret: 'secret',
        ...config,
      })
    const decoded = (value = '') => JSON.parse(Buffer.from(value, 'base64').toString())

    it('signs in, sends its three headers, and logs out at /logout', async () => {
      await configure({ redirect_uri_path: '/callback' })
      const cookie = await signIn()
      const seen = seenBy(await plugin.send('/', cookie))
      expect([
        decoded(seen['x-userinfo']).name,
        decoded(seen['x-id-token']).sub,
        seen['x-access-token'],
      ]).deep.equal(['Ann', 'ann', 'access-2'])
      expect([locationOf(await plugin.send('/logout', cookie)), await statusOf(cookie)]).deep.equal([
        '/',
        302,
      ])
    })

    it('introspects with bearer_only, and names its realm', async () => {
      await configure({ bearer_only: 'yes', introspection_endpoint: `${issuer.url}/introspection` })
      issuer.opaque = { good: { active: true, token_type: 'Bearer', sub: 'ann' } }
      expect(decoded(seenBy(await plugin.send('/', bearer('good')))['x-userinfo']).sub).equal('ann')
      expect((await plugin.send('/')).headers['www-authenticate']).equal('Bearer realm="kong"')
    })

    it('verifies tokens for its own audience with bearer_jwt_auth_enable, ID tokens too', async () => {
      await configure({ bearer_jwt_auth_enable: 'yes', bearer_jwt_auth_signing_algs: ['ES256'] })
      expect([await statusFor({ nonce: 'n' }), await statusFor({ aud: 'other' })]).deep.equal([200, 401])
    })

    it("lets the paths of filters pass, without the client's own identity", async () => {
      await configure({ filters: '^/health$,^/open/' })
      const own = ['x-userinfo', 'x-credential-identifier', 'x-consumer-id']
      const headers = own.flatMap((name) => [name, 'x'])
      expect(seenBy(await plugin.send('/health', headers))).not.any.keys(own)
    })

    it('applies no filter to a path that the service may read as another one', async () => {
      await configure({ filters: '^/open/' })
      const targets = [
        '/open/../closed',
        '/closed?/open/',
        '/open/..%2fclosed',
        '/open/%2e%2e;/closed',
        '/open/..\\closed',
      ]
      for (const target of targets) expect(await statusOf([], target), target).equal(302)
    })
  })
})
