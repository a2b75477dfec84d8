import { expect } from 'chai'
import { requireProgram } from '../support/programs/program.ts'
import { root } from '../support/sources.ts'
import { benchmarks, runBenchmark } from './bench.ts'

/**
 * Those that are not run here: each starts many nodes or other programs, or loads a machine with all that it
 * has for most of a minute. They are to be run at toy size by whoever changes them; `memory` has one size,
 * and is a test of the cache as it is.
 */
const left = [
  'access-log',
  'balancing',
  'cluster',
  'compression',
  'consumer-groups',
  'everyday',
  'far',
  'files',
  'fleet',
  'flood',
  'followers',
  'footprint',
  'kong-import',
  'memory',
  'overload',
  'page',
  'scale',
  'steady',
  'uploads',
  'workers',
]

describe('benchmarks', () => {
  before(function () {
    for (const program of ['nginx', 'wrk']) requireProgram(this, program)
  })

  it('runs every benchmark at toy size', async () => {
    const names = await benchmarks()
    expect(names).to.have.members([
      ...left,
      'changes',
      'config-file',
      'copy',
      'history',
      'keyring',
      'log',
      'plugins',
      'proxy',
      'routing',
    ])
    for (const name of names.filter((one) => !left.includes(one)))
      expect(await runBenchmark(name, { toy: true }), name)
        .to.be.a('string')
        .and.not.match(/^$|nothing was measured/)
  })

  it('measures an unchanged file beside its floor', async () => {
    expect(await runBenchmark('config-file', { toy: true, only: ['unchanged'] })).match(/\| floor \| \d/)
  })

  it('compares two checkouts', async () => {
    expect(await runBenchmark('proxy', { toy: true, against: [root] })).match(/GET, no plugin/)
  })
})
