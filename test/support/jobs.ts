// Which test files run in which command, and which of them share a process.
import { globSync } from 'node:fs'
import { root } from './sources.ts'

/** The files of one mocha process. */
export type Job = readonly string[]

/** These take long, and few changes bear on them. `npm run test:slow` runs them, the longest first. */
const slow = [
  'test/model/model.test.ts',
  'test/system/faults.test.ts',
  'test/system/resume.test.ts',
  'test/bench/bench.test.ts',
  'test/unit/cluster/membership/agreement.test.ts',
  'test/unit/cluster/membership/detection.test.ts',
  'test/integration/package.test.ts',
  'test/simulation/mutants.test.ts',
  'test/simulation/crew.test.ts',
]

/** The system tests that take longest. */
const longest = [
  'cli',
  'start-apply',
  'proxy-recordings',
  'plugin-recordings',
  'dev',
  'staleness',
  'threads',
  'credentials',
]

/** Long jobs come first, so that a run does not end with one of them. */
export function jobsOf(suite = 'everyday'): readonly Job[] {
  if (suite === 'everyday') return everydayJobs()
  if (suite === 'slow') return slow.map((file) => [file])
  if (suite === 'clients') return clientJobs()
  if (suite === 'containers') return testsIn('containers').map((file) => [file])
  throw new Error(`there is no suite ${suite}, but everyday, slow, clients and containers`)
}

function everydayJobs(): readonly Job[] {
  const system = new Set([...longest.map((name) => `test/system/${name}.test.ts`), ...testsIn('system')])
  return [
    testsIn('unit'),
    ...deal(testsIn('integration'), 4),
    testsIn('simulation'),
    [...['fuzz', 'soak', 'model', 'bench'].flatMap(testsIn), ...testsOf('test/*.test.ts')],
    ...[...system].map((file) => [file]),
  ]
}

/** The tests of outages mostly wait, so they run beside the others. */
function clientJobs(): readonly Job[] {
  const outages = ['restores', 'unusable-postgres'].map((name) => `test/clients/${name}.test.ts`)
  const others = testsIn('clients').filter((file) => !outages.includes(file))
  return [...deal(others, 2), outages]
}

function testsIn(folder: string): string[] {
  return testsOf(`test/${folder}/**/*.test.ts`)
}

function testsOf(pattern: string): string[] {
  return globSync(pattern, { cwd: root })
    .filter((file) => !slow.includes(file))
    .sort()
}

/** Deals files out in turn, as neighbouring ones take similar time. */
function deal(files: readonly string[], jobs: number): Job[] {
  return Array.from({ length: jobs }, (_, job) => files.filter((_, i) => i % jobs === job))
}
