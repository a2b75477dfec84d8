import { expect } from 'chai'
import type { Row } from '../../../../src/base/json.ts'
import type { Projection } from '../../../../src/catalog/catalog.ts'
import { gatewayTables } from '../../../../src/model/stored.ts'
import { SecretNames } from '../../../../src/proxy/access-log/secret-names.ts'

/** `X` stands for each value that must be masked. */
function expectMasked(url: string, parameters = new SecretNames(), isAll = false): void {
  expect(parameters.maskUrl(url, isAll)).to.equal(url.replaceAll('X', 'REDACTED'))
}

describe('the secret parameters of a logged URL', () => {
  for (const [source, query] of Object.entries({
    'OAuth 2.0 (RFC 6749, 7636 and 7521)':
      'code=X&code_verifier=X&client_assertion=X&assertion=X&client_id=app&scope=a',
    'OpenID Connect': 'id_token=X&id_token_hint=X&nonce=1',
    'signed URLs':
      'X-Amz-Signature=X&X-Amz-Security-Token=X&X-Goog-Signature=X&sig=X&Signature=X&Expires=1'.replaceAll(
        'X-',
        'x-',
      ),
    'login forms':
      'user=ann&password=X&passwd=X&pwd=X&password2=X&password_confirmation=X&apikey[0]=X&SAMLResponse=X',
    'other ordinary names':
      'pass=X&passphrase=X&credentials=X&session=X&authCode=X&authorization_code=X&author=a',
    'common APIs':
      'x-api-key=X&auth=X&authorization=X&authToken=X&api_token=X&private_token=X&secret=X&api_secret=X',
  }))
    it(`include the credentials of ${source}`, () => expectMasked(`/?${query}`))

  it('are found with a space or a dot in their name', () => expectMasked('/?api+key=X&api.key=X&api%20key=X'))

  it('end at the next &, whatever they contain', () => {
    expect(new SecretNames().maskUrl('/?key=a=b;token=c#d&e=1')).to.equal('/?key=REDACTED&e=1')
  })

  it('are not found in a path, or inside another value', () => {
    for (const url of ['key=1', '/key=1', '/?a=key=1', '/?=1']) expectMasked(url)
    expectMasked('/a=1?b=X&c=X', undefined, true)
    expect(new SecretNames().maskUrl('/a=1=2', true)).to.equal('/a=1=2')
  })

  it('include the credentials of an absolute URL, but no other text with an @', () => {
    expectMasked('/?next=https%3A%2F%2FX%40a.test%2Fb%40c&db=mongodb%2Bsrv://X@a.test&to=a%40b')
    for (const url of ['HTTPS://X@a.test/b@c', 'https://a.test/b@c', '/to/https://b@c']) expectMasked(url)
  })

  it('end with their segment in a path', () => expectMasked('/a;jsessionid=X/b;v=1?c=1&key=X'))

  it('are found in a percent-encoded URL, at any level', () => {
    expectMasked('/in?next=%2Fa%3Fb%3D1%26api_key%3DX%26c%3D2&d=1')
    expectMasked('/in?next=%2Fb%3Fto%3D%252Fa%253Ftoken%253DX%2526c%253D2&d=1')
  })

  it('are masked in headers too, where cookies keep their names and attributes', () => {
    for (const [name, value, masked = value] of [
      ['cookie', 'a=1; b=x==,y; bare; empty=', 'a=X; b=X;X; empty='],
      ['set-cookie', 'a=1; Path=/; HttpOnly', 'a=X; Path=/; HttpOnly'],
      ['x-amz-security-token', 'a', 'X'],
      ['x-original-uri', '/?a=1&key=2', '/?a=1&key=X'],
      ['x-api-key-bin', 'a', 'X'],
      ['x-api-key-v2', 'a', 'X'],
      ['x-admin-key', 'a', 'X'],
      ['x-user-auth', 'a', 'X'],
      ['grpc-metadata-cookie', 'a=1', 'a=X'],
      ['access-control-allow-credentials', 'true'],
      ['x-forwarded-cookie', 'a=1', 'a=X'],
      ['sec-websocket-protocol', 'access_token, a', 'X'],
      ['sec-websocket-protocol', 'graphql-transport-ws'],
      ['link', '</?token=a>; rel="next", </?p=9>', '</?token=X>; rel="next", </?p=9>'],
      ['referer', '/?u=https://a:b@c.test/', '/?u=https://X@c.test/'],
      ['idempotency-key', 'a'],
      ['www-authenticate', 'Key realm="a"'],
    ] as [string, string, string?][])
      expect(new SecretNames().maskHeader(name, value)).to.equal(masked.replaceAll('X', 'REDACTED'))
  })

  it('include the parameter names of each plugin that the catalog has ever had', () => {
    const calls: unknown[] = []
    const plugins: Projection = {
      rebuild: () => ({ add: (row) => ({ ...row, isKept: true }), commit: () => void calls.push('commit') }),
      patch: (_, next) => void calls.push(next),
    }
    const { name } = gatewayTables.plugins
    const parameters = new SecretNames()
    const followed = parameters.follow({ [name]: plugins })[name] as Projection
    const loaded: Row = { config: { key_names: ['Loaded-Key'] } }
    const changed: Row = {
      config: { uri_param_names: ['changed'], key_names: null, header_names: ['other'] },
    }
    const builder = followed.rebuild()
    expect(builder.add(loaded)).to.include({ isKept: true })
    builder.commit()
    followed.patch(loaded, changed)
    followed.patch(changed, null)
    expectMasked('/?loaded_key=X&changed=X&other=1', parameters)
    expect(calls).to.deep.equal(['commit', changed, null])
  })
})
