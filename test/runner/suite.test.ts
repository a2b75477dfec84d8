// The runner as a contributor uses it, on three tiny test files.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { ScratchRepository } from '../support/scratch-repository.ts'
import { until } from '../support/wait.ts'
import { jobsOf } from './jobs.ts'
import { ReleaseResults } from './release-results.ts'

describe('a repeated run of npm test', () => {
  let dir: string
  before(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-runner-'))
  })
  after(() => rm(dir, { recursive: true }))

  const pathOf = (name: string) => join(dir, `${name}.test.ts`)
  const writeTest = (name: string, body: string) =>
    writeFile(pathOf(name), `it('${name}', async () => { ${body} })`)

  function start(args: readonly string[], env = {}) {
    const child = spawn(process.execPath, [join(import.meta.dirname, 'suite.ts'), ...args], {
      env: { ...process.env, LAST_TEST_RUN: join(dir, 'last-run.json'), ...env },
    })
    const run = { child, output: '', code: once(child, 'close').then(([code]) => code) }
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (run.output += chunk))
    return run
  }

  it('reports that there was no run', async () => {
    const run = start(['failed'])
    expect([await run.code, run.output.split('\n')[0]]).to.deep.equal([
      2,
      'failed: no earlier run was recorded',
    ])
  })

  it('runs the failed and the interrupted jobs with their environment variables, until none is left', async () => {
    using repository = new ScratchRepository()
    await writeTest('passes', '')
    await writeTest('fails', 'throw new Error()')
    await writeTest('hangs', 'await new Promise(() => setInterval(() => {}, 1000))')
    const files = ['passes', 'fails', 'hangs'].map(pathOf)
    const first = start(['--resume', ...files], { TEST_MARK: 'kept', ...repository.env })
    await until(() => /done: \S+passes/.test(first.output) && /FAILED: \S+fails\.test/.test(first.output))
    await until(async () => !(await readFile(join(dir, 'last-run.json'), 'utf8')).includes('passes'))
    first.child.kill('SIGINT')
    expect(await first.code).to.equal(130)

    const resumed = start(['--resume', pathOf('passes')], repository.env)
    expect(await resumed.code).to.equal(0)
    expect(resumed.output).to.match(/^There is no job to run\.\n\nimage +not run\n.* parts have passed on /s)
    const results = new ReleaseResults(repository.dir)
    expect(jobsOf(...files).map((job) => results.hasPassed(job))).to.deep.equal([true, false, false])

    await writeTest('passes', 'throw new Error()')
    await writeTest('fails', `if (process.env.TEST_MARK !== 'kept') throw new Error()`)
    await writeTest('hangs', 'await new Promise((resolve) => setTimeout(resolve, 1000))')
    const second = start(['failed'])
    expect(await second.code, second.output).to.equal(0)
    expect(second.output).to.include('2 passed, 0 failed')
    expect(second.output).to.match(/slowest tests\n.*: hangs\n.*: fails\n/)

    const third = start(['failed'])
    expect([await third.code, third.output]).to.deep.equal([0, 'There is no job to run.\n'])
  })
})
