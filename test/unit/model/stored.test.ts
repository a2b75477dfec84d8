import { expect } from 'chai'
import { routes } from '../../../src/model/entities/routes.ts'
import { fromStored, toStored } from '../../../src/model/stored.ts'
import { keyauthCredentials } from '../../../src/plugins/shipped/key-auth/keyauth-credentials.ts'
import { storedEntities } from '../../../src/plugins/shipped/plugins.ts'

describe('stored rows of the gateway model', () => {
  it('have the id of a row that they refer to', () => {
    const stored = toStored(routes, { name: 'a', service: { id: 's' } }, 0)
    expect(stored).to.include({ name: 'a', service: 's', hosts: null })
    expect(fromStored(routes, stored, 0)).to.deep.include({ name: 'a', service: { id: 's' }, hosts: null })
    expect(fromStored(routes, toStored(routes, { service: null }, 0), 0)).to.include({ service: null })
  })

  it('expire at a time that is derived from their ttl', () => {
    const stored = toStored(keyauthCredentials, { key: 'k', ttl: 60 }, 5_000)
    expect(stored).to.include({ expires_at: 65_000 }).and.not.have.property('ttl')
    expect(fromStored(keyauthCredentials, stored, 10_000)).to.include({ ttl: 55 })
    const lasting = toStored(keyauthCredentials, { key: 'k', ttl: 0 }, 5_000)
    expect(fromStored(keyauthCredentials, lasting, 10_000)).to.include({ ttl: null })
  })

  it('have secrets that events do not show', () => {
    const secrets = storedEntities.flatMap(({ name, fields }) =>
      Object.entries(fields).flatMap(([field, { secret }]) => (secret ? `${name}.${field}` : [])),
    )
    expect(secrets).to.have.members([
      'gateway_certificates.key',
      'gateway_certificates.key_alt',
      'gateway_keys.jwk',
      'gateway_keys.pem',
      'gateway_rbac_users.token_hash',
      'gateway_keyauth_credentials.key',
      'gateway_basicauth_credentials.password',
      'gateway_hmacauth_credentials.secret',
      'gateway_jwt_secrets.secret',
      'gateway_oauth2_credentials.client_secret',
      'gateway_oauth2_authorization_codes.code',
      'gateway_oauth2_tokens.access_token',
      'gateway_oauth2_tokens.refresh_token',
      'gateway_sessions.session_id',
      'gateway_sessions.data',
      'gateway_acme_accounts.key',
      'gateway_acme_orders.key',
    ])
  })
})
