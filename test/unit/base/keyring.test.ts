// The stored forms of sealed (encrypted) values. The vectors come from Python's `cryptography`, and must
// never change.
import { expect } from 'chai'
import { Keyring, keyIdOf, SealingKey } from '../../../src/base/keyring.ts'
import { decryptRow, findSealed, sealValue, whyUndecryptable } from '../../../src/base/sealed-row.ts'

/** The bytes 0 to 31. */
const text = 'AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8='
const key = new SealingKey(text)
const keyring = new Keyring([text])
const place = { table: 'gateway_keyauth_credentials', column: 'key' }
const config = { table: 'gateway_plugins', column: 'config' }

describe('a key of the keyring', () => {
  const vectors = {
    '': '$troop$1$40ea3131233fbb1d$uVbL7Q6mnAJ8T8AeRJaTReghlKuG0HN8YVTHhA',
    secret: '$troop$1$40ea3131233fbb1d$0DJRb7nX7IhxozEh4g3oaHUXsajivmzBVXeNTyS5ZPLN0g',
    'Schlüssel 🔑': '$troop$1$40ea3131233fbb1d$mhKys0WiAvzYcRpvtusN8Esa6EW0DNp9yxkB2gK90wae6nbBtUisgVPZNA',
  }

  it('encrypts and decrypts the fixed test vectors', () => {
    for (const [value, sealed] of Object.entries(vectors)) {
      expect(key.seal(place, value)).to.equal(sealed)
      expect(keyring.decrypt(place, sealed)).to.equal(value)
    }
    expect(key.digest(place, 'secret')).to.equal('ZXD55L48eZpSFS28CDQkWciWhFktqzkomZT01wIiwoI')
  })

  it('does not decrypt a value in another table or column, or with another key', () => {
    const sealed = key.seal({ table: 'ab', column: 'c' }, 'secret')
    expect(key.decrypt({ table: 'a', column: 'bc' }, sealed)).to.equal(undefined)
    expect(key.decrypt({ table: 'ab', column: 'd' }, sealed)).to.equal(undefined)
    const other = new SealingKey(Buffer.alloc(32).toString('base64'))
    expect(other.decrypt({ table: 'ab', column: 'c' }, sealed.replace(key.id, other.id))).to.equal(undefined)
  })

  it('does not decrypt a string with a changed, missing or added character', () => {
    const sealed = key.seal(place, 'secret')
    for (let at = 0; at < sealed.length; at++) {
      const [start, end] = [sealed.slice(0, at), sealed.slice(at + 1)]
      const changed = String.fromCharCode(sealed.charCodeAt(at) ^ 1)
      for (const damaged of [start, start + end, start + changed + end, `${start} ${sealed.slice(at)}`])
        expect(keyring.decrypt(place, damaged), damaged).to.equal(undefined)
    }
  })

  it('must have 32 bytes', () => {
    for (const bytes of [31, 33])
      expect(() => new SealingKey(Buffer.alloc(bytes).toString('base64'))).to.throw('must be 32 bytes')
  })

  it('does not decrypt a string with another key id, and finds no key id in the middle of a string', () => {
    const sealed = key.seal(place, 'secret')
    expect(key.decrypt(place, sealed.replace(key.id, '0'.repeat(16)))).to.equal(undefined)
    expect(keyIdOf(`a${sealed}`)).to.equal(undefined)
  })

  it("is assumed active for a local copy only until the datastore's active key is known", () => {
    const own = new Keyring([text])
    own.assumeActive(key.id)
    expect(own.active?.id).to.equal(key.id)
    own.setActive(undefined)
    own.assumeActive(key.id)
    expect(own.active).to.equal(undefined)
  })

  it('is listed for other threads while it is configured or active', () => {
    const own = new Keyring([text])
    const listed = () => own.keys.map((one) => one.reveal())
    expect(listed()).to.deep.equal([text])
    own.setActive(key)
    own.replace([])
    expect([listed(), own.isEmpty]).to.deep.equal([[text], false])
  })

  it('stays in memory while it is active, even after it was removed from the settings', () => {
    const own = new Keyring([text])
    own.setActive(own.find(key.id))
    own.replace([])
    expect([own.ids, own.decrypt(place, key.seal(place, 'secret'))]).to.deep.equal([[], 'secret'])
    own.setActive(undefined)
    expect([own.isEmpty, own.find(key.id)]).to.deep.equal([true, undefined])
  })
})

describe('an encrypted object', () => {
  const value = {
    realm: null,
    redis: { port: 1, password: '{vault://env/redis}' },
    hide: true,
    names: [],
    key: 'é',
  }
  const sealed = sealValue(key, config, value, false) as Record<string, unknown>
  const open = (stored: object) => decryptRow(keyring, config.table, { config: stored as never }).config

  it('has the released format, whatever the order of its members', () => {
    expect(sealed).to.deep.equal({
      realm: null,
      redis: '******',
      hide: true,
      names: [],
      key: '******',
      $references: ['{vault://env/redis}'],
      $sealed:
        '$troop$1$40ea3131233fbb1d$Yq3l_rIa5mTgLmSaE2KmLDMmywFiXlasVXULWl6HvXtbum97Oxh2zTMo-0shvAcqpD9x0er2gTeDNQ-CzzODy-KzcZQOFDbQ7v0fdQDNATcze3sdLvh27DxWRh04LHnRNPvuKO24TeeT7dezunopAGrxhiyK0TFT0UcXmQPZQ78',
    })
    expect(sealValue(key, config, Object.fromEntries(Object.entries(value).reverse()), false)).to.deep.equal(
      sealed,
    )
    expect(open(sealed)).to.deep.equal(value)
  })

  it('reflects members that SQL has set or removed next to the ciphertext', () => {
    const { redis: _, ...rest } = sealed
    expect(open({ ...rest, hide: false, key: 'new' })).to.deep.equal({
      realm: null,
      hide: false,
      names: [],
      key: 'new',
    })
  })

  it('stays encrypted without its key, and reports the id of that key', () => {
    const other = new Keyring([Buffer.alloc(32).toString('base64')])
    const row = decryptRow(other, config.table, { id: '1', config: sealed as never })
    expect(row.config).to.equal(sealed)
    expect(whyUndecryptable(other, findSealed(row) ?? { column: '', keyId: '' })).to.contain(key.id)
  })
})

describe('a vault reference', () => {
  it('stays unencrypted only if it is the entire value, and the column is not a lookup key', () => {
    const isSealed = (value: string, isKey: boolean) =>
      keyIdOf(sealValue(key, place, value, isKey) as string) === key.id
    const [whole, part] = ['{vault://env/a}', '{vault://env/a}secret{vault://env/b}']
    expect([isSealed(whole, false), isSealed(part, false), isSealed(whole, true)]).to.deep.equal([
      false,
      true,
      true,
    ])
  })
})
