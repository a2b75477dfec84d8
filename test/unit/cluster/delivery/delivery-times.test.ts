import { expect } from 'chai'
import { readClocks } from '../../../../src/base/clock.ts'
import { DeliveryTimes } from '../../../../src/cluster/delivery/delivery-times.ts'
import type { LogEvent } from '../../../../src/event-log/event.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

describe('propagation times', () => {
  const event = (at: number): LogEvent => ({
    position: 1,
    first: 1,
    digest: 'd',
    body: `{"at": ${at}, "new": {"at": 1}, "entity": "apis"}`,
  })

  it('use the clock of the database, and are kept by path', () => {
    const clock = new ManualClock()
    const propagation = new DeliveryTimes(clock)
    propagation.record([event(5_000)], 'push')
    expect(propagation.lastMs, 'the clock is not known yet').to.deep.equal({})
    const sentAt = readClocks(clock)
    clock.advance(20)
    // Most likely, this was when this machine's clock showed 10.
    propagation.setDatabaseTime(5_010, sentAt)
    clock.advance(5)
    propagation.record([event(5_000)], 'push')
    propagation.record([event(4_000)], 'pull')
    expect(propagation.lastMs).to.deep.equal({ push: 25, pull: 1025 })
    const { push, notify } = propagation.histograms
    expect([push.count, push.sum, notify.count]).to.deep.equal([1, 25, 0])
    expect(push.counts[push.bounds.indexOf(50)]).to.equal(1)
  })

  it("keep the estimate of the database's clock after a slow reply, but not after the clock was set", () => {
    const clock = new ManualClock()
    const propagation = new DeliveryTimes(clock)
    const measure = (offsetMs: number, answerMs: number) => {
      const sentAt = readClocks(clock)
      clock.advance(answerMs)
      propagation.setDatabaseTime(sentAt.wall + 1 + offsetMs, sentAt)
      return Number(propagation.databaseTime()) - clock.now()
    }
    expect([measure(500, 2), measure(500, 400), measure(9000, 2)]).to.deep.equal([500, 500, 9000])
  })

  it('are never negative, whatever the clocks show', () => {
    const propagation = new DeliveryTimes(new ManualClock())
    propagation.setDatabaseTime(0, { monotonic: 0, wall: 0 })
    propagation.record([event(7)], 'notify')
    expect(propagation.lastMs).to.deep.equal({ notify: 0 })
  })
})
