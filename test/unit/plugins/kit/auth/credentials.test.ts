// How credentials are found in a request, and how the caller is passed on.

import { expect } from 'chai'
import type { JsonObject } from '../../../../../src/base/json.ts'
import { systemRandom } from '../../../../../src/base/random.ts'
import { Refusal } from '../../../../../src/plugins/api/plugin.ts'
import { skipsAsPreflight } from '../../../../../src/plugins/api/preflight.ts'
import {
  challengeHeader,
  findConsumer,
  noteAccepted,
  originOfCredential,
} from '../../../../../src/plugins/kit/auth/authenticator.ts'
import { findCredential } from '../../../../../src/plugins/kit/auth/authorization.ts'
import { afterOtherText, bearerTokens } from '../../../../../src/plugins/kit/auth/bearer.ts'
import { aclTable } from '../../../../../src/plugins/kit/auth/caller-groups.ts'
import {
  claimHeadersOf,
  claimValuesOf,
  removeSpoofedHeaders,
  validateClaimHeaders,
} from '../../../../../src/plugins/kit/auth/claim-headers.ts'
import {
  basicCredentials,
  decodePair,
  splitPair,
  withoutLineFeed,
} from '../../../../../src/plugins/kit/auth/credentials.ts'
import { headerValue, identifyOwner } from '../../../../../src/plugins/kit/auth/identity.ts'
import { KeyedDigest } from '../../../../../src/plugins/kit/auth/keyed-digest.ts'
import { withSharedSecret } from '../../../../../src/plugins/kit/auth/shared-secret.ts'
import { requestWith } from '../../../../support/plugins/socketless-plugin.ts'
import { scriptedRouting } from '../../../../support/proxy/scripted-routing.ts'

