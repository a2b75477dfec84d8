// The guarantees of the sliding window estimate. test/support/limits/store-agreement.ts extends them to the
// shared stores.
import { expect } from 'chai'
import fc from 'fast-check'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import { usedOf, type WindowCount, waitMsOf } from '../../../../src/base/window-count.ts'
import { LocalCounters, localCountersBuffer } from '../../../../src/limits/counters/local-counters.ts'
import { windowCounterOf, windowCountsOf } from '../../../../src/plugins/kit/limits/window-batch.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { ModelStore } from '../../../support/limits/model-store.ts'

describe('a sliding window', () => {
  const upTo = (max: number, min = 0) => fc.integer({ min, max })
  const rules = fc.record({ limit: upTo(60, 1), seconds: fc.constantFrom(1, 5, 7, 60) })
  const requests = { minLength: 200, maxLength: 200 }
  const runs = { numRuns: 60 }

  /** Returns the times of the requests that pass. */
  function passing(timesMs: readonly number[], window: { limit: number; seconds: number }): number[] {
    const clock = new ManualClock()
    const buffer = localCountersBuffer(8)
    const counters = new LocalCounters({ buffer, owner: 1, clock, logger: silentLogger })
    return timesMs.filter((atMs) => {
      clock.advance(Math.floor(atMs) - clock.now())
      return counters.takeWindows({ key: 'ann', windows: [window], slides: true, ahead: false }).counted
    })
  }

  /** Returns times with these pauses, delayed so that no `spanMs` has more than `most` of them. */
  function paced(pausesMs: readonly number[], most: number, spanMs: number): number[] {
    const timesMs: number[] = []
    for (const [i, pauseMs] of pausesMs.entries())
      timesMs.push(Math.max((timesMs[i - 1] ?? 0) + pauseMs, (timesMs[i - most] ?? -spanMs) + spanMs))
    return timesMs
  }

  /** Most requests follow at once, and the others after a pause of up to one and a half windows. */
  const pausesIn = (seconds: number) =>
    fc.array(fc.oneof({ arbitrary: fc.constant(0), weight: 20 }, upTo(50), upTo(seconds * 1500)), requests)
  const traffic = rules.chain((window) => fc.tuple(fc.constant(window), pausesIn(window.seconds)))

  it('admits a client that sends evenly at its limit, in any phase @slow', () => {
    const windows = fc.oneof(rules, fc.record({ limit: upTo(3000, 1000), seconds: fc.constant(1) }))
    fc.assert(
      fc.property(windows, fc.oneof(fc.constant(0), upTo(60_000)), (window, startMs) => {
        const { limit, seconds } = window
        const timesMs = Array.from({ length: 3 * limit }, (_, i) => startMs + (i * seconds * 1000) / limit)
        expect(passing(timesMs, window).length).equal(timesMs.length)
      }),
      { numRuns: 30 },
    )
  })

  it('admits a client whose pauses are uneven, but never shorter than those at its limit', () => {
    fc.assert(
      fc.property(traffic, ([window, pausesMs]) => {
        const timesMs = paced(pausesMs, 1, Math.ceil((window.seconds * 1000) / window.limit))
        expect(passing(timesMs, window)).deep.equal(timesMs)
      }),
      runs,
    )
  })

  it('admits any bursts that stay within the limit', () => {
    fc.assert(
      fc.property(traffic, ([window, pausesMs]) => {
        const timesMs = paced(pausesMs, window.limit, window.seconds * 1000)
        expect(passing(timesMs, window)).deep.equal(timesMs)
      }),
      runs,
    )
  })

  it('admits only the elapsed share of the limit for a second burst that follows within seven eighths of a window', () => {
    fc.assert(
      fc.property(rules, upTo(60_000), upTo(874), (window, startMs, thousandths) => {
        const { limit, seconds } = window
        const timesMs = [startMs, startMs + thousandths * seconds].flatMap((atMs) => Array(limit).fill(atMs))
        expect(passing(timesMs, window).length).most(limit + 1 + (limit * thousandths) / 1000)
      }),
    )
  })

  it('admits at most the limit in one window, and only one more of a burst across the window boundary', () => {
    fc.assert(
      fc.property(rules, (window) => {
        const edgeMs = window.seconds * 1000
        const burstAt = (atMs: number) => Array(2 * window.limit).fill(atMs)
        expect(passing([...burstAt(edgeMs - 1), ...burstAt(edgeMs)], window)).deep.equal([
          ...Array(window.limit).fill(edgeMs - 1),
          edgeMs,
        ])
      }),
      runs,
    )
  })

  it('reports the first millisecond at which a request is admitted again', () => {
    fc.assert(
      fc.property(traffic, ([{ limit, seconds }, pausesMs]) => {
        const clock = new ManualClock()
        const buffer = localCountersBuffer(8)
        const counters = new LocalCounters({ buffer, owner: 1, clock, logger: silentLogger })
        const ask = { key: 'ann', windows: [{ seconds, limit: 2 * limit }], slides: true }
        const countAfter = (ms: number) => {
          clock.advance(ms)
          return counters.readWindows(ask)[0] as WindowCount
        }
        for (const pauseMs of [...pausesMs, ...Array(limit).fill(0)]) {
          clock.advance(pauseMs)
          counters.takeWindows(ask)
        }
        expect(usedOf(countAfter(waitMsOf(countAfter(0), limit, true) - 1))).least(limit)
        expect(usedOf(countAfter(1))).below(limit)
      }),
      runs,
    )
  })
})

describe('calls that are added to a sliding window later', () => {
  it('count as in the reference model', async () => {
    const clock = new ManualClock()
    const local = new LocalCounters({ buffer: localCountersBuffer(8), owner: 1, clock, logger: silentLogger })
    const model = new ModelStore()
    const ask = { key: 'ann', windows: [{ seconds: 8, limit: 1e9 }], slides: true }
    const counter = windowCounterOf(ask)
    clock.advance(1e6)
    const steps = fc.tuple(fc.nat(8), fc.nat(40), fc.nat(3))
    for (const [waits, age, forced] of fc.sample(steps, { numRuns: 300, seed: 1 })) {
      clock.advance(waits * 500)
      const now = clock.now()
      local.addWindows(ask, forced, now - age * 500)
      model.count({ ...counter, at: now - age * 500, wanted: 0, forced }, now)
      const result = model.count({ ...counter, wanted: 0, forced: 0 }, now)
      expect(local.readWindows(ask)).deep.equal(windowCountsOf(counter.sizes, result))
    }
  })
})
