import { type AddressInfo, connect } from 'node:net'
import { pipeline } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import { createServer } from 'node:tls'
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { tryParseExact } from '../../../../src/base/parsing/exact-json.ts'
import { tableOf } from '../../../../src/model/stored.ts'
import { sessionEntity } from '../../../../src/plugins/kit/auth/session-entity.ts'
import { openidConnect } from '../../../../src/plugins/shipped/openid-connect/openid-connect.ts'
import { openidFields } from '../../../../src/plugins/shipped/openid-connect/openid-fields.ts'
import { requestToExplain } from '../../../../src/reports/request-explanation.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { certificate, certificateKey } from '../../../support/network/certificate.ts'
import { pluginWarnings } from '../../../support/plugins/plugin-warnings.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'
import { ScriptedIssuer, signingKey } from '../../../support/plugins/scripted-issuer.ts'
import { encodedPart, signedToken } from '../../../support/plugins/token.ts'
import { CatalogWriter } from '../../../support/plugins/writer.ts'
import { connectHttp2 } from '../../../support/proxy/http2-client.ts'
import type { RawResponse } from '../../../support/proxy/raw-http.ts'
import { nextEvent, until } from '../../../support/wait.ts'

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

    it('keeps all digits of a long number in a token, a session, user info and an introspection', async () => {
      const digits = '1234567890123456789'
      const exact = (json: string) => tryParseExact(json) as JsonObject
      const claims = exact(`{"id":${digits},"teams":[${digits}]}`)
      const forever = { ...claims, ...exact('{"exp":9223372036854775807}') }
      plugin.setup.addConsumer(String(Number(digits)))
      plugin.setup.addConsumer(digits)
      await configure({
        consumer_claim: ['id'],
        groups_claim: ['teams'],
        groups_required: [digits],
        search_user_info: true,
        upstream_headers_claims: ['id'],
        upstream_headers_names: ['x-id'],
      })
      issuer.opaque.opaque = { active: true, sub: 'ann', aud: 'gateway', ...claims }
      const callers = [bearer(issuer.sign(forever)), bearer('opaque'), await signIn(claims)]
      issuer.answers.userinfo = [200, { sub: 'ann', ...claims }]
      for (const headers of [...callers, await signIn()])
        expect(seenBy(await plugin.send('/', headers))).include({
          'x-id': digits,
          'x-consumer-username': digits,
        })
    })

    it('sends a code once, also if the issuer resets the connection', async () => {
      await configure()
      await signIn()
      let calls = 0
      issuer.intercept = ({ url, socket }) => {
        if (!url?.endsWith('/token')) return false
        calls++
        socket.destroy()
        return true
      }
      expect([(await callBack()).status, calls]).deep.equal([503, 1])
    })

    it("responds with 503 to one sign-in if the issuer's proxy sends an error page", async () => {
      await configure()
      issuer.answers.token = [403, 'blocked']
      expect([(await callBack()).status, rows().length]).deep.equal([503, 0])
      delete issuer.answers.token
      expect(await statusOf(await signIn())).equal(200)
    })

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

    it('rejects tokens that are expired, unsigned, forged, of another issuer or of another kind', async () => {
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

    it('rejects ID tokens as bearer tokens, but not access tokens that repeat the nonce', async () => {
      await configure({ audience_required: ['gateway'] })
      const ofIdTokens: JsonObject[] = [{ nonce: 'n' }, { at_hash: 'h' }, { typ: 'ID' }, { token_use: 'id' }]
      for (const claims of ofIdTokens) expect(await statusFor(claims), JSON.stringify(claims)).equal(401)
      for (const claims of [{ scope: '' }, { scp: 'read' }, { typ: 'Bearer' }] as JsonObject[])
        expect(await statusFor({ nonce: 'n', ...claims }), JSON.stringify(claims)).equal(200)
      issuer.opaque = { id: { active: true, aud: 'gateway', nonce: 'n' } }
      expect(await statusOf(bearer('id'))).equal(401)
    })

    it('rejects a cached token once it has expired, after the leeway', async () => {
      await configure({ leeway: 5 })
      const token = bearer(issuer.sign({ exp: 1996 }))
      expect(await statusOf(token)).equal(200)
      clock.advance(1000)
      expect(await statusOf(token)).equal(401)
    })

    it('accepts a token from the query or a form, but not two different ones', async () => {
      await configure()
      const parameter = `access_token=${issuer.sign()}`
      expect(await statusOf([], `/?${parameter}`)).equal(200)
      expect((await plugin.send('/', form, { method: 'POST', body: parameter })).status).equal(200)
      expect(await statusOf(bearer(issuer.sign({ sub: 'bob' })), `/?${parameter}`)).equal(401)
      const post = async (sub: string, body: string) =>
        (await plugin.send('/', [...form, ...bearer(issuer.sign({ sub }))], { method: 'POST', body })).status
      expect(await post('bob', parameter)).equal(401)
      for (const body of ['a=1', `a=${'1'.repeat(100_000)}`]) {
        expect(await post('bob', body)).equal(200)
        expect(plugin.upstream.seen.at(-1)?.body).equal(body)
      }
    })

    it('passes on a large form in chunks, after searching its start for a token', async () => {
      await configure()
      const headers = [...form, ...bearer(issuer.sign())]
      const body = ['a=', '1'.repeat(100_000), '2'.repeat(100_000)]
      expect((await plugin.send('/', headers, { method: 'POST', body })).status).equal(200)
      expect(plugin.upstream.seen.at(-1)?.body).equal(body.join(''))
    })

    it('enforces the required audience, scopes, roles and groups', async () => {
      await configure({
        audience_required: ['api'],
        scopes_required: ['read write', 'admin'],
        groups_required: ['The Team'],
        roles_required: ['staff'],
        roles_claim: ['realm_access', 'roles'],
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

    it('accepts a new signing key immediately, and rejects the tokens of a withdrawn key', async () => {
      await configure()
      const old = bearer(issuer.sign())
      expect(await statusOf(old)).equal(200)
      issuer.keys.unshift(signingKey('second'))
      expect([await statusFor({}), await statusOf(old)]).deep.equal([200, 200])
      issuer.keys.pop()
      clock.advance(301_000)
      await until(async () => (await statusOf(old)) === 401)
    })

    it('fetches the keys once for 1,000 unknown key ids @slow', async () => {
      await configure()
      const key = signingKey('')
      for (let round = 0; round < 50; round++) {
        const tokens = Array.from({ length: 20 }, (_, i) => issuer.sign({}, { ...key, kid: `${round}-${i}` }))
        const statuses = await Promise.all(tokens.map((token) => statusOf(bearer(token))))
        expect([...new Set(statuses)]).deep.equal([401])
      }
      expect(issuer.count('keys')).equal(1)
    }).timeout(120_000)

    it('responds with 503 until it has the keys, and keeps these while the issuer is unreachable', async () => {
      await configure()
      issuer.isUnreachable = true
      expect([await statusFor({}), await statusFor({}), issuer.calls.length]).deep.equal([503, 503, 1])
      issuer.isUnreachable = false
      clock.advance(2000)
      expect(await statusFor({})).equal(200)
      issuer.isUnreachable = true
      clock.advance(86_400_000)
      expect(await statusFor({})).equal(200)
      await until(() => issuer.count('keys') === 2)
      expect(await statusFor({ sub: 'bob' })).equal(200)
    })

    it('trusts an issuer with a different name only if the configuration allows it', async () => {
      await configure({ issuer: `${issuer.url}/inner` })
      expect(await statusFor({})).equal(503)
      await configure({ issuer: `${issuer.url}/inner`, issuers_allowed: [issuer.url] })
      expect(await statusFor({})).equal(200)
    })

    it("verifies the issuer's certificate, unless ssl_verify is false", async () => {
      const front = createServer({ cert: certificate, key: certificateKey }, (socket) =>
        pipeline(socket, connect(issuer.port, '127.0.0.1'), socket, () => {}),
      )
      await nextEvent(front.listen(0, '127.0.0.1'), 'listening')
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

    it('introspects an opaque token once within cache_ttl, and rejects refresh tokens', async () => {
      await configure({ cache_ttl: 60 })
      const active = { active: true, sub: 'ann', client_id: 'gateway' }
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

    it('counts cache_ttl from the request to the issuer, however late the response is', async () => {
      await configure({ cache_ttl: 60 })
      issuer.opaque = { good: { active: true, sub: 'ann', token_type: 'Bearer', aud: 'gateway' } }
      issuer.intercept = ({ url }) => {
        if (url?.endsWith('/introspection')) clock.advance(2000)
        return false
      }
      expect(await statusOf(bearer('good'))).equal(200)
      issuer.opaque = {}
      clock.advance(58_000)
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

    it('leaves -._~ in the id and the secret of its client as they are', async () => {
      await configure({ client_id: '12-ab.apps', client_secret: 'G-a_b~ :+*é' })
      await signIn({ aud: '12-ab.apps' })
      expect(atob(String(issuer.authorization).slice(6))).equal('12-ab.apps:G-a_b~+%3A%2B%2A%C3%A9')
    })

    it('distinguishes page navigations from script requests behind a service worker, and over plain HTTP', async () => {
      await configure()
      const cases: [string[], number][] = [
        [['Sec-Fetch-Dest', 'empty', 'Sec-Fetch-Mode', 'navigate'], 302],
        [['User-Agent', 'Mozilla/5.0', 'Accept', 'text/html,*/*'], 302],
        [['User-Agent', 'curl/8', 'Accept', '*/*'], 302],
        [['User-Agent', 'Mozilla/5.0', 'Accept', '*/*'], 401],
        [['X-Requested-With', 'XMLHttpRequest'], 401],
      ]
      for (const [headers, status] of cases) expect(await statusOf(headers), String(headers)).equal(status)
    })

    it('sends a stale callback to the page of the session, or else to the issuer, once', async () => {
      await configure({ redirect_uri: 'http://test/wiki/callback' })
      const stale = '/wiki/callback?code=c&state=s'
      const cookie = cookieOf(await callBack({}, '/wiki/page?a=1'))
      expect(locationOf(await plugin.send(stale, cookie))).equal('/wiki/page?a=1')
      expect(locationOf(await callBack({}, stale))).equal('/wiki/')
      expect(await statusOf([], issuer.approve(locationOf(await plugin.send(stale))))).equal(401)
    })

    it('treats a link with state and code parameters as a normal page, and stops redirecting a browser without cookies', async () => {
      const link = '/search?state=CA&code=94105'
      for (const redirect_uri of ['http://test/callback', null]) {
        await configure({ redirect_uri })
        expect(locationOf(await callBack({}, link))).equal(link)
        const again = await plugin.send(issuer.approve(locationOf(await plugin.send('/'))))
        expect(await statusOf([], issuer.approve(locationOf(again)))).equal(401)
      }
    })

    it('stops redirecting a browser without cookies behind a proxy that changes the path of the callback', async () => {
      await configure({ redirect_uri: 'http://test/outer/callback' })
      const follow = (response: RawResponse) =>
        plugin.send(issuer.approve(locationOf(response)).replace('/outer', ''))
      const again = await follow(await plugin.send('/'))
      expect((await follow(again)).status).equal(401)
    })

    it('shares no session with a route that takes its claims from another endpoint @slow', async () => {
      for (const name of ['token', 'userinfo']) {
        await configure({ [`${name}_endpoint`]: `${issuer.url}/${name}` })
        const cookie = await signIn()
        expect(await statusOf(cookie)).equal(200)
        await configure()
        expect(await statusOf(cookie), name).equal(302)
      }
    })

    it('signs in once more for a route that requests more scopes, even if another route receives the callback @slow', async () => {
      const wishes: JsonObject[] = [
        { scopes: ['admin'] },
        { audience: ['api'] },
        { authorization_query_args_names: ['acr_values'], authorization_query_args_values: ['gold'] },
        { search_user_info: true, groups_claim: ['name'], groups_required: ['Ann'] },
      ]
      for (const config of wishes) {
        await configure()
        const first = await signIn()
        await configure(config)
        const begun = await plugin.send('/', first)
        expect(begun.status, JSON.stringify(config)).equal(302)
        expect(await statusOf([...first, 'Sec-Fetch-Dest', 'empty'])).equal(
          config.groups_required ? 403 : 200,
        )
        await configure()
        const second = cookieOf(
          await plugin.send(issuer.approve(locationOf(begun)), [...first, ...cookieOf(begun)]),
        )
        expect(await statusOf(second)).equal(200)
        await until(async () => (await statusOf(first)) === 302)
        await configure(config)
        expect(await statusOf(second)).equal(200)
      }
    })

    describe('with routes that request different scopes', () => {
      const open = (scope: string) =>
        configure({ scopes: [scope], logout_uri_suffix: '/logout', session_idling_timeout: 100 })
      const tokenAt = async (scope: string, cookie: string[]) => {
        await open(scope)
        const response = await plugin.send('/', cookie)
        return response.status === 200 ? seenBy(response).authorization : response.status
      }
      async function signInAt(scope: string, cookie: string[] = [], claims: JsonObject = {}) {
        await open(scope)
        const begun = await plugin.send('/', cookie)
        const callback = issuer.approve(locationOf(begun), claims)
        return cookieOf(await plugin.send(callback, [...cookie, ...cookieOf(begun)]))
      }

      it('keeps a session for each route, while the user stays on one of them @slow', async () => {
        const cookie = await signInAt('c', await signInAt('b', await signInAt('a')))
        expect([await tokenAt('c', cookie), await tokenAt('b', cookie)]).deep.equal([
          'Bearer access-6',
          'Bearer access-4',
        ])
        for (const _ of [1, 2]) {
          clock.advance(90_000)
          expect(await tokenAt('a', cookie)).equal('Bearer access-2')
        }
      })

      it('ends all of these sessions at a logout', async () => {
        const cookie = await signInAt('b', await signInAt('a'))
        expect(rows()).length(2)
        await plugin.send('/logout', cookie, { method: 'POST' })
        expect(rows()).deep.equal([])
      })

      it("ends another user's sessions at a sign-in", async () => {
        const cookie = await signInAt('b', await signInAt('a'), { sub: 'bob' })
        expect(await tokenAt('a', cookie)).equal(302)
        await until(() => rows().length === 1)
      })

      it("distinguishes users by their issuer's name, too", async () => {
        const issuers_allowed = [issuer.url, 'https://second.test']
        await configure({ issuers_allowed, scopes: ['a'] })
        const first = await signIn()
        await configure({ issuers_allowed, scopes: ['b'] })
        const begun = await plugin.send('/', first)
        const callback = issuer.approve(locationOf(begun), { iss: 'https://second.test' })
        const cookie = cookieOf(await plugin.send(callback, [...first, ...cookieOf(begun)]))
        await configure({ issuers_allowed, scopes: ['a'] })
        expect(await statusOf(cookie)).equal(302)
      })

      // A browser has one cookie for the host and one for the domain after a change of session_cookie_domain.
      it('finds the new session behind an older cookie of the same name', async () => {
        const older = await signInAt('a')
        expect(await tokenAt('b', [...older, ...(await signInAt('b', older))])).equal('Bearer access-4')
      })

      it("accepts only the newer of two users' cookies, and ends both sessions at a logout @slow", async () => {
        const cookies = [...(await signInAt('a')), ...(await signInAt('b', [], { sub: 'bob' }))]
        expect([await tokenAt('a', cookies), await tokenAt('b', cookies)]).deep.equal([
          302,
          'Bearer access-4',
        ])
        await plugin.send('/logout', cookies, { method: 'POST' })
        expect(rows()).deep.equal([])
      })
    })

    it('ends a session at a 403 for a page, unless forbidden_destroy_session is off', async () => {
      await configure({ roles_required: ['staff'], forbidden_destroy_session: false })
      const cookie = await signIn()
      const page = [...cookie, 'Accept', 'text/html']
      expect(await statusOf(page)).equal(403)
      await configure({ roles_required: ['staff'] })
      const unseen = [
        ['Sec-Fetch-Dest', 'empty'],
        ['Sec-Fetch-Dest', 'iframe', 'Sec-Fetch-Mode', 'navigate'],
        ['Sec-Fetch-Dest', 'document', 'Sec-Purpose', 'prefetch'],
      ]
      for (const headers of [...unseen.map((marks) => [...page, ...marks]), cookie, page])
        expect(await statusOf(headers), String(headers)).equal(403)
      await until(() => rows().length === 0)
      expect([await statusOf(cookie), await statusOf(await signIn({ roles: ['staff'] }))]).deep.equal([
        302, 200,
      ])
    })

    it('accepts each name in issuers_allowed in a callback, and in the ID tokens of a sign-in and a refresh @slow', async () => {
      const iss = 'https://second.test'
      await configure({ issuers_allowed: [issuer.url, iss] })
      const wrong: JsonObject[] = [
        { iss: 'https://third.test' },
        { iss, nonce: 'other' },
        { iss, aud: 'other' },
      ]
      for (const claims of wrong) expect((await callBack(claims)).status).equal(401)
      for (const [name, status] of [
        [iss, 302],
        [issuer.url, 302],
        ['https://third.test', 401],
      ] as const) {
        const begun = await plugin.send('/')
        const callback = `${issuer.approve(locationOf(begun), { iss })}&iss=${name}`
        expect(await statusOf(cookieOf(begun), callback), name).equal(status)
      }
      const cookie = await signIn({ iss })
      issuer.granted = { id_token: issuer.sign({ iss }), access_token: 'renewed' }
      clock.advance(300_000)
      expect(seenBy(await plugin.send('/', cookie)).authorization).equal('Bearer renewed')
      issuer.granted = { id_token: issuer.sign() }
      clock.advance(300_000)
      expect(await statusOf(cookie), 'after a refresh under the other name').equal(302)
    })

    it('keeps the cookies of parallel sign-ins small, and returns to long URLs @slow', async () => {
      await configure()
      const jar = new Map<string, string>()
      const cookies = () => ['Cookie', [...jar.values()].join('; ')]
      const keep = (response: RawResponse) => {
        for (const line of setCookies(response))
          jar.set(String(line.split('=')[0]), String(line.split(';')[0]))
        return response
      }
      const pageOf = (tab: number) => `/page?${tab}=${'x'.repeat(1400)}`
      const landing = async (begun: RawResponse) =>
        locationOf(await plugin.send(issuer.approve(locationOf(begun)), cookies()))
      const tabs = await Promise.all(Array.from({ length: 12 }, (_, tab) => plugin.send(pageOf(tab))))
      const [first, last] = [tabs.map(keep)[0], tabs[11]] as [RawResponse, RawResponse]
      expect(cookies()[1]?.length).below(4000)
      expect(await landing(first)).equal('/page')
      const later = keep(await plugin.send(pageOf(12), cookies()))
      expect([await landing(last), await landing(later)]).deep.equal([pageOf(11), pageOf(12)])
    })

    it('gives a gRPC call without a token the status 16, and no redirect', async () => {
      const session = await connectHttp2(plugin.gateway.tlsPort)
      const call = { ':method': 'POST', ':authority': 'test', 'content-type': 'application/grpc' }
      try {
        for (const unauthorized_redirect_uri of [null, ['/sorry']]) {
          await configure({ unauthorized_redirect_uri })
          const [headers] = await nextEvent(session.request(call).end(), 'response')
          expect(headers).include({ 'grpc-status': '16' })
        }
      } finally {
        session.destroy()
      }
    })

    it('sends the Back button to the page of the session without redirect_uri, too', async () => {
      await configure()
      const begun = await plugin.send('/page?a=1')
      const callback = issuer.approve(locationOf(begun))
      const cookie = cookieOf(await plugin.send(callback, cookieOf(begun)))
      expect(locationOf(await plugin.send(callback, cookie))).equal('/page?a=1')
      expect(await statusOf(cookie, `/page?code=c&state=${'s'.repeat(43)}`)).equal(200)
    })

    it('sends redirect_uri in its normal form, as 0.3.0 does', async () => {
      await configure({ redirect_uri: 'http://test' })
      const asked = new URL(locationOf(await plugin.send('/'))).searchParams
      expect(asked.get('redirect_uri')).equal('http://test/')
      expect(await statusOf(await signIn())).equal(200)
    })

    it('warns at a write if the normal form of redirect_uri differs from the given value', () => {
      const warningsOf = (uri: string) =>
        pluginWarnings(openidConnect, { auth_methods: ['session'], redirect_uri: [uri] }).join()
      expect(warningsOf('https://test:443')).include('the issuer receives https://test/,')
      expect(warningsOf('https://test/callback')).not.include('the issuer receives')
    })

    it('escapes the characters of redirect_uri that no URI may have', async () => {
      await configure({ redirect_uri: 'http://test/café' })
      const asked = new URL(locationOf(await plugin.send('/'))).searchParams
      expect(asked.get('redirect_uri')).equal('http://test/caf%C3%A9')
    })

    it('finishes a sign-in that a node of 0.3.0 has begun', async () => {
      await configure({ redirect_uri: 'http://test' })
      const begun = await plugin.send('/')
      const withoutWishes = String(cookieOf(begun)[1]).split('.').slice(0, 2).join('.')
      expect(await statusOf(['Cookie', withoutWishes], issuer.approve(locationOf(begun)))).equal(302)
    })

    it('rejects a session at a deny list if the user info with its groups is missing', async () => {
      issuer.answers.userinfo = [200, { sub: 'ann', groups: ['banned'] }]
      await configure()
      const script = [...(await signIn()), 'Sec-Fetch-Dest', 'empty']
      await configure({ search_user_info: true, authenticated_groups_claim: ['groups'] })
      await plugin.setup.add('acl', { deny: ['banned'] })
      expect(await statusOf(script)).equal(403)
      issuer.answers.userinfo = [200, { sub: 'ann' }]
      expect(await statusOf(await signIn())).equal(200)
    })

    it('takes the lifetime of a session from its tokens if expires_in is 0', async () => {
      await configure()
      issuer.granted = { expires_in: 0, access_token: issuer.sign({ exp: 1100 }) }
      const cookie = await signIn()
      issuer.refreshTokens.clear()
      expect(await statusOf(cookie)).equal(200)
      clock.advance(100_000)
      expect(await statusOf(cookie)).equal(302)
    })

    it('renews an ID token that the service gets, if it expires before the access token', async () => {
      await configure({ upstream_id_token_header: 'X-Id' })
      const cookie = await signIn({ iat: 3_999_999_900 })
      issuer.granted = { id_token: issuer.sign() }
      clock.advance(100_000)
      expect(seenBy(await plugin.send('/', cookie))['x-id']).equal(issuer.granted.id_token)
    })

    it('splits only scopes at spaces', async () => {
      await configure({ audience_required: ['api'], groups_required: ['Admins'] })
      const all = { aud: 'api', groups: 'Admins' }
      const claims = [all, { ...all, aud: 'other api' }, { ...all, groups: 'Former Admins' }]
      expect(await Promise.all(claims.map(statusFor))).deep.equal([200, 403, 403])
      await configure({ groups_claim: ['scope'], groups_required: ['read'] })
      expect(await statusFor({ scope: 'openid read' })).equal(200)
    })

    it("rejects a caller at a deny list if the issuer has omitted the caller's groups", async () => {
      await configure({ authenticated_groups_claim: ['groups'] })
      await plugin.setup.add('acl', { deny: ['banned'] })
      const leftOut = { _claim_names: { groups: 'src1' } }
      const claims: JsonObject[] = [{}, { ...leftOut, groups: ['a'] }, leftOut, { hasgroups: true }]
      expect(await Promise.all(claims.map(statusFor))).deep.equal([200, 200, 403, 403])
    })

    it('logs no missing groups in a dry run', async () => {
      await configure({ authenticated_groups_claim: ['groups'] })
      const [, cookie] = await signIn({ hasgroups: true })
      const { gateway, port, lines } = plugin.gateway
      const question = requestToExplain.parse({ url: 'http://test/', headers: { cookie } })
      const { status } = await gateway.explain({
        ...question,
        consumers: undefined,
        ports: { plain: port, tls: 0 },
      })
      expect([status, lines]).deep.equal([403, []])
    })

    it('hides an accepted token in the header, the query and a form', async () => {
      await configure({ hide_credentials: true, upstream_access_token_header: null })
      const token = issuer.sign()
      const parameters = `a=1&access_token=${token}`
      const responses = [
        await plugin.send('/', bearer(token)),
        await plugin.send(`/?${parameters}`),
        await plugin.send('/', form, { method: 'POST', body: parameters }),
        await plugin.send('/', [...form, ...bearer(token)], { method: 'POST', body: parameters }),
      ]
      for (const { status, body } of responses)
        expect([status, body.includes(token)]).deep.equal([200, false])
      for (const { body } of responses.slice(1)) expect(body).include('a=1')
    })

    it('redirects to unauthorized_redirect_uri in place of 401, but not of 403', async () => {
      await configure({ unauthorized_redirect_uri: ['/sorry'], audience_required: ['api'] })
      const refused = [await plugin.send('/', bearer('bad')), await callBack({ nonce: 'other' })]
      expect(refused.map(locationOf)).deep.equal(['/sorry', '/sorry'])
      expect([await statusFor({}), await statusFor({ aud: 'api' })]).deep.equal([403, 200])
    })

    it('gives the cookie its domain, and the service the user info', async () => {
      await configure({ session_cookie_domain: 'example.test', upstream_user_info_header: 'X-Info' })
      const response = await callBack()
      expect(setCookies(response)[1]).include('; Domain=example.test;')
      expect(atob(String(seenBy(await plugin.send('/', cookieOf(response)))['x-info']))).include('"Ann"')
      expect(seenBy(await plugin.send('/', [...bearer(issuer.sign()), 'X-Info', 'x']))).not.any.keys('x-info')
    })

    it('calls the endpoints and trusts the keys that the configuration specifies', async () => {
      const other = await new ScriptedIssuer().start()
      try {
        const tokens = [issuer.sign(), other.sign({ iss: issuer.url })]
        const statuses = () => Promise.all(tokens.map((token) => statusOf(bearer(token))))
        await configure({ extra_jwks_uris: [`${other.url}/keys`] })
        expect(await statuses()).deep.equal([200, 200])
        await configure({
          jwks_endpoint: `${other.url}/keys`,
          token_endpoint: `${other.url}/token`,
          authorization_endpoint: `${other.url}/in`,
          end_session_endpoint: `${other.url}/out?logout_uri=x`,
          logout_uri_suffix: '/logout',
        })
        expect(await statuses()).deep.equal([401, 200])
        const begun = await plugin.send('/')
        expect(locationOf(begun)).include(`${other.url}/in?`)
        const cookie = cookieOf(
          await plugin.send(other.approve(locationOf(begun), { iss: issuer.url }), cookieOf(begun)),
        )
        expect(await statusOf(cookie)).equal(200)
        expect(locationOf(await plugin.send('/logout', cookie, { method: 'POST' }))).include(
          '/out?logout_uri=x&client_id=',
        )
      } finally {
        await other.stop()
      }
    })

    it("loads the defaults of Kong's dumps, and the later forms of its fields", async () => {
      const { config } = await configure({
        client_arg: 'client_id',
        session_compressor: 'none',
        session_cookie_maxsize: 4000,
        session_cookie_renew: 600,
        session_strategy: 'default',
        session_bind: null,
        consumer_groups_claim: null,
        consumer_groups_optional: false,
        password_param_type: ['body', 'header', 'query'],
        principals: { enabled: false, directory: 'default' },
        token_exchange: null,
        downstream_headers: null,
        session_memcached_ssl_verify: true,
        response_mode: 'form_post',
        consumer_claims: [['sub']],
        upstream_headers: [{ header: 'X-Mail', path: ['email'] }],
        auth_methods: ['authorization_code'],
        login_action: 'redirect',
      })
      expect(config).deep.include({
        consumer_claim: ['sub'],
        upstream_headers_claims: ['email'],
        upstream_headers_names: ['X-Mail'],
        auth_methods: ['authorization_code', 'session'],
      })
    })

    it('distinguishes an unsupported Kong field from a typo', async () => {
      const lacked: JsonObject[] = [
        { session_bind: ['ip'] },
        { principals: { enabled: true } },
        { consumer_claims: [['a'], ['b']] },
        { upstream_headers: [{ header: 'X', path: ['a', 'b'] }] },
      ]
      for (const config of lacked)
        expect(await plugin.refusalOf(configOf(config))).match(
          /Troop (does not support this Kong field|supports this Kong field only)/,
        )
      expect(await plugin.refusalOf(configOf({ session_bnd: ['ip'] }))).include('unknown field')
      expect(openidFields.auth_methods.warn(['password', 'session'])).include(
        'never authenticate a caller: password',
      )
    })

    it('keeps the query of redirect_uri when it redeems the code', async () => {
      await configure({ redirect_uri: 'http://test/callback?app=wiki' })
      expect(await statusOf(await signIn())).equal(200)
    })

    it('gives a session only the scopes that the issuer reports, since a browser can request fewer', async () => {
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

    it('redeems a code once although access runs again', async () => {
      const row = await configure()
      const [, session] = await signIn()
      const begun = await plugin.send('/')
      const { catalog } = plugin.gateway
      // The lookup of the earlier session finds the change.
      catalog.onLookup = () => {
        catalog.onLookup = () => {}
        plugin.setup.put('plugins', { ...row, tags: ['new'] })
      }
      const cookies = ['Cookie', `${session}; ${cookieOf(begun)[1]}`]
      expect(await statusOf(cookies, issuer.approve(locationOf(begun)))).equal(302)
    })

    it('rejects callbacks with a wrong state, nonce, audience or signature, and a used code', async () => {
      await configure()
      const [begun, other] = [await plugin.send('/'), await plugin.send('/')]
      const callback = issuer.approve(locationOf(begun))
      const stale = [
        plugin.send(callback),
        plugin.send(callback, cookieOf(other)),
        plugin.send(`${callback}x`, cookieOf(begun)),
      ]
      for (const response of await Promise.all(stale)) expect(locationOf(response)).include(issuer.url)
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

    it('rejects script requests instead of redirecting them, and limits the cookies of sign-in attempts', async () => {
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

    it('refreshes once for parallel requests, and ends the session when the issuer rejects @slow', async () => {
      await configure()
      const cookie = await signIn()
      clock.advance(300_000)
      const responses = await Promise.all(Array.from({ length: 20 }, () => plugin.send('/', cookie)))
      expect([...new Set(responses.map((one) => seenBy(one).authorization))]).deep.equal(['Bearer access-3'])
      issuer.refreshTokens.clear()
      clock.advance(300_000)
      expect([await statusOf(cookie), rows().length]).deep.equal([302, 0])
    })

    it('keeps a session while the issuer is unreachable, and refreshes it afterwards', async () => {
      await configure()
      const cookie = await signIn()
      issuer.isUnreachable = true
      clock.advance(300_000)
      expect([await statusOf(cookie), await statusOf(cookie), issuer.count('token')]).deep.equal([
        200, 200, 2,
      ])
      issuer.isUnreachable = false
      clock.advance(60_000)
      expect(seenBy(await plugin.send('/', cookie)).authorization).equal('Bearer access-3')
    })

    for (const [call, status, body, isKept] of [
      ['token', 404, 'no such page', true],
      ['token', 408, 'too slow', true],
      ['token', 200, 'back soon', true],
      ['token', 404, { error: 'Not Found' }, true],
      ['token', 401, { error: 'invalid_client' }, false],
      ['token', 403, { error: 'invalid_grant' }, false],
      ['userinfo', 404, 'no such page', true],
      ['userinfo', 401, '', false],
    ] as const)
      it(`${isKept ? 'keeps' : 'ends'} a session after ${status} ${JSON.stringify(body)} from /${call}`, async () => {
        await configure({ search_user_info: true })
        const cookie = await signIn()
        issuer.answers[call] = [status, body]
        clock.advance(300_000)
        expect([await statusOf(cookie), rows().length]).deep.equal(isKept ? [200, 1] : [302, 0])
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

    describe('if the result of a refresh cannot be written', () => {
      let cookie: string[]

      /** Lets the write of the lease pass, and fails all later ones. */
      beforeEach(async () => {
        await configure()
        cookie = await signIn()
        clock.advance(300_000)
        let writes = 0
        writer.onWrite = () => {
          if (writes++ > 0) throw Object.assign(new Error('locked'), { code: 'write-failed' })
        }
      })

      /** Lets time pass while the request waits for another request's refresh. */
      async function send() {
        const startedAt = clock.now()
        let isDone = false
        const sent = plugin.send('/', cookie).finally(() => {
          isDone = true
        })
        const pause = () => setImmediate().then(() => clock.hasTimerIn(50) && clock.advance(50))
        await until(() => isDone, { pause })
        const response = await sent
        const result = response.status === 200 ? seenBy(response).authorization : response.status
        return { result, waitedMs: clock.now() - startedAt }
      }

      for (const outageMs of [8000, 120_000])
        it(`keeps the new tokens through an outage of ${outageMs} ms`, async () => {
          expect(await statusOf(cookie)).equal(503)
          clock.advance(outageMs)
          expect(await statusOf(cookie)).equal(503)
          writer.onWrite = () => {}
          expect(await send()).deep.equal({ result: 'Bearer access-3', waitedMs: 50 })
          expect(issuer.count('token')).equal(2)
        })

      it('admits no token that has expired before it was stored', async () => {
        issuer.granted = { expires_in: 60 }
        expect(await statusOf(cookie)).equal(503)
        clock.advance(120_000)
        issuer.refreshTokens.clear()
        writer.onWrite = () => {}
        expect((await send()).result).equal(302)
      })

      it('ends the session later if the issuer has rejected', async () => {
        issuer.refreshTokens.clear()
        expect(await statusOf(cookie)).equal(503)
        writer.onWrite = () => {}
        expect([await send(), rows()]).deep.equal([{ result: 302, waitedMs: 50 }, []])
      })

      it('stores the new tokens for other nodes without a further request', async () => {
        expect(await statusOf(cookie)).equal(503)
        const [leased] = rows()
        writer.onWrite = () => {}
        clock.advance(250)
        await until(() => rows()[0]?.data !== leased?.data)
        expect(await send()).deep.equal({ result: 'Bearer access-3', waitedMs: 0 })
      })

      it('admits no expired token while the holder of the lease is silent', async () => {
        // The lease is stored, but its holder never gets the confirmation.
        writer.onWrite = () => {}
        const update = writer.update.bind(writer)
        writer.update = async (...values) => {
          writer.update = update
          await update(...values)
          throw Object.assign(new Error('away'), { code: 'write-failed' })
        }
        expect(await statusOf(cookie)).equal(503)
        clock.advance(19_500)
        expect(await send()).deep.equal({ result: 503, waitedMs: 1500 })
        expect(await send()).deep.equal({ result: 503, waitedMs: 1000 })
        expect(issuer.count('token')).equal(1)
        clock.advance(28_000)
        expect(await send()).deep.equal({ result: 'Bearer access-3', waitedMs: 0 })
      })
    })

    it('keeps its sessions alongside those of the session plugin', async () => {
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

    it('ends the sessions that a logout token specifies, and no later ones', async () => {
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

      // The write of an earlier logout is overtaken by that of a later one: for a `sid` that has had no
      // logout yet, and for a `sub` that has.
      const other = await signIn({ sid: '3', iat: 1001 })
      for (const [claims, cookie] of [
        [{ events, sid: '3' }, other],
        [{ events }, later],
      ] as [JsonObject, typeof later][]) {
        const [writing, delay] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
        writer.onWrite = () => {
          writer.onWrite = () => {}
          writing.resolve()
          return delay.promise
        }
        const slow = post(issuer.sign(claims))
        await writing.promise
        expect(await post(issuer.sign({ ...claims, iat: 1002 }))).equal(200)
        delay.resolve()
        expect([await slow, await statusOf(cookie)]).deep.equal([200, 302])
      }
    })

    it("accepts Kong's other fields at their defaults, and rejects other values and contradictions", async () => {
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
      expect(await refusal({ auth_methods: ['password'] })).include('no caller would be able to authenticate')
    })

    it('rejects all requests to the route while the secret is missing from its vault', async () => {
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

    it('sends the redirect URIs of the community plugin, and returns to the page', async () => {
      await configure({ http_proxy: null, https_proxy: null })
      for (const [page, callback] of Object.entries({ '/app': '/app/', '/app/': '/app', '/': '/cb' })) {
        const { searchParams } = new URL(locationOf(await plugin.send(page)))
        expect(searchParams.get('redirect_uri')).equal(`http://test${callback}`)
        expect(locationOf(await callBack({}, page))).equal(page)
      }
    })

    it('prefers user info to the ID token, and shows the user to Lua', async () => {
      await configure({ header_claims: ['name'], header_names: ['X-Name'] })
      const access = [
        'local c = kong.client.get_credential() kong.service.request.set_header("X-Lua", c.sub .. c.username)',
      ]
      await plugin.setup.add('post-function', { access })
      const seen = seenBy(await plugin.send('/', await signIn({ name: 'Old', preferred_username: '-a' })))
      expect(seen).include({ 'x-name': 'Ann', 'x-lua': 'ann-a' })
    })

    it('rejects a caller whose groups the issuer has left out only behind acl', async () => {
      await configure()
      const cookie = await signIn({ _claim_names: { groups: 'src1' } })
      expect(await statusOf(cookie)).equal(200)
      await plugin.setup.add('acl', { deny: ['banned'] })
      expect(await statusOf(cookie)).equal(403)
    })

    it('signs in without user info if the token is not for that endpoint, but is then rejected by any deny list', async () => {
      await configure()
      issuer.answers.userinfo = [401, { error: 'invalid_token' }]
      const cookie = await signIn({ name: 'Ann' })
      expect(decoded(seenBy(await plugin.send('/', cookie))['x-userinfo']).name).equal('Ann')
      await plugin.setup.add('acl', { deny: ['banned'] })
      expect(await statusOf(cookie)).equal(403)
    })

    it('verifies tokens with use_jwks only where it would introspect', async () => {
      await configure({ use_jwks: 'yes' })
      expect(await statusFor({})).equal(302)
      await configure({ use_jwks: 'yes', introspection_endpoint: `${issuer.url}/introspection` })
      expect(await statusFor({})).equal(200)
    })

    it('introspects with bearer_only, and sends its realm', async () => {
      await configure({ bearer_only: 'yes', introspection_endpoint: `${issuer.url}/introspection` })
      issuer.opaque = { good: { active: true, token_type: 'Bearer', sub: 'ann', aud: 'gateway' } }
      expect(decoded(seenBy(await plugin.send('/', bearer('good')))['x-userinfo']).sub).equal('ann')
      expect((await plugin.send('/')).headers['www-authenticate']).equal('Bearer realm="kong"')
    })

    it('verifies tokens for its own audience with bearer_jwt_auth_enable, ID tokens too', async () => {
      await configure({ bearer_jwt_auth_enable: 'yes', bearer_jwt_auth_signing_algs: ['ES256'] })
      expect([await statusFor({ nonce: 'n' }), await statusFor({ aud: 'other' })]).deep.equal([200, 401])
    })

    it("lets the paths of filters pass, without the client's own identity headers", async () => {
      await configure({ filters: '^/health$,^/open/' })
      const own = ['x-userinfo', 'x-credential-identifier', 'x-consumer-id']
      const headers = own.flatMap((name) => [name, 'x'])
      expect(seenBy(await plugin.send('/health', headers))).not.any.keys(own)
    })

    it('applies no filter to a path that the service may read as another one', async () => {
      await configure({ filters: '^/open/,%.css$' })
      const targets = [
        '/closed;.css',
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
