import { expect } from 'chai'
import { UsedUpLimits } from '../../../../src/limits/counters/used-up-limits.ts'
import type { CountFailure, CountRequest, CountResult } from '../../../../src/plugins/kit/limits/batch.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

describe('the cache of exhausted limits while Postgres is unavailable', () => {
  const ann = { table: 't', api: 'a', identifier: 'ann', limits: [null, 3], wanted: 1, forced: 0 }
  const full = { granted: 1, used: [1, 3], leftMs: [500, 30_000] }

  /** Postgres gives `results` for the request, one after the other, and fails from then on. */
  async function afterCounting(request: CountRequest, ...results: CountResult[]) {
    const clock = new ManualClock()
    const limits = new UsedUpLimits(async () => {
      if (results.length === 0) throw new Error('failed')
      return results.splice(0, 1)
    }, clock)
    while (results.length > 0) await limits.count([request], () => {})
    const count = async (...requests: CountRequest[]) =>
      ((await limits.count(requests, () => {})) as CountFailure[]).map(({ usedUp }) => usedUp)
    return { clock, count }
  }

  it('rejects a caller until its window ends, and has no result for others', async () => {
    const { clock, count } = await afterCounting(ann, full)
    clock.advance(29_999)
    expect(await count({ ...ann, identifier: 'bob' }, ann)).to.deep.equal([
      undefined,
      { granted: 0, used: [0, 3], leftMs: [0, 1] },
    ])
    expect(await count({ ...ann, limits: [null, 4] })).to.deep.equal([undefined])
    clock.advance(1)
    expect(await count(ann)).to.deep.equal([undefined])
  })

  it('drops a limit for which Postgres has reported remaining quota since', async () => {
    const { count } = await afterCounting(ann, full, { ...full, used: [1, 1] })
    expect(await count(ann)).to.deep.equal([undefined])
  })

  it('rejects no call from before the result, which may belong to another window', async () => {
    const { count } = await afterCounting({ ...ann, at: 60_000 }, full)
    expect(await count({ ...ann, at: 59_999 })).to.deep.equal([undefined])
  })

  it('keeps a limit exhausted after a late result for a window that has ended', async () => {
    const { count } = await afterCounting(ann, full, { ...full, used: [0, 1], leftMs: [0, 0] })
    expect(await count(ann)).to.have.nested.property('0.granted', 0)
  })

  for (const [slides, lastMs] of [
    [false, 999],
    [true, 5999],
  ] as const) {
    it(`rejects calls until a ${slides ? 'sliding' : 'fixed'} window has quota again`, async () => {
      const request = { ...ann, limits: [2], sizes: [10], slides }
      const { clock, count } = await afterCounting(request, { granted: 1, used: [4, 0], leftMs: [1000] })
      clock.advance(lastMs)
      expect(await count(request)).to.have.nested.property('0.granted', 0)
      clock.advance(1)
      expect(await count(request)).to.deep.equal([undefined])
    })
  }
})
