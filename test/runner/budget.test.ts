import { join } from 'node:path'
import { expect } from 'chai'
import { root } from '../support/sources.ts'
import { Budget } from './budget.ts'
import type { TestResult } from './job-reporter.ts'
import { type Job, slowTag } from './jobs.ts'

describe('the CPU time budget of npm test', () => {
  const results = [10, 900].map(
    (cpuMs): TestResult => ({
      file: join(root, 'a.test.ts'),
      title: `costs ${cpuMs}`,
      state: 'passed',
      wallMs: 1000,
      cpuMs,
    }),
  )

  function budgetAfter(...samplesMs: number[]): Budget {
    const budget = new Budget(() => samplesMs.shift() as number)
    while (samplesMs.length > 0) budget.sample()
    return budget
  }

  const jobOf = (cpuSeconds: number, tests: Job['tests'] = 'untagged') => ({
    code: 0,
    output: '',
    job: { files: ['a.test.ts'], tests },
    seconds: 1,
    cpuSeconds,
    results,
  })
  const verdictOf = (budget: Budget, cpuSeconds: number) => budget.verdicts([jobOf(cpuSeconds)]).join()
  const secondsOf = (budget: Budget) => Number(/budget is (\d+) s/.exec(verdictOf(budget, 0))?.[1])

  it('doubles on a machine that is half as fast', () => {
    expect(secondsOf(budgetAfter(40))).to.be.closeTo(2 * secondsOf(budgetAfter(20)), 1)
  })

  it('ignores a speed sample that a pause has distorted', () => {
    expect(secondsOf(budgetAfter(500, 20, 20))).to.equal(secondsOf(budgetAfter(20)))
  })

  it('suggests slow tags only above the budget, and lists the costliest test first', () => {
    const budget = budgetAfter(20)
    const seconds = secondsOf(budget)
    expect(verdictOf(budget, seconds)).to.not.include(slowTag)
    expect(verdictOf(budget, seconds + 1))
      .to.include(slowTag)
      .and.match(/a\.test\.ts: costs 900\n.*costs 10$/)
  })

  it('is separate from that of the other tests in the same run', () => {
    const [everyday, ci] = budgetAfter(30).verdicts([jobOf(100), jobOf(5000, 'all')])
    expect(everyday).to.match(/everyday tests have used 100 s .* 220 s\.$/)
    expect(ci).to.match(/ci tests have used 5000 s.*\n.*\n.*a\.test\.ts$/)
  })

  it('measures the speed of this machine', () => {
    expect(secondsOf(new Budget())).to.be.above(0)
  })
})
