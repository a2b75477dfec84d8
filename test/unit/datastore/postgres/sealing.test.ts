import { expect } from 'chai'
import { Keyring, keyIdOf } from '../../../../src/base/keyring.ts'
import { requireKey, Sealing } from '../../../../src/datastore/postgres/sealing.ts'
import { testKey } from '../../../support/node/keyring.ts'
import { noKeys } from '../../../support/permissive-options.ts'

describe('the encryption of rows under an active keyring key', () => {
  const [own, other] = [testKey('own'), testKey('other')]
  const columns = { keys: { key: 'key', secret: 'value' } } as const
  const sealing = new Sealing(new Keyring([own.text]), { id: 1, key_id: own.id, columns })

  it('encrypts the recorded columns that a row has, and a vault reference only in a lookup column', () => {
    const row = { name: 'a', key: '{vault://env/a}', secret: '{vault://env/a}' }
    const stored = sealing.seal('keys', row)
    expect({ ...stored, key: keyIdOf(String(stored.key)) }).to.deep.equal({ ...row, key: own.id })
    expect(sealing.openAll('keys', [stored])).to.deep.equal([row])
    expect(sealing.seal('keys', { name: 'a' })).to.deep.equal({ name: 'a' })
    expect(sealing.seal('others', row)).to.equal(row)
  })

  it('reports which columns it encrypts', () => {
    expect([
      sealing.isSealed('keys', 'key'),
      sealing.isSealed('keys', 'name'),
      sealing.isSealed('others', 'key'),
    ]).to.deep.equal([true, false, false])
  })

  it('finds no row by the ciphertext from a dump', () => {
    const stored = sealing.seal('keys', { key: 'hush' })
    expect(sealing.sealFilter('keys', { key: 'hush' })).to.deep.equal(stored)
    expect(sealing.sealFilter('keys', stored)).not.to.deep.equal(stored)
  })

  it('rejects a keyring without its key, and lists the keys that it has', () => {
    const third = testKey('third')
    expect(() => requireKey(noKeys(), own.id)).to.throw(`the key ${own.id}, and keyring_keys has no key`)
    expect(() => requireKey(new Keyring([other.text, third.text]), own.id))
      .to.throw(`has only ${other.id}, ${third.id}`)
      .with.property('condition', 'key-missing')
  })
})
