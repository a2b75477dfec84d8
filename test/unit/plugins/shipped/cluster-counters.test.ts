import { expect } from 'chai'
import { periods } from '../../../../src/base/calendar.ts'
import type { LogFields } from '../../../../src/base/logs/logger.ts'
import type { Tally } from '../../../../src/plugins/api/host.ts'
import { PluginCounters } from '../../../../src/plugins/api/plugin-counters.ts'
import type { CountOutcome, CountRequest, CountResult } from '../../../../src/plugins/kit/limits/batch.ts'
import { ClusterCounters } from '../../../../src/plugins/kit/limits/cluster-counters.ts'
import { pendingCountersMax } from '../../../../src/plugins/kit/limits/pending-counts.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { countRequestFor } from '../../../support/limits/counting-suite.ts'
import { collect } from '../../../support/proxy/gateway.ts'

/** A datastore with one counter and windows of a minute. It responds when the test triggers it. */
class Datastore {
  used = 0
  leftMs = 60_000
  now: number | undefined
  readonly batches: (readonly CountRequest[])[] = []
  readonly #held: { answer(): void; fail(isRepeatable: boolean): void }[] = []

  readonly count = (asks: readonly CountRequest[]): Promise<readonly CountOutcome[]> => {
    this.batches.push(asks)
    return new Promise((resolve) => {
      this.#held.push({
        answer: () => resolve(asks.map((ask) => this.#countOne(ask))),
        fail: (isRepeatable) => resolve(asks.map(() => ({ message: 'away', isRepeatable }))),
      })
    })
  }

  /** Responds to the pending batch, and runs its callbacks. */
  async answer(): Promise<void> {
    this.#held.shift()?.answer()
    await settled()
  }

  /** @param isRepeatable  false if the reply is lost */
  async fail(isRepeatable = true): Promise<void> {
    this.#held.shift()?.fail(isRepeatable)
    await settled()
  }

  #countOne({ limits, wanted, forced }: CountRequest): CountResult {
    this.used += forced
    const most = Math.min(...limits.flatMap((limit) => limit ?? []))
    const granted = Math.min(wanted, Math.max(0, most - this.used))
    this.used += granted
    const result = { granted, used: periods.map(() => this.used), leftMs: periods.map(() => this.leftMs) }
    return this.now === undefined ? result : { ...result, now: this.now }
  }
}

const settled = () => new Promise<void>((resolve) => setImmediate(resolve))

