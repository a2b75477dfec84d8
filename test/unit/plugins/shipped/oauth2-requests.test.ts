// The decisions of oauth2 about single requests, and the redirect URIs that it builds.
import { hash } from 'node:crypto'
import { expect } from 'chai'
import type { JsonObject, Row } from '../../../../src/base/json.ts'
import { tableOf } from '../../../../src/model/stored.ts'
import { oauth2 } from '../../../../src/plugins/shipped/oauth2/oauth2.ts'
import { oauth2AuthorizationCodes } from '../../../../src/plugins/shipped/oauth2/oauth2-authorization-codes.ts'
import { oauth2Tokens } from '../../../../src/plugins/shipped/oauth2/oauth2-tokens.ts'
import { takeHeaderToken, takeToken } from '../../../../src/plugins/shipped/oauth2/presented-token.ts'
import {
  isRegistered,
  withFragment,
  withParameters,
} from '../../../../src/plugins/shipped/oauth2/redirect.ts'
import {
  type Outcome,
  pluginRequest,
  type Sent,
  SocketlessPlugin,
} from '../../../support/plugins/socketless-plugin.ts'

type Parameters = Readonly<Record<string, string>>

const form = ['Content-Type', 'application/x-www-form-urlencoded']
const basic = (pair: string) => ['Authorization', `Basic ${btoa(pair)}`]

