import { expect } from 'chai'
import fc from 'fast-check'
import { WeightedRoundRobin } from '../../../../src/proxy/balancing/weighted-round-robin.ts'
import { addTo } from '../../../support/proxy/balanced.ts'

describe('Wheel', () => {
  it('gives exact shares in a full rotation, wherever it starts', () => {
    const weights = fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1, maxLength: 12 })
    fc.assert(
      fc.property(weights, fc.double({ min: 0, max: 0.999, noNaN: true }), (weights, fraction) => {
        const wheel = new WeightedRoundRobin(weights, fraction)
        const counts = weights.map(() => 0)
        const total = weights.reduce((sum, weight) => sum + weight, 0)
        for (let i = 0; i < total; i++) addTo(counts, wheel.next())
        expect(counts).to.deep.equal(weights)
      }),
      { numRuns: 500, seed: 1 },
    )
  })

  it('gives exact shares to the largest weights', () => {
    const wheel = new WeightedRoundRobin([65_535, 65_534, 1], 0.3)
    const counts = [0, 0, 0]
    for (let i = 0; i < 131_070; i++) addTo(counts, wheel.next())
    expect(counts).to.deep.equal([65_535, 65_534, 1])
  })

  it('spreads the picks of an entry evenly over a rotation', () => {
    const wheel = new WeightedRoundRobin([5, 5], 0)
    const turns = Array.from({ length: 10 }, () => wheel.next())
    expect(turns.join('')).to.not.match(/000|111/)
  })
})
