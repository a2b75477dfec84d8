import { expect } from 'chai'
import type { Json, JsonObject } from '../../../src/base/json.ts'
import { Keyring, SealingKey } from '../../../src/base/keyring.ts'
import {
  decryptLiveRow,
  decryptRow,
  decryptValue,
  findSealed,
  isSealed,
  recordIfSealed,
  rejectIfSealed,
  sealValue,
  whyUndecryptable,
} from '../../../src/base/sealed-row.ts'
import { testKey } from '../../support/node/keyring.ts'
import { noKeys } from '../../support/permissive-options.ts'

const [own, other] = [testKey('own'), testKey('other')]
const key = new SealingKey(own.text)
const place = { table: 'keys', column: 'key' }
const seal = (value: Json) => sealValue(key, place, value, false)

describe('the encrypted values of a row', () => {
  it('are only strings and objects that Postgres could also store as plaintext', () => {
    for (const value of [null, 1, true, ['a'], 'a\0', { a: ['b', { c: '\ud800' }] }, { a: 1, 'b\0': 1 }])
      expect(seal(value)).to.equal(value)
    for (const value of ['', 'a{vault://env/a}', '{vault://env/a}a', '{vault://a b}', { a: null, b: 1 }])
      expect(isSealed(seal(value)), JSON.stringify(value)).to.equal(true)
    for (const value of [undefined, null, 'a', { a: 1 }, 'a$troop$1$'])
      expect(isSealed(value)).to.equal(false)
  })

  it('mask non-empty lists, and list their vault references in sorted order if there are any', () => {
    expect(seal({ a: ['hush'], b: '' }))
      .to.have.all.keys('a', 'b', '$sealed')
      .and.include({ a: '******', b: '******' })
    expect(seal({ a: '{vault://env/z}', b: ['{vault://env/a}'] })).to.deep.include({
      $references: ['{vault://env/a}', '{vault://env/z}'],
    })
  })

  it('are decrypted with their members in the order of jsonb, also inside lists', () => {
    const opened = decryptValue(
      new Keyring([own.text]),
      place,
      seal({ list: [{ é: 1, bb: 1, z: 1, aa: 1 }] }),
    )
    expect(JSON.stringify(opened)).to.equal('{"list":[{"z":1,"aa":1,"bb":1,"é":1}]}')
  })

  it('keep a member that SQL has added, even if it looks like a mask', () => {
    const stored = { ...(seal({ a: 1 }) as JsonObject), b: '******' }
    expect(decryptValue(new Keyring([own.text]), place, stored)).to.deep.equal({ a: 1, b: '******' })
  })

  it('are decrypted into a copy of the row, and a row without any is not copied', () => {
    const [clear, sealed] = [{ id: '1', key: 'a' }, Object.freeze({ id: '1', key: seal('a') })]
    expect(decryptRow(new Keyring([own.text]), 'keys', sealed)).to.deep.equal(clear)
    expect(decryptRow(new Keyring([own.text]), 'keys', clear)).to.equal(clear)
    expect(decryptRow(noKeys(), 'keys', sealed)).to.equal(sealed)
  })

  it('include those of a later version, but no name that only begins like one', () => {
    const start = '$troop$12$'
    expect(findSealed({ id: '1', key: start })).to.deep.equal({ column: 'key', keyId: undefined })
    for (const column of ['username', 'custom_id', 'name', 'group']) {
      expect(findSealed({ [column]: start.padEnd(63, 'a') }), column).to.equal(undefined)
      for (const text of [start.padEnd(64, 'a'), key.prefix])
        expect(findSealed({ [column]: text })).to.include({ column })
    }
  })

  describe('that cannot be decrypted', () => {
    const row = { id: '1', name: 'a', key: seal('a') }

    it('are recorded for the status report, if the process has keys', () => {
      const [right, wrong, none] = [new Keyring([own.text]), new Keyring([other.text]), noKeys()]
      for (const keyring of [right, wrong]) decryptLiveRow(keyring, 'keys', row)
      recordIfSealed(none, 'keys', row)
      expect([right, wrong, none].map(({ unopened }) => unopened.all)).to.deep.equal([
        [],
        [{ table: 'keys', row }],
        [],
      ])
    })

    it('cause a write to be rejected, unless it replaces the string', () => {
      expect(() => rejectIfSealed('keys', row)).to.throw('is sealed and cannot be opened')
      expect(() => rejectIfSealed('keys', row, { name: 'b' })).to.throw('is sealed and cannot be opened')
      for (const key of ['new', null]) rejectIfSealed('keys', row, { key })
      rejectIfSealed('keys', { id: '1', config: {} })
    })

    it('cause any write to their object to be rejected, since the change would be merged with masks', () => {
      expect(() =>
        rejectIfSealed('keys', { id: '1', config: seal({ a: 1 }) }, { config: { a: 2 } }),
      ).to.throw('config')
    })

    it('are reported as either damaged or lacking their key', () => {
      const why = (keyId?: string) => whyUndecryptable(new Keyring([own.text]), { column: 'key', keyId })
      expect(why()).to.equal('is sealed and corrupted')
      expect(why(own.id)).to.include('cannot be decrypted')
      expect(why(other.id)).to.include('not in keyring_keys')
    })
  })
})
