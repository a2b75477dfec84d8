// jwt on real sockets. Valid tokens come from the third-party library jose, and invalid ones are built by
// hand.
import { constants, createHmac, generateKeyPairSync, type KeyObject, sign as signBytes } from 'node:crypto'
import { expect } from 'chai'
import { SignJWT } from 'jose'
import type { JsonObject } from '../../../../src/base/json.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { encodedPart, signedToken } from '../../../support/plugins/token.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { ModelSetup, route } from '../../../support/proxy/models.ts'
import { ask } from '../../../support/proxy/raw-http.ts'

const secret = 'a secret that is long enough for HS512, which asks for sixty-four bytes at least'
const pemOf = (key: KeyObject) => key.export({ type: 'spki', format: 'pem' }).toString()

describe('jwt for a route', () => {
  let upstream: Upstream
  let gateway: TestGateway
  let setup: ModelSetup
  let clock: ManualClock
  let now: number

  beforeEach(async () => {
    upstream = await new Upstream().start()
    clock = new ManualClock()
    clock.advance(Date.now())
    now = Math.floor(clock.now() / 1000)
    gateway = await new TestGateway({ pluginClock: clock }).start()
    setup = new ModelSetup(route, gateway, upstream)
    addSecret({ key: 'bobs' })
  })
  afterEach(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  const addSecret = (attributes: JsonObject) =>
    setup.addCredential('jwt_secrets', setup.addConsumer('bob'), {
      secret,
      algorithm: 'HS256',
      rsa_public_key: null,
      ...attributes,
    })
  const outcome = async (headers: Readonly<Record<string, string>>, target = '/', method = 'GET') => {
    const sent = ['Host', 'test', ...Object.entries(headers).flat()]
    const { status, body, headers: received } = await ask(gateway.port, target, { method, headers: sent })
    const { headers: seen, ...told } = JSON.parse(body)
    return status === 200 ? seen['x-consumer-username'] : [status, received['www-authenticate'], told]
  }
  const bearer = (token: string) => ({ authorization: `Bearer ${token}` })
  const refused = (told: JsonObject) => [401, 'Bearer error="invalid_token"', told]
  const good = signedToken({ iss: 'bobs' }, secret)

  const keys = {
    RS: generateKeyPairSync('rsa', { modulusLength: 2048 }),
    EdDSA: generateKeyPairSync('ed25519'),
    ES256: generateKeyPairSync('ec', { namedCurve: 'P-256' }),
  }
  for (const [algorithm, { publicKey, privateKey }] of [
    ['PS256', keys.RS],
    ['PS384', keys.RS],
    ['PS512', keys.RS],
    ['RS256', keys.RS],
    ['ES256', keys.ES256],
    ['EdDSA', keys.EdDSA],
  ] as const) {
    it(`accepts a token that jose signed with ${algorithm}, and no other signature`, async () => {
      await setup.add('jwt')
      addSecret({ key: 'k', algorithm, rsa_public_key: pemOf(publicKey) })
      const token = await new SignJWT({ iss: 'k' })
        .setProtectedHeader({ alg: algorithm, typ: 'at+jwt' })
        .sign(privateKey)
      expect(await outcome(bearer(token))).equal('bob')
      const [header, , signature] = token.split('.')
      const changed = `${header}.${encodedPart({ iss: 'k', admin: true })}.${signature}`
      expect(await outcome(bearer(changed))).deep.equal(refused({ message: 'Invalid signature' }))
      addSecret({ key: 'k2', algorithm, rsa_public_key: null })
      const unusable = signedToken({ iss: 'k2' }, 'x', { alg: algorithm })
      expect(await outcome(bearer(unusable))).deep.equal(refused({ message: 'Invalid key/secret' }))
    })
  }

  it('looks for the token only in the configured headers, parameters and cookies', async () => {
    const none = [401, 'Bearer', { message: 'Unauthorized' }]
    await setup.add('jwt')
    expect(await outcome(bearer(good))).equal('bob')
    expect(await outcome({}, `/?jwt=${good}`)).equal('bob')
    for (const other of [{}, { cookie: `jwt=${good}` }, { 'x-token': `Bearer ${good}` }])
      expect(await outcome(other)).deep.equal(none)
  })

  const longestSalt = {
    padding: constants.RSA_PKCS1_PSS_PADDING,
    saltLength: constants.RSA_PSS_SALTLEN_MAX_SIGN,
  }
  for (const [title, algorithm, digest, { publicKey, privateKey }, options] of [
    ['an Ed448 key', 'EdDSA', null, generateKeyPairSync('ed448'), {}],
    ['the longest salt of PSS', 'PS256', 'sha256', keys.RS, longestSalt],
  ] as const) {
    it(`verifies a signature with ${title}`, async () => {
      await setup.add('jwt')
      addSecret({ key: 'k', algorithm, rsa_public_key: pemOf(publicKey) })
      const start = `${encodedPart({ alg: algorithm })}.${encodedPart({ iss: 'k' })}`
      const signing = (text: string) => {
        const signature = signBytes(digest, Buffer.from(text), { key: privateKey, ...options })
        return outcome(bearer(`${start}.${signature.toString('base64url')}`))
      }
      expect(await signing(start)).equal('bob')
      expect(await signing('other')).deep.equal(refused({ message: 'Invalid signature' }))
    })
  }

  describe('with claim headers', () => {
    const config = {
      upstream_headers_claims: ['sub', 'roles'],
      upstream_headers_names: ['X-User', 'X-Roles'],
    }

    /** @param claims  JSON, since a JavaScript number would lose digits */
    async function headersFor(claims: string | undefined, method = 'GET'): Promise<JsonObject> {
      const signed = `${encodedPart({ alg: 'HS256' })}.${Buffer.from(`{"iss":"bobs"${claims}}`).toString('base64url')}`
      const token = `${signed}.${createHmac('sha256', secret).update(signed).digest('base64url')}`
      const forged = ['X-User', 'admin', 'x_user', 'admin', 'X-Roles', 'admin']
      const login = claims === undefined ? [] : ['Authorization', `Bearer ${token}`]
      const { body } = await ask(gateway.port, '/', {
        method,
        headers: ['Host', 'test', ...forged, ...login],
      })
      const seen = Object.entries<string>(JSON.parse(body).headers)
      return Object.fromEntries(seen.filter(([name]) => /^x[-_](?:user|roles)$/.test(name)))
    }

    for (const [claims, expected] of [
      [',"sub":"alice","roles":["a","b"]', { 'x-user': 'alice', 'x-roles': 'a, b' }],
      [
        ',"sub":12345678901234567891,"roles":{"a":1}',
        { 'x-user': '12345678901234567891', 'x-roles': '{"a":1}' },
      ],
      [',"sub":"a\\r\\nX-Roles: admin"', { 'x-user': 'a%0D%0AX-Roles: admin' }],
      [',"sub":null', {}],
      ['', {}],
    ] as const)
      it(`forwards {${claims.slice(1)}} as headers, and none of the client's values`, async () => {
        await setup.add('jwt', config)
        expect([await headersFor(claims), await headersFor(claims)]).to.deep.equal([expected, expected])
      })

    it("removes the client's headers from anonymous requests and from unchecked preflights", async () => {
      await setup.add('jwt', { ...config, anonymous: 'bob', run_on_preflight: false })
      expect([await headersFor(undefined), await headersFor(undefined, 'OPTIONS')]).to.deep.equal([{}, {}])
    })

    it('rejects lists of different lengths', async () => {
      const refusal = await setup.add('jwt', { ...config, upstream_headers_names: ['X-User'] }).catch(String)
      expect(refusal).to.include('must have the same length')
    })
  })

  it('finds X-Token under the name x_token', async () => {
    await setup.add('jwt', { header_names: ['x_token'] })
    expect(await outcome({ 'X-Token': `Bearer ${good}` })).equal('bob')
  })

  it('lets no unverified X-Token pass beside a valid x_token', async () => {
    await setup.add('jwt', { header_names: ['x_token'] })
    const headers = {
      x_token: `Bearer ${good}`,
      'X-Token': `Bearer ${signedToken({ iss: 'bobs' }, 'wrong')}`,
    }
    expect(await outcome(headers)).deep.equal(refused({ message: 'Multiple tokens provided' }))
  })

  it('reports a signature that cannot be decoded', async () => {
    await setup.add('jwt')
    expect(await outcome(bearer(`${good}!`))).deep.equal(refused({ message: 'Bad token; invalid signature' }))
  })

  it('accepts one token in several places, and rejects different ones', async () => {
    await setup.add('jwt', { cookie_names: ['tok'], header_names: ['x-token'] })
    const headers = { cookie: `a=b; tok=${good}`, 'x-token': `Bearer ${good}` }
    expect(await outcome(headers, `/?jwt=${good}`)).equal('bob')
    const other = signedToken({ iss: 'bobs', a: 1 }, secret)
    const several = refused({ message: 'Multiple tokens provided' })
    expect(await outcome(headers, `/?jwt=${other}`)).deep.equal(several)
    for (const start of ['a=1;jwt=', 'JWT=;', 'jwt%00;='])
      expect(await outcome(headers, `/?${start}${other}`), start).deep.equal(several)
    expect(await outcome({ cookie: `tok=${good}; a=1 tok = ${other}; c=YQ== tok=${other}; b=1 2` })).equal(
      'bob',
    )
    expect(upstream.seen.at(-1)?.headers.cookie).equal(`tok=${good}; b=1 2`)
  })

  it('finds the key in the header of the token if no claim has it', async () => {
    await setup.add('jwt', { key_claim_name: 'kid', realm: 'r' })
    const token = (claims: JsonObject) => bearer(signedToken(claims, secret, { alg: 'HS256', kid: 'bobs' }))
    expect(await outcome(token({}))).equal('bob')
    const unknown = { message: "No credentials found for given 'kid'" }
    const challenge = 'Bearer realm="r", error="invalid_token"'
    expect(await outcome(token({ kid: 'x' }))).deep.equal([401, challenge, unknown])
  })

  it('rejects a token that has expired, also if it was accepted before, or whose lifetime is too long', async () => {
    await setup.add('jwt', { claims_to_verify: ['exp'], maximum_expiration: 60 })
    const lasting = (seconds: number) => bearer(signedToken({ iss: 'bobs', exp: now + seconds }, secret))
    expect(await outcome(lasting(60))).equal('bob')
    const tooLong = refused({ exp: 'exceeds maximum allowed expiration' })
    expect(await outcome(lasting(62))).deep.equal(tooLong)
    clock.advance(60_000)
    expect(await outcome(lasting(60))).deep.equal(refused({ exp: 'token expired' }))
  })

  it('rejects a cached token once the secret has changed', async () => {
    await setup.add('jwt')
    const row = addSecret({ key: 'changing' })
    const token = bearer(signedToken({ iss: 'changing' }, secret))
    for (let i = 0; i < 2; i++) expect(await outcome(token)).equal('bob')
    setup.put('jwt_secrets', { ...row, secret: 'another' })
    expect(await outcome(token)).deep.equal(refused({ message: 'Invalid signature' }))
  })

  it('lets OPTIONS pass without run_on_preflight', async () => {
    await setup.add('jwt', { run_on_preflight: false })
    expect(await outcome({}, '/', 'OPTIONS')).equal(undefined)
    expect((await outcome({}))[0]).equal(401)
  })
})
