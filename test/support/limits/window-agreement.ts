// Postgres and Redis have clocks and arithmetic of their own. They must grant what the counters in memory do.
import { expect } from 'chai'
import fc from 'fast-check'
import { roomOf, withAdded } from '../../../src/base/window-count.ts'
import type { CountBatch, CountResult } from '../../../src/plugins/kit/limits/batch.ts'
import { windowCounterOf, windowCountsOf } from '../../../src/plugins/kit/limits/window-batch.ts'

/** @param age  makes all counts of the store one window older */
export async function expectWindowAgreement(count: CountBatch, age: () => Promise<unknown>): Promise<void> {
  const drawn = fc.record({
    seconds: fc.constantFrom(5, 60, 3600, 86_400),
    // With the large counts, a millisecond makes a difference.
    previous: fc.oneof(fc.integer({ min: 1, max: 20 }), fc.integer({ min: 1e6, max: 1e7 })),
  })
  const cases = fc.sample(drawn, 50).map(({ seconds, previous }, i) => {
    const windows = [{ seconds, limit: previous }]
    const counter = windowCounterOf({ key: `caller ${i}`, windows, slides: true, ahead: false })
    return { windows, counter, previous }
  })
  await count(cases.map(({ counter, previous }) => ({ ...counter, wanted: 0, forced: previous })))
  await age()
  const results = await count(cases.map(({ counter }) => ({ ...counter, wanted: 1e7, forced: 0 })))
  const found = cases.map(({ windows, counter }, i) => {
    const result = results[i] as CountResult
    const before = withAdded(windowCountsOf(counter.sizes, result), -result.granted)
    return { granted: result.granted, room: roomOf(before, windows), limit: counter.limits[0] as number }
  })
  expect(found.map(({ granted }) => granted)).deep.equal(found.map(({ room }) => room))
  expect(found.some(({ granted, limit }) => granted < limit)).equal(true)
}
