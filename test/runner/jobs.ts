// Which tests run in which command, and which of them share a process. The suites `everyday` and `ci`
// and the parts of `.ci/release` together have each test exactly once.
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../support/sources.ts'
import { releaseParts } from './release-parts.ts'

/** One mocha process. */
export interface Job {
  readonly files: readonly string[]
  readonly tests: 'all' | 'tagged' | 'untagged'
}

/** In the title of a test or of its `describe`, this moves the test from `npm test` to `.ci/run`. */
export const slowTag = '@slow'

/**
 * Files outside test/system that `npm test` does not load, as all their tests take long and few changes bear
 * on them.
 */
const slowFiles = [
  'test/model/model.test.ts',
  'test/bench/bench.test.ts',
  'test/unit/cluster/membership/agreement.test.ts',
  'test/unit/cluster/membership/detection.test.ts',
  'test/integration/cli/package.test.ts',
  'test/simulation/mutants.test.ts',
  'test/simulation/crew.test.ts',
]

/**
 * These files take more than a minute. Their jobs come first, so that a run does not end with one of them.
 */
const longest = [
  'test/clients/many-writers.test.ts',
  'test/bench/bench.test.ts',
  'test/containers/image.test.ts',
  'test/system/autoscaling/autoscaling.test.ts',
  'test/system/admin/shared-commits.test.ts',
  'test/system/keyring/released-data.test.ts',
  'test/clients/plugin-servers.test.ts',
  'test/system/plugins/credentials.test.ts',
  'test/system/node/kong-import.test.ts',
  'test/system/upgrades/hybrid-upgrade.test.ts',
  'test/system/zones/zones.test.ts',
  'test/clients/transparency/transparency.test.ts',
  'test/clients/sick-postgres.test.ts',
  'test/clients/page-editing.test.ts',
  'test/clients/deck.test.ts',
  'test/clients/page-cluster.test.ts',
  'test/clients/page-views.test.ts',
  'test/system/catalog/resume.test.ts',
  'test/containers/chart-install.test.ts',
  'test/clients/keycloak.test.ts',
  'test/clients/restores.test.ts',
  'test/clients/unusable-postgres.test.ts',
  'test/model/model.test.ts',
  'test/system/admin/shadow-verdicts.test.ts',
  'test/simulation/mutants.test.ts',
  'test/unit/cluster/membership/agreement.test.ts',
  'test/unit/cluster/membership/detection.test.ts',
  'test/clients/production.test.ts',
  'test/clients/transparency/slow-clients.test.ts',
  'test/system/cli/cli.test.ts',
  'test/system/faults/faults.test.ts',
]

const releaseFiles = Object.values(releaseParts).flat()

const suites: Readonly<Record<string, () => Job[]>> = {
  everyday: everydayJobs,
  ci: () => otherJobs().filter(({ files }) => !files.some((file) => releaseFiles.includes(file))),
  ...Object.fromEntries(Object.entries(releaseParts).map(([name, files]) => [name, () => eachAlone(files)])),
  protocols: protocolJobs,
  full: () => [...otherJobs(), ...everydayJobs()],
  slow: slowJobs,
  clients: () => eachAlone(testsIn('clients')),
  containers: () => eachAlone(testsIn('containers')),
}

/** Returns the jobs of these suites in the order in which they should start. */
export function jobsOf(...names: readonly string[]): readonly Job[] {
  const jobs = names.flatMap((name) => {
    if (Object.hasOwn(suites, name)) return suites[name]?.() ?? []
    throw new Error(`there is no suite ${name}, but ${Object.keys(suites).join(', ')}`)
  })
  return jobs.toSorted((a, b) => rankOf(a) - rankOf(b))
}

/** Tells whether a file of the job imports this file of `test/support`. */
export function uses({ files }: Pick<Job, 'files'>, module: string): boolean {
  return files.some((file) => readFileSync(join(root, file), 'utf8').includes(`/support/${module}'`))
}

function rankOf({ files }: Job): number {
  if (files.length > 1) return longest.length
  return longest.includes(String(files[0])) ? longest.indexOf(String(files[0])) : longest.length + 1
}

function everydayJobs(): Job[] {
  return sharingFiles().map((files) => ({ files, tests: 'untagged' }))
}

/** Returns the jobs of all tests that `npm test` leaves out. */
function otherJobs(): Job[] {
  return [...slowJobs(), ...eachAlone(testsIn('clients')), ...eachAlone(testsIn('containers'))]
}

function slowJobs(): Job[] {
  const everyday = sharingFiles()
  const system = testsIn('system').filter((file) => !everyday.flat().includes(file))
  return [
    ...everyday.map((files): Job => ({ files, tests: 'tagged' })),
    { files: system.filter(usesSharedGroup), tests: 'all' },
    ...eachAlone([...slowFiles, ...system.filter((file) => !usesSharedGroup(file))]),
  ]
}

function usesSharedGroup(file: string): boolean {
  return uses({ files: [file] }, 'node/shared-group.ts')
}

/**
 * Returns the tests that `.ci/release` repeats on a newer Node, whose parser and private parts may
 * differ (src/base/node-internals/DESIGN.md).
 */
function protocolJobs(): Job[] {
  const files = [
    'test/integration/proxy/{protocols/*,route-certificates}.test.ts',
    'test/integration/base/{node-internals,standard-stream}.test.ts',
    'test/unit/base/node-internals/*.test.ts',
  ].flatMap(testsOf)
  return deal(files, 3).map((files) => ({ files, tests: 'all' }))
}

/**
 * Returns the files that `npm test` loads, grouped by the process that they share. Groups that often wait for
 * other processes come first. The last ones only compute, so they keep both cores busy until the end.
 */
function sharingFiles(): string[][] {
  const system = testsIn('system/everyday')
  const onCluster = system.filter((file) => uses({ files: [file] }, 'node/shared-cluster.ts'))
  const others = ['simulation', 'fuzz', 'model', 'bench', 'runner', 'support'].flatMap(testsIn)
  return [
    onCluster,
    system.filter((file) => !onCluster.includes(file)),
    ...deal(testsIn('integration'), 3),
    ...deal([...testsIn('unit'), ...others, ...testsOf('test/system/autoscaling/judge.test.ts')], 2),
  ]
}

function eachAlone(files: readonly string[]): Job[] {
  return files.map((file) => ({ files: [file], tests: 'all' }))
}

function testsIn(folder: string): string[] {
  return testsOf(`test/${folder}/**/*.test.ts`)
}

function testsOf(pattern: string): string[] {
  return globSync(pattern, { cwd: root })
    .filter((file) => !slowFiles.includes(file))
    .sort()
}

/** Deals files out in turn, as neighbouring ones take similar time. */
function deal(files: readonly string[], jobs: number): string[][] {
  return Array.from({ length: jobs }, (_, job) => files.filter((_, i) => i % jobs === job))
}
