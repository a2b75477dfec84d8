import { createPrivateKey, createPublicKey, createSecretKey, generateKeyPairSync } from 'node:crypto'
import { expect } from 'chai'
import { CompactSign, compactVerify } from 'jose'
import type { JsonObject } from '../../../../../src/base/json.ts'
import { claimText } from '../../../../../src/plugins/kit/auth/claims.ts'
import { pemOf } from '../../../../../src/plugins/kit/auth/public-key.ts'
import { BadToken, isSigned, parseToken, type TokenRules } from '../../../../../src/plugins/kit/auth/token.ts'
import {
  algorithmNames,
  signatureOf,
  unusable,
  verifier,
} from '../../../../../src/plugins/kit/auth/token-algorithms.ts'
import { TokenCache } from '../../../../../src/plugins/kit/auth/token-cache.ts'
import { validateTimeClaims } from '../../../../../src/plugins/kit/auth/token-times.ts'
import { certificateKey, rsaCertificateKey } from '../../../../support/network/certificate.ts'
import { encodedPart, signedToken } from '../../../../support/plugins/token.ts'

describe('JSON Web Tokens', () => {
  const rules: TokenRules = { algorithms: ['HS256'], isAnyType: false }
  const withHeader = (header: JsonObject) => signedToken({}, 's', { alg: 'HS256', ...header })
  const expectBad = (text: string, reason: string, own = rules) =>
    expect(() => parseToken(text, own), text).throw(BadToken, reason)

  it('have the type of a JWT, an access token or a signature, or none (RFC 7515, 4.1.9)', () => {
    for (const header of [{}, { typ: 'jwt' }, { typ: 'application/AT+JWT' }, { typ: 'JOSE' }])
      expect(parseToken(withHeader(header), rules).header).include(header.typ ? header : { alg: 'HS256' })
    for (const typ of ['logout+jwt', 'jwt2', '', ['JWT'], null]) {
      expectBad(withHeader({ typ }), 'invalid typ')
      expect(parseToken(withHeader({ typ }), { ...rules, isAnyType: true }).algorithm).equal('HS256')
    }
  })

  it('are rejected with an algorithm that is not allowed, or a critical extension', () => {
    for (const alg of ['none', 'HS384', 'hs256', 'constructor', ['HS256'], null])
      expectBad(withHeader({ alg }), 'invalid alg')
    expectBad(withHeader({ crit: ['b64'] }), 'crit')
  })

  it('have three parts in canonical base64url, of which two are objects', () => {
    const header = encodedPart({ alg: 'HS256' })
    expectBad(`${header}.e30`, '2 parts')
    expectBad(`${header}.e30.AA.AA`, '4 parts')
    expectBad(`${header}=.e30.AA`, 'header is not base64url')
    expectBad(`${header}.e31.AA`, 'claims is not base64url')
    expectBad(`${header}.e30.A+`, 'signature is not base64url')
    for (const claims of ['[]', 'null', '1', '{'])
      expectBad(`${header}.${encodedPart(claims)}.AA`, 'claims is not a JSON object')
  })

  it('can have claims in Latin-1 if the plugin allows it, but never such a header', () => {
    const part = Buffer.from('{"alg":"HS256","a":"é"}', 'latin1').toString('base64url')
    const text = `${encodedPart({ alg: 'HS256' })}.${part}.AA`
    const lenient = { ...rules, allowsLatin1: true }
    expect(parseToken(text, lenient).claims.a).equal('é')
    expectBad(text, 'claims is not a JSON object')
    expectBad(`${part}.e30.AA`, 'header is not a JSON object', lenient)
  })

  it('keep all digits of an id, and have numbers as times', () => {
    const digits = '9223372036854775807'
    const times = ['exp', 'nbf', 'iat', 'auth_time', 'expires_in']
    const members = ['sub', ...times].map((name) => `"${name}":${digits}`)
    const { claims } = parseToken(signedToken(`{${members}}`, 's'), rules)
    for (const name of times) expect(claims[name], name).equal(2 ** 63)
    expect([claims.sub, 'a', 0, true, null, ['a']].map(claimText)).deep.equal([
      digits,
      'a',
      '0',
      undefined,
      undefined,
      undefined,
    ])
  })

  it('are valid from nbf until just before exp (RFC 7519, 4.1.4 and 4.1.5)', () => {
    const faultsAt = (nowMs: number, claims: JsonObject = { nbf: 1, exp: 2 }) =>
      validateTimeClaims(claims, ['exp', 'nbf'], nowMs)
    expect([999, 1000, 1999, 2000].map((ms) => faultsAt(ms))).deep.equal([
      { nbf: 'token not valid yet' },
      undefined,
      undefined,
      { exp: 'token expired' },
    ])
    expect(faultsAt(1000, { exp: Infinity, nbf: '1' })).deep.equal({
      exp: 'must be a number',
      nbf: 'must be a number',
    })
  })

  it('are cached once they are verified, up to a length of 4,096 characters', () => {
    const cache = new TokenCache(rules)
    const isCached = (length: number) => {
      const text = `${encodedPart({ alg: 'HS256' })}.e30.`.padEnd(length, 'A')
      cache.isSigned(cache.read(text), () => true)
      return cache.read(text).verifiedBy !== undefined
    }
    expect([isCached(4096), isCached(4097)]).deep.equal([true, false])
  })

  it('verify nothing with a key that is empty, malformed or of another kind', () => {
    const [ec, rsa] = [Buffer.from(certificateKey), Buffer.from(rsaCertificateKey)]
    for (const [algorithm, key] of [
      ['HS256', null],
      ['HS256', Buffer.of()],
      ['RS256', Buffer.from('x')],
      ['RS256', ec],
      ['ES384', ec],
      ['EdDSA', rsa],
    ] as const)
      expect(verifier(algorithm, key), algorithm).equal(unusable)
    expect(unusable('', Buffer.of())).equal(false)
    expect([pemOf(certificateKey), pemOf(ec.toString('base64'))]).deep.equal([ec, ec])
  })

  const curves: Readonly<Record<string, string>> = { ES256: 'P-256', ES384: 'P-384', ES512: 'P-521' }
  function keyFor(algorithm: string) {
    if (algorithm.startsWith('HS')) return createSecretKey(Buffer.alloc(64, 1))
    if (algorithm === 'EdDSA') return generateKeyPairSync('ed25519').privateKey
    const namedCurve = curves[algorithm]
    return namedCurve
      ? generateKeyPairSync('ec', { namedCurve }).privateKey
      : createPrivateKey(rsaCertificateKey)
  }

  for (const alg of algorithmNames)
    it(`interoperate with the jose library in both directions with ${alg}`, async () => {
      const key = keyFor(alg)
      const isSecret = key.type === 'secret'
      const publicKey = isSecret ? key : createPublicKey(key)
      const verify = verifier(
        alg,
        Buffer.from(isSecret ? key.export() : publicKey.export({ type: 'spki', format: 'pem' })),
      )
      const theirs = await new CompactSign(Buffer.from('{}')).setProtectedHeader({ alg }).sign(key)
      expect(isSigned(parseToken(theirs, { ...rules, algorithms: [alg] }), verify)).equal(true)
      const start = `${encodedPart({ alg })}.e30`
      const signature = signatureOf(
        alg,
        Buffer.from(isSecret ? key.export() : key.export({ type: 'pkcs8', format: 'pem' })),
        start,
      )
      await compactVerify(`${start}.${signature.toString('base64url')}`, publicKey)
      expect([verify('other', signature), verify(start, signature.subarray(1))]).deep.equal([false, false])
    })
})
