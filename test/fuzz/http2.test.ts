// Short runs of `npm run fuzz -- http2`.
import { expect } from 'chai'
import { systemRandom } from '../../src/base/random.ts'
import { randomInteger, seededRandom } from '../simulation/chance.ts'
import { tryGrowth } from './http2/growth-trial.ts'
import { runCases } from './http2/http2.ts'
import { runs } from './runs.ts'

/** As in setup.ts, the seed is fixed in `npm test`. */
const newSeed = () => (process.env.FUZZ === undefined ? 1 : randomInteger(systemRandom, 2 ** 31))

describe('HTTP/2 on random frames', () => {
  it('parses the same messages as node:http2, and accepts nothing that node:http2 rejects', () =>
    expectNoFinding(runs(60).numRuns))

  it('agrees with node:http2 in thousands of cases @slow', () => expectNoFinding(4000))

  for (const role of ['server', 'client'] as const)
    it(`does not grow in memory as a ${role} after thousands of streams @slow`, () => {
      tryGrowth(seededRandom(1), role)
    })
})

async function expectNoFinding(cases: number): Promise<void> {
  const { finding, counts } = await runCases(newSeed(), cases)
  if (finding) expect.fail(finding)
  for (const kind of ['requests', 'responses'])
    for (const outcome of ['valid input: equal', 'damaged input: equal', 'damaged input: neither accepts'])
      expect(counts)
        .property(`${kind} in ${outcome}`)
        .greaterThan(cases / 100)
}
