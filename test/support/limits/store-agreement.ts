// Postgres, Redis and the in-memory counters each implement the rate limit arithmetic. These checks compare
// them with the reference model, `ModelStore`.
import { expect } from 'chai'
import fc from 'fast-check'
import {
  type Counter,
  type CountRequest,
  type CountResult,
  noEpoch,
} from '../../../src/plugins/kit/limits/batch.ts'
import { windowCounterOf, windowCountsOf } from '../../../src/plugins/kit/limits/window-batch.ts'
import { countRequestFor } from './counting-suite.ts'
import { ModelStore } from './model-store.ts'

/** Counts with the store's clock set to `nowMs`. */
type CountAt = (nowMs: number, requests: readonly CountRequest[]) => Promise<readonly CountResult[]>

export function expectWindowAgreement(countAt: CountAt): Promise<void> {
  const windows = [
    { seconds: 800, limit: 20 },
    { seconds: 3001, limit: 50 },
  ]
  const counter = windowCounterOf({ key: 'ann', windows, slides: true })
  // Half of the steps fall exactly on a bucket boundary of the first window.
  const stepsMs = [0, 0, 50, 50, 100, 150, 300, 800, 1700].map((seconds) => seconds * 1000)
  return expectAgreement(countAt, counter, stepsMs, [0, 0, 1, 100_000, 250_000, 800_000], (result) =>
    // No limit reads the buckets of a window that has ended.
    windowCountsOf(counter.sizes, result).map((count) => (count.leftMs > 0 ? count : count.current)),
  )
}

export function expectPeriodAgreement(countAt: CountAt): Promise<void> {
  const { table, api, identifier } = countRequestFor({})
  const counter = { table, api, identifier, limits: [null, 20, 150, null, null, 1e9] }
  const stepsMs = [0, 0, 500, 10_000, 30_000, 60_000, 130_000, 1_800_000]
  return expectAgreement(countAt, counter, stepsMs, [0, 0, 1, 20_000, 60_000], ({ used, leftMs }) =>
    [1, 2, 5].map((period) => [used[period], leftMs[period]]),
  )
}

/**
 * Checks how a store applies the lower bound (`floor`) that a request carries to restore lost counts. The
 * bound raises a lower count once, and leaves a higher count alone. A bound with a later correction time
 * replaces the count, and a bound with an earlier one is ignored. A request with a known serial number is not
 * counted again.
 * @param count  counts at the current time, and applies each lower bound
 */
export async function expectLowerBoundsApplied(
  count: (request: CountRequest) => Promise<CountResult>,
  shape: 'periods' | 'sizes',
): Promise<void> {
  const { table, api, identifier } = countRequestFor({})
  const windows = [{ seconds: 315_360_000, limit: 1000 }]
  const hasSizes = shape === 'sizes'
  const counter = hasSizes
    ? windowCounterOf({ key: 'ann', windows, slides: true })
    : { table, api, identifier, limits: [null, null, null, null, null, 1000] }
  const take = async (least: number, previous: number, correctedAt = 0, serial?: CountRequest['serial']) => {
    const counts = hasSizes
      ? { counts: [least], windows: [[previous, ...Array(8).fill(0)]] }
      : { counts: [0, 0, 0, 0, 0, least] }
    const floor = { ...counts, epoch: noEpoch, correctedAt }
    const { used } = await count({ ...counter, at: Date.now(), wanted: 1, forced: 2, floor, serial })
    return hasSizes ? used.slice(0, 2) : [used[5], undefined]
  }
  const results = [await take(10, 7), await take(10, 5), await take(30, 9), await take(0, 0)]
  expect(results.map(([current]) => current)).deep.equal([13, 16, 33, 36])
  if (hasSizes) expect(results.map(([, previous]) => previous)).deep.equal([7, 7, 9, 9])
  const corrected = [await take(4, 0, 20), await take(4, 0, 20), await take(50, 9, 10), await take(50, 0, 20)]
  expect(corrected.map(([current]) => current)).deep.equal([7, 10, 13, 53])
  if (hasSizes) expect(corrected.map(([, previous]) => previous)).deep.equal([0, 0, 0, 0])
  const numbered = []
  for (const number of [2, 2, 1, 3]) numbered.push((await take(0, 0, 0, { sender: shape, number }))[0])
  expect(numbered).deep.equal([56, 56, 56, 59])
}

/** @param agesMs  how long ago the calls were made; at most the shortest window */
async function expectAgreement(
  countAt: CountAt,
  counter: Counter,
  stepsMs: readonly number[],
  agesMs: readonly number[],
  shown: (result: CountResult) => unknown,
): Promise<void> {
  const model = new ModelStore()
  // The steps cross the end of a year.
  let nowMs = Date.parse('2023-12-31T22:00:00Z')
  const calls = fc.record({ ageMs: fc.constantFrom(...agesMs), wanted: fc.nat(15), forced: fc.nat(2) })
  const steps = fc.tuple(fc.constantFrom(...stepsMs), fc.array(calls, { minLength: 1, maxLength: 3 }))
  let refund: CountRequest[] = []
  for (const [stepMs, batch] of fc.sample(steps, { numRuns: 150, seed: 1 })) {
    nowMs += stepMs
    const requests = [
      ...(stepMs === 0 ? refund : []),
      ...batch.map(({ ageMs, ...calls }) => ({ ...counter, ...calls, at: nowMs - ageMs })),
    ]
    const expected = requests.map((request) => model.count(request, nowMs))
    const told = (results: readonly CountResult[]) => results.map((result) => [result.granted, shown(result)])
    expect(told(await countAt(nowMs, requests))).deep.equal(told(expected))
    refund = [{ ...(requests.at(-1) as CountRequest), wanted: 0, forced: -Number(expected.at(-1)?.granted) }]
  }
}
