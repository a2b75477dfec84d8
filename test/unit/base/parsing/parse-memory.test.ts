import { expect } from 'chai'
import { ParseRejected, reserveToParse } from '../../../../src/base/parsing/parse-memory.ts'
import { unlimitedMemory } from '../../../../src/base/threads/memory-budget.ts'
import { fixedMemory } from '../../../support/base/fixed-memory.ts'

describe('reserveToParse', () => {
  const large = 'x'.repeat(100_000)

  it('scans neither a small input, nor any input without a memory limit', () => {
    const scan = () => expect.fail('the input was scanned')
    expect(reserveToParse(fixedMemory(1), 'x'.repeat(16 * 1024), scan)).to.equal(undefined)
    expect(reserveToParse(unlimitedMemory, large, scan)).to.equal(undefined)
  })

  it('holds the estimate with a margin until the end of the scope', () => {
    const memory = fixedMemory(10e6)
    {
      using _reservation = reserveToParse(memory, large, () => 6e6)
      expect(memory.reservedBytes).to.be.closeTo(6.6e6, 1)
    }
    expect(memory.reservedBytes).to.equal(0)
  })

  it('distinguishes a temporary lack of memory from a cost that can never fit', () => {
    const memory = Object.assign(fixedMemory(10e6), { freeBytes: 5e6 })
    const reserving = (bytes: number) => () => reserveToParse(memory, large, () => bytes)
    expect(reserving(6e6)).to.throw(ParseRejected).with.property('isTemporary', true)
    expect(reserving(11e6)).to.throw(ParseRejected).with.property('isTemporary', false)
  })
})
