// `troop config validate` and the import report the same entities.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { describeUnverifiedTls } from '../../../src/model/unverified-tls.ts'

describe('TLS without verification', () => {
  const redis = { ssl: true, ssl_verify: false }
  const probes = (type: string) => ({ healthchecks: { active: { type, https_verify_certificate: false } } })
  const cases: readonly (readonly [entity: string, row: JsonObject, field?: string])[] = [
    ['services', { tls_verify: false }, 'tls_verify'],
    ['services', { tls_verify: null }],
    ['upstreams', probes('https'), 'healthchecks.active.https_verify_certificate'],
    ['upstreams', probes('http')],
    ['plugins', { config: { policy: 'redis', redis } }, 'config.redis.ssl_verify'],
    [
      'plugins',
      { config: { strategy: 'redis', redis: { ...redis, ssl_verify: null } } },
      'config.redis.ssl_verify',
    ],
    ['plugins', { config: { policy: 'local', redis } }],
    ['plugins', { config: { policy: 'redis', redis: { ...redis, ssl: false } } }],
    ['plugins', { config: { verify_ldap_host: false, start_tls: true } }, 'config.verify_ldap_host'],
    ['plugins', { config: { verify_ldap_host: false, ldap_port: 636 } }, 'config.verify_ldap_host'],
    ['plugins', { config: { verify_ldap_host: false, ldap_port: 389 } }],
    ['plugins', { config: { https_verify: false } }, 'config.https_verify'],
    ['plugins', { config: { https_verify: false, https: false } }],
    ['plugins', { config: { ssl_verify: 'no' } }, 'config.ssl_verify'],
    ['plugins', { config: { ssl_verify: false }, enabled: false }],
  ]
  for (const [entity, row, field] of cases)
    it(`is ${field ? '' : 'not '}found in ${JSON.stringify(row)}`, () => {
      expect(describeUnverifiedTls(entity, row)?.split(' ')[0]).to.equal(field)
    })
})
