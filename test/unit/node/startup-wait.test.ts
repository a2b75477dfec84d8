import { expect } from 'chai'
import { DatastoreAway } from '../../../src/datastore/postgres/errors.ts'
import { StartupWait } from '../../../src/node/listeners/startup-wait.ts'
import type { Config } from '../../../src/settings/config.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { parts } from '../../support/event-log/log.ts'

describe('WaitingRoom of a start in the background', () => {
  it('limits each startup wait to ten seconds, however long the steps before it took', async () => {
    const clock = new ManualClock()
    const room = new StartupWait({
      config: { admin_listen: [], admin_api_listen: [] } as unknown as Config,
      pair: undefined,
      foreground: false,
      workers: () => expect.fail('no probe asks'),
      onOpen: async () => {},
      report: () => {},
      services: { ...parts, clock },
    })
    const delay = { error: new DatastoreAway(undefined), blocker: undefined, isCatchingUp: false }
    const waitAfter = (ms: number) => {
      clock.advance(ms)
      return room.wait(delay).then(
        () => 'waits',
        () => 'gives up',
      )
    }
    const first = [await waitAfter(60_000), await waitAfter(9999)]
    room.endWait()
    const second = [await waitAfter(60_000), await waitAfter(9999), await waitAfter(1)]
    expect([...first, ...second]).to.deep.equal(['waits', 'waits', 'waits', 'waits', 'gives up'])
  })
})
