// Tests how the development tools handle invalid arguments. The two that start fastest represent all of them.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { expect } from 'chai'
import { root } from './sources.ts'

describe('a development tool', () => {
  const run = (file: string, ...words: string[]) => {
    const { status, stdout, stderr } = spawnSync(process.execPath, [join(root, file), ...words], {
      encoding: 'utf8',
    })
    return { status, stdout, stderr }
  }
  const mutants = 'test/simulation/mutants.ts'
  const usage = 'usage: npm run simulate:mutants -- [--seed N] [--only TEXT|TEXT…] [--most N] [--write]\n'

  it('reports an unknown option, and prints its usage', () => {
    const { status, stdout, stderr } = run(mutants, '--bogus')
    expect({ status, stdout }).to.deep.equal({ status: 2, stdout: '' })
    expect(stderr).to.match(/^Unknown option '--bogus'/)
    expect(stderr.endsWith(usage)).to.equal(true)
  })

  it('prints its usage for --help @slow', () => {
    expect(run(mutants, '--help')).to.deep.equal({ status: 0, stdout: usage, stderr: '' })
  })

  it('reports the option and the value if a number is invalid @slow', () => {
    const { status, stderr } = run('test/fuzz/fuzz.ts', 'lanes', '--cases', '1e3')
    expect(status).to.equal(2)
    expect(stderr).to.match(/^--cases: expected a number, got "1e3"\nusage: npm run fuzz -- /)
  })
})
