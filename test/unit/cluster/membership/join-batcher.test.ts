import { expect } from 'chai'
import { JoinBatcher } from '../../../../src/cluster/membership/join-batcher.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

describe('JoinBatcher', () => {
  const make = (members: number, rank = 0) => {
    const clock = new ManualClock()
    const times: number[] = []
    const revalidate = () => void times.push(clock.monotonic())
    const batcher = new JoinBatcher({ memberRank: () => ({ members, rank }), revalidate, clock })
    const join = (count: number, gapMs: number) => {
      for (let i = 0; i < count; i++) {
        batcher.onJoin()
        clock.advance(gapMs)
      }
    }
    return { batcher, clock, times, join }
  }

  it('revalidates at once in a small cluster', () => {
    const { times, join } = make(8, 5)
    join(2, 3000)
    expect(times).to.deep.equal([0, 3000])
  })

  it("revalidates once for 40 joins, in the node's own time slot", () => {
    const { times, join, clock } = make(60, 7)
    join(40, 1000)
    clock.advance(100_000)
    expect(times).to.deep.equal([39_000 + 10_000 + 700])
  })

  it('revalidates every minute while joins continue, and after the last one', () => {
    const { times, join, clock } = make(60)
    join(20, 7000)
    clock.advance(100_000)
    expect(times).to.deep.equal([60_000, 123_000, 143_000])
  })

  it('revalidates at once for its own join, which covers the waiting ones', () => {
    const { batcher, times, join, clock } = make(60)
    join(1, 500)
    batcher.onOwnJoin()
    clock.advance(100_000)
    expect(times).to.deep.equal([500])
  })

  it('leaves no timer after the stop', () => {
    const { batcher, join, clock } = make(60)
    join(1, 0)
    batcher.stop()
    join(1, 0)
    expect(clock.pending).to.equal(0)
  })
})
