// The declarations that the security plugins for routes make to the rest of the gateway.
import { expect } from 'chai'
import type { JsonObject } from '../../../../../src/base/json.ts'
import { declaredRole } from '../../../../../src/model/plugin-traits.ts'
import { type ShippedPlugin, traitsKey } from '../../../../../src/plugins/api/shipped.ts'
import { gatewayPlugins } from '../../../../../src/plugins/shipped/plugins.ts'
import { maskedFields } from '../../../../support/model/masked-fields.ts'
import { route } from '../../../../support/proxy/models.ts'

const identifying = ['basic-auth', 'forward-auth', 'hmac-auth', 'jwt', 'key-auth', 'ldap-auth', 'mtls-auth']
const refusing = ['acl', 'ip-restriction', 'standard-webhooks']
const guards = [...identifying, ...refusing]
const pluginNamed = (name: string) => gatewayPlugins.find((plugin) => plugin.name === name) as ShippedPlugin

describe('the security plugins for routes', () => {
  it('show a read-only user all settings and credentials except their secrets @slow', () => {
    const tables = guards
      .flatMap((name) => pluginNamed(name).gatewayEntities ?? [])
      .map(({ name }) => `gateway_${name}`)
    const masked = maskedFields()
      .filter(({ table, plugin = '' }) =>
        table === 'gateway_plugins' ? guards.includes(plugin) : tables.includes(table),
      )
      .map(({ table, plugin = table, path }) => `${plugin} ${path.join('.')}`)
    expect(masked).members([
      'forward-auth config.uri',
      'standard-webhooks config.secret_v1',
      'gateway_basicauth_credentials password',
      'gateway_hmacauth_credentials secret',
      'gateway_jwt_secrets secret',
      'gateway_keyauth_credentials key',
      // These two can only be null.
      'mtls-auth config.http_proxy_host',
      'mtls-auth config.https_proxy_host',
    ])
  })

  it('count as able to admit callers, unless they only reject', () => {
    const roleOf = (name: string, config: JsonObject) => declaredRole(pluginNamed(name)[traitsKey], config)
    for (const name of refusing) expect(roleOf(name, {}), name).equal('refuses')
    for (const name of identifying)
      expect(roleOf(name, { skip_consumer_lookup: true }), name).equal('identifies')
    expect(roleOf('mtls-auth', { skip_consumer_lookup: false })).equal('finds-consumers')
    expect(guards.filter((name) => pluginNamed(name)[traitsKey]?.admitsBySecret)).deep.equal([
      'standard-webhooks',
    ])
  })

  it('run in troop explain, unless they need another server for that', () => {
    const all = [...guards, 'oidc', 'openid-connect', 'session']
    expect(all.filter((name) => !pluginNamed(name).foresees)).deep.equal(['forward-auth', 'ldap-auth'])
  })

  it('count as authentication if they check a credential themselves', () => {
    expect(identifying.filter((name) => !pluginNamed(name).authenticates)).deep.equal(['forward-auth'])
  })

  it('check the signature of a webhook before a model is called, also ahead of custom plugins', () => {
    expect(pluginNamed('standard-webhooks').precedesModel?.({}, true)).equal(true)
  })

  it('list the locations of their credentials, which no AI provider may get', () => {
    const cases: [name: string, config: JsonObject, places: string[]][] = [
      ['jwt', { header_names: ['a'], uri_param_names: ['b'] }, ['a', 'b', 'cookie']],
      ['jwt', { header_names: null, uri_param_names: null }, ['cookie']],
      ['key-auth', { key_names: ['a'] }, ['a']],
      ['forward-auth', { request_headers: ['a'] }, ['a']],
      ['mtls-auth', {}, []],
    ]
    for (const [name, config, places] of cases)
      expect(pluginNamed(name)[traitsKey]?.credentialNames?.(config), name).deep.equal(places)
  })

  const directory = { ldap_host: 'ldap.test', base_dn: 'dc=test', attribute: 'uid' }
  const authorities = { ca_certificates: ['00000000-0000-4000-8000-000000000001'] }
  const service = { uri: 'http://auth.test' }

  it("have Kong's defaults for LDAP and for certificates, but verify the directory", async () => {
    expect(await route.complete('ldap-auth', directory)).include({
      ldap_port: 389,
      ldaps: false,
      start_tls: false,
      verify_ldap_host: true,
      cache_ttl: 60,
      header_type: 'ldap',
    })
    expect(await route.complete('mtls-auth', authorities)).include({
      allow_partial_chain: false,
      revocation_check_mode: 'IGNORE_CA_ERROR',
      http_timeout: 30_000,
      cache_ttl: 60,
      ssl_verify: true,
    })
  })

  const settings: [name: string, base: JsonObject, valid: JsonObject[], invalid: JsonObject[]][] = [
    [
      'ldap-auth',
      directory,
      [{ ldaps: true }, { start_tls: true }],
      [
        { ldaps: true, start_tls: true },
        { base_dn: 'test' },
        { attribute: 'u id' },
        { header_type: 'a b' },
        { ldap_host: null },
        { base_dn: null },
        { attribute: null },
      ],
    ],
    [
      'mtls-auth',
      authorities,
      [{ authenticated_group_by: 'DN' }, { http_proxy_port: null }],
      [
        { ca_certificates: ['root'] },
        { consumer_by: ['id'] },
        { authenticated_group_by: 'O' },
        { revocation_check_mode: 'strict' },
        { https_proxy_port: 3128 },
        { http_timeout: 0 },
      ],
    ],
    [
      'forward-auth',
      service,
      [{ uri: '{vault://env/auth}' }, { upstream_headers: ['X-Host'] }],
      [
        { uri: null },
        ...['Expect', 'Host', 'TE', 'Trailer', 'Connection'].map((name) => ({ client_headers: [name] })),
      ],
    ],
    [
      'ip-restriction',
      { allow: ['::1'] },
      [{ status: 400 }, { status: 599 }],
      [{ status: 399 }, { status: 600 }, { status: 403.5 }],
    ],
    ['acl', { allow: ['a'] }, [{ allow: null, deny: ['a'] }], [{ deny: ['b'] }, { allow: [] }]],
    [
      'jwt',
      {},
      [{ maximum_expiration: 1, claims_to_verify: ['exp', 'nbf'] }],
      [
        { maximum_expiration: 1, claims_to_verify: ['nbf'] },
        { claims_to_verify: ['iat'] },
        { upstream_headers_claims: ['a'], upstream_headers_names: ['a b'] },
      ],
    ],
    ['hmac-auth', {}, [{ clock_skew: 0.5 }], [{ clock_skew: 0 }, { algorithms: ['hmac-md5'] }]],
    [
      'standard-webhooks',
      { secret_v1: 's' },
      [{ tolerance_second: 0 }],
      [{ tolerance_second: -1 }, { secret_v1: 'whsec_ ' }, { secret_v1: 'whsec_{vault://env/a}' }],
    ],
  ]
  for (const [name, base, valid, invalid] of settings)
    it(`reject settings of ${name} that cannot work`, async () => {
      for (const config of [...valid, ...invalid]) {
        const outcome = await Promise.resolve(route.complete(name, { ...base, ...config })).then(
          () => 'valid',
          String,
        )
        expect(outcome, JSON.stringify(config)).match(valid.includes(config) ? /^valid$/ : /schema violation/)
      }
    })
})
