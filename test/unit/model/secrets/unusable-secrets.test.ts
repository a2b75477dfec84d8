import { expect } from 'chai'
import type { Row } from '../../../../src/base/json.ts'
import { record, text } from '../../../../src/model/fields.ts'
import {
  findUnusableCredential,
  findUnusableSetting,
} from '../../../../src/model/secrets/unusable-secrets.ts'
import { readReference } from '../../../../src/model/secrets/vault-values.ts'
import { anyVariable } from '../../../support/permissive-options.ts'

const known = '{vault://env/known}'
const takesNone = 'cannot be a vault reference: provide the secret itself'

describe('findUnusableCredential', () => {
  const read = (reference: string) =>
    readReference(reference, () => undefined, { KNOWN: 'k', EMPTY: '' }, anyVariable)
  const find = (table: string, row: Row) => findUnusableCredential(table, row, read)

  it('reports a vault reference in a secret that does not support one, for routes and for Kong 0.8 APIs', () => {
    for (const [table, field] of [
      ['gateway_keyauth_credentials', 'key'],
      ['gateway_oauth2_credentials', 'client_secret'],
      ['gateway_oauth2_tokens', 'refresh_token'],
      ['keyauth_credentials', 'key'],
      ['jwt_secrets', 'secret'],
    ] as const)
      expect(find(table, { [field]: known }), table).to.deep.equal({ field, reason: takesNone })
  })

  it('reports the variable or the vault that a reference lacks', () => {
    for (const [secret, reason] of [
      ['{vault://env/none}', 'refers to $NONE, which has no valid value'],
      ['{vault://env/empty}', 'refers to $EMPTY, which has no valid value'],
      ['{vault://hcv/known}', 'refers to a vault that does not exist'],
    ] as const)
      expect(find('gateway_hmacauth_credentials', { secret })).to.deep.equal({ field: 'secret', reason })
  })

  it('finds nothing in credentials that work', () => {
    const none = '{vault://env/none}'
    for (const [table, row] of [
      ['gateway_jwt_secrets', { algorithm: 'HS256', secret: known }],
      ['gateway_jwt_secrets', { algorithm: 'RS256', secret: none }],
      ['gateway_oauth2_credentials', { client_type: 'public', client_secret: none }],
      ['gateway_keyauth_credentials', { key: 'plain' }],
      ['gateway_acls', { group: none }],
    ] as const)
      expect(find(table, row), JSON.stringify(row)).to.equal(undefined)
  })
})

describe('findUnusableSetting', () => {
  const fields = { host: text(), login: record({ password: text({ encrypted: true, referenceable: true }) }) }
  const stored = { host: known, login: { password: known } }

  it('reports a nested secret without a value, but no field that is not a secret', () => {
    expect(findUnusableSetting(fields, stored, { ...stored, login: { password: null } })).to.deep.equal({
      field: 'login.password',
      reason: `has no valid value for ${known}`,
    })
    expect(findUnusableSetting(fields, stored, { ...stored, login: { password: 'k' } })).to.equal(undefined)
  })
})
