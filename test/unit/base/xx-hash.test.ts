import { expect } from 'chai'
import { xxHash } from '../../../src/base/xx-hash.ts'

describe('xxHash', () => {
  it('gives the values of the reference implementation', () => {
    for (const [text, hash] of [
      ['', 0x02cc5d05],
      ['a', 0x550d7456],
      ['abc', 0x32d153ff],
      ['0123456789abcdef', 0xc2c45b69],
      ['Nobody inspects the spammish repetition', 0xe2293b2f],
    ] as const)
      expect(xxHash(text), text).to.equal(hash)
  })
})
