import { expect } from 'chai'
import type { Row } from '../../../../src/base/json.ts'
import { list, record, text } from '../../../../src/model/fields.ts'
import { readReference, withVaultValues } from '../../../../src/model/secrets/vault-values.ts'
import { anyVariable } from '../../../support/permissive-options.ts'

const environment = { MY_KEY: 'k', APP_MY_KEY: 'of app', PAIR: '{"cert":"c","port":1}', LIST: '[]' }
const vaults: Readonly<Record<string, Row>> = {
  app: { config: { prefix: 'app-' } },
  plain: { config: { prefix: null } },
}

describe('readReference', () => {
  const read = (path: string) =>
    readReference(`{vault://${path}}`, (name) => vaults[name], environment, anyVariable)

  it('reads variables, members of JSON in them, and those with the prefix of a vault', () => {
    for (const [path, value] of [
      ['env/my-key', 'k'],
      ['env/MY_KEY/', 'k'],
      ['plain/my-key', 'k'],
      ['app/my-key', 'of app'],
      ['env/pair/cert', 'c'],
      ['env/my-key?prefix=app_', 'of app'],
      ['plain/my-key?prefix=app-', 'of app'],
      ['app/my-key?prefix=', 'k'],
    ] as const)
      expect(read(path).value, path).to.equal(value)
  })

  it("refuses to read the variables with the keyring's keys, however their names are composed", () => {
    const withKeys = { TROOP_KEYRING_KEYS: 'k', TROOP_KEYRING_KEYS_FILE: '/k' }
    for (const path of [
      'troop-keyring-keys',
      'keys?prefix=troop_keyring_',
      'TROOP_KEYRING_KEYS_FILE',
      'a?prefix=troop_keyring_keys%00',
    ])
      expect(
        readReference(`{vault://env/${path}}`, () => undefined, withKeys, anyVariable),
        path,
      ).to.include({ value: undefined, cause: 'references are not allowed to read the keyring' })
  })

  it('reports the variable of a missing value, if the vault exists', () => {
    for (const [path, variable] of [
      ['env/other', 'OTHER'],
      ['app/other', 'APP_OTHER'],
      ['env/pair/port', 'PAIR'],
      ['env/pair/key', 'PAIR'],
      ['env/pair/constructor', 'PAIR'],
      ['env/my-key/a', 'MY_KEY'],
      ['env/list/0', 'LIST'],
      ['env', undefined],
      ['hcv/my-key', undefined],
      [' ', undefined],
    ] as const)
      expect(read(path), path).to.deep.equal({ variable, value: undefined })
  })
})

describe('withVaultValues', () => {
  const secret = text({ referenceable: true })
  const { fields } = record({
    secret,
    plain: text(),
    inner: record({ secret }),
    list: list(secret),
    map: { type: 'map', keys: text(), values: secret },
  })
  const read = (reference: string) => (reference.includes('missing') ? null : reference.slice(9, -1))
  const [known, missing] = ['{vault://a}', '{vault://missing}']

  it('replaces references at any depth where fields allow them', () => {
    const row = {
      secret: known,
      plain: known,
      inner: { secret: known },
      list: ['b', known],
      map: { c: known },
    }
    expect(withVaultValues({ ...row, unknown: known }, fields, read)).to.deep.equal({
      secret: 'a',
      plain: known,
      inner: { secret: 'a' },
      list: ['b', 'a'],
      map: { c: 'a' },
      unknown: known,
    })
  })

  it('has null for missing values, and leaves them out of lists and maps', () => {
    const row = {
      secret: missing,
      inner: { secret: missing },
      list: ['b', missing],
      map: { b: 'b', c: missing },
    }
    const expected = { secret: null, inner: { secret: null }, list: ['b'], map: { b: 'b' } }
    expect(withVaultValues(row, fields, read)).to.deep.equal(expected)
  })

  it('returns a record without references as it is', () => {
    const row = { secret: 'a', plain: known, inner: { secret: null }, list: ['b'], map: { c: 'c' } }
    expect(withVaultValues(row, fields, read)).to.equal(row)
  })
})
