import { expect } from 'chai'
import fc from 'fast-check'
import { itHolds } from '../../support/property.ts'
import { copyStep, Run, type Step, step } from './program.ts'

/** Returns the number of lookups that workers have sent to a reader of the copy. */
async function checkPrograms(steps: fc.Arbitrary<Step>, copied: boolean, numRuns: number): Promise<number> {
  let asked = 0
  const programs = fc.array(steps, { minLength: 20, maxLength: 150 })
  await fc.assert(
    fc.asyncProperty(fc.boolean(), programs, async (filtered, program) => {
      const run = new Run({ filtered, copied })
      await run.start()
      try {
        for (const step of program) await run.step(step)
        asked += run.disk.asked
        await run.finish()
      } finally {
        run.close()
      }
    }),
    { numRuns },
  )
  return asked
}

describe('the catalog against a model', () => {
  itHolds(
    'never returns data older than the position at the start of the lookup, for random programs',
    300,
    async (numRuns) => void (await checkPrograms(step, false, numRuns)),
  )

  itHolds(
    "never returns data older than the lookup's start from a local copy that lags, is swapped or is damaged",
    200,
    async (numRuns) => {
      expect(await checkPrograms(copyStep, true, numRuns)).to.be.above(numRuns / 2)
    },
  )
})
