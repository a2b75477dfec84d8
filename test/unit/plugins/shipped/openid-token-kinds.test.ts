import { expect } from 'chai'
import type { Json, JsonObject } from '../../../../src/base/json.ts'
import type { Token } from '../../../../src/plugins/kit/auth/token.ts'
import { validateTimes } from '../../../../src/plugins/shipped/openid-connect/access-tokens.ts'
import type { Settings } from '../../../../src/plugins/shipped/openid-connect/settings.ts'
import {
  callerNameOf,
  hasAudience,
  isAtJwt,
  isIdToken,
  validateIntrospected,
  validateSigned,
} from '../../../../src/plugins/shipped/openid-connect/token-kinds.ts'

const tokenOf = (typ: Json, claims: JsonObject = {}) =>
  ({ header: { typ }, claims: { sub: 'ann', ...claims } }) as unknown as Token

describe('the kind of a token from an OpenID issuer', () => {
  const formats = ['JWT', 'jws', 'JOSE', 'application/jwt']
  const atJwt = ['at+jwt', 'application/AT+JWT']
  const access = [...atJwt, 'Bearer', 'access', 'access_token', 'access-token', 'AccessToken']
  const urn = 'urn:ietf:params:oauth:token-type:access_token'
  const identity = ['ID', 'id_token', 'id-token', 'IdToken', 'id+jwt', 'application/id_token+jwt']
  const known = [...formats, ...access, urn, ...identity]
  const lookalikes = known.flatMap((type) => [`x${type}`, `${type}x`])
  const types = [...known, ...lookalikes, 'access.token', 'id.token', '', 1, ['Bearer'], ['at+jwt']]

  it('lets a valid signature suffice only for access tokens, ID tokens and tokens without a kind', () => {
    expect(types.filter((type) => validateSigned(tokenOf(type)) === undefined)).deep.equal(known)
    expect(validateSigned(tokenOf(null, { typ: null }))).equal(undefined)
  })

  it('is an ID token or at+jwt only if the full type name matches', () => {
    expect(types.filter((type) => isIdToken(tokenOf(type)))).deep.equal(identity)
    expect(types.filter((type) => isAtJwt(tokenOf(type)))).deep.equal(atJwt)
  })

  it('is an ID token if any of its type markers or claims indicates that', () => {
    expect(isIdToken(tokenOf('at+jwt', { tokenName: 'id_token' }))).equal(true)
    for (const claim of ['nonce', 'at_hash', 'c_hash', 's_hash'])
      expect(isIdToken(tokenOf('JWT', { [claim]: 'x' })), claim).equal(true)
  })

  it('is an access token after introspection if all its types agree, or if it has only an audience', () => {
    const passes = (claims: JsonObject) => validateIntrospected({ sub: 'ann', ...claims }) === undefined
    expect(types.filter((token_type) => passes({ token_type }))).deep.equal([...access, urn])
    const cases: [JsonObject, boolean][] = [
      [{ aud: 'api' }, true],
      [{ aud: 'api', nonce: 'n' }, false],
      [{ token_type: 'Bearer', nonce: 'n' }, true],
      [{ token_type: 'Bearer', typ: 'Refresh' }, false],
      [{ token_type: 'Bearer', cnf: {} }, false],
    ]
    for (const [claims, expected] of cases) expect(passes(claims), JSON.stringify(claims)).equal(expected)
  })
})

describe('the claims of a token from an OpenID issuer', () => {
  it('identify the subject, or else the client, or else the user name', () => {
    const names = ['sub', 'client_id', 'azp', 'cid', 'appid', 'username']
    const from = (start: number) => Object.fromEntries(names.slice(start).map((name) => [name, name]))
    expect(names.map((_, start) => callerNameOf(from(start)))).deep.equal(names)
  })

  it('have an allowed audience if one of their audiences is in the list', () => {
    const lists = [['b', 'c'], ['c'], [], null]
    expect(lists.map((list) => hasAudience({ aud: ['a', 'b'] }, list))).deep.equal([
      true,
      false,
      false,
      false,
    ])
  })

  it('are valid from nbf until just before exp, each widened by the leeway', () => {
    const faultAt = (nowMs: number, claims: JsonObject = { nbf: 100, exp: 200 }) =>
      validateTimes(claims, { leeway: 5 } as Settings, nowMs)
    const [early, late] = ['it is not valid yet', 'it has expired']
    expect([94_999, 95_000, 204_999, 205_000].map((ms) => faultAt(ms))).deep.equal([
      early,
      undefined,
      undefined,
      late,
    ])
    expect([faultAt(9000, {}), faultAt(9000, { nbf: '1' }), faultAt(9000, { exp: '99' })]).deep.equal([
      undefined,
      early,
      late,
    ])
  })
})
