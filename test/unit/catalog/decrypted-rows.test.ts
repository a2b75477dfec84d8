import { expect } from 'chai'
import { Keyring, SealingKey } from '../../../src/base/keyring.ts'
import { checkedDecrypted, requireDecrypted } from '../../../src/catalog/decrypted-rows.ts'
import { testKey } from '../../support/node/keyring.ts'
import { noKeys } from '../../support/permissive-options.ts'

describe('the rows for caches and plugins', () => {
  const keyring = new Keyring([testKey('own').text])
  const clear = { id: '1', key: 'a' }
  const sealed = {
    id: '2',
    key: new SealingKey(testKey('other').text).seal({ table: 'keys', column: 'key' }, 'a'),
  }

  it('have no value that is still encrypted', () => {
    expect(() => requireDecrypted(keyring, 'keys', [null, clear, sealed])).to.throw('not in keyring_keys')
    expect(() => checkedDecrypted(keyring, 'keys', sealed)).to.throw('not in keyring_keys')
    expect([checkedDecrypted(keyring, 'keys', clear), checkedDecrypted(keyring, 'keys', null)]).to.deep.equal(
      [clear, null],
    )
  })

  it('are not scanned for encrypted values on a node without keys', () => {
    expect(checkedDecrypted(noKeys(), 'keys', sealed)).to.equal(sealed)
  })
})
