import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import { AnnouncedPushes, announcedWithinMs } from '../../../../src/cluster/delivery/announced-pushes.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

describe('announced pushes', () => {
  /** Announces a push of each writer, and then receives a notification. */
  function notifiedAfter(...writers: string[]) {
    const clock = new ManualClock()
    const pushes = new AnnouncedPushes(clock)
    const seen = { reads: 0 }
    for (const writer of writers) pushes.onAnnounced(writer)
    pushes.afterAll(() => seen.reads++)
    return { clock, pushes, seen, reads: () => setImmediate().then(() => seen.reads) }
  }

  it('do not delay a notification if none is announced', () => {
    expect(notifiedAfter().seen.reads).to.equal(1)
  })

  it('hold a notification until each has arrived, and leave no timer behind', async () => {
    const { clock, pushes, reads } = notifiedAfter('one', 'one', 'two')
    for (const writer of ['one', 'two', 'three']) pushes.onPushed(writer)
    expect(await reads()).to.equal(0)
    pushes.onPushed('one')
    expect(await reads()).to.equal(1)
    expect(clock.pending).to.equal(0)
  })

  it('release a notification at once if the connection to the writer closes', async () => {
    const { pushes, reads } = notifiedAfter('one', 'one')
    pushes.onConnectionChanged('one')
    expect(await reads()).to.equal(1)
  })

  it('release a notification when they are overdue, whatever is announced later', async () => {
    const { clock, pushes, reads } = notifiedAfter('one')
    clock.advance(announcedWithinMs - 1)
    pushes.onAnnounced('one')
    expect(await reads()).to.equal(0)
    clock.advance(1)
    expect(await reads()).to.equal(1)
  })
})
