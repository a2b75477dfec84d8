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
  let failingClosed: boolean[]

  beforeEach(() => {
    clock = new ManualClock()
    answer = Promise.withResolvers()
    local = new LocalCounters({ buffer: localCountersBuffer(64), owner: 1, clock, logger: silentLogger })
    failingClosed = []
    const take = async ({ failsClosed = false } = {}) => {
      failingClosed.push(failsClosed)
      return { counted: await answer.promise, used, counts: [] }
    }
    const cluster = { take, takeWindows: take, read: async () => (await take()).used, add() {} }
    const counters = { local, cluster }
    const host = { clock, counters, windowCounters: counters } as unknown as NodeHost
    counting = withOwnCount(host, cluster)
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

      it('tells the store which requests its failure refuses', async () => {
        answer.reject(away)
        expect(await passedOf(3)).equal(2)
        expect(failingClosed).deep.equal([false, false, true])
      })

      it('refuses no request that the store allows', async () => {
        answer.resolve(true)
        expect(await passedOf(5)).equal(5)
      })
    })

  it('stays apart from the count of policy local', () => {
    counting.add(ask, 1)
    expect(local.read(ask)).deep.equal(used)
  })

  it('is not read for a request that has waited beyond its window', async () => {
    const late = Promise.resolve(counting.read(ask)).catch((error) => error)
    clock.advance(1000)
    counting.add(ask, 1)
    answer.reject(away)
    expect(await late).equal(away)
    expect(await counting.read(ask)).include({ second: 1 })
  })
})
