// jwt on real sockets. Valid tokens come from the third-party library jose, and invalid ones are built by
// hand.
import { generateKeyPairSync, type KeyObject, sign as signBytes } from 'node:crypto'
import { expect } from 'chai'
import { type JWTPayload, SignJWT } from 'jose'
import type { JsonObject, Row } from '../../../src/base/json.ts'
import { LookupUnavailable } from '../../../src/catalog/errors.ts'
import { kong08Algorithms } from '../../../src/kong08/plugins/jwt-credential.ts'
import { type Seen, Upstream } from '../../../src/testing/upstream.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { encodedPart, signedToken } from '../../support/plugins/token.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { ask, type RawResponse } from '../../support/proxy/raw-http.ts'

const secret = 'a secret that is long enough for HS512, which asks for sixty-four bytes at least'
const pemOf = (key: KeyObject) => key.export({ type: 'spki', format: 'pem' }).toString()

describe('jwt', () => {
  const pairs = {
    RS: generateKeyPairSync('rsa', { modulusLength: 2048 }),
    ES256: generateKeyPairSync('ec', { namedCurve: 'P-256' }),
    ES384: generateKeyPairSync('ec', { namedCurve: 'P-384' }),
    ES512: generateKeyPairSync('ec', { namedCurve: 'P-521' }),
  }
  const pairOf = (algorithm: string) => pairs[algorithm as keyof typeof pairs] ?? pairs.RS
  let upstream: Upstream
  let gateway: TestGateway
  let plugin: Row
  let bob: Row
  let clock: ManualClock
  let now: number

  beforeEach(async () => {
    upstream = await new Upstream().start()
    clock = new ManualClock()
    clock.advance(Date.now())
    gateway = await new TestGateway({ pluginClock: clock }).start()
    const api = gateway.addApi({ request_host: 'test', upstream_url: upstream.url })
    const config = { uri_param_names: ['jwt'], key_claim_name: 'iss', secret_is_base64: false }
    plugin = gateway.addPlugin(api, 'jwt', config)
    bob = gateway.addConsumer('bob', 'custom-1')
    addSecret(bob, { key: 'bobs' })
    now = Math.floor(clock.now() / 1000)
  })

  afterEach(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  const addSecret = (consumer: Row, attributes: JsonObject) =>
    gateway.addCredential('jwt_secrets', consumer, {
      secret,
      algorithm: 'HS256',
      rsa_public_key: null,
      ...attributes,
    })
  const configure = (config: JsonObject) =>
    gateway.catalog.put('plugins', { ...plugin, config: { ...(plugin.config as JsonObject), ...config } })
  const get = (target: string, ...headers: string[]) =>
    ask(gateway.port, target, { headers: ['Host', 'test', ...headers] })
  const send = (token: string) => get('/', 'Authorization', `Bearer ${token}`)
  const seen = ({ body }: RawResponse) => JSON.parse(body) as Seen
  const told = ({ status, body }: RawResponse) => [status, JSON.parse(body)]
  const refused = (status: number, message: string) => [status, { message }]

  /** Signs a token with jose. */
  const sign = (claims: JWTPayload, alg = 'HS256', key: KeyObject | Uint8Array = Buffer.from(secret)) =>
    new SignJWT(claims).setProtectedHeader({ alg, typ: 'JWT' }).sign(key)
  /** Builds a token by hand, so that it can be invalid. */
  const craft = (
    header: JsonObject,
    claims: string | JsonObject,
    key: string | Buffer = secret,
    digest?: string,
  ) => signedToken(claims, key, header, digest)
  const good = { alg: 'HS256', typ: 'JWT' }

  it('responds with 401 to a request without a token', async () => {
    for (const headers of [[], ['Authorization', 'Basic dTpw'], ['Authorization', 'Bearer '], ['jwt', 'x']]) {
      const answered = await get('/?jwt=&jwt&other=x', ...headers)
      expect(told(answered)).deep.equal(refused(401, 'Unauthorized'))
      expect(answered.headers['www-authenticate']).equal('Bearer realm="troop"')
    }
    expect(upstream.requests).equal(0)
  })

  it('rejects a token that contains whitespace', async () => {
    const [start, end] = [craft(good, { iss: 'bobs' }).slice(0, -3), craft(good, { iss: 'bobs' }).slice(-3)]
    expect((await send(start + end)).status).equal(200)
    for (const blank of [' ', '\t', '\xa0'])
      expect(told(await send(start + blank + end)), blank).deep.equal(refused(401, 'Unauthorized'))
  })

  it('responds with 401 to a token without the key claim', async () => {
    for (const claims of [{}, { iss: null }, { iss: 5 }, { iss: ['bobs'] }]) {
      const answered = await send(craft(good, claims as JsonObject))
      expect(told(answered)).deep.equal(refused(401, "No mandatory 'iss' in claims"))
      expect(answered.headers['www-authenticate']).equal('Bearer realm="troop"')
    }
    configure({ key_claim_name: 'constructor' })
    expect(told(await send(craft(good, {})))).deep.equal(refused(401, "No mandatory 'constructor' in claims"))
  })

  it('responds with 403 to an unknown key', async () => {
    expect(told(await send(await sign({ iss: 'nobodys' })))).deep.equal(
      refused(403, "No credentials found for given 'iss'"),
    )
  })

  it('responds with 403 to a token that is altered, truncated or signed with another secret', async () => {
    const token = await sign({ iss: 'bobs' })
    const [header, , signature] = token.split('.')
    for (const bad of [
      await sign({ iss: 'bobs' }, 'HS256', Buffer.from(`${secret}.`)),
      `${header}.${encodedPart({ iss: 'bobs', admin: true })}.${signature}`,
      craft(good, { iss: 'bobs' }).replace(/[^.]*$/, ''),
      craft(good, { iss: 'bobs' }).replace(/[^.]*$/, (whole) => whole.slice(0, 40)),
    ])
      expect(told(await send(bad)), bad).deep.equal(refused(403, 'Invalid signature'))
  })

  it('accepts only the algorithm of the credential', async () => {
    const wrong = refused(403, 'Invalid algorithm')
    for (const algorithm of ['HS384', 'HS512']) {
      const digest = `sha${algorithm.slice(2)}`
      const token = craft({ alg: algorithm }, { iss: 'bobs' }, secret, digest)
      expect(told(await send(token)), algorithm).deep.equal(wrong)
    }
    // The public key is known to everybody, so it must not work as an HMAC secret.
    const rsa_public_key = pemOf(pairs.RS.publicKey)
    addSecret(gateway.addConsumer('eve'), { key: 'rs', algorithm: 'RS256', rsa_public_key })
    const confused = craft(good, { iss: 'rs' }, rsa_public_key)
    expect(told(await send(confused))).deep.equal(wrong)
  })

  it('accepts and forwards a token in Authorization, and identifies the consumer', async () => {
    const token = await sign({ iss: 'bobs' })
    for (const scheme of ['Bearer', 'bearer']) {
      const answered = await get('/', 'Authorization', `${scheme} ${token}`, 'X-Consumer-Username', 'eve')
      expect(answered.status).equal(200)
      expect(seen(answered).headers).include({
        authorization: `${scheme} ${token}`,
        'x-consumer-id': bob.id,
        'x-consumer-username': 'bob',
        'x-consumer-custom-id': 'custom-1',
      })
    }
  })

  it('reads the key from the claim in key_claim_name', async () => {
    configure({ key_claim_name: 'aud' })
    expect((await send(await sign({ aud: 'bobs' }))).status).equal(200)
    expect((await send(await sign({ iss: 'bobs' }))).status).equal(401)
  })

  it('decodes base64 and base64url secrets with secret_is_base64', async () => {
    configure({ secret_is_base64: true })
    const bytes = Buffer.from('\xfb\xff\xfe and more', 'latin1')
    for (const encoding of ['base64', 'base64url'] as const) {
      addSecret(bob, { key: encoding, secret: bytes.toString(encoding) })
      expect((await send(craft(good, { iss: encoding }, bytes))).status, encoding).equal(200)
    }
  })

  it('accepts a base64 secret with line breaks, as openssl prints it', async () => {
    configure({ secret_is_base64: true })
    const bytes = Buffer.alloc(64, 'a key for HS512')
    const lines = bytes.toString('base64').replace(/.{64}/, '$&\r\n')
    addSecret(bob, { key: 'lines', secret: lines, algorithm: 'HS512' })
    expect((await send(await sign({ iss: 'lines' }, 'HS512', bytes))).status).equal(200)
  })

  it('reads a public key as PEM or as base64 of PEM, whatever secret_is_base64 says', async () => {
    const pem = pemOf(pairs.RS.publicKey)
    const encoded = Buffer.from(pem).toString('base64')
    const keys = { pem, encoded, lines: encoded.replaceAll(/.{76}/g, '$&\n') }
    for (const [key, rsa_public_key] of Object.entries(keys)) {
      addSecret(bob, { key, algorithm: 'RS256', rsa_public_key })
      for (const secret_is_base64 of [false, true]) {
        configure({ secret_is_base64 })
        const { status } = await send(await sign({ iss: key }, 'RS256', pairs.RS.privateKey))
        expect(status, `${key}, ${secret_is_base64}`).equal(200)
      }
    }
  })

  it('rejects every token for a secret that decodes to nothing', async () => {
    configure({ secret_is_base64: true })
    for (const bad of ['!!!', '====', '-*-', 'A', 'A==']) {
      addSecret(bob, { key: bad, secret: bad })
      expect(told(await send(craft(good, { iss: bad }, ''))), bad).deep.equal(
        refused(403, 'Invalid signature'),
      )
    }
  })

  it('accepts a token in any configured query parameter, and leaves it there', async () => {
    const token = await sign({ iss: 'bobs' })
    expect(seen(await get(`/a?x=%2f&jwt=${token}`)).url).equal(`/a?x=%2f&jwt=${token}`)
    configure({ uri_param_names: ['first', 'token'] })
    expect((await get(`/?jwt=${token}`)).status).equal(401)
    expect((await get(`/?token=${token}`)).status).equal(200)
    expect((await get(`/?token=${token}&first=bad`)).status).equal(401)
    expect((await get('/?token', 'Authorization', `Bearer ${token}`)).status).equal(200)
    configure({ uri_param_names: null })
    expect((await get(`/?jwt=${token}`)).status).equal(401)
    expect((await send(token)).status).equal(200)
  })

  it('rejects a repeated token, as the upstream might read the other one', async () => {
    const token = await sign({ iss: 'bobs' })
    const twice = refused(401, 'Bad token; given more than once')
    expect(told(await get(`/?jwt=${token}&jwt=${token}`))).deep.equal(twice)
    const header = ['Authorization', `Bearer ${token}`]
    expect(told(await get('/', ...header, ...header))).deep.equal(twice)
  })

  for (const algorithm of kong08Algorithms) {
    const isShared = algorithm.startsWith('HS')
    it(`accepts a token that jose signed with ${algorithm}, and no other signature`, async () => {
      const keys = isShared ? {} : { rsa_public_key: pemOf(pairOf(algorithm).publicKey) }
      addSecret(gateway.addConsumer('ann'), { key: 'anns', secret: 'x', algorithm, ...keys })
      const key = isShared ? Buffer.from('x'.repeat(64)) : pairOf(algorithm).privateKey
      if (isShared) addSecret(gateway.addConsumer('joe'), { key: 'joes', secret: 'x'.repeat(64), algorithm })
      const token = await sign({ iss: isShared ? 'joes' : 'anns' }, algorithm, key)
      const answered = await send(token)
      expect(seen(answered).headers).include({ 'x-consumer-username': isShared ? 'joe' : 'ann' })
      const bytes = Buffer.from(token.split('.')[2] as string, 'base64url')
      bytes[bytes.length - 1] = (bytes.at(-1) as number) ^ 1
      const bad = refused(403, 'Invalid signature')
      for (const signature of [bytes, bytes.subarray(1), Buffer.concat([bytes, bytes]), Buffer.alloc(0)]) {
        const text = token.replace(/[^.]*$/, signature.toString('base64url'))
        expect(told(await send(text))).deep.equal(bad)
      }
    })
  }

  it('identifies the consumer of an RS256 credential among others', async () => {
    const other = generateKeyPairSync('rsa', { modulusLength: 2048 })
    for (const [name, { publicKey }] of Object.entries({ ann: pairs.RS, joe: other })) {
      const consumer = gateway.addConsumer(name)
      addSecret(consumer, { key: name, algorithm: 'RS256', rsa_public_key: pemOf(publicKey) })
    }
    for (const [name, { privateKey }] of Object.entries({ ann: pairs.RS, joe: other })) {
      const answered = await send(await sign({ iss: name }, 'RS256', privateKey))
      expect(seen(answered).headers['x-consumer-username']).equal(name)
    }
    expect((await send(await sign({ iss: 'ann' }, 'RS256', other.privateKey))).status).equal(403)
  })

  it('rejects every token for a public key that is malformed or of another algorithm', async () => {
    const keys = [null, 'no key', pemOf(pairs.ES256.publicKey), pemOf(pairs.ES384.publicKey)]
    for (const [i, rsa_public_key] of keys.entries()) {
      addSecret(bob, { key: `rs-${i}`, algorithm: 'RS256', rsa_public_key })
      const token = await sign({ iss: `rs-${i}` }, 'RS256', pairs.RS.privateKey)
      expect(told(await send(token)), String(i)).deep.equal(refused(403, 'Invalid signature'))
    }
    // A valid signature, but on a different curve than the algorithm's.
    const { publicKey, privateKey } = pairs.ES384
    addSecret(bob, { key: 'es', algorithm: 'ES256', rsa_public_key: pemOf(publicKey) })
    const signed = craft({ alg: 'ES256' }, { iss: 'es' }).replace(/\.[^.]*$/, '')
    const how = { key: privateKey, dsaEncoding: 'ieee-p1363' } as const
    const token = `${signed}.${signBytes('sha256', Buffer.from(signed), how).toString('base64url')}`
    expect(told(await send(token))).deep.equal(refused(403, 'Invalid signature'))
  })

  it("verifies by the credential's current key", async () => {
    const row = addSecret(bob, { key: 'first' })
    const token = await sign({ iss: 'first' })
    expect((await send(token)).status).equal(200)
    gateway.catalog.put('jwt_secrets', { ...row, secret: 'another' })
    expect((await send(token)).status).equal(403)
    gateway.catalog.put('jwt_secrets', { ...row, key: 'second' })
    expect(told(await send(token))).deep.equal(refused(403, "No credentials found for given 'iss'"))
    expect((await send(await sign({ iss: 'second' }))).status).equal(200)
    gateway.catalog.remove('jwt_secrets', ({ key }) => key === 'second')
    expect((await send(await sign({ iss: 'second' }))).status).equal(403)
  })

  it('verifies a cached token again after a change of algorithm, key or consumer @slow', async () => {
    const eve = gateway.addConsumer('eve')
    const row = addSecret(bob, { key: 'keys', algorithm: 'RS256', rsa_public_key: pemOf(pairs.RS.publicKey) })
    const token = await sign({ iss: 'keys' }, 'RS256', pairs.RS.privateKey)
    expect(seen(await send(token)).headers['x-consumer-username']).equal('bob')
    gateway.catalog.put('jwt_secrets', { ...row, consumer_id: eve.id as string })
    expect(seen(await send(token)).headers['x-consumer-username']).equal('eve')
    const other = generateKeyPairSync('rsa', { modulusLength: 2048 })
    gateway.catalog.put('jwt_secrets', { ...row, rsa_public_key: pemOf(other.publicKey) })
    expect(told(await send(token))).deep.equal(refused(403, 'Invalid signature'))
    gateway.catalog.put('jwt_secrets', { ...row, algorithm: 'RS384' })
    expect(told(await send(token))).deep.equal(refused(403, 'Invalid algorithm'))
    gateway.catalog.put('jwt_secrets', row)
    expect((await send(token)).status).equal(200)
  })

  it("responds with 403 to a token of a deleted consumer, and reports the consumer's id", async () => {
    gateway.catalog.remove('consumers', () => true)
    expect(told(await send(await sign({ iss: 'bobs' })))).deep.equal(
      refused(403, "Could not find consumer for 'iss=bobs'"),
    )
  })

  it('responds with 503 while the credential cannot be looked up', async () => {
    gateway.catalog.onLookup = (key) => {
      if (key === 'jwtauth_credentials:bobs') throw new LookupUnavailable(key)
    }
    expect((await send(await sign({ iss: 'bobs' }))).status).equal(503)
    expect(upstream.requests).equal(0)
  })

  describe('jwt with claims_to_verify', () => {
    beforeEach(() => configure({ claims_to_verify: ['exp', 'nbf'] }))

    const number = 'must be a number'
    const outcome = async (claims: JsonObject) => told(await send(craft(good, { iss: 'bobs', ...claims })))

    it('responds with 403 to missing claims and claims that are not numbers', async () => {
      expect(await outcome({})).deep.equal([403, { exp: number, nbf: number }])
      expect(await outcome({ exp: String(now + 60), nbf: 0 })).deep.equal([403, { exp: number }])
      expect(await outcome({ exp: now + 60, nbf: null })).deep.equal([403, { nbf: number }])
      const endless = craft(good, '{"iss":"bobs","exp":1e999,"nbf":0}')
      expect(told(await send(endless))).deep.equal([403, { exp: number }])
    })

    it('responds with 403 to a token that has expired, even within the current second, or is not valid yet', async () => {
      expect(await outcome({ exp: now - 1, nbf: 0 })).deep.equal([403, { exp: 'token expired' }])
      expect(await outcome({ exp: now, nbf: now })).deep.equal([403, { exp: 'token expired' }])
      expect(await outcome({ exp: now + 60, nbf: now + 60 })).deep.equal([
        403,
        { nbf: 'token not valid yet' },
      ])
    })

    it('accepts a cached token only until it expires', async () => {
      const token = craft(good, { iss: 'bobs', exp: now + 60, nbf: now })
      for (let i = 0; i < 3; i++) expect((await send(token)).status).equal(200)
      clock.advance(60_000)
      expect(told(await send(token))).deep.equal([403, { exp: 'token expired' }])
    })

    it('accepts a token during its validity', async () => {
      expect((await outcome({ exp: now + 60, nbf: now }))[0]).equal(200)
    })
  })

  describe('jwt with a malformed token', () => {
    const cases: [text: string, why: string][] = [
      ['x', '1 parts instead of 3'],
      ['a.b.c.d', '4 parts instead of 3'],
      ['..', 'header is not a JSON object'],
      ['!.e30.', 'header is not base64url'],
      ['W10.e30.', 'header is not a JSON object'],
      ['e.e30.', 'header is not base64url'],
      [craft({ ...good, typ: 'JWS' }, {}), 'invalid typ'],
      [craft({ ...good, typ: 5 }, {}), 'invalid typ'],
      [craft({ typ: 'JWT' }, {}), 'invalid alg'],
      [`${encodedPart({ alg: 'none' })}.${encodedPart({ iss: 'bobs' })}.`, 'invalid alg'],
      [craft({ alg: 'hs256' }, {}), 'invalid alg'],
      [craft({ alg: 'constructor' }, {}), 'invalid alg'],
      [craft({ alg: ['HS256'] }, {}), 'invalid alg'],
      [craft({ ...good, crit: ['exp'] }, { iss: 'bobs' }), 'crit is not supported'],
      [craft(good, '{'), 'claims is not a JSON object'],
      [craft(good, '"iss"'), 'claims is not a JSON object'],
      [`${craft(good, { iss: 'bobs' })}=`, 'signature is not base64url'],
    ]
    for (const [text, why] of cases) {
      it(`responds with 401: ${why} (${text.slice(0, 40)})`, async () => {
        const answered = await send(text)
        expect(told(answered)).deep.equal(refused(401, `Bad token; ${why}`))
        expect(answered.headers['www-authenticate']).equal('Bearer realm="troop"')
        expect(upstream.requests).equal(0)
      })
    }

    it('rejects claims in invalid UTF-8', async () => {
      const claims = Buffer.from('{"iss":"bobs\xff"}', 'latin1').toString('base64url')
      const text = `${encodedPart(good)}.${claims}.x`
      expect((await send(text)).status).equal(401)
    })

    it('accepts the types that identity providers give to access tokens', async () => {
      for (const typ of ['at+jwt', 'application/at+JWT', 'JOSE', 'application/jwt'])
        expect((await send(craft({ ...good, typ }, { iss: 'bobs' }))).status, typ).equal(200)
      expect((await send(craft({ ...good, typ: 'logout+jwt' }, { iss: 'bobs' }))).status).equal(401)
    })

    it('accepts any spelling of typ, and a missing one', async () => {
      for (const header of [{ alg: 'HS256' }, { ...good, typ: 'jwt' }, { ...good, typ: 'Jwt' }])
        expect((await send(craft(header, { iss: 'bobs' }))).status).equal(200)
    })
  })
})
