import { expect } from 'chai'
import { checkForRegression } from '../../../../src/admin/history/regression-check.ts'
import { addCounts, noCounts, ResponseTally } from '../../../../src/admin/history/response-tally.ts'
import type { ResponseCounts, Responses } from '../../../../src/reports/cluster-activity.ts'

type Figures = Partial<ResponseCounts>

function responses(ofOriginal: Figures, ofCanary: Figures = {}): Responses {
  const [original, canary] = [
    { ...noCounts, ...ofOriginal },
    { ...noCounts, ...ofCanary },
  ]
  const all = addCounts(original, canary)
  const variants = { original: { shop: original }, canary: { shop: canary } }
  return { seconds: 30, all, unrouted: 0, routes: { shop: all }, variants }
}

const shop = { id: 'shop', name: 'shop', action: null }
const waiting = (count: number) => ({ open: count, waiting: count, overdue: count })
const quick = { requests: 1000 }

describe('the regression check of open requests', () => {
  const cases: [claim: string, usual: Figures, changed: Figures, kinds: string[]][] = [
    ['finds requests that hang', quick, waiting(20), ['hangs']],
    ['finds streams that get no head', { open: 100 }, waiting(20), ['hangs']],
    ['accepts long polls beside open ones', waiting(100), waiting(20), []],
    ['accepts long polls beside finished ones', { requests: 100, slow: 100 }, waiting(20), []],
    ['accepts new streams', quick, { open: 500 }, []],
    ['accepts that a few of many streams break', quick, { open: 1000, requests: 12, errors: 12 }, []],
  ]
  for (const [claim, usual, changed, kinds] of cases)
    it(`${claim}, with and without a canary`, () => {
      const before = responses(usual)
      for (const { rises } of [
        checkForRegression({ routes: [shop], before, after: responses(changed) }),
        checkForRegression({
          routes: [{ ...shop, canary: 'only' }],
          before,
          after: responses(usual, changed),
        }),
      ])
        expect(rises.map(({ kind }) => kind)).deep.equal(kinds)
    })

  it('forgets that a request was open once it has ended', () => {
    const tally = new ResponseTally()
    for (const figures of [waiting(5), waiting(20), { requests: 18, ...waiting(2) }])
      tally.add({ data: [{ node: 'a', ...responses(figures) }] })
    expect(tally.responses.routes.shop).include({ requests: 18, ...waiting(2) })
  })
})

describe('the regression check of a canary with more rejections than its original', () => {
  const after = responses({ requests: 5500, client_errors: 55 }, { requests: 500, client_errors: 245 })
  const cases: [claim: string, before: Responses, verdict: string][] = [
    ['keeps it if the route had as many before', responses({ requests: 6000, client_errors: 290 }), 'steady'],
    ['undoes it if the route had fewer', responses({ requests: 6000, client_errors: 60 }), 'worse'],
    ['undoes it after an outage of the route', responses({ requests: 6000, client_errors: 3000 }), 'worse'],
    ['undoes it if an earlier canary had as many', after, 'worse'],
  ]
  for (const [claim, before, verdict] of cases)
    it(claim, () => {
      expect(checkForRegression({ routes: [{ ...shop, canary: 'only' }], before, after })).include({
        verdict,
      })
    })
})

describe('the regression check of a deleted route', () => {
  it('still detects unrouted requests if the first reading saw a request in only one of two counters', () => {
    const counts = (requests: number, client_errors = 0) => ({ requests, errors: 0, client_errors })
    const { rises } = checkForRegression({
      routes: [{ ...shop, action: 'delete' }],
      before: { seconds: 30, all: counts(100), unrouted: 0, routes: { shop: counts(100) } },
      after: { seconds: 30, all: counts(100, 100), unrouted: 101, routes: {} },
    })
    expect(rises.map(({ kind, isSevere }) => [kind, isSevere])).to.deep.equal([['unrouted', true]])
  })
})
