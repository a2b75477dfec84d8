// The decisions of openid-connect and oidc about single requests.
import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { tableOf } from '../../../../src/model/stored.ts'
import type { TypedRowsRequest } from '../../../../src/plugins/api/internal-request.ts'
import type { ShippedPlugin } from '../../../../src/plugins/api/shipped.ts'
import { sessionEntity } from '../../../../src/plugins/kit/auth/session-entity.ts'
import { oidc } from '../../../../src/plugins/shipped/openid-connect/oidc.ts'
import { openidConnect } from '../../../../src/plugins/shipped/openid-connect/openid-connect.ts'
import { ScriptedIssuer } from '../../../support/plugins/scripted-issuer.ts'
import {
  cookiesFrom,
  type Outcome,
  type Sent,
  SocketlessPlugin,
} from '../../../support/plugins/socketless-plugin.ts'
import { until } from '../../../support/wait.ts'

const form = ['Content-Type', 'application/x-www-form-urlencoded']
const script = ['Sec-Fetch-Dest', 'empty']
const active = { active: true, token_type: 'Bearer', sub: 'ann', client_id: 'gateway' }
const bearer = (token: string) => ['Authorization', `Bearer ${token}`]
const locationOf = ({ headers }: Outcome) => String(headers.get('Location'))
const identified = (request: TypedRowsRequest) => {
  request.credential = { id: 'earlier' }
}

