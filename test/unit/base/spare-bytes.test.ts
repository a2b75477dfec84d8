import { expect } from 'chai'
import { copyBytes, freeAfterWrite, freeBytes } from '../../../src/base/spare-bytes.ts'

describe('the early release of buffers', () => {
  const large = () => Buffer.alloc(16 * 1024, 'x')

  it('frees a large copy, and leaves its original alone', () => {
    const original = large()
    const copy = copyBytes(original)
    expect(copy).deep.equal(original)
    freeBytes(copy)
    expect([copy.length, original]).deep.equal([0, large()])
  })

  it('frees no part of a larger buffer, and no small buffer', () => {
    const whole = large()
    const [small, neighbour] = [copyBytes(Buffer.from('small')), Buffer.from('in the same pool')]
    for (const bytes of [whole.subarray(1), whole.subarray(0, -1), small]) freeBytes(bytes)
    expect([whole, `${small}`, `${neighbour}`]).deep.equal([large(), 'small', 'in the same pool'])
  })

  it('frees bytes after a write only if it has succeeded', () => {
    const bytes = large()
    freeAfterWrite(bytes)?.(new Error('cancelled'))
    expect(bytes).deep.equal(large())
    freeAfterWrite(bytes)?.(null)
    expect(bytes.length).equal(0)
  })
})
