import { expect } from 'chai'
import { readGateway } from '../../../src/admin/declarative/declarative.ts'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { flag, record } from '../../../src/model/fields.ts'
import { GatewayModel } from '../../../src/model/model.ts'
import { pluginTypeOf } from '../../../src/plugins/api/plugin-type.ts'
import { cors } from '../../../src/plugins/shipped/cors/cors.ts'
import { gatewayPlugins } from '../../../src/plugins/shipped/plugins.ts'
import { enterpriseDefaults } from '../../support/node/kong-enterprise.ts'
import { kongConfigs, kongId } from '../../support/node/kong-rows.ts'

function read(entities: JsonObject, plugins = gatewayPlugins.map(pluginTypeOf)) {
  const model = new GatewayModel({ plugins, clock: systemClock, random: systemRandom })
  const bytes = Buffer.from(JSON.stringify({ _format_version: '3.0', ...entities }))
  return readGateway([{ name: 'kong.json', bytes }], { model, environment: {}, fillsAll: false })
}

function plugin(name: string, config: JsonObject): JsonObject {
  return { name, config: { ...kongConfigs['3.9'][name], ...config } }
}

describe("the defaults of Kong's other editions in a file", () => {
  it('are accepted, with a warning if they had an effect there', async () => {
    const plugins = Object.entries({
      ...enterpriseDefaults,
      'hmac-auth': { algorithms: ['hmac-sha224', 'hmac-sha256'] },
      'http-log': { ssl_verify: true, http_endpoint: 'https://logs.test' },
      'mtls-auth': { ca_certificates: [kongId('authority')], ssl_verify: null },
      'openid-connect': { issuer: 'https://id.test', client_id: 'a', session_cookie_lifetime: 3600 },
    }).map(([name, config]) => ({ ...plugin(name, config), ordering: null, protocols: ['https', 'wss'] }))
    const { errors, warnings, entries } = await read({
      plugins,
      consumers: [{ username: 'Ann', username_lower: 'ann', type: 0 }],
      services: [{ host: 'pool', tls_sans: { dnsnames: null, uris: [] } }],
      upstreams: [{ name: 'pool', sticky_sessions_cookie: null, sticky_sessions_cookie_path: '/' }],
    })
    expect(errors.map(String)).to.deep.equal([])
    expect(warnings.join())
      .to.include('does not send cache_datastore_hits_total and cache_datastore_misses_total')
      .and.include('rejects signatures with hmac-sha224')
    expect(entries.find(({ fields }) => fields.name === 'hmac-auth')?.fields).to.deep.nested.include({
      protocols: ['https'],
      'config.algorithms': ['hmac-sha256'],
    })
  })

  const chosen: readonly (readonly [field: string, JsonObject])[] = [
    ['protocols', { name: 'key-auth', protocols: ['https', 'ws'] }],
    ['ordering', { name: 'key-auth', ordering: { before: { access: ['acl'] } } }],
    ['identity_realms', plugin('key-auth', { identity_realms: [{ scope: 'cp' }, { scope: 'realm' }] })],
    ['brute_force_protection', plugin('basic-auth', { brute_force_protection: { strategy: 'memory' } })],
    ['allow_origin_absent', plugin('cors', { allow_origin_absent: false })],
    ['algorithms', plugin('hmac-auth', { algorithms: ['hmac-sha224'] })],
    ['persistent_refresh_token', plugin('oauth2', { persistent_refresh_token: true })],
    ['ws_handshake', plugin('pre-function', { ws_handshake: ['return'] })],
    ['bind', plugin('session', { bind: ['ip'] })],
  ]
  for (const [field, entry] of chosen) {
    it(`do not suppress the error for a non-default ${field} of ${entry.name}`, async () => {
      expect((await read({ plugins: [entry] })).errors.join()).to.include(field)
    })
  }

  it('are kept if a custom plugin declares their field', async () => {
    const custom = { ...pluginTypeOf(cors), fields: { config: record({ allow_origin_absent: flag(false) }) } }
    const { entries } = await read({ plugins: [plugin('cors', { allow_origin_absent: true })] }, [custom])
    expect(entries[0]?.fields.config).to.deep.equal({ allow_origin_absent: true })
  })
})
