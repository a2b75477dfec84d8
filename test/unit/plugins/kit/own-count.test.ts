import { expect } from 'chai'
import { perPeriod } from '../../../../src/base/calendar.ts'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import { LocalCounters, localCountersBuffer } from '../../../../src/limits/counters/local-counters.ts'
import type { Counting } from '../../../../src/plugins/api/host.ts'
import type { NodeHost } from '../../../../src/plugins/api/shipped.ts'
import { CountersAway } from '../../../../src/plugins/kit/limits/errors.ts'
import { withOwnCount } from '../../../../src/plugins/kit/limits/own-count.ts'
import type { WindowConfig } from '../../../../src/plugins/shipped/rate-limiting-advanced/window-fields.ts'
import { WindowStores } from '../../../../src/plugins/shipped/rate-limiting-advanced/window-stores.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

describe("a node's own count", () => {
  const ask = { table: 'table', api: 'api', identifier: 'ada', limits: { second: 2 } }
  const windowAsk = { key: 'ada', windows: [{ seconds: 1, limit: 2 }], slides: false, ahead: false }
  const used = perPeriod([0, 0, 0, 0, 0, 0])
  const away = new CountersAway('no answer')
  let clock: ManualClock
  let local: LocalCounters
  let counting: Counting
  let stores: WindowStores
  /** Resolves to true if the store counts the requests that wait for it. */
  let answer: PromiseWithResolvers<boolean>
  /** The requests that the store was asked to count. */
  let taken: number

  beforeEach(() => {
    clock = new ManualClock()
    answer = Promise.withResolvers()
    local = new LocalCounters({ buffer: localCountersBuffer(64), owner: 1, clock, logger: silentLogger })
    taken = 0
    const take = async () => {
      taken++
      return { counted: await answer.promise, used, counts: [] }
    }
    const cluster = {
      take,
      takeWindows: take,
      read: () => answer.promise.then(() => used),
      readWindows: () => answer.promise.then(() => []),
      add() {},
    }
    const counters = { local, cluster }
    const host = { clock, counters, windowCounters: counters } as unknown as NodeHost
    counting = withOwnCount(host, cluster, 'cluster')
    stores = new WindowStores(host)
  })

  const takers = {
    periods: () => counting.take(ask),
    'windows of any size': () => stores.take(windowAsk, { strategy: 'cluster' } as WindowConfig, false),
  }
  for (const [name, take] of Object.entries(takers))
    describe(`in ${name}`, () => {
      async function passedOf(length: number): Promise<number> {
        const tallies = await Promise.all(Array.from({ length }, async () => take()))
        return tallies.filter(({ counted }) => counted).length
      }

      it('counts requests that wait for a timeout in the window of their arrival', async () => {
        const passed = [2, 5, 2].map((requests) => {
          clock.advance(1000)
          return passedOf(requests)
        })
        answer.reject(away)
        expect(await Promise.all(passed)).deep.equal([2, 2, 2])
      })

      for (const waitMs of [0, 1000])
        it(`leaves out requests that the store refuses after ${waitMs} ms`, async () => {
          const passed = passedOf(3)
          clock.advance(waitMs)
          answer.resolve(false)
          expect(await passed).equal(0)
          answer = Promise.withResolvers()
          answer.reject(away)
          expect(await passedOf(3)).equal(2)
        })

      it('refuses by its own count although the store has room, and counts the refusal nowhere', async () => {
        answer.resolve(true)
        expect([await passedOf(5), taken]).deep.equal([2, 2])
      })

      it("gives a request that the store refuses back in that request's window", async () => {
        const refused = passedOf(2)
        const late = answer
        answer = Promise.withResolvers()
        answer.reject(away)
        clock.advance(1000)
        expect(await passedOf(2)).equal(2)
        late.resolve(false)
        expect([await refused, await passedOf(1)]).deep.equal([0, 0])
      })
    })

  it('stays apart from the count of policy local', () => {
    counting.add(ask, 1)
    expect(local.read(ask)).deep.equal(used)
  })

  it('is read in the window of a request that has waited beyond it', async () => {
    counting.add(ask, 1)
    const late = counting.read(ask)
    await Promise.resolve()
    clock.advance(1000)
    counting.add(ask, 2)
    answer.reject(away)
    expect(await late).include({ second: 1 })
    expect(await counting.read(ask)).include({ second: 2 })
  })

  it('is read if the store has lost its counts', async () => {
    counting.add(ask, 2)
    answer.resolve(true)
    expect(await counting.read(ask)).include({ second: 2 })
  })
})
