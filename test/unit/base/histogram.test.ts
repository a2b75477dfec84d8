import { expect } from 'chai'
import { Histogram } from '../../../src/base/histogram.ts'
import { sumArrays } from '../../../src/base/threads/shared-counters.ts'

describe('a histogram', () => {
  it('counts a value that equals a bound in the bucket below it, and values above all bounds in the last bucket', () => {
    const histogram = new Histogram([1, 5])
    for (const value of [0, 1, 1.1, 5, 6, 700]) histogram.observe(value)
    expect(histogram.counts).to.deep.equal([2, 2, 2])
    expect([histogram.count, histogram.sum]).to.deep.equal([6, 713.1])
  })

  it('can share its counts with another histogram, and can be summed', () => {
    const bounds = [1, 5]
    const shared = [0, 0].map(
      () => new Float64Array(new SharedArrayBuffer(8 * Histogram.lengthFor(bounds))),
    ) as [Float64Array, Float64Array]
    new Histogram(bounds, shared[0]).observe(2)
    new Histogram(bounds, shared[1]).observe(3)
    new Histogram(bounds, shared[1]).observe(9)
    expect(new Histogram(bounds, shared[0]).counts).to.deep.equal([0, 1, 0])
    const all = new Histogram(bounds, sumArrays(shared))
    expect([all.counts, all.sum]).to.deep.equal([[0, 2, 1], 14])
  })
})