describe('credentials in a request', () => {
  it('are found after Basic, even next to a repeated header name or a bearer token', () => {
    for (const value of [
      'Basic dTpw==',
      '  BASIC  dTpw==  ',
      'BasicdTpw==',
      'Authorization:Basic dTpw==',
      'authorization:  Basic dTpw==',
      'Bearer  a.b,Basic dTpw==',
      'Bearer a.b,  Basic dTpw==',
      'Basic dTpw==,Bearer  a.b',
      'Basic dTpw==,  Bearer a.b',
    ])
      expect(basicCredentials(value), value).equal('dTpw==')
    for (const value of [
      'Basic ',
      'xBasic dTpw',
      'Basic dTpw x',
      'Basic dT-pw',
      'Basic eDp5, Basic dTpw',
      'Bearer a b, Basic dTpw',
      'Basic dTpw, Bearer a,b',
    ])
      expect(basicCredentials(value), value).equal(undefined)
  })

  it('are split at the first colon, and need both parts (RFC 7617, 2)', () => {
    const encoded = ['u:p:q', 'user', ':p', 'u:'].map((text) => Buffer.from(text).toString('base64'))
    expect(encoded.map(splitPair)).deep.equal([
      ['u', 'p:q'],
      ['user', ''],
      ['', 'p'],
      ['u', ''],
    ])
    expect(encoded.map(decodePair)).deep.equal([
      { username: 'u', password: 'p:q' },
      undefined,
      undefined,
      undefined,
    ])
  })

  it('lose one final line feed, unless the password would be empty', () => {
    expect(['p\n', 'pw\n\n', '\n', '\npw'].map(withoutLineFeed)).deep.equal(['p', 'pw\n', '\n', '\npw'])
  })

  it('are one word after Bearer (RFC 6750, 2.1), and for jwt also after a word without a dot', () => {
    const cases: [value: string, isAtStart: boolean, isAfterText: boolean][] = [
      ['Bearer t', true, true],
      ['BEARER \t t', true, true],
      ['Basic dTpw,Bearer  t', false, true],
      ['Authorization:Bearer t', false, true],
      ['xBearer t', false, false],
      ['a.b Bearer t', false, false],
      ['Bearert', false, false],
      ['Bearer ', false, false],
      ['Bearer t u', false, false],
      ['Bearer t\tu', false, false],
      ['Bearer t\xa0u', false, false],
      ['Bearer u, Bearer t', false, false],
    ]
    for (const [value, ...isFound] of cases) {
      const request = requestWith(['Authorization', value])
      const found = [bearerTokens(request), bearerTokens(request, 'authorization', afterOtherText)]
      expect(found, value).deep.equal(isFound.map((is) => (is ? ['t'] : [])))
    }
  })

  it('come from Proxy-Authorization first, where a wrong password is final', () => {
    const find = (proxy: string, own: string) =>
      findCredential(requestWith(['Authorization', own, 'Proxy-Authorization', proxy]), false, (id) =>
        id === 'unknown' ? null : id !== 'wrong' && { id },
      )
    expect([find('a', 'b'), find('unknown', 'b'), find('wrong', 'b'), find('unknown', 'unknown')]).deep.equal(
      [{ id: 'a' }, { id: 'b' }, null, null],
    )
  })

  it('are hidden with their whole header if one of its values is a credential', () => {
    const request = requestWith([
      'Authorization',
      'other',
      'Authorization',
      'mine',
      'Proxy-Authorization',
      'other',
    ])
    findCredential(
      request,
      (value) => value === 'mine',
      () => null,
    )
    expect({ ...request.headers.toObject() }).deep.equal({ 'proxy-authorization': 'other' })
  })

  it('are required if a plugin has changed the method of a request to or from that of a preflight', () => {
    const isExempt = (sent: string, method: string) =>
      skipsAsPreflight(requestWith([], { method }, { method: sent }))
    expect([
      isExempt('OPTIONS', 'OPTIONS'),
      isExempt('OPTIONS', 'GET'),
      isExempt('GET', 'OPTIONS'),
    ]).deep.equal([true, false, false])
  })

  it('are requested with the realm as a quoted string (RFC 9110, 11.2)', () => {
    expect(challengeHeader('Key', 'a"\\', 'b="c"')).deep.equal({
      'WWW-Authenticate': 'Key realm="a\\"\\\\", b="c"',
    })
  })

  it('have digests that differ by value and by thread', () => {
    const [one, other] = [new KeyedDigest(systemRandom), new KeyedDigest(systemRandom)]
    const digests = [one.of('a'), one.of('b'), other.of('a'), one.of('a')]
    expect(digests.map((digest) => digests.indexOf(digest))).deep.equal([0, 1, 2, 0])
    expect(digests[0]).length(8)
  })

  it('cannot be checked against a vault reference that has no value', () => {
    const row = { id: 'a', secret: '{vault://env/a}' }
    const giving = (secret: string | null) => ({ fill: (record: JsonObject) => ({ ...record, secret }) })
    expect(withSharedSecret(row, giving('s'))).deep.equal({ id: 'a', secret: 's' })
    for (const vaults of [undefined, giving(null), giving(''), giving(row.secret)])
      expect(() => withSharedSecret(row, vaults))
        .throw(Refusal)
        .with.nested.property('answer.status', 503)
  })
})