describe('cluster counters', () => {
  let clock: ManualClock
  let datastore: Datastore
  let counters: ClusterCounters
  let pluginCounters: PluginCounters
  let lines: { sentence: string; fields: LogFields }[]

  beforeEach(() => {
    clock = new ManualClock()
    datastore = new Datastore()
    lines = []
    pluginCounters = new PluginCounters()
    counters = new ClusterCounters({ count: datastore.count, clock, pluginCounters, logger: collect(lines) })
  })

  const take = (minute: number, more = {}) => counters.take(countRequestFor({ minute }, more))
  const ahead = (minute: number) => take(minute, { ahead: true })
  const sizes = () =>
    datastore.batches.map((asks) => asks.map(({ wanted, forced }) => [wanted, forced] as const))

  it('combine calls during a batch into one request of the next batch', async () => {
    const taken = Array.from({ length: 100 }, () => take(30))
    expect(sizes()).deep.equal([[[1, 0]]])
    await datastore.answer()
    expect(sizes()).deep.equal([[[1, 0]], [[99, 0]]])
    await datastore.answer()
    const tallies = await Promise.all(taken)
    expect(tallies.map(({ counted }) => counted)).deep.equal(tallies.map((_, i) => i < 30))
    expect(tallies.slice(0, 30).map(({ used }) => used.minute)).deep.equal(
      Array.from({ length: 30 }, (_, i) => i + 1),
    )
  })

  const countersWithTimeout = (limitMs: number) =>
    new ClusterCounters({
      count: datastore.count,
      startTimeout: (onTimeout) => clock.after(limitMs, () => onTimeout('timeout')),
      clock,
      logger: collect(lines),
    })

  for (const failsClosed of [true, false])
    it(`do not make a call wait for earlier calls that have timed out and ${failsClosed ? 'failed' : 'passed'}`, async () => {
      counters = countersWithTimeout(100)
      const burst = Array.from({ length: 500 }, (_, i) =>
        take(1000, { identifier: `caller-${i}`, failsClosed }),
      )
      clock.advance(100)
      await Promise.allSettled(burst)
      clock.advance(100)
      void take(1000)
      expect(sizes().at(-1)).deep.equal([[1, 0]])
      for (let i = 0; i < 10; i++) await datastore.answer()
      expect(datastore.used).equal(failsClosed ? 1 : 501)
    })

  it('let a call take the grant of one that has timed out and failed', async () => {
    counters = countersWithTimeout(100)
    void take(2)
    const refused = Promise.allSettled([take(2, { failsClosed: true })])
    clock.advance(50)
    const later = take(2)
    await datastore.answer()
    clock.advance(50)
    await refused
    await datastore.answer()
    expect(await later)
      .deep.include({ counted: true })
      .and.nested.property('used.minute', 2)
    expect(datastore.used).equal(2)
  })

  it('neither resend nor refund the timed-out calls of a plugin that omits failsClosed', async () => {
    counters = countersWithTimeout(100)
    const calls = Promise.allSettled([take(30), take(30)])
    clock.advance(100)
    await calls
    for (let i = 0; i < 2; i++) await datastore.answer()
    await counters.stop()
    expect(datastore.used).equal(1)
  })

  it('wait 6 s at most by default', async () => {
    const tally = (take(30) as Promise<Tally>).catch(({ code }) => code)
    clock.advance(6000)
    expect(await tally).equal('counters-away')
  })

  it('resend pending counts each second, but not after a lost reply', async () => {
    counters.add(countRequestFor({ minute: 30 }), 3)
    await settled()
    await datastore.fail()
    counters.add(countRequestFor({ minute: 30 }), 1)
    clock.advance(1000)
    await datastore.fail(false)
    clock.advance(1000)
    expect(sizes()).deep.equal([[[0, 3]], [[0, 4]]])
  })

  it('send pending counts less and less often to a failing store that gets no calls, until one comes', async () => {
    const ask = countRequestFor({ year: 30 })
    counters.add(ask, 3)
    await settled()
    for (let second = 0; second < 1000; second++) {
      await datastore.fail()
      clock.advance(1000)
    }
    expect(datastore.batches.length).within(40, 60)
    counters.add(ask, 1)
    clock.advance(1000)
    await datastore.answer()
    expect(datastore.used).equal(4)
  })

  it('keep one pending count for each window that a limit still reads, however long an outage lasts', async () => {
    for (let second = 0; second < 150; second++) {
      counters.add(countRequestFor({ second: 5, minute: 300 }), 1)
      await settled()
      await datastore.fail()
      clock.advance(second < 149 ? 1000 : 0)
    }
    void counters.stop()
    expect(
      datastore.batches
        .at(-1)
        ?.map(({ at, forced }) => [at, forced])
        .sort(),
    ).deep.equal([
      [120_000, 29],
      [149_000, 1],
    ])
  })

  it('report the requests of callers whose pending counts exceed the capacity', async () => {
    counters.add(countRequestFor({ minute: 30 }), 1)
    await settled()
    await datastore.fail()
    for (let i = 0; i < pendingCountersMax + 1; i++)
      counters.add(countRequestFor({ minute: 30 }, { identifier: `caller-${i}` }), 1)
    expect(pluginCounters.get('uncountedRequests')).equal(1 + 2)
  })

  for (const [skewMs, offsetMs] of [
    [0, 0],
    [5000, 4990],
    [-5000, -4990],
  ] as const)
    it(`timestamp their calls correctly for a store whose clock is ${skewMs} ms ahead`, async () => {
      clock.advance(30_000)
      void take(30)
      clock.advance(10)
      void take(30)
      datastore.now = clock.now() + skewMs
      clock.advance(10)
      await datastore.answer()
      expect(datastore.batches[1]?.[0]?.at).equal(30_010 + offsetMs)
    })

  it('put different clients into one batch, up to a limit', async () => {
    for (let i = 0; i < 500; i++) void take(30, { identifier: `caller-${i}` })
    for (let i = 0; i < 4; i++) await datastore.answer()
    expect(datastore.batches.map((asks) => asks.length)).deep.equal([1, 200, 200, 99])
  })

  it('count the requests that were admitted ahead of a batch that fails', async () => {
    void ahead(30)
    await datastore.answer()
    void ahead(30)
    void ahead(30)
    clock.advance(100)
    await datastore.fail()
    clock.advance(1000)
    await datastore.fail()
    expect(pluginCounters.get('uncountedRequests')).equal(2)
  })

  it('send a separate request for other limits', async () => {
    void take(30)
    void take(30)
    void take(40)
    await datastore.answer()
    expect(datastore.batches[1]?.map(({ limits }) => limits[1])).deep.equal([30, 40])
  })

  it('reject clients above their limit from the cache, for a second within the window', async () => {
    void take(1)
    await datastore.answer()
    expect(take(1)).deep.include({ counted: false }).and.nested.property('used.minute', 1)
    clock.advance(999)
    expect(take(1)).deep.include({ counted: false })
    expect(datastore.batches).length(1)
    clock.advance(1)
    void take(1)
    expect(datastore.batches).length(2)
  })

  it('discard a result when its window has ended, measured from the request', async () => {
    datastore.leftMs = 300
    void take(1)
    clock.advance(200)
    await datastore.answer()
    clock.advance(99)
    expect(take(1)).deep.include({ counted: false })
    clock.advance(1)
    expect(take(1)).instanceOf(Promise)
  })

  it('reject all calls of a failed batch, log that once, and send the next batch', async () => {
    const taken = [take(5), take(5), take(5)].map((tally) =>
      (tally as Promise<Tally>).catch(({ message }) => message),
    )
    await datastore.fail()
    await datastore.answer()
    const [first, second, third] = await Promise.all(taken)
    expect(first).equal('away')
    expect(second).deep.include({ counted: true }).and.nested.property('used.minute', 1)
    expect(third).nested.property('used.minute', 2)
    const again = (take(5) as Promise<Tally>).catch(({ message }) => message)
    await datastore.fail()
    expect(await again).equal('away')
    expect(lines.map(({ sentence }) => sentence)).deep.equal(['requests could not be counted'])
  })

  describe('that admit calls before the store has counted them', () => {
    it('delay only the first call, and count the next ones together', async () => {
      const first = ahead(30)
      expect(first).instanceOf(Promise)
      await datastore.answer()
      const passed = Array.from({ length: 9 }, () => ahead(30) as Tally)
      expect(passed.map(({ used }) => used.minute)).deep.equal([2, 3, 4, 5, 6, 7, 8, 9, 10])
      expect(datastore.batches).length(1)
      clock.advance(100)
      expect(sizes()[1]).deep.equal([[0, 9]])
      await datastore.answer()
      expect(datastore.used).equal(10)
    })

    it('admit no more calls than the cached result allows', async () => {
      void ahead(3)
      await datastore.answer()
      const outcomes = Array.from({ length: 4 }, () => (ahead(3) as Tally).counted)
      expect(outcomes).deep.equal([true, true, false, false])
    })

    it('include calls that passed during a batch', async () => {
      void ahead(10)
      await datastore.answer()
      for (let i = 0; i < 2; i++) ahead(10)
      clock.advance(100)
      for (let i = 0; i < 3; i++) ahead(10)
      await datastore.answer()
      expect((ahead(10) as Tally).used.minute).equal(7)
      clock.advance(100)
      await datastore.answer()
      expect(datastore.used).equal(7)
    })

    it('see the counts of others in the next result', async () => {
      void ahead(10)
      await datastore.answer()
      ahead(10)
      datastore.used += 8
      clock.advance(100)
      await datastore.answer()
      expect((ahead(10) as Tally).counted).equal(false)
    })

    it('wait for a result if the last one is older than a second', async () => {
      void ahead(10)
      await datastore.answer()
      clock.advance(1000)
      expect(ahead(10)).instanceOf(Promise)
    })

    it('count passed calls before they stop', async () => {
      void ahead(10)
      await datastore.answer()
      for (let i = 0; i < 4; i++) ahead(10)
      const stopped = counters.stop()
      await datastore.answer()
      await stopped
      expect(datastore.used).equal(5)
    })

    it('stop although calls cannot be counted', async () => {
      void ahead(10)
      await datastore.answer()
      ahead(10)
      const stopped = counters.stop()
      await datastore.fail()
      await stopped
    })
  })
})
