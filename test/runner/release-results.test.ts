import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { ScratchRepository } from '../support/scratch-repository.ts'
import { type Job, jobsOf } from './jobs.ts'
import { ReleaseResults } from './release-results.ts'

describe('the results of .ci/release @slow', () => {
  const job = jobsOf('paths')[0] as Job
  let repository: ScratchRepository

  const nextRun = () => new ReleaseResults(repository.dir)

  beforeEach(() => {
    repository = new ScratchRepository()
  })
  afterEach(() => repository[Symbol.dispose]())

  it('reach later runs on the same commit, and no others', () => {
    nextRun().record(job, false)
    expect(nextRun().hasPassed(job)).to.equal(false)
    nextRun().record(job, true)
    expect(nextRun().hasPassed(job)).to.equal(true)
    repository.commit()
    expect(nextRun().hasPassed(job)).to.equal(false)
    repository.git('checkout', '-q', 'HEAD~')
    expect(nextRun().hasPassed(job)).to.equal(true)
  })

  it('are not used in a work tree with changes', () => {
    nextRun().record(job, true)
    writeFileSync(join(repository.dir, 'new.ts'), '')
    expect(nextRun().hasPassed(job)).to.equal(false)
  })

  it('are not recorded if the work tree had changes when the run began', () => {
    writeFileSync(join(repository.dir, 'new.ts'), '')
    const run = nextRun()
    rmSync(join(repository.dir, 'new.ts'))
    run.record(job, true)
    expect(run.table(['paths'])).to.match(/^paths {2}passed\n.*recorded only while the work tree is clean/)
    expect(nextRun().hasPassed(job)).to.equal(false)
  })

  it('are recorded for neither commit if HEAD moves during the run', () => {
    const run = nextRun()
    repository.commit()
    run.record(job, true)
    expect(nextRun().hasPassed(job)).to.equal(false)
    repository.git('checkout', '-q', 'HEAD~')
    expect(nextRun().hasPassed(job)).to.equal(false)
  })

  it('show a part as passed only if all its jobs have passed, on its version of Node', () => {
    const run = nextRun()
    for (const one of [...jobsOf('node-26'), ...jobsOf('image').slice(1)]) run.record(one, true)
    for (const [i, one] of jobsOf('zones').entries()) run.record(one, i > 0)
    expect(nextRun().table(['node-26', 'node-24.9', 'image', 'zones']).split('\n')).to.deep.equal([
      'node-26    passed',
      'node-24.9  not run',
      'image      unfinished',
      'zones      FAILED',
      `1 of 4 parts have passed on ${repository.git('rev-parse', 'HEAD')}.`,
    ])
  })
})