describe('the identity of a caller', () => {
  const id = '00000000-0000-4000-8000-000000000001'

  it('is that of the consumer with an id, before one that has it as a username', () => {
    const { catalog } = scriptedRouting()
    catalog.put('gateway_consumers', { id: 'other', username: id })
    expect(findConsumer(catalog.view(), id)).include({ id: 'other' })
    catalog.put('gateway_consumers', { id, username: 'ann' })
    expect(findConsumer(catalog.view(), id)).include({ id })
  })

  it("is not taken from a custom plugin's credential that has expired", () => {
    const { catalog } = scriptedRouting()
    catalog.put('gateway_consumers', { id, username: 'ann' })
    const identify = (expires_at: number) => () =>
      identifyOwner(
        requestWith([]),
        { id: 'c', consumer: id, expires_at },
        catalog.view(),
        () => new Refusal(401, 'no'),
      )
    expect(identify(Date.now() + 60_000)).not.to.throw()
    expect(identify(Date.now() - 1)).to.throw(Refusal)
  })

  it("is that of a credential's owner, among the consumers of the same kind (Kong 3 or Kong 0.8)", () => {
    const { catalog } = scriptedRouting()
    catalog.put('gateway_consumers', { id, username: 'of routes', custom_id: '7' })
    catalog.put('consumers', { id, username: 'of APIs' })
    const headersFor = (credential: JsonObject) => {
      const request = requestWith(['X-Consumer-Custom-ID', 'forged'])
      identifyOwner(
        request,
        { id: 'c', username: 'u', ...credential },
        catalog.view(),
        () => new Refusal(403, 'gone'),
      )
      expect(request.credential).include({ id: 'c' })
      return { ...request.headers.toObject() }
    }
    expect(headersFor({ consumer: id })).deep.equal({
      'x-consumer-id': id,
      'x-consumer-username': 'of routes',
      'x-consumer-custom-id': '7',
      'x-credential-identifier': 'c',
    })
    expect(headersFor({ consumer_id: id, consumer: 'a field' })).deep.equal({
      'x-consumer-id': id,
      'x-consumer-username': 'of APIs',
      'x-credential-username': 'u',
    })
    expect(() => headersFor({ consumer: 'deleted' })).throw('gone')
  })

  it('has the stored row of a credential only until a plugin replaces that credential', () => {
    const request = requestWith([], { credential: { id: 'a' } })
    const origin = { credential: { id: 'a', key: 'k' }, table: aclTable }
    expect(originOfCredential(request)).equal(undefined)
    noteAccepted(request, origin)
    expect(originOfCredential(request)).equal(origin)
    for (const credential of [{ id: 'b' }, null]) {
      request.credential = credential
      expect(originOfCredential(request)).equal(undefined)
    }
  })

  it('is sent as UTF-8, with control characters percent-encoded', () => {
    expect(['a ~', 'éa', 'aé', '\0a\x1f\x7f'].map(headerValue)).deep.equal([
      'a ~',
      '\xc3\xa9a',
      'a\xc3\xa9',
      '%00a%1F%7F',
    ])
  })

  it('encodes a space at either end, which HTTP would drop, and sets no framing header', () => {
    const config = {
      upstream_headers_claims: ['user', 'roles', 'length'],
      upstream_headers_names: ['A', 'B', 'Content-Length'],
    }
    const values = claimValuesOf(config, { user: 'admin ', roles: [' admin', 'a b'], length: 5 })
    expect(claimHeadersOf(config, values)).deep.equal([
      ['A', 'admin%20'],
      ['B', '%20admin, a b'],
    ])
  })

  it("includes only claims that are the token's own properties", () => {
    const config = {
      upstream_headers_claims: ['constructor', 'ok', 'list'],
      upstream_headers_names: ['A', 'B', 'C'],
    }
    expect(claimHeadersOf(config, claimValuesOf(config, { ok: false, list: [1, ['x']] }))).deep.equal([
      ['B', 'false'],
      ['C', '1, x'],
    ])
    const unset = { upstream_headers_claims: null, upstream_headers_names: null }
    expect([
      claimHeadersOf(unset, claimValuesOf(unset, { '': 'x' })),
      validateClaimHeaders(unset),
    ]).deep.equal([[], undefined])
    expect(validateClaimHeaders({ ...config, upstream_headers_claims: null })).include('same length')
  })

  it("replaces the client's claim headers, except Authorization", () => {
    const { headers } = requestWith(['Authorization', 'a', 'X_User', 'b', 'XUser', 'c'])
    removeSpoofedHeaders(headers, ['AUTHORIZATION', 'X-User'])
    expect(Object.keys(headers.toObject())).deep.equal(['authorization', 'xuser'])
  })
})
