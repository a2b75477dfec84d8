import { expect } from 'chai'
import { systemClock } from '../../../../src/base/clock.ts'
import { ownHeap, quietMs, releaseStartGarbage } from '../../../../src/base/os/start-garbage.ts'
import { ManualClock } from '../../../support/manual-clock.ts'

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

  it('is collected by V8 on request', async () => {
    const garbage = new WeakRef({})
    await ownHeap(systemClock).shrink()
    expect(garbage.deref()).to.equal(undefined)
  })
})
