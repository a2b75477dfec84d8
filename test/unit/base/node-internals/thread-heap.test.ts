import { expect } from 'chai'
import { systemClock } from '../../../../src/base/clock.ts'
import { ownHeap } from '../../../../src/base/node-internals/thread-heap.ts'
import { median } from '../../../support/measure.ts'

describe('the garbage of a thread', () => {
  it('does not count as retained memory while it is in the young generation', () => {
    const heap = ownHeap(systemClock)
    // A collection between the two readings can spoil an attempt.
    const growths = Array.from({ length: 9 }, () => {
      const before = heap.usedBytes()
      const young = new Array(50_000).fill(0)
      return (heap.usedBytes() - before) / young.length
    })
    expect(median(growths)).to.be.below(1)
  })

  it('is collected by V8 on request @slow', async () => {
    const garbage = new WeakRef({})
    await ownHeap(systemClock).shrink()
    expect(garbage.deref()).to.equal(undefined)
  })
})
