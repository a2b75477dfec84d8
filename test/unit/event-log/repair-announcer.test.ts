import { expect } from 'chai'
import { yieldToEventLoop } from '../../../src/base/event-loop.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { RepairAnnouncer } from '../../../src/event-log/repair-announcer.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

describe('the announcement of a repair', () => {
  function makeAnnouncer() {
    const clock = new ManualClock()
    const announced: string[] = []
    const announcer = new RepairAnnouncer({
      async announce(table) {
        announced.push(table)
        throw new Error('Postgres is away')
      },
      isLarge: (table) => table === 'large',
      clock,
      random: systemRandom,
      logger: silentLogger,
    })
    /** Returns the announcements that were made during that time. */
    const pass = async (ms: number) => {
      clock.advance(ms)
      await yieldToEventLoop()
      return announced.splice(0)
    }
    return { announcer, pass }
  }

  it('is made once for many differences, and is repeated until the node applies the event', async () => {
    const { announcer, pass } = makeAnnouncer()
    for (let page = 0; page < 3; page++) announcer.onDifference('small')
    expect([await pass(1000), await pass(60_000)]).to.deep.equal([['small'], ['small']])
    expect(announcer.pending).to.deep.equal(['small'])
    announcer.onCheck('small')
    expect([await pass(600_000), announcer.pending]).to.deep.equal([[], []])
  })

  it('waits an hour after the last check of a large table', async () => {
    const { announcer, pass } = makeAnnouncer()
    for (const table of ['small', 'large']) {
      announcer.onCheck(table)
      announcer.onDifference(table)
    }
    expect(await pass(2000)).to.deep.equal(['small'])
    announcer.onCheck('small')
    expect([await pass(3_590_000), await pass(10_000)]).to.deep.equal([[], ['large']])
  })

  it('stays pending after a stop, for the next run', async () => {
    const { announcer, pass } = makeAnnouncer()
    announcer.onDifference('small')
    announcer.stop()
    expect([await pass(600_000), announcer.pending]).to.deep.equal([[], ['small']])
  })
})
