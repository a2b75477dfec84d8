import { expect } from 'chai'
import { SharedCounters } from '../../../../src/base/threads/shared-counters.ts'

describe('shared counters', () => {
  it('count by name in numbers that other threads can read', () => {
    const numbers = new Float64Array(2)
    const counts = new SharedCounters(['hits', 'misses'], numbers)
    counts.add('misses')
    counts.add('misses', 3)
    counts.add('hits')
    expect(new SharedCounters(['hits', 'misses'], numbers).all()).to.deep.equal({ hits: 1, misses: 4 })
    counts.clear('misses')
    expect(counts.all()).to.deep.equal({ hits: 1, misses: 0 })
  })
})
