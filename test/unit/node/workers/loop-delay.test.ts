import { expect } from 'chai'
import { Histogram } from '../../../../src/base/histogram.ts'
import { LoopDelay, loopDelayBoundsMs } from '../../../../src/node/workers/loop-delay.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

describe('event-loop delay', () => {
  it('is sampled ten times within a short limit of the watchdog', () => {
    const samplesPerSecond = [0, 1000, 10_000].map((limitMs) => {
      const clock = new ManualClock()
      const histogram = new Histogram(loopDelayBoundsMs)
      const delay = new LoopDelay(clock, histogram)
      delay.start()
      delay.fitStallLimit(limitMs)
      clock.advance(1000)
      return histogram.count
    })
    expect(samplesPerSecond).to.deep.equal([2, 10, 2])
  })

  it('is measured from the due time of each sample', () => {
    const clock = new ManualClock()
    let late = 0
    const sluggish = Object.assign(Object.create(clock), {
      monotonic: () => clock.monotonic(),
      after: (ms: number, call: () => void) => clock.after(ms + late, call),
    })
    const histogram = new Histogram(loopDelayBoundsMs)
    const delay = new LoopDelay(sluggish, histogram)
    delay.start()
    clock.advance(500)
    expect([histogram.count, histogram.sum]).to.deep.equal([1, 0])
    late = 250
    // The previous sample is still on time.
    clock.advance(500 + 750)
    expect([histogram.count, histogram.sum]).to.deep.equal([3, 250])
    expect(histogram.counts[loopDelayBoundsMs.indexOf(500)]).to.equal(1)
    delay.stop()
    clock.advance(10_000)
    expect(histogram.count).to.equal(3)
  })
})
