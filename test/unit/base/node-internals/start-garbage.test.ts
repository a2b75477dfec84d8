import { expect } from 'chai'
import { systemClock } from '../../../../src/base/clock.ts'
import {
  garbageRelease,
  ownHeap,
  quietMs,
  releaseStartGarbage,
} from '../../../../src/base/node-internals/start-garbage.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { median } from '../../../support/measure.ts'

describe('the garbage of a start', () => {
  /** Returns the number of collections after each period, in which the thread works for the given time. */
  function collections(usedMb: number, workMs: readonly number[]): number[] {
    const clock = new ManualClock()
    let [cpuMs, shrunk] = [0, 0]
    releaseStartGarbage(clock, {
      cpuMs: () => cpuMs,
      usedBytes: () => usedMb * 2 ** 20,
      shrink: async () => void shrunk++,
    })
    const counts: number[] = []
    for (const ms of workMs) {
      cpuMs += ms
      clock.advance(quietMs)
      counts.push(shrunk)
    }
    return counts
  }

  it('is collected once, when the thread has been quiet', () => {
    expect(collections(40, [3000, 600, 100, 0])).to.deep.equal([0, 0, 1, 1])
  })

  it('stays in a heap whose collection would stop the thread for long', () => {
    expect(collections(500, [0, 0])).to.deep.equal([0, 0])
  })

  it('is collected once for several requests, and again after a later one', () => {
    const clock = new ManualClock()
    let shrunk = 0
    const release = garbageRelease(clock, {
      cpuMs: () => 0,
      usedBytes: () => 0,
      shrink: async () => void shrunk++,
    })
    for (const requests of [3, 0, 1]) {
      for (let i = 0; i < requests; i++) release()
      clock.advance(quietMs)
    }
    expect(shrunk).to.equal(2)
  })

  it('does not count as kept while it is in the young generation', () => {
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