describe('a request to oauth2', () => {
  const provider = { provision_key: 'provision', authenticated_userid: 'ann' }
  const app = { client_id: 'app', client_secret: 'secret' }
  const byClient = { grant_type: 'client_credentials' }
  const byUser = { ...app, ...provider, grant_type: 'password' }
  let plugin: SocketlessPlugin

  const configure = (config: JsonObject = {}) =>
    plugin.configure({
      provision_key: provider.provision_key,
      enable_authorization_code: true,
      enable_implicit_grant: true,
      enable_client_credentials: true,
      enable_password_grant: true,
      ...config,
    })
  function addClient(client: Row): void {
    const usual = { client_type: 'confidential', redirect_uris: ['https://app.test/'] }
    const consumer = String(plugin.addConsumer('bob').id)
    plugin.catalog.put('gateway_oauth2_credentials', {
      id: String(client.client_id),
      consumer,
      ...usual,
      ...client,
    })
  }

  beforeEach(async () => {
    plugin = new SocketlessPlugin(oauth2)
    plugin.clock.advance(2_000_000)
    addClient(app)
    addClient({ client_id: 'phone', client_type: 'public' })
    await configure()
  })

  const post = (endpoint: string, parameters: Parameters, { headers = [], ...sent }: Sent = {}) =>
    plugin.send({
      method: 'POST',
      target: `/oauth2/${endpoint}`,
      encrypted: true,
      body: String(new URLSearchParams(parameters)),
      headers: [...form, ...headers],
      ...sent,
    })
  const token = (parameters: Parameters, sent?: Sent) => post('token', parameters, sent)
  const authorize = (parameters: Parameters = {}) =>
    post('authorize', { ...provider, client_id: 'app', response_type: 'code', ...parameters })
  const queryOf = ({ body }: Outcome) => Object.fromEntries(new URL(String(body?.redirect_uri)).searchParams)
  const resultOf = ({ status, body }: Outcome) => body?.error ?? status

  describe('at its endpoints', () => {
    it('is recognized only by the end of its path, and rejected unless it is a POST', async () => {
      const cases = {
        '/a/oauth2/token/?x=1': 'The HTTP method GET is invalid for the token endpoint',
        '/oauth2/authorize': 'The HTTP method GET is invalid for the authorization endpoint',
        '/oauth2/token/x': 'The access token is missing',
        '/?next=/oauth2/token': 'The access token is missing',
      }
      for (const [target, error_description] of Object.entries(cases)) {
        const error = error_description.includes('GET') ? 'invalid_method' : 'invalid_request'
        expect((await plugin.send({ target })).body).deep.equal({ error, error_description })
      }
    })

    it('gets no grant that is disabled', async () => {
      await configure({
        enable_client_credentials: false,
        enable_password_grant: false,
        enable_implicit_grant: false,
      })
      for (const parameters of [{ ...app, ...byClient }, byUser])
        expect(resultOf(await token(parameters))).equal('unsupported_grant_type')
      expect((await authorize({ response_type: 'token' })).body?.redirect_uri).include(
        '#error=unsupported_response_type',
      )
      await configure({ enable_authorization_code: false })
      expect(queryOf(await authorize()).error).equal('unsupported_response_type')
    })

    it('needs the provision key and a user that is not blank', async () => {
      expect(resultOf(await authorize({ provision_key: 'wrong' }))).equal('invalid_provision_key')
      expect(resultOf(await authorize({ authenticated_userid: ' ' }))).equal('invalid_authenticated_userid')
    })

    it('gets no redirect for a client without a redirect URI', async () => {
      addClient({ ...app, redirect_uris: null })
      for (const asked of [{}, { redirect_uri: 'https://app.test/' }]) {
        const { status, body } = await authorize({ ...asked, state: 's' })
        expect({ status, ...body }).include({ status: 400, error: 'invalid_request', state: 's' })
      }
    })

    it('gets its state back with an error', async () => {
      const refused = [
        token({ state: 's' }, { encrypted: false }),
        token({ state: 's' }),
        token({ state: 's', client_id: 'phone', client_secret: 'x' }),
        authorize({ state: 's', client_id: 'unknown' }),
      ]
      for (const { body } of await Promise.all(refused))
        expect(body).include({ state: 's' }).and.property('error')
    })

    it('gets an implicit token in the fragment, and needs no challenge for it', async () => {
      expect(
        (await authorize({ client_id: 'phone', response_type: 'token', state: 's' })).body?.redirect_uri,
      ).match(/^https:\/\/app\.test\/#access_token=\w{32}&expires_in=7200&state=s&token_type=bearer$/)
    })

    it('may have an unregistered redirect_uri only with client credentials, as in Kong', async () => {
      const redirect_uri = 'https://other.test/'
      expect(resultOf(await token({ ...app, ...byClient, redirect_uri }))).equal(200)
      expect(resultOf(await token({ ...byUser, redirect_uri }))).equal('invalid_request')
    })

    it('gets each requested scope once, and none unless scopes are configured', async () => {
      const scopeAfter = async (scope: string) => {
        const { body } = await token({ ...byUser, scope })
        return body?.error ?? plugin.writer.rows(tableOf(oauth2Tokens)).at(-1)?.scope
      }
      expect(await scopeAfter('a')).equal(null)
      await configure({ scopes: ['a', 'b'] })
      expect([await scopeAfter(' b\ta  b'), await scopeAfter(' '), await scopeAfter('a c')]).deep.equal([
        'b a',
        null,
        'invalid_scope',
      ])
      await configure({ scopes: ['a'], mandatory_scope: true })
      expect([await scopeAfter('a'), await scopeAfter('')]).deep.equal(['a', 'invalid_scope'])
    })

    it('renews a token only if all its scopes are still offered, or if none are configured', async () => {
      await configure({ scopes: ['a', 'b'] })
      const refresh_token = String((await token({ ...byUser, scope: 'a b' })).body?.refresh_token)
      for (const [scopes, result] of [
        [['a'], 'invalid_scope'],
        [null, 200],
      ] as const) {
        await configure({ scopes })
        expect(resultOf(await token({ ...app, grant_type: 'refresh_token', refresh_token }))).equal(result)
      }
    })

    it('gets no refresh token back if tokens never expire, even with reuse_refresh_token', async () => {
      const refresh_token = String((await token(byUser)).body?.refresh_token)
      await configure({ token_expiration: 0, reuse_refresh_token: true })
      const { status, body } = await token({ ...app, grant_type: 'refresh_token', refresh_token })
      expect([status, body?.refresh_token, body?.expires_in]).deep.equal([200, undefined, undefined])
    })

    it('renews a reused refresh token in its row, and fails if that is revoked meanwhile', async () => {
      await configure({ reuse_refresh_token: true })
      const refresh_token = String((await token(byUser)).body?.refresh_token)
      const renew = () => token({ ...app, grant_type: 'refresh_token', refresh_token })
      const tokens = tableOf(oauth2Tokens)
      const id = plugin.writer.rows(tokens)[0]?.id
      await renew()
      expect(plugin.writer.rows(tokens)[0]).include({ id, created_at: 2000 })
      plugin.writer.onWrite = async () => {
        plugin.writer.onWrite = () => {}
        await plugin.writer.remove(tokens, { refresh_token })
      }
      expect(resultOf(await renew())).equal('invalid_grant')
    })

    it('authenticates its client by parameters, or else by one Basic header', async () => {
      addClient({ client_id: 'a b', client_secret: 'c+d' })
      addClient({ client_id: 'percent', client_secret: '100%' })
      addClient({ client_id: 'empty', client_secret: '' })
      addClient({ client_id: 'unset', client_secret: null })
      const cases: [Parameters, headers: string[], status: number][] = [
        [app, basic('app:wrong'), 200],
        [{ ...app, client_secret: 'wrong' }, basic('app:secret'), 400],
        [{ client_secret: 'wrong' }, basic('app:secret'), 200],
        [{ client_id: 'phone' }, basic('app:wrong'), 401],
        [{}, [...basic('app:secret'), 'Authorization', 'Bearer t'], 200],
        [{}, [...basic('app:secret'), ...basic('app:secret')], 401],
        [{}, ['Authorization', 'basic !'], 401],
        [{}, ['Authorization', 'Basically x'], 400],
        [{}, ['Authorization', 'Other basic'], 400],
        [{}, basic('a+b:c%2Bd'), 200],
        [{}, basic('a b:c%2Bd'), 200],
        [{}, basic('perc%65nt:100%'), 200],
        [{}, basic('empty:'), 401],
        [{}, basic('unset:null'), 401],
      ]
      for (const [at, [parameters, headers, status]] of cases.entries())
        expect((await token({ ...byClient, ...parameters }, { headers })).status, `case ${at}`).equal(status)
    })

    it('uses Authorization if auth_header_name is null', async () => {
      await configure({ auth_header_name: null })
      const { body } = await token(byClient, { headers: basic('app:secret') })
      const { status, request } = await plugin.send({
        headers: ['Authorization', `Bearer ${body?.access_token}`],
      })
      expect([status, request.callerToken]).deep.equal(['passes', body?.access_token])
    })

    it('has an empty parameter treated as missing, and is rejected with a NUL or a body above 64 KiB', async () => {
      const target = '/oauth2/token?client_secret=secret&client_secret=&state='
      const { status, body } = await token({ ...byClient, client_id: 'app', client_secret: '' }, { target })
      expect([status, body?.state]).deep.equal([200, undefined])
      expect((await token({ ...byUser, state: 'a\0' })).body?.error_description).match(
        /^state has a character/,
      )
      expect((await token({ ...byUser, state: 'x'.repeat(65_536) })).status).equal(413)
    })

    describe('with PKCE', () => {
      const exchange = (code: string | undefined, more: Parameters) =>
        token({ ...app, grant_type: 'authorization_code', code: String(code), ...more })

      it('needs the method S256, and a challenge from a public client', async () => {
        for (const code_challenge_method of ['plain', 'S2560', 'xS256'])
          expect(queryOf(await authorize({ code_challenge: 'c', code_challenge_method }))).deep.equal({
            error: 'invalid_request',
            error_description: 'code_challenge_method is not supported, must be S256',
          })
        expect(queryOf(await authorize({ client_id: 'phone' })).error_description).equal(
          'code_challenge is required for public clients',
        )
      })

      it('stores the method only with a challenge', async () => {
        for (const parameters of [{}, { code_challenge: 'a=b=' }]) await authorize(parameters)
        const codes = plugin.writer.rows(tableOf(oauth2AuthorizationCodes))
        expect(codes.map((code) => [code.challenge, code.challenge_method])).deep.equal([
          [null, null],
          ['a=b', 'S256'],
        ])
      })

      it('needs a verifier of 43 to 128 characters', async () => {
        const results = []
        for (const length of [42, 43, 128, 129]) {
          const code_verifier = 'v'.repeat(length)
          const { code } = queryOf(
            await authorize({ code_challenge: hash('sha256', code_verifier, 'base64url') }),
          )
          results.push(resultOf(await exchange(code, { code_verifier })))
        }
        expect(results).deep.equal(['invalid_request', 200, 200, 'invalid_request'])
      })

      it('needs a verifier under strict, even for a code that has no challenge', async () => {
        const { code } = queryOf(await authorize())
        await configure({ pkce: 'strict' })
        expect((await exchange(code, {})).body?.error_description).include('code_verifier is required')
      })
    })
  })

  describe('with an access token', () => {
    function use(row: Row, sent: Sent = {}): Promise<Outcome> {
      const usual = {
        id: 't',
        access_token: 't',
        credential: 'app',
        service: 'service',
        created_at: 1000,
        expires_at: null,
        expires_in: 0,
      }
      plugin.catalog.put('gateway_oauth2_tokens', { ...usual, ...row })
      return plugin.send({ target: '/?access_token=t', ...sent })
    }

    it('passes until just before the token or its row expires', async () => {
      const rows = [
        { expires_in: 1001 },
        { expires_in: 1000 },
        { expires_at: 2_000_001 },
        { expires_at: 2_000_000 },
      ]
      const results = []
      for (const row of rows as Row[]) results.push(resultOf(await use(row)))
      expect(results).deep.equal(['passes', 'invalid_token', 'passes', 'invalid_token'])
    })

    it('is rejected with two tokens, or if the application was deleted', async () => {
      expect(resultOf(await use({}, { target: '/?access_token=t&access_token=u' }))).equal('invalid_token')
      expect(resultOf(await use({ credential: 'gone' }))).equal('invalid_token')
    })
  })
})

describe('the access token of a request to oauth2', () => {
  const header = (...values: string[]) => ({ headers: values.flatMap((value) => ['Authorization', value]) })
  const body = (type: string, text: string | Error = 'access_token=b') => ({
    headers: ['Content-Type', type],
    body: text,
  })
  const formType = form[1] as string

  it('is found in the header, the query or the body, with the rules of routes and of APIs', async () => {
    const cases: [Sent, ofRoute: string | null | undefined, ofApi: string | null | undefined][] = [
      [header('TOKEN  h '), 'h', 'h'],
      [header(' Bearer h'), 'h', 'h'],
      [header(' bare '), 'bare', undefined],
      [header('Bearer h i'), 'Bearer h i', undefined],
      [header('NotBearer h'), 'NotBearer h', undefined],
      [header(''), undefined, undefined],
      [header('', 'Bearer h'), 'h', 'h'],
      [header('Bearer h', 'Bearer i'), null, null],
      [{ ...header('Bearer h'), target: '/?access_token=q' }, 'h', 'q'],
      [{ ...body(formType), target: '/?access_token=q' }, 'q', 'q'],
      [{ ...body(formType), target: '/?access_token=' }, 'b', 'b'],
      [body(` ${formType} ; charset=utf-8`), 'b', 'b'],
      [body(`${formType}x`), 'b', undefined],
      [body(`application/json; ${formType}`, '{"access_token":"b"}'), 'b', undefined],
      [body('application/json', '{'), undefined, undefined],
    ]
    for (const [sent, ...expected] of cases) {
      const found = [
        await takeHeaderToken(pluginRequest(sent), 'authorization', true),
        await takeToken(pluginRequest(sent), true),
      ]
      expect(found, JSON.stringify(sent)).deep.equal(expected)
    }
  })

  it('is not searched for in a body of another type, and a failed read is not mistaken for a missing token', async () => {
    const take = async (type: string) =>
      takeHeaderToken(pluginRequest(body(type, new Error('reset'))), 'authorization', false)
    expect([await take('text/plain'), await take(formType).catch(String)]).deep.equal([
      undefined,
      'Error: reset',
    ])
  })

  it('is hidden on request, without other parameters or the credentials of another scheme', async () => {
    const cases: [Sent, isHidden: boolean, query: string | undefined, headers: number][] = [
      [{ target: '/?a=1&access_token=q' }, true, 'a=1', 0],
      [{ target: '/?a=1&access_token=q' }, false, 'a=1&access_token=q', 0],
      [{ target: '/?access_token=' }, true, 'access_token=', 0],
      [header('Bearer h'), false, undefined, 1],
      [header('Digest  a=b'), true, undefined, 1],
      [header('Basic YTpi', 'Bearer h'), true, undefined, 0],
    ]
    for (const [sent, isHidden, ...expected] of cases) {
      const request = pluginRequest(sent)
      await takeHeaderToken(request, 'authorization', isHidden)
      expect([request.query, request.headers.all('Authorization').length], JSON.stringify(sent)).deep.equal(
        expected,
      )
    }
  })
})

describe('a redirect URI of oauth2', () => {
  it('gets sorted and escaped parameters, which replace those of the same name', () => {
    const parameters = { state: "a b!'()*\ud800", code: 1, error: undefined }
    const state = 'state=a%20b%21%27%28%29%2A%EF%BF%BD'
    expect(withParameters('app:/cb?z=2&code=0&error=e&z=1#part', parameters)).equal(
      `app:/cb?code=1&error=e&${state}&z=2&z=1`,
    )
    expect(withFragment('app:/cb?z=2', parameters)).equal(`app:/cb?z=2#code=1&${state}`)
  })

  it('may differ from the registered one only in the port of a loopback address', () => {
    const cases: [asked: string, registered: string, isAllowed: boolean][] = [
      ['http://localhost:8080', 'http://localhost', true],
      ['http://[::1]:8080?a', 'http://[::1]:1?a', true],
      ['http://localhost:8080/a', 'http://localhost/b', false],
      ['http://localhost:8080/', 'http://127.0.0.1:8080/', false],
      ['https://localhost:8080/', 'https://localhost/', false],
      ['http://localhost:80.app.test/', 'http://localhost.app.test/', false],
      ['https://app.test/?to=http://localhost:80', 'https://app.test/?to=http://localhost', false],
    ]
    for (const [asked, registered, isAllowed] of cases)
      expect(isRegistered(asked, ['https://other.test/', registered]), asked).equal(isAllowed)
  })
})
