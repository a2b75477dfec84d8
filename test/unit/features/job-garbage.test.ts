import { expect } from 'chai'
import { collectOnGrowth } from '../../../src/features/config-files/job-garbage.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

describe('the garbage of a job', () => {
  /** Returns the sizes at which a heap is collected that gets 10 bytes at each step. */
  function run(steps: number, livePart: number): number[] {
    const clock = new ManualClock()
    const collectedAt: number[] = []
    let [live, garbage] = [40, 0]
    const collectNow = () => {
      collectedAt.push(live + garbage)
      garbage = 0
    }
    collectOnGrowth(clock, { heldBytes: () => live + garbage, collectNow }, 100)
    for (let step = 0; step < steps; step++) {
      live += 10 * livePart
      garbage += 10 * (1 - livePart)
      clock.advance(100)
    }
    return collectedAt
  }

  it('is collected whenever the heap exceeds a minimum size', () => {
    expect(run(21, 0)).to.deep.equal([110, 110, 110])
  })

  it('is collected less and less often while the live data grows', () => {
    expect(run(40, 1)).to.deep.equal([110, 170, 260, 400])
  })
})
