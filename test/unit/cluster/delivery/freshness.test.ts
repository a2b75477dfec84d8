import { expect } from 'chai'
import { addMs, readClocks } from '../../../../src/base/clock.ts'
import type { Stamp } from '../../../../src/base/stamp.ts'
import { Deadline, deadlineBuffer } from '../../../../src/base/threads/deadline.ts'
import { Freshness } from '../../../../src/cluster/delivery/freshness.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

const at = (position: number, history = 'a'): Stamp => ({ position, digest: history.repeat(64) })

describe('the freshness of a node (when it last confirmed that it has all changes)', () => {
  const make = (position = 5) => {
    const clock = new ManualClock()
    clock.advance(1000)
    let applied = at(position)
    const past = new Map([[applied.position, applied.digest]])
    const deadline = new Deadline(deadlineBuffer(), clock)
    const freshness = new Freshness(
      { applied: () => applied, digestAt: (one) => past.get(one), clock },
      { maxStalenessMs: 100, deadline },
    )
    freshness.setLease(addMs(readClocks(clock), 60_000))
    const apply = (stamp: Stamp) => {
      past.set(stamp.position, stamp.digest)
      freshness.applied(stamp)
      applied = stamp
    }
    return { clock, deadline, freshness, apply, now: () => readClocks(clock) }
  }

  it('counts from the time when the read was sent, not from its result', () => {
    const { clock, freshness, deadline, now } = make()
    expect(freshness.ageMs).to.equal(undefined)
    expect(deadline.hasPassed()).to.equal(true)
    const sentAt = now()
    clock.advance(30)
    freshness.record(at(5), sentAt)
    expect(freshness.ageMs).to.equal(30)
    clock.advance(70)
    expect(deadline.hasPassed()).to.equal(false)
    clock.advance(1)
    expect(deadline.hasPassed()).to.equal(true)
  })

  it('starts only once a head that is ahead is applied', () => {
    const { clock, freshness, apply, now } = make()
    const sentAt = now()
    freshness.record(at(7), sentAt)
    apply(at(6))
    expect(freshness.ageMs).to.equal(undefined)
    clock.advance(20)
    apply(at(7))
    expect(freshness.ageMs).to.equal(20)
  })

  it('ignores heads of another history and skipped positions', () => {
    const { freshness, apply, now } = make()
    freshness.record(at(5, 'b'), now())
    freshness.record(at(7, 'b'), now())
    freshness.record(at(8), now())
    apply(at(7))
    apply(at(9))
    expect(freshness.ageMs).to.equal(undefined)
  })

  it('keeps the newest confirmation when an older one arrives', () => {
    const { clock, freshness, now } = make()
    freshness.record(at(5), now())
    freshness.record(at(5), addMs(now(), -50))
    clock.advance(10)
    expect(freshness.ageMs).to.equal(10)
  })

  it("counts as stale after the node's registration has ended, until it has a lease again", () => {
    const { freshness, deadline, now } = make()
    freshness.record(at(5), now())
    expect(deadline.hasPassed()).to.equal(false)
    freshness.setLease(undefined)
    expect(deadline.hasPassed()).to.equal(true)
    freshness.setLease(addMs(now(), -1))
    expect(deadline.hasPassed()).to.equal(true)
    freshness.setLease(addMs(now(), 1000))
    expect(deadline.hasPassed()).to.equal(false)
  })

  it('is reset when the log history changes', () => {
    const { freshness, deadline, apply, now } = make()
    freshness.record(at(5), now())
    freshness.record(at(6), now())
    freshness.clear()
    expect(deadline.hasPassed()).to.equal(true)
    apply(at(6))
    expect(freshness.ageMs).to.equal(undefined)
  })
})
