// The messages are those of Kong's jwt plugin (kong/plugins/jwt/handler.lua).
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { jwt } from '../../../../src/plugins/shipped/jwt/jwt.ts'
import { requestWith, SocketlessPlugin } from '../../../support/plugins/socketless-plugin.ts'
import { signedToken } from '../../../support/plugins/token.ts'

describe('the access phase of jwt', () => {
  let plugin: SocketlessPlugin
  let consumer: string

  beforeEach(async () => {
    plugin = new SocketlessPlugin(jwt)
    plugin.clock.advance(100_000)
    await plugin.configure()
    consumer = plugin.add('consumers', { username: 'bob' }).id
    addSecret('bobs', 'secret')
  })

  const addSecret = (key: string, secret: string | null) =>
    plugin.add('jwt_secrets', { consumer, key, secret, algorithm: 'HS256' })
  const send = (token: string) => plugin.outcomeWith('Authorization', `Bearer ${token}`)
  const tokenOf = (claims: JsonObject) => signedToken({ iss: 'bobs', ...claims }, 'secret')
  const good = tokenOf({})

  const refusals: [message: string, ...tokens: string[]][] = [
    ["No mandatory 'iss' in claims", signedToken({}, 'secret'), tokenOf({ iss: null })],
    ["Invalid 'iss' in claims", tokenOf({ iss: '' }), tokenOf({ iss: ['bobs'] })],
    ['Invalid algorithm', signedToken({ iss: 'bobs' }, 'secret', { alg: 'HS384' }, 'sha384')],
    ['Bad token; invalid alg', signedToken({ iss: 'bobs' }, 'secret', { alg: 'none' })],
    ['Bad token; invalid JSON', 'a.b', signedToken('[]', 'secret')],
  ]
  for (const [message, ...tokens] of refusals)
    it(`responds with "${message}"`, async () => {
      for (const token of tokens) expect(await send(token), token).equal(`401 ${message}`)
    })

  it('accepts a token of any type, and passes its key to the service and the token to later plugins', async () => {
    const token = signedToken({ iss: 'bobs' }, 'secret', { alg: 'HS256', typ: 'own' })
    const request = requestWith([], { query: `?jwt=&jwt=${token}` })
    expect(await plugin.outcomeOf(request)).equal('bob')
    expect(request).include({ callerToken: token, verifiedJwt: token })
    expect(request.headers.get('x-credential-identifier')).equal('bobs')
  })

  it('searches no location whose list is null, and uses iss if key_claim_name is null', async () => {
    const everywhere = () =>
      requestWith(['Authorization', `Bearer ${good}`, 'Cookie', `jwt=${good}`], { query: `?jwt=${good}` })
    const nowhere = { uri_param_names: null, cookie_names: null, header_names: null, key_claim_name: null }
    await plugin.configure(nowhere)
    expect(await plugin.outcomeOf(everywhere())).equal('401 Unauthorized')
    await plugin.configure({ ...nowhere, cookie_names: ['absent', 'jwt'] })
    expect(await plugin.outcomeOf(everywhere())).equal('bob')
  })

  it('checks each time that a token has, and allows a signer a minute for nbf', async () => {
    const cases: [JsonObject, string][] = [
      [{ exp: 101, nbf: 160 }, 'bob'],
      [{ exp: null, nbf: null }, 'bob'],
      [{ exp: 100 }, '401 {"exp":"token expired"}'],
      [{ exp: 0 }, '401 {"exp":"token expired"}'],
      [{ exp: '99' }, '401 {"exp":"must be a number"}'],
      [{ nbf: 161 }, '401 {"nbf":"token not valid yet"}'],
    ]
    for (const [claims, outcome] of cases) expect(await send(tokenOf(claims))).equal(outcome)
    await plugin.configure({ claims_to_verify: ['nbf'] })
    expect(await send(tokenOf({ nbf: 101 }))).include('not valid yet')
    expect(await send(tokenOf({ nbf: 100, exp: 1 }))).include('expired')
  })

  it('lets no other token reach the service where it looks for one', async () => {
    const forged = signedToken(' {"iss":"bobs","admin":true}', 'guess')
    const outcomeBeside = (value: string) =>
      plugin.outcomeOf(requestWith(['Authorization', value], { query: `jwt=${good}` }))
    for (const value of [
      forged,
      `Token ${forged}`,
      `Bearer ${forged.replace('.', '.=')} x`,
      forged.replace(/\.[^.]*$/, ''),
    ])
      expect(await outcomeBeside(value), value).equal('401 Multiple tokens provided')
    for (const value of ['Basic dTpw', 'OAuth ya29.a0Ab', `Token ${good}`])
      expect(await outcomeBeside(value), value).equal('bob')
    for (const name of ['JWT', 'jwt[]', '+jwt', 'jwt%00%ff', 'jwts']) {
      const request = requestWith(['Authorization', `Bearer ${good}`], { query: `${name}=${forged}` })
      expect(await plugin.outcomeOf(request), name).equal(
        name === 'jwts' ? 'bob' : '401 Multiple tokens provided',
      )
    }
    await plugin.configure({ cookie_names: ['jwt'] })
    const request = requestWith([
      'Cookie',
      `a=1; jwt=${good}; jwt=${forged}`,
      'Cookie',
      `JWT =${forged}; b=2`,
    ])
    expect(await plugin.outcomeOf(request)).equal('bob')
    expect(request.headers.all('cookie')).deep.equal([`a=1; jwt=${good}; b=2`])
  })

  it('allows exactly maximum_expiration', async () => {
    await plugin.configure({ claims_to_verify: ['exp'], maximum_expiration: 60 })
    expect(await send(tokenOf({ exp: 160 }))).equal('bob')
    expect(await send(tokenOf({ exp: 160.5 }))).include('exceeds maximum')
  })

  it('decodes a secret with secret_is_base64, also from several lines, and uses none that is invalid', async () => {
    const bytes = Buffer.from('fbff01fe', 'hex')
    const outcomeWith = (secret: string | null) => {
      addSecret(`key ${secret}`, secret)
      return send(signedToken({ iss: `key ${secret}` }, bytes))
    }
    expect(await outcomeWith('+/8B/g==')).equal('401 Invalid signature')
    await plugin.configure({ secret_is_base64: true })
    for (const secret of ['+/8B/g==', '-_8B_g', '+/8B\r\n/g==\n'])
      expect(await outcomeWith(secret), secret).equal('bob')
    for (const secret of ['!+/8B/g==', '+/8B/g==!', '', null])
      expect(await outcomeWith(secret), String(secret)).equal('401 Invalid key/secret')
  })

  it('gives error templates the same message for all invalid times', async () => {
    await plugin.configure({ claims_to_verify: ['exp', 'nbf'] })
    await send(tokenOf({ exp: 100 }))
    expect(plugin.refusal?.answer).include({ errorText: 'exp: token expired, nbf: must be a number' })
  })
})
