import { expect } from 'chai'
import {
  isMask,
  mask,
  maskAll,
  maskOfRow,
  maskStraySecrets,
  maskTable,
  maskUrl,
  maskValues,
  maskWithNames,
} from '../../../../src/model/tables/masks.ts'

const id = '3c1a5c3e-2d5b-4a53-9d0e-1f7c7b6f0a11'

describe('masks', () => {
  it('are recognized with and without the id of a row, but not as a part of a secret', () => {
    expect(maskOfRow(id)).to.equal(`******{vault://${id}}`)
    for (const value of [mask, maskOfRow(id)]) expect(isMask(value), value).to.equal(true)
    for (const value of ['*****', `a${mask}`, `${mask}a`, `${mask}{vault://env/a}`, [mask], null])
      expect(isMask(value), String(value)).to.equal(false)
  })

  it('keep the structure of a value, and its nulls', () => {
    expect(maskAll({ a: [1, false, null], b: { c: '' } })).to.deep.equal({
      a: [mask, mask, null],
      b: { c: mask },
    })
  })

  it('hide the names and the size of a map whose names may be secret', () => {
    expect(maskWithNames([{ a: 1, b: 2 }, {}, 'c', null])).to.deep.equal([{ [mask]: mask }, {}, mask, null])
  })

  it('find private keys and the credentials in URLs in any field, at any depth', () => {
    const plain = [
      1,
      null,
      'mira@example.com',
      'https://a.test/b@c',
      'https://a.test?b@c',
      'https://a.test or b@c',
    ]
    const secret = {
      urls: ['redis://me:p@ss@a.test, https://hush@b.test/c'],
      pem: '-----BEGIN RSA PRIVATE KEY-----',
    }
    expect(maskStraySecrets({ plain, secret })).to.deep.equal({
      plain,
      secret: { urls: [`redis://${mask}@a.test, https://${mask}@b.test/c`], pem: mask },
    })
  })

  it('replace the credentials and the query of a URL, and keep its path', () => {
    expect(maskUrl('https://me:p@ss@a.test/b@c?d=1\n&e')).to.equal(`https://${mask}@a.test/b@c?${mask}`)
    expect(maskUrl('https://a.test/b@c')).to.equal('https://a.test/b@c')
  })

  it('replace all that follows the first colon of a pair', () => {
    expect(maskValues(['Name:a:b\nc', 'hush'])).to.deep.equal([`Name:${mask}`, mask])
    expect(maskValues('Name:hush')).to.equal(mask)
  })

  it('replace a column that a custom plugin hashes', () => {
    const fields = { pin: { type: 'string', seal: async () => 'hash' } } as const
    expect(maskTable(fields, { pin: 'hash' })).to.deep.equal({ pin: mask })
  })
})
