import { expect } from 'chai'
import { contentOf, readElement, sequence, tags } from '../../../../src/base/net/der.ts'

describe('ASN.1', () => {
  it('writes a length above 65,535 in three bytes', () => {
    expect(sequence(Buffer.alloc(65_536)).toString('hex', 0, 5)).equal('3083010000')
  })

  it('reads a length that is longer than necessary, as Active Directory writes it', () => {
    expect(readElement(Buffer.from('048400000002686900', 'hex')).content.toString()).equal('hi')
  })

  for (const [fault, hex] of [
    ['no length', '04'],
    ['a length that is cut off', '048200'],
    ['content that is cut off', '04036869'],
    ['an indefinite length', '048068690000'],
    ['a length of five bytes', '0485000000000168'],
  ] as const)
    it(`rejects an element with ${fault}`, () => {
      const bytes = Buffer.from(hex, 'hex')
      expect(() => readElement(bytes)).throw(RangeError)
      expect(contentOf(tags.octets, bytes)).equal(undefined)
    })
})
