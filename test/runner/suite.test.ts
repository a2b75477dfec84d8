// The runner as a contributor uses it, on three tiny test files.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { until } from '../support/wait.ts'

describe('npm test -- failed', () => {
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
    await writeTest('passes', '')
    await writeTest('fails', 'throw new Error()')
    await writeTest('hangs', 'await new Promise(() => setInterval(() => {}, 1000))')
    const first = start(['passes', 'fails', 'hangs'].map(pathOf), { TEST_MARK: 'kept' })
    await until(() => /done: \S+passes/.test(first.output) && /FAILED: \S+fails\.test/.test(first.output))
    await until(async () => !(await readFile(join(dir, 'last-run.json'), 'utf8')).includes('passes'))
    first.child.kill('SIGINT')
    expect(await first.code).to.equal(130)

    await writeTest('passes', 'throw new Error()')
    await writeTest('fails', `if (process.env.TEST_MARK !== 'kept') throw new Error()`)
    await writeTest('hangs', '')
    const second = start(['failed'])
    expect(await second.code, second.output).to.equal(0)
    expect(second.output).to.include('2 passed, 0 failed')

    const third = start(['failed'])
    expect([await third.code, third.output]).to.deep.equal([0, 'There is no job to run.\n'])
  })
})