describe('the request handling of an OpenID plugin', () => {
  let issuer: ScriptedIssuer
  let plugin: SocketlessPlugin

  function openEach(shipped: ShippedPlugin): void {
    beforeEach(async () => {
      issuer = await new ScriptedIssuer().start()
      plugin = new SocketlessPlugin(shipped)
      plugin.clock.advance(2_000_000)
    })
    afterEach(async () => {
      await plugin.stop()
      await issuer.stop()
    })
  }

  const statusOf = async (sent: Sent = {}) => (await plugin.send(sent)).status
  const withClaims = (claims: JsonObject = {}) => plugin.send({ headers: bearer(issuer.sign(claims)) })
  const rows = () => plugin.writer.rows(tableOf(sessionEntity))
  async function callBack(claims: JsonObject = {}, headers: readonly string[] = []): Promise<Outcome> {
    const begun = await plugin.send({ headers })
    const target = issuer.approve(locationOf(begun), claims)
    return plugin.send({ target, headers: [...headers, ...cookiesFrom(begun)] })
  }
  const signIn = async (claims: JsonObject = {}) => cookiesFrom(await callBack(claims))

  describe('openid-connect', () => {
    openEach(openidConnect)
    const configure = (config: JsonObject = {}) =>
      plugin.configure({ issuer: issuer.url, client_id: 'gateway', client_secret: 'secret', ...config })

    describe('with a bearer token', () => {
      const places = ['header', 'query', 'body']
      const sentIn = (token: string): Sent[] => [
        { headers: bearer(token) },
        { target: `/?access_token=${token}` },
        { method: 'POST', headers: form, body: `access_token=${token}` },
      ]

      it('finds the token only in the configured locations', async () => {
        for (const place of places) {
          await configure({ auth_methods: ['bearer'], bearer_token_param_type: [place] })
          const statuses = await Promise.all(sentIn(issuer.sign()).map(statusOf))
          expect(statuses).deep.equal(places.map((one) => (one === place ? 'passes' : 401)))
        }
      })

      it('treats the same token in several locations as one, and an empty parameter as none', async () => {
        await configure()
        const token = issuer.sign()
        for (const target of [`/?access_token=${token}`, '/?access_token='])
          expect(await statusOf({ target, headers: bearer(token) })).equal('passes')
      })

      it('reads a form of up to 64 KiB whatever the case and parameters of its content type, and no other body', async () => {
        await configure({ auth_methods: ['bearer'] })
        const post = (type: string, length = 0) => {
          const body = `access_token=${issuer.sign()}&a=`.padEnd(length, 'x')
          return statusOf({ method: 'POST', headers: ['Content-Type', type], body })
        }
        const type = 'Application/X-WWW-Form-Urlencoded; charset=UTF-8'
        expect([await post(type, 65_536), await post(type, 65_537), await post('text/plain')]).deep.equal([
          'passes',
          401,
          401,
        ])
        const broken = { headers: [...form, ...bearer(issuer.sign())], body: new Error('reset') }
        expect(await statusOf(broken).catch(String)).equal('Error: reset')
      })

      it('hides the token only in the configured locations, and only with hide_credentials', async () => {
        const token = issuer.sign()
        const parameters = `a=é&access_token=${token}`
        const sent = { target: `/?${parameters}`, headers: [...form, ...bearer(token)], body: parameters }
        async function leftWith(config: JsonObject, given: Sent = sent): Promise<unknown[]> {
          await configure({ upstream_access_token_header: null, hide_credentials: true, ...config })
          const { request } = await plugin.send(given)
          return [
            request.headers.get('Authorization'),
            request.query,
            (await request.readBody()).toString('latin1'),
          ]
        }
        const [all, hidden] = [
          [`Bearer ${token}`, parameters, parameters],
          [undefined, 'a=é', 'a=é'],
        ]
        for (const [at, place] of places.entries())
          expect(await leftWith({ bearer_token_param_type: [place] })).deep.equal(
            all.with(at, hidden[at] as string),
          )
        expect(await leftWith({ hide_credentials: false })).deep.equal(all)
        const basic = { headers: [...form, 'Authorization', 'Basic YTpi'], body: `access_token=${token}` }
        expect(await leftWith({}, { ...basic, target: '/?access_token=' })).deep.equal([
          'Basic YTpi',
          'access_token=',
          '',
        ])
        const inHeader = { headers: sent.headers, body: 'access_token=' }
        expect(await leftWith({}, inHeader)).deep.equal([undefined, undefined, 'access_token='])
      })

      it('uses only the methods in auth_methods', async () => {
        issuer.opaque = { opaque: active }
        const cases = { bearer: ['passes', 401], introspection: [401, 'passes'], session: [401, 401] }
        for (const [method, statuses] of Object.entries(cases)) {
          await configure({ auth_methods: [method] })
          expect(
            [(await withClaims()).status, await statusOf({ headers: bearer('opaque') })],
            method,
          ).deep.equal(statuses)
        }
        const { body, headers } = await withClaims()
        expect([body, headers.get('WWW-Authenticate')]).deep.equal([{ message: 'Unauthorized' }, 'Bearer'])
      })

      it('introspects an at+jwt under require_at_jwt if it may not use the keys', async () => {
        await configure({ auth_methods: ['introspection'], require_at_jwt: true })
        const token = issuer.sign({}, undefined, { typ: 'at+jwt' })
        issuer.opaque[token] = active
        expect([await statusOf({ headers: bearer(token) }), issuer.count('keys')]).deep.equal(['passes', 0])
      })

      it('rejects an introspected token that is inactive, expired or from another issuer', async () => {
        await configure()
        const cases: [JsonObject, Outcome['status']][] = [
          [{ iss: issuer.url, exp: 2001 }, 'passes'],
          [{ active: false }, 401],
          [{ exp: 2000 }, 401],
          [{ iss: 'other' }, 401],
        ]
        for (const [at, [claims, status]] of cases.entries()) {
          issuer.opaque[`t${at}`] = { ...active, ...claims }
          expect(await statusOf({ headers: bearer(`t${at}`) }), JSON.stringify(claims)).equal(status)
        }
        plugin.clock.advance(1000)
        expect((await plugin.send({ headers: bearer('t0') })).body).deep.equal({ message: 'Unauthorized' })
      })

      it('caches a rejection for five seconds and an approval for cache_ttl, unless the cache is off', async () => {
        await configure({ cache_ttl: 60 })
        const callsAfter = async (ms: number) => {
          plugin.clock.advance(ms)
          await plugin.send({ headers: bearer('t') })
          return issuer.count('introspection')
        }
        expect([await callsAfter(0), await callsAfter(4999)]).deep.equal([1, 1])
        issuer.opaque.t = active
        expect([await callsAfter(1), await callsAfter(59_999), await callsAfter(1)]).deep.equal([2, 2, 3])
        await configure({ cache_introspection: false })
        expect([await callsAfter(0), await callsAfter(0)]).deep.equal([4, 5])
      })

      it("returns 503 while the issuer rejects the gateway's own credentials, and caches nothing", async () => {
        await configure()
        issuer.answers.introspection = [401, { error: 'invalid_client' }]
        expect(await statusOf({ headers: bearer('t') })).equal(503)
        expect(String(plugin.logged('calls to an OpenID issuer failed')[0]?.error)).match(
          /introspection: .*invalid_client/,
        )
        Object.assign(issuer, { answers: {}, opaque: { t: active } })
        expect(await statusOf({ headers: bearer('t') })).equal('passes')
      })

      it('rejects an opaque token unless the issuer or the configuration has an introspection endpoint', async () => {
        Object.assign(issuer, { published: { introspection_endpoint: null }, opaque: { t: active } })
        await configure()
        expect(await statusOf({ headers: bearer('t') })).equal(401)
        await configure({ introspection_endpoint: `${issuer.url}/introspection` })
        expect(await statusOf({ headers: bearer('t') })).equal('passes')
      })

      it('calls the issuer again for a client that arrives after the only other client has disconnected', async () => {
        await configure()
        issuer.opaque.t = active
        const leaving = new AbortController()
        let next: Promise<unknown> | undefined
        issuer.intercept = ({ url }) => {
          if (next || !url?.endsWith('/introspection')) return false
          leaving.abort()
          next = statusOf({ headers: bearer('t') })
          return true
        }
        expect(await statusOf({ headers: bearer('t'), signal: leaving.signal })).equal(503)
        expect([await next, await statusOf({ headers: bearer('t') })]).deep.equal(['passes', 'passes'])
        expect(issuer.count('introspection')).equal(1)
      })

      it('logs each rejection once, and nothing after it has stopped', async () => {
        await configure({ auth_methods: ['bearer'] })
        for (const ms of [10_000, 0, 0]) {
          await plugin.send({ headers: bearer('bad') })
          plugin.clock.advance(ms)
        }
        await plugin.stop()
        plugin.clock.advance(10_000)
        expect(plugin.logged('bearer tokens were refused').map(({ requests }) => requests)).deep.equal([1, 1])
      })
    })

    describe('with verified claims', () => {
      it('finds the consumer by the fields of consumer_by, in their order', async () => {
        const { id } = plugin.addConsumer('by-id')
        plugin.addConsumer('ann')
        plugin.addConsumer('by-custom-id', { custom_id: 'ann' })
        const cases: [JsonObject, claims: JsonObject, found: string | number | undefined][] = [
          [{}, { user: 'ann' }, 'ann'],
          [{ consumer_by: ['id', 'custom_id', 'username'] }, { user: 'ann' }, 'by-custom-id'],
          [{ consumer_by: ['id'] }, { user: String(id) }, 'by-id'],
          [{}, { user: String(id) }, 403],
          [{}, {}, 403],
          [{ consumer_optional: true }, { user: 'bob' }, undefined],
        ]
        for (const [config, claims, found] of cases) {
          await configure({ consumer_claim: ['user'], ...config })
          const { status, request } = await withClaims(claims)
          expect(status === 'passes' ? request.consumer?.username : status, JSON.stringify(config)).equal(
            found,
          )
        }
      })

      it('builds a credential from credential_claim alone, or else from the subject', async () => {
        await configure({ credential_claim: ['org', 'id'] })
        const token = issuer.sign({ org: { id: 7 }, name: 'Ann' })
        const { request } = await plugin.send({ headers: bearer(token) })
        expect(request).deep.include({
          credential: { id: '7' },
          callerToken: token,
          authenticatedGroups: null,
        })
        expect((await withClaims()).request.credential).deep.equal({ id: 'ann' })
      })

      it('reports the missing requirement in a 403 with the challenge of RFC 6750', async () => {
        for (const kind of ['audience', 'scopes', 'roles', 'groups']) {
          await configure({ [`${kind}_required`]: ['x'] })
          const { body, headers } = await withClaims()
          expect([body?.message, headers.get('WWW-Authenticate')]).deep.equal([
            `The caller lacks the required ${kind}`,
            'Bearer error="insufficient_scope"',
          ])
        }
      })

      it('compares booleans and numbers as strings, and splits scopes under any name', async () => {
        const cases: [JsonObject, JsonObject][] = [
          [{ roles_claim: ['verified'], roles_required: ['true'] }, { verified: true }],
          [{ scopes_claim: ['rights'], scopes_required: ['b'] }, { rights: 'a b' }],
          [{ scopes_required: ['b'] }, { scope: ['a', 'b'] }],
          [{ roles_claim: ['app', 'own', 'scp'], roles_required: ['b'] }, { app: { own: { scp: 'a b' } } }],
        ]
        for (const [config, claims] of cases) {
          await configure(config)
          expect((await withClaims(claims)).status, JSON.stringify(config)).equal('passes')
        }
        await configure({ authenticated_groups_claim: ['groups'] })
        const { request } = await withClaims({ groups: ['a', '', 1, false, null, {}] })
        expect(request.authenticatedGroups).deep.equal(['a', '1', 'false'])
      })

      it('rejects and logs a token from which the issuer has omitted the groups, but only if the configuration needs them', async () => {
        const leftOut = "The issuer has left the caller's groups out of its token"
        const cases: [JsonObject, string | undefined][] = [
          [{ groups_required: ['a'] }, leftOut],
          [{}, undefined],
          [{ authenticated_groups_claim: ['roles'] }, undefined],
          [{ authenticated_groups_claim: ['roles'], search_user_info: true }, undefined],
        ]
        for (const [config, message] of cases) {
          await configure(config)
          expect((await withClaims({ hasgroups: true })).body?.message, JSON.stringify(config)).equal(message)
        }
        expect(plugin.lines.map(({ fields }) => fields)).deep.equal([{ requests: 1 }])
      })

      it('passes a token on with or without its scheme', async () => {
        const token = issuer.sign()
        for (const [header, value] of [
          ['X-Token', token],
          ['X-Token:bearer', `Bearer ${token}`],
        ] as const) {
          await configure({
            upstream_access_token_header: header,
            upstream_headers_claims: ['sub'],
            upstream_headers_names: ['X-Sub'],
          })
          const { request } = await plugin.send({ headers: bearer(token) })
          expect(request.headers.toObject()).include({ 'x-token': value, 'x-sub': 'ann' })
        }
      })
    })

    it('skips a preflight only if run_on_preflight is off', async () => {
      await configure({ auth_methods: ['bearer'] })
      expect(await statusOf({ method: 'OPTIONS' })).equal(401)
      await configure({ auth_methods: ['bearer'], run_on_preflight: false })
      expect([await statusOf({ method: 'OPTIONS' }), await statusOf()]).deep.equal(['passes', 401])
    })

    it('accepts a caller that an earlier plugin has identified only with anonymous, and sends others to the issuer', async () => {
      await configure()
      expect(await statusOf({ before: identified })).equal(302)
      await configure({ anonymous: 'guest' })
      expect([await statusOf({ before: identified }), await statusOf()]).deep.equal(['passes', 302])
    })

    it('works in troop explain without a call to the issuer or a log line', async () => {
      await configure({ logout_uri_suffix: '/out', backchannel_logout_uri_suffix: '/back' })
      const cases: [Sent, Outcome['status'], ...reason: string[]][] = [
        [{}, 302, `it redirects to the sign-in at ${issuer.url}`],
        [{ headers: bearer(issuer.sign()) }, 'passes', `the token is verified with ${issuer.url}`, 'unknown'],
        [{ headers: bearer(issuer.sign({ exp: 1 })) }, 401, 'the token is refused: it has expired'],
        [{ method: 'POST', target: '/out' }, 302, 'it ends the session'],
        [{ method: 'POST', target: '/back' }, 200, 'it takes a logout token of the issuer'],
      ]
      for (const [sent, status, ...reason] of cases)
        expect(await plugin.send({ ...sent, isExplained: true })).deep.include({ status, reasons: [reason] })
      expect([issuer.calls, plugin.lines]).deep.equal([[], []])
    })

    describe('from a browser @slow', () => {
      const page = ['Accept', 'text/html']
      const logOut = (headers: readonly string[] = []) =>
        plugin.send({ method: 'POST', target: '/a/out', headers })

      it('returns to the redirect_uri of its host, or else to the first', async () => {
        await configure({ redirect_uri: ['https://a.test/cb', 'https://b.test/cb'] })
        for (const [host, uri] of [
          ['b.test', 'https://b.test/cb'],
          ['c.test', 'https://a.test/cb'],
        ] as const) {
          const begun = await plugin.send({ headers: ['Host', host] })
          expect(new URL(locationOf(begun)).searchParams.get('redirect_uri')).equal(uri)
          expect(begun.headers.get('Cache-Control')).equal('no-store')
        }
        expect(await statusOf({ headers: ['Host', 'a b'] })).equal(400)
      })

      it('does not put the PKCE verifier in the authorization URL, nor reuse one random value for two purposes', async () => {
        await configure()
        const begun = await plugin.send()
        await plugin.send({ target: issuer.approve(locationOf(begun)), headers: cookiesFrom(begun) })
        const { searchParams } = new URL(locationOf(begun))
        expect(
          new Set([searchParams.get('state'), searchParams.get('nonce'), issuer.forms.token?.code_verifier])
            .size,
        ).equal(3)
      })

      it('returns 503 if the issuer has no page for sign-ins', async () => {
        issuer.published = { authorization_endpoint: null }
        await configure({ unauthorized_redirect_uri: ['/sorry'] })
        expect(await statusOf()).equal(503)
      })

      it('logs a failed sign-in, and removes its cookie', async () => {
        await configure()
        const { status, body, headers } = await callBack({ nonce: 'other' })
        expect([status, body]).deep.equal([401, { message: 'The sign-in has failed' }])
        expect(headers.get('Set-Cookie')).match(/^session_signin_.{8}=; Max-Age=0/)
        expect(plugin.logged('sign-ins failed').map(({ requests }) => requests)).deep.equal([1])
      })

      it('neither finishes a sign-in nor uses a session on a route without that method', async () => {
        await configure()
        const [session, begun] = [await signIn(), await plugin.send()]
        const callback = { target: issuer.approve(locationOf(begun)), headers: cookiesFrom(begun) }
        await configure({ auth_methods: ['session'], scopes: ['more'] })
        expect([await statusOf(callback), await statusOf({ headers: session })]).deep.equal([401, 'passes'])
        await configure({ auth_methods: ['bearer'] })
        expect(await statusOf({ headers: session })).equal(401)
      })

      it("redirects only a GET to another sign-in, and does not redirect a script's request with a stale callback", async () => {
        await configure()
        const headers = await signIn()
        await configure({ scopes: ['more'], redirect_uri: 'http://test/cb' })
        expect([await statusOf({ headers }), await statusOf({ headers, method: 'POST' })]).deep.equal([
          302,
          'passes',
        ])
        const { body } = await plugin.send({ target: '/cb?code=c&state=s', headers: script })
        expect(body?.message).include('has not begun this sign-in')
      })

      it("prefers the ID token's claims to the user info", async () => {
        await configure({ search_user_info: true, credential_claim: ['name'] })
        const { request } = await plugin.send({ headers: await signIn({ name: 'Signed' }) })
        expect(request.credential).deep.equal({ id: 'Signed' })
      })

      it('needs no user info for groups that the ID token has', async () => {
        await configure()
        const headers = [...(await signIn({ groups: ['a'] })), ...script]
        await configure({ search_user_info: true, authenticated_groups_claim: ['groups'] })
        expect((await plugin.send({ headers })).request.authenticatedGroups).deep.equal(['a'])
      })

      it('keeps five sessions at most', async () => {
        let headers: string[] = []
        for (const scope of 'abcdef') {
          await configure({ scopes: [scope] })
          headers = cookiesFrom(await callBack({}, headers))
        }
        await setImmediate()
        expect(rows()).length(5)
      })

      it('ends a session for a missing consumer only on a real page load, not on a prefetch or an explain', async () => {
        await configure({ consumer_claim: ['sub'] })
        const headers = [...(await signIn()), ...page]
        plugin.catalog.onLookup = async () => {}
        const cases: [Sent, number][] = [
          [{ headers, isExplained: true }, 1],
          [{ headers: [...headers, 'Purpose', 'prefetch'] }, 1],
          [{ headers: [...headers, 'Sec-Fetch-Dest', 'document'] }, 0],
        ]
        for (const [sent, left] of cases) {
          expect(await statusOf(sent)).equal(403)
          await setImmediate()
          expect(rows()).length(left)
        }
      })

      it('works in troop explain without a refresh or an extension of its session', async () => {
        await configure({ scopes: ['a'] })
        const first = await signIn()
        await configure({ scopes: ['b'] })
        const headers = cookiesFrom(await callBack({}, first))
        await configure({ scopes: ['a'] })
        const before = rows()
        plugin.clock.advance(400_000)
        expect(await statusOf({ headers, isExplained: true })).equal('passes')
        await setImmediate()
        expect(rows()).deep.equal(before)
      })

      it('logs out without a page of the issuer, and deletes only a cookie that it has received', async () => {
        issuer.published = { end_session_endpoint: null }
        await configure({ logout_uri_suffix: '/out' })
        const { status, headers } = await logOut(await signIn())
        expect([status, headers.get('Cache-Control'), rows(), issuer.count('revocation')]).deep.equal([
          200,
          'no-store',
          [],
          0,
        ])
        await configure({ logout_uri_suffix: '/out', logout_redirect_uri: ['https://test/bye'] })
        const stranger = await logOut()
        expect([locationOf(stranger), stranger.headers.all('Set-Cookie')]).deep.equal([
          'https://test/bye',
          [],
        ])
      })

      it('logs out although the issuer rejects the revocation or is unreachable', async () => {
        const config = { logout_uri_suffix: '/out', logout_revoke: true }
        await configure(config)
        const [one, other] = [await signIn(), await signIn()]
        issuer.answers.revocation = [400, { error: 'unsupported_token_type' }]
        expect((await logOut(one)).status).equal(302)
        expect(String(plugin.lines[0]?.fields.error)).match(/revocation: .*unsupported_token_type/)
        expect(locationOf(await logOut())).equal(`${issuer.url}/end_session?client_id=gateway`)
        issuer.isUnreachable = true
        await configure({ ...config, ssl_verify: false })
        expect([(await logOut(other)).status, rows()]).deep.equal([200, []])
      })
    })

    it('accepts a logout token only by POST at its path, and only if it is complete', async () => {
      await configure({ backchannel_logout_uri_suffix: '/back', auth_methods: ['session'] })
      const event = 'http://schemas.openid.net/event/backchannel-logout'
      const post = (claims: JsonObject, sent: Sent = {}) => {
        const body = `logout_token=${issuer.sign({ events: { [event]: {} }, ...claims })}`
        return plugin.send({ method: 'POST', target: '/app/back', headers: form, body, ...sent })
      }
      const wrong: JsonObject[] = [{ events: {} }, { events: { [event]: 1 } }, { iat: null }, { sub: null }]
      for (const refused of [...wrong.map((claims) => post(claims)), post({}, { body: '' })])
        expect(await refused).deep.include({ status: 400, body: { error: 'invalid_request' } })
      for (const sent of [{ method: 'PUT' }, { target: '/back/app' }])
        expect((await post({}, sent)).status).equal(401)
      expect(rows()).deep.equal([])
      const { status, headers } = await post({ sub: null, sid: 's', aud: ['other', 'gateway'] })
      expect([status, headers.toObject()]).deep.equal([200, { 'cache-control': 'no-store' }])
    })

    it('treats no path as a logout unless one is configured', async () => {
      await configure({ auth_methods: ['session'] })
      expect(await statusOf({ method: 'POST', target: '/null' })).equal(401)
    })
  })

  describe('oidc', () => {
    openEach(oidc)
    const configure = (config: JsonObject = {}) =>
      plugin.configure({ discovery: issuer.url, client_id: 'gateway', client_secret: 'secret', ...config })
    const byKeys = { bearer_only: 'yes', use_jwks: 'yes' }

    it('accepts the kinds of callers that its switches allow', async () => {
      issuer.opaque.opaque = active
      const endpoint = { introspection_endpoint: `${issuer.url}/introspection` }
      const byAudience = { bearer_jwt_auth_enable: 'yes', bearer_jwt_auth_signing_algs: ['ES256'] }
      const cases: [JsonObject, ...statuses: Outcome['status'][]][] = [
        [{}, 302, 302, 302],
        [{ unauth_action: 'deny' }, 401, 401, 401],
        [{ bearer_only: 'yes' }, 401, 'passes', 401],
        [byKeys, 'passes', 401, 401],
        [endpoint, 401, 'passes', 302],
        [{ ...endpoint, use_jwks: 'yes' }, 'passes', 401, 302],
        [{ ...endpoint, ...byAudience }, 'passes', 'passes', 302],
        [{ ...byAudience, bearer_jwt_auth_signing_algs: ['RS256'] }, 401, 401, 302],
        [{ ...byAudience, bearer_jwt_auth_allowed_auds: ['api'] }, 401, 401, 302],
      ]
      for (const [config, ...statuses] of cases) {
        await configure(config)
        const callers = [bearer(issuer.sign()), bearer('opaque'), []]
        expect(
          await Promise.all(callers.map((headers) => statusOf({ headers }))),
          JSON.stringify(config),
        ).deep.equal(statuses)
      }
    })

    it('takes a token only from the header, and demands all of scope with validate_scope', async () => {
      await configure({ ...byKeys, scope: 'a b' })
      expect(await statusOf({ target: `/?access_token=${issuer.sign()}` })).equal(401)
      expect((await withClaims()).status).equal('passes')
      await configure({ ...byKeys, scope: 'a b', validate_scope: 'yes' })
      expect([
        (await withClaims({ scope: 'b a' })).status,
        (await withClaims({ scope: 'a' })).status,
      ]).deep.equal(['passes', 403])
    })

    it('caches introspection unless that is turned off, and has its own method for it with bearer_only', async () => {
      const common = {
        introspection_endpoint: `${issuer.url}/introspection`,
        introspection_endpoint_auth_method: 'client_secret_basic',
      }
      const cases: [JsonObject, calls: number, secretInForm: string | undefined][] = [
        [{}, 1, 'secret'],
        [{ bearer_only: 'yes', introspection_cache_ignore: 'yes' }, 3, undefined],
      ]
      for (const [config, ...expected] of cases) {
        await configure({ ...common, ...config })
        for (const _ of [1, 2]) await plugin.send({ headers: bearer('t') })
        expect([issuer.count('introspection'), issuer.forms.introspection?.client_secret]).deep.equal(
          expected,
        )
      }
    })

    it('gives up on the issuer after its timeout', async () => {
      await configure({ ...byKeys, timeout: 1234 })
      issuer.intercept = () => true
      const sent = withClaims()
      await until(() => plugin.clock.hasTimerIn(1234))
      plugin.clock.advance(1234)
      expect((await sent).status).equal(503)
    })

    it('skips the paths of both filter lists, and identified callers only if configured to', async () => {
      await configure({ ...byKeys, filters: '^/a$,,^/b$', ignore_auth_filters: '^/c$' })
      const statuses = await Promise.all(['/a', '/b', '/c', '/d'].map((target) => statusOf({ target })))
      expect([...statuses, await statusOf({ before: identified })]).deep.equal([
        'passes',
        'passes',
        'passes',
        401,
        401,
      ])
      await configure({ ...byKeys, skip_already_auth_requests: 'yes' })
      expect([await statusOf({ before: identified }), await statusOf()]).deep.equal(['passes', 401])
    })

    it("omits a header that is disabled or has no name, and removes the client's copy of a disabled one", async () => {
      const token = issuer.sign()
      const headersWith = async (config: JsonObject) => {
        await configure({ ...byKeys, ...config })
        const { request } = await plugin.send({ headers: [...bearer(token), 'X-Userinfo', 'own'] })
        return ['X-Userinfo', 'X-Access-Token'].map((name) => request.headers.get(name))
      }
      const off = { disable_userinfo_header: 'yes', disable_access_token_header: 'yes' }
      expect(await headersWith(off)).deep.equal([undefined, undefined])
      expect(await headersWith({ userinfo_header_name: null, access_token_as_bearer: 'yes' })).deep.equal([
        'own',
        `Bearer ${token}`,
      ])
    })

    it('shows later plugins the groups, and only those claims of a person that are strings', async () => {
      await configure(byKeys)
      const { request } = await withClaims({ name: 1, email: 'e', consumer: 'c', groups: ['a'] })
      expect(request).deep.include({
        credential: { id: 'ann', sub: 'ann', email: 'e' },
        authenticatedGroups: ['a'],
      })
    })

    describe('from a browser @slow', () => {
      it('requests its scopes, takes none from user info, and keeps a session after a 403', async () => {
        await configure({
          scope: 'openid admin',
          validate_scope: 'yes',
          redirect_uri: '/a',
          redirect_uri_path: '/b',
        })
        const asked = Object.fromEntries(new URL(locationOf(await plugin.send())).searchParams)
        expect(asked).include({ scope: 'openid admin', redirect_uri: 'http://test/a' })
        issuer.answers.userinfo = [200, { sub: 'ann', scope: 'openid admin' }]
        expect(await statusOf({ headers: [...(await signIn()), 'Accept', 'text/html'] })).equal(403)
        await setImmediate()
        expect(rows()).length(1)
        issuer.granted = { scope: 'openid admin' }
        expect(await statusOf({ headers: await signIn() })).equal('passes')
      })

      it('uses a session with unauth_action deny, but not with bearer_only', async () => {
        await configure()
        const headers = await signIn()
        await configure({ unauth_action: 'deny' })
        expect(await statusOf({ headers })).equal('passes')
        await configure({ bearer_only: 'yes' })
        expect(await statusOf({ headers })).equal(401)
      })

      it('goes to the configured page after a logout, with the ID token only if configured to', async () => {
        const cases: [JsonObject, location: RegExp, revocations: number][] = [
          [
            { redirect_after_logout_uri: '/bye', redirect_after_logout_with_id_token_hint: 'yes' },
            /^\/bye\?id_token_hint=[\w.-]+$/,
            0,
          ],
          [{ post_logout_redirect_uri: 'https://test/' }, /^\/\?post_logout_redirect_uri=https[^&]+$/, 0],
          [
            { redirect_after_logout_uri: null, revoke_tokens_on_logout: 'yes' },
            /end_session\?client_id=gateway&id_token_hint=[\w.-]+$/,
            2,
          ],
        ]
        for (const [config, location, revocations] of cases) {
          await configure(config)
          expect(locationOf(await plugin.send({ target: '/logout', headers: await signIn() }))).match(
            location,
          )
          expect(issuer.count('revocation')).equal(revocations)
        }
      })
    })
  })
})
