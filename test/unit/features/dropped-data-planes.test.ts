import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import type { LogWatcher } from '../../../src/admin/server/log-view.ts'
import type { LoggedChange } from '../../../src/event-log/event-pages.ts'
import { DroppedDataPlanes } from '../../../src/features/problems/dropped-data-planes.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

describe('the warning about dropped data planes', () => {
  let clock: ManualClock
  let watcher: LogWatcher
  let dropped: DroppedDataPlanes
  /** The remaining time by name; undefined while Postgres is unreachable. */
  let stored: Record<string, number> | undefined

  beforeEach(() => {
    clock = new ManualClock()
    dropped = new DroppedDataPlanes({
      async read() {
        if (!stored) throw new Error('away')
        return Object.entries(stored).map(([name, remainingMs]) => ({ name, remainingMs }))
      },
      log: {
        watch(given) {
          watcher = given
          return { end() {} }
        },
      },
      clock,
    })
  })

  const named = () => dropped.problems.map(({ reason }) => /data planes: (.*?)\. /.exec(reason)?.[1])

  function apply(entity: string, name: string | null): Promise<void> {
    watcher.apply([{ entity, new: name && { name } } as LoggedChange])
    return setImmediate()
  }

  it('lists each data plane until it registers again or would have expired', async () => {
    stored = { a: 1000, b: 2000, c: 3000 }
    await dropped.start()
    expect(named()).to.deep.equal(['a, b, c'])
    stored = { a: 1000, b: 2000 }
    await apply('nodes', 'c')
    clock.advance(1000)
    expect(named()).to.deep.equal(['b'])
    clock.advance(1000)
    expect(named()).to.deep.equal([])
  })

  it('appears on a running node when another one drops the rows', async () => {
    stored = {}
    await dropped.start()
    stored = { a: 1000 }
    await apply('nodes', null)
    expect(named()).to.deep.equal(['a'])
  })

  it('appears after a start without Postgres, with the first event', async () => {
    stored = undefined
    await dropped.start()
    stored = { a: 1000 }
    await apply('consumers', 'ada')
    expect(named()).to.deep.equal(['a'])
  })
})
