// oauth2 for routes: the differences from the plugin for APIs. Kong's recorded responses cover its messages.
import { hash } from 'node:crypto'
import { expect } from 'chai'
import type { JsonObject, Row } from '../../../../src/base/json.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { tableOf } from '../../../../src/model/stored.ts'
import { hashSecret } from '../../../../src/model/tables/secret-hash.ts'
import { oauth2AuthorizationCodes } from '../../../../src/plugins/shipped/oauth2/oauth2-authorization-codes.ts'
import { oauth2Tokens } from '../../../../src/plugins/shipped/oauth2/oauth2-tokens.ts'
import { type Seen, Upstream } from '../../../../src/testing/upstream.ts'
import { CatalogWriter } from '../../../support/plugins/writer.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { ModelSetup, route } from '../../../support/proxy/models.ts'
import { ask, type RawResponse } from '../../../support/proxy/raw-http.ts'

type Parameters = Readonly<Record<string, string>>

const provider = { provision_key: 'provision', authenticated_userid: 'u1' }
const app = { client_id: 'app', client_secret: 'secret' }
const byPassword = { ...app, ...provider, grant_type: 'password' }
const verifier = 'v'.repeat(43)
const challenge = { code_challenge: hash('sha256', verifier, 'base64url') }

describe('oauth2 for a route', () => {
  let upstream: Upstream
  let gateway: TestGateway
  let writer: CatalogWriter
  let setup: ModelSetup
  let plugin: Row
  let bob: Row

  before(async () => {
    upstream = await new Upstream().start()
  })
  after(() => upstream.stop())

  beforeEach(async () => {
    writer = new CatalogWriter()
    gateway = await new TestGateway({ writer }).start()
    writer.catalog = gateway.catalog
    setup = new ModelSetup(route, gateway, upstream)
    bob = setup.addConsumer('bob')
    addClient(app)
    plugin = await setup.add('oauth2', {
      provision_key: provider.provision_key,
      scopes: ['mail', 'phone'],
      enable_authorization_code: true,
      enable_client_credentials: true,
      enable_password_grant: true,
    })
  })
  afterEach(() => gateway.stop())

  const addClient = (attributes: Row) =>
    gateway.add('oauth2_credentials', {
      consumer: bob.id as string,
      client_type: 'confidential',
      hash_secret: false,
      redirect_uris: ['https://app.test/'],
      ...attributes,
    })
  const configure = (config: JsonObject) => {
    plugin = setup.put('plugins', { ...plugin, config: { ...(plugin.config as JsonObject), ...config } })
  }
  const post = async (
    target: string,
    parameters: Parameters,
    host = 'test',
    ...headers: string[]
  ): Promise<[status: number, JsonObject]> => {
    const { status, body } = await ask(gateway.tlsPort, target, {
      method: 'POST',
      tls: {},
      body: new URLSearchParams(parameters).toString(),
      headers: ['Host', host, 'Content-Type', 'application/x-www-form-urlencoded', ...headers],
    })
    return [status, JSON.parse(body)]
  }
  const token = (parameters: Parameters, ...headers: string[]) =>
    post('/oauth2/token', parameters, 'test', ...headers)
  const newCode = async (parameters: Parameters = {}) => {
    const asked = { ...provider, client_id: app.client_id, response_type: 'code', ...parameters }
    const [, { redirect_uri }] = await post('/oauth2/authorize', asked)
    return new URL(String(redirect_uri)).searchParams.get('code') as string
  }
  const exchange = async (parameters: Parameters) => {
    const [status, { error }] = await token({ ...app, grant_type: 'authorization_code', ...parameters })
    return error ?? status
  }
  const use = (shown: unknown, host = 'test', ...headers: string[]) =>
    ask(gateway.port, '/', { headers: ['Host', host, 'Authorization', `Bearer ${shown}`, ...headers] })
  const seen = ({ body }: RawResponse) => (JSON.parse(body) as Seen).headers

  it('accepts the text of a vault reference neither as the secret of a client nor as a token', async () => {
    const reference = '{vault://env/a}'
    const hashed = { client_secret: await hashSecret(reference, systemRandom), hash_secret: true }
    addClient({ client_id: 'hashed', ...hashed })
    const closed = addClient({ client_id: 'plain', client_secret: reference })
    for (const client_id of ['hashed', 'plain']) {
      const [, { error }] = await token({ ...byPassword, client_id, client_secret: reference })
      expect(error, client_id).equal('invalid_client')
    }

    configure({ global_credentials: true })
    const other = { client_id: 'other', client_secret: 'secret' }
    const grant = { credential: addClient(other).id as string, service: null, expires_in: 0 }
    gateway.add('oauth2_tokens', { ...grant, access_token: reference })
    gateway.add('oauth2_tokens', { ...grant, access_token: 'right', refresh_token: reference })
    gateway.add('oauth2_tokens', { ...grant, access_token: 'of-closed', credential: closed.id as string })
    const responses = await Promise.all(['right', reference, 'of-closed'].map((shown) => use(shown)))
    expect(responses.map(({ status }) => status)).deep.equal([200, 401, 401])
    const [status] = await token({ ...other, grant_type: 'refresh_token', refresh_token: reference })
    expect(status).equal(400)
  })

  it('accepts a code with a PKCE challenge only from the client that has its verifier @slow', async () => {
    expect(await exchange({ code: await newCode(challenge) })).equal('invalid_request')
    expect(await exchange({ code: await newCode(challenge), code_verifier: 'w'.repeat(43) })).equal(
      'invalid_grant',
    )
    expect(await exchange({ code: await newCode(), code_verifier: verifier })).equal('invalid_grant')
    const code = await newCode(challenge)
    expect(await exchange({ code, code_verifier: verifier })).equal(200)
    expect(await exchange({ code, code_verifier: verifier })).equal('invalid_grant')
  })

  it('responds with invalid_grant to a used code or refresh token, and invalid_request to a missing one @slow', async () => {
    const code = await newCode()
    const [, { refresh_token }] = await token({ ...app, grant_type: 'authorization_code', code })
    expect([await exchange({ code }), await exchange({})]).deep.equal(['invalid_grant', 'invalid_request'])
    const renewal = { grant_type: 'refresh_token', refresh_token: String(refresh_token) }
    expect([await exchange(renewal), await exchange(renewal)]).deep.equal([200, 'invalid_grant'])
    expect(await exchange({ grant_type: 'refresh_token' })).equal('invalid_request')
  })

  it('binds a code to the redirect_uri that it was requested with, if any', async () => {
    const [first, second] = ['https://app.test/', 'https://app.test/second']
    const two = { client_id: 'two', client_secret: 'secret' }
    addClient({ ...two, redirect_uris: [first, second] })
    const outcome = async (asked: Parameters) =>
      exchange({ ...two, redirect_uri: second, code: await newCode({ client_id: 'two', ...asked }) })
    expect(await outcome({ redirect_uri: first })).equal('invalid_grant')
    expect([await outcome({ redirect_uri: second }), await outcome({})]).deep.equal([200, 200])
  })

  it('responds with invalid_grant to the refresh token of another client, which stays valid', async () => {
    const other = { client_id: 'other', client_secret: 'secret' }
    addClient(other)
    const [, { refresh_token }] = await token(byPassword)
    const renewal = { grant_type: 'refresh_token', refresh_token: String(refresh_token) }
    expect([await exchange({ ...renewal, ...other }), await exchange(renewal)]).deep.equal([
      'invalid_grant',
      200,
    ])
  })

  it('separates the parameters of a challenge by commas', async () => {
    configure({ realm: 'shop' })
    expect((await use('wrong')).headers['www-authenticate']).equal(
      'Bearer realm="shop", error="invalid_token", error_description="The access token is invalid or has expired"',
    )
    const { headers } = await ask(gateway.port, '/oauth2/token', { headers: ['Host', 'test'] })
    expect(headers['www-authenticate']).match(
      /^Bearer realm="shop", error="invalid_method", error_description="/,
    )
  })

  it('requires a PKCE challenge from all clients with pkce=strict, and from no client with pkce=none', async () => {
    addClient({ client_id: 'phone', client_type: 'public', client_secret: null })
    const asked = { client_id: 'phone' }
    expect([await newCode(), await newCode(asked)].map((code) => code !== null)).deep.equal([true, false])
    configure({ pkce: 'strict' })
    expect(await newCode()).equal(null)
    configure({ pkce: 'none' })
    const [status] = await token({ ...asked, grant_type: 'authorization_code', code: await newCode(asked) })
    expect(status).equal(200)
  })

  it('identifies a public client by a Basic header without a secret, but no confidential one @slow', async () => {
    addClient({ client_id: 'phone', client_type: 'public' })
    const outcome = async (pair: string, more: Parameters = {}) => {
      const code = await newCode({ client_id: 'phone', ...challenge })
      const grant = { grant_type: 'authorization_code', code, code_verifier: verifier, ...more }
      const [status, { error_description }] = await token(grant, 'Authorization', `Basic ${btoa(pair)}`)
      return status === 400 ? error_description : status
    }
    for (const pair of ['phone:', 'phone', 'phone:  ']) expect(await outcome(pair), pair).equal(200)
    for (const pair of ['app:', 'app', 'app: ', ':']) expect(await outcome(pair), pair).equal(401)
    expect(await outcome('phone:x')).equal('client_secret is disallowed for public clients')
    expect(await outcome('other:', { client_id: 'phone' })).equal(200)
    expect(await outcome('', { client_id: 'phone', client_secret: ' ' })).equal(200)
  })

  it('accepts a PKCE challenge in standard base64', async () => {
    const verifiers = Array.from({ length: 50 }, (_, i) => verifier + i)
    const code_verifier = verifiers.find((one) => /\+.*\//.test(hash('sha256', one, 'base64'))) as string
    const code = await newCode({ code_challenge: hash('sha256', code_verifier, 'base64') })
    expect(await exchange({ code, code_verifier })).equal(200)
  })

  it('accepts the PKCE challenge method in lower case', async () => {
    const code = await newCode({ ...challenge, code_challenge_method: 's256' })
    expect(await exchange({ code, code_verifier: verifier })).equal(200)
  })

  it('reports a PKCE method without a challenge, if the client needs one', async () => {
    const asked = { ...provider, client_id: 'app', response_type: 'code', code_challenge_method: 'S256' }
    expect(await newCode(asked)).a('string')
    configure({ pkce: 'strict' })
    const [, { redirect_uri }] = await post('/oauth2/authorize', asked)
    expect(decodeURI(String(redirect_uri))).include('code_challenge is required when code_method is present')
  })

  it('reads the credentials of a client in the configured header, and in Authorization', async () => {
    configure({ auth_header_name: 'x_auth' })
    const grant = { grant_type: 'client_credentials' }
    const [right, other] = [`Basic ${btoa('app:secret')}`, `Basic ${btoa('a:b')}`]
    expect((await token(grant, 'X-Auth', right, 'Authorization', other))[0]).equal(200)
    expect((await token(grant, 'X-Auth', other, 'Authorization', right))[0]).equal(200)
    expect((await token(grant, 'X-Auth', other))[0]).equal(401)
  })

  it('keeps the credentials in the configured header out of the log record', async () => {
    configure({ auth_header_name: 'x_auth' })
    setup.configure('recorder', {})
    const pair = btoa('app:secret')
    await token({ grant_type: 'client_credentials' }, 'X-Auth', `Basic ${pair}`, 'X-Other', 'logged')
    expect(JSON.stringify(await gateway.record(1)))
      .include('logged')
      .and.not.include(pair)
  })

  it('identifies a public client by its parameter, although the configured header has other credentials', async () => {
    configure({ auth_header_name: 'x-auth' })
    addClient({ client_id: 'phone', client_type: 'public' })
    const code = await newCode({ client_id: 'phone', ...challenge })
    const grant = { client_id: 'phone', grant_type: 'authorization_code', code, code_verifier: verifier }
    expect((await token(grant, 'Authorization', `Basic ${btoa('a:b')}`))[0]).equal(401)
    expect((await token(grant, 'X-Auth', `Basic ${btoa('a:b')}`))[0]).equal(200)
  })

  it('leaves X-Token to the service under the name x_token, if the query has a token', async () => {
    configure({ auth_header_name: 'x_token', hide_credentials: true })
    const [, { access_token }] = await token(byPassword)
    const headers = ['Host', 'test', 'X-Token', 'own']
    const response = await ask(gateway.port, `/?access_token=${access_token}`, { headers })
    expect(seen(response)).include({ 'x-consumer-username': 'bob', 'x-token': 'own' })
  })

  it('lets a global token pass a service-bound plugin as anonymous, without its scope and user', async () => {
    setup.addConsumer('anyone')
    configure({ global_credentials: true })
    const [, { access_token }] = await token({ ...byPassword, scope: 'mail' })
    configure({ global_credentials: false, anonymous: 'anyone' })
    expect(seen(await use(access_token)))
      .include({ 'x-consumer-username': 'anyone' })
      .and.not.have.any.keys('x-authenticated-scope', 'x-authenticated-userid')
  })

  it('accepts a repeated header only if it has the same token', async () => {
    const [, { access_token }] = await token(byPassword)
    expect((await use(access_token, 'test', 'Authorization', `bearer ${access_token}`)).status).equal(200)
    expect((await use(access_token, 'test', 'Authorization', 'Bearer other')).status).equal(401)
  })

  it('finds and hides X-Token under the name x_token', async () => {
    configure({ auth_header_name: 'x_token', hide_credentials: true })
    const [, { access_token }] = await token(byPassword)
    const headers = seen(await use('wrong', 'test', 'X-Token', `Bearer ${access_token}`))
    expect(headers).include({ 'x-consumer-username': 'bob' }).and.not.have.property('x-token')
  })

  it('gives a global token at a service-bound plugin the same challenge as any invalid token', async () => {
    configure({ global_credentials: true })
    const [, { access_token }] = await token(byPassword)
    configure({ global_credentials: false })
    const { body, headers } = await use(access_token)
    expect(body).include('The access token is global')
    expect(headers['www-authenticate']).include('"The access token is invalid or has expired"')
  })

  it('renews a token that an administrator has stored with extra spaces in its scope', async () => {
    const refresh_token = String((await token(byPassword))[1].refresh_token)
    await writer.update(tableOf(oauth2Tokens), { refresh_token }, { scope: 'mail  phone ' })
    expect(await exchange({ grant_type: 'refresh_token', refresh_token })).equal(200)
  })

  for (const reuse_refresh_token of [false, true])
    it(`narrows only the access token in a refresh with a scope, with reuse_refresh_token=${reuse_refresh_token}`, async () => {
      configure({ reuse_refresh_token, scopes: ['mail', 'phone', 'admin'] })
      let [, issued] = await token({ ...byPassword, scope: 'mail phone' })
      const refresh = async (parameters: Parameters) => {
        const refresh_token = String(issued.refresh_token)
        const [, body] = await token({ ...app, grant_type: 'refresh_token', refresh_token, ...parameters })
        if (body.error) return body.error
        issued = body
        return seen(await use(issued.access_token))['x-authenticated-scope']
      }
      expect(await refresh({ scope: 'mail' })).equal('mail')
      expect(await refresh({ scope: 'mail admin' })).equal('invalid_scope')
      expect(await refresh({ scope: 'phone phone' })).equal('phone')
      expect(await refresh({})).equal('mail phone')
    })

  it('ignores the scope of a refresh if the plugin has no scopes', async () => {
    configure({ scopes: null })
    const refresh_token = String((await token({ ...byPassword, scope: 'any' }))[1].refresh_token)
    expect(await exchange({ grant_type: 'refresh_token', refresh_token, scope: 'any' })).equal(200)
  })

  it('issues no token for the id of a public client alone', async () => {
    addClient({ client_id: 'phone', client_type: 'public' })
    const [status, { error }] = await token({ grant_type: 'client_credentials', client_id: 'phone' })
    expect([status, error]).deep.equal([400, 'unauthorized_client'])
  })

  it('accepts a secret that is stored as a hash', async () => {
    const client_secret = await hashSecret('hidden', systemRandom)
    addClient({ client_id: 'hashed', client_secret, hash_secret: true })
    const statusWith = async (secret: string) =>
      (await token({ client_id: 'hashed', client_secret: secret, grant_type: 'client_credentials' }))[0]
    expect([await statusWith('hidden'), await statusWith(client_secret)]).deep.equal([200, 400])
  })

  it('accepts tokens at the service that issued them, or everywhere with global_credentials', async () => {
    const service = gateway.add('services', { host: '127.0.0.1', port: upstream.port }).id as string
    gateway.add('routes', { hosts: ['other'], service })
    const statuses = async () => {
      const [, { access_token }] = await token(byPassword)
      return [(await use(access_token)).status, (await use(access_token, 'other')).status]
    }
    plugin = setup.put('plugins', { ...plugin, route: null })
    expect(await statuses()).deep.equal([200, 401])
    configure({ global_credentials: true })
    expect(await statuses()).deep.equal([200, 200])
  })

  describe('with a service-bound and a global plugin on each of two services', () => {
    const hosts = ['a-bound', 'a-global', 'b-bound', 'b-global']
    const takersOfTokens = {
      'a-bound': ['a-bound', 'a-global'],
      'a-global': ['a-global', 'b-global'],
      'b-bound': ['b-bound', 'b-global'],
      'b-global': ['a-global', 'b-global'],
    }

    beforeEach(() => {
      for (const name of ['a', 'b']) {
        const service = gateway.add('services', { host: '127.0.0.1', port: upstream.port }).id as string
        for (const kind of ['bound', 'global']) {
          const route = gateway.add('routes', { hosts: [`${name}-${kind}`], service }).id as string
          const config = { ...(plugin.config as JsonObject), global_credentials: kind === 'global' }
          setup.put('plugins', { ...plugin, id: systemRandom.uuid(), route, config })
        }
      }
    })

    /** Returns the hosts that accept a grant, by the host that has issued it. */
    async function takers(isTaken: (issuer: string, receiver: string) => Promise<boolean>) {
      const found: Record<string, string[]> = {}
      for (const issuer of hosts) {
        found[issuer] = []
        for (const receiver of hosts) if (await isTaken(issuer, receiver)) found[issuer].push(receiver)
      }
      return found
    }
    const tokenOf = async (host: string) => (await post('/oauth2/token', byPassword, host))[1]
    async function codeOf(host: string): Promise<string> {
      const asked = { ...provider, client_id: app.client_id, response_type: 'code' }
      const [, { redirect_uri }] = await post('/oauth2/authorize', asked, host)
      return new URL(String(redirect_uri)).searchParams.get('code') as string
    }
    /** Also checks that a rejection does not use the grant up. */
    async function isExchanged(grant: Parameters, issuer: string, receiver: string): Promise<boolean> {
      const [status, { error }] = await post('/oauth2/token', { ...app, ...grant }, receiver)
      if (status === 200) return true
      expect([status, error]).deep.equal([400, 'invalid_grant'])
      expect((await post('/oauth2/token', { ...app, ...grant }, issuer))[0]).equal(200)
      return false
    }

    it('accepts a service-bound access token only at its service, and a global token at global plugins', async () => {
      const found = await takers(async (issuer, receiver) => {
        const { access_token } = await tokenOf(issuer)
        return (await use(access_token, receiver)).status !== 401
      })
      expect(found).deep.equal(takersOfTokens)
    })

    it('refreshes a token only where it is valid @slow', async () => {
      const found = await takers(async (issuer, receiver) => {
        const refresh_token = String((await tokenOf(issuer)).refresh_token)
        return isExchanged({ grant_type: 'refresh_token', refresh_token }, issuer, receiver)
      })
      expect(found).deep.equal(takersOfTokens)
    })

    it('exchanges a code only at its issuer @slow', async () => {
      const found = await takers(async (issuer, receiver) =>
        isExchanged({ grant_type: 'authorization_code', code: await codeOf(issuer) }, issuer, receiver),
      )
      expect(found).deep.equal(Object.fromEntries(hosts.map((host) => [host, [host]])))
    })

    it('exchanges the code of an older node, which records no plugin, where its token is valid @slow', async () => {
      const found = await takers(async (issuer, receiver) => {
        const code = await codeOf(issuer)
        await writer.update(tableOf(oauth2AuthorizationCodes), { code }, { plugin: null })
        return isExchanged({ grant_type: 'authorization_code', code }, issuer, receiver)
      })
      expect(found).deep.equal(takersOfTokens)
    })
  })

  it('expires access tokens after token_expiration, and their rows after refresh_token_ttl', async () => {
    configure({ token_expiration: 10, refresh_token_ttl: 100 })
    const [, { access_token }] = await token(byPassword)
    expect((await use(access_token)).status).equal(200)
    const [row] = writer.rows(tableOf(oauth2Tokens))
    expect(Number(row?.expires_at) - Date.now()).within(50_000, 100_000)
    gateway.catalog.put('gateway_oauth2_tokens', { ...row, created_at: Number(row?.created_at) - 10 })
    expect((await use(access_token)).status).equal(401)
    configure({ refresh_token_ttl: 0 })
    await token(byPassword)
    expect(writer.rows(tableOf(oauth2Tokens))[1]?.expires_at).equal(null)
  })

  for (const [refresh_token_ttl, renewable] of [
    [1000, 1000],
    [50, 100],
    [0, null],
  ] as const) {
    it(`keeps an expired token only for its refresh token, with a refresh_token_ttl of ${refresh_token_ttl}`, async () => {
      configure({ token_expiration: 100, refresh_token_ttl, enable_implicit_grant: true })
      const keptSeconds = () => {
        const end = writer.rows(tableOf(oauth2Tokens)).at(-1)?.expires_at
        return end && Math.round((Number(end) - Date.now()) / 50_000) * 50
      }
      await token({ ...app, grant_type: 'client_credentials' })
      expect(keptSeconds(), 'client credentials').equal(100)
      await exchange({ code: await newCode() })
      expect(keptSeconds(), 'authorization code').equal(renewable)
      await post('/oauth2/authorize', { ...provider, client_id: app.client_id, response_type: 'token' })
      expect(keptSeconds(), 'implicit').equal(100)
      const [, { refresh_token }] = await token(byPassword)
      expect(keptSeconds(), 'password').equal(renewable)
      expect(await exchange({ grant_type: 'refresh_token', refresh_token: String(refresh_token) })).equal(200)
      expect(keptSeconds(), 'refresh token').equal(renewable)
      expect(writer.rows(tableOf(oauth2Tokens))).length(4)
    })
  }

  it('never deletes a token that never expires', async () => {
    configure({ token_expiration: 0 })
    await token({ ...app, grant_type: 'client_credentials' })
    await token(byPassword)
    expect(writer.rows(tableOf(oauth2Tokens)).map(({ expires_at }) => expires_at)).deep.equal([null, null])
  })

  it('renews tokens, with the same refresh token if it is reused @slow', async () => {
    const renew = (refresh_token: unknown) =>
      token({ ...app, grant_type: 'refresh_token', refresh_token: String(refresh_token) })
    const [, first] = await token(byPassword)
    const [, second] = await renew(first.refresh_token)
    expect(second.refresh_token).a('string').not.equal(first.refresh_token)
    configure({ reuse_refresh_token: true })
    const [, third] = await renew(second.refresh_token)
    expect(third.refresh_token).equal(second.refresh_token)
    expect(third.access_token).not.equal(second.access_token)
    expect((await use(second.access_token)).status).equal(401)
    expect((await use(third.access_token)).status).equal(200)
  })

  it('restarts the lifetime of a reused refresh token, unless it has expired', async () => {
    configure({ reuse_refresh_token: true })
    const refresh_token = String((await token(byPassword))[1].refresh_token)
    const renewal = { ...app, grant_type: 'refresh_token', refresh_token }
    await writer.update(tableOf(oauth2Tokens), { refresh_token }, { created_at: 1 })
    expect((await use((await token(renewal))[1].access_token)).status).equal(200)
    await writer.update(tableOf(oauth2Tokens), { refresh_token }, { expires_at: 1 })
    expect(await exchange(renewal)).equal('invalid_grant')
  })

  it('renews no token with a scope that is not offered, and leaves it valid', async () => {
    const [, { refresh_token }] = await token({ ...byPassword, scope: 'phone' })
    configure({ scopes: ['mail'] })
    const refreshed = await token({
      ...app,
      grant_type: 'refresh_token',
      refresh_token: String(refresh_token),
    })
    expect(refreshed).deep.equal([400, { error: 'invalid_scope', error_description: 'Scope mismatch' }])
    configure({ scopes: ['phone'] })
    expect(await exchange({ grant_type: 'refresh_token', refresh_token: String(refresh_token) })).equal(200)
  })

  it('admits unauthenticated callers as anonymous, and ignores their scope and user headers', async () => {
    setup.addConsumer('anyone')
    configure({ anonymous: 'anyone' })
    const forged = ['X-Authenticated-Scope', 'all', 'X-Authenticated-Userid', 'root']
    const answered = seen(await use('wrong', 'test', ...forged))
    expect(answered).include({ 'x-consumer-username': 'anyone', 'x-anonymous-consumer': 'true' })
    expect(answered).not.have.any.keys('x-authenticated-scope', 'x-authenticated-userid')
  })

  it('hides wrong tokens, but leaves a header of another scheme to later plugins', async () => {
    setup.addConsumer('anyone')
    configure({ anonymous: 'anyone', hide_credentials: true })
    const passed = async (value: string) =>
      seen(await ask(gateway.port, '/', { headers: ['Host', 'test', 'Authorization', value] })).authorization
    expect(await passed('Basic Ym9iOnB3')).equal('Basic Ym9iOnB3')
    for (const value of ['Bearer wrong', 'TOKEN a b', 'wrong']) expect(await passed(value)).equal(undefined)
  })

  it('finds and hides a token in a JSON body', async () => {
    configure({ hide_credentials: true })
    const [, { access_token }] = await token(byPassword)
    const { body } = await ask(gateway.port, '/', {
      method: 'POST',
      body: JSON.stringify({ access_token, a: 1 }),
      headers: ['Host', 'test', 'Content-Type', 'application/json'],
    })
    expect((JSON.parse(body) as Seen).body).equal('{"a":1}')
  })

  it('reads the configured header, and hides it', async () => {
    configure({ auth_header_name: 'X-Token', hide_credentials: true })
    const [, { access_token }] = await token({ ...byPassword, scope: 'mail' })
    const answered = seen(await use('wrong', 'test', 'X-Token', `bearer ${access_token}`))
    expect(answered).include({
      'x-consumer-username': 'bob',
      'x-credential-identifier': 'app',
      'x-authenticated-scope': 'mail',
      'x-authenticated-userid': 'u1',
    })
    expect(answered).not.have.property('x-token')
  })
})
