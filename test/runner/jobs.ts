// Which tests run in which command, and which of them share a process. The suites `everyday` and `ci`
// and the parts of `.ci/release` together have each test exactly once.
import { existsSync, globSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { root } from '../support/sources.ts'
import { jobTimes } from './job-times.ts'
import { nodeParts, releaseParts } from './release-parts.ts'

/** One mocha process. */
export interface Job {
  readonly files: readonly string[]
  readonly tests: 'all' | 'tagged' | 'untagged'
  /** The path of Node. Default: that of the runner. */
  readonly runtime?: string
}

/** In the title of a test or of its `describe`, this moves the test from `npm test` to `.ci/run`. */
export const slowTag = '@slow'

/**
 * Files outside test/system that `npm test` does not load, as all their tests take long and few changes
 * affect them.
 */
const slowFiles = [
  'test/model/model.test.ts',
  'test/bench/bench.test.ts',
  'test/unit/cluster/membership/agreement.test.ts',
  'test/unit/cluster/membership/detection.test.ts',
  'test/integration/cli/package.test.ts',
  'test/simulation/mutants.test.ts',
  'test/simulation/crew.test.ts',
  'test/mutation/mutation.test.ts',
  'test/mutation/example/role-check.test.ts',
  'test/runner/suite.test.ts',
]

/** The files of a group change too often for its time to be recorded. */
const groupSeconds = 200

const releaseFiles = Object.values(releaseParts).flat()

/** These files need the cores to themselves. */
const exclusiveFiles = [
  // They overload a node and then check its deadlines, which it misses on a busy core.
  ...(releaseParts.memory ?? []),
  // The emulator would not finish in time.
  ...(releaseParts.machine ?? []),
  ...(releaseParts.kubelet ?? []),
  // It tolerates no stale read, but a write stops waiting for a starved node after one second.
  'test/system/hybrid/cache-under-load.test.ts',
  // It tolerates no lookup in Postgres, but a starved node stops waiting for its local copy after 200 ms.
  'test/system/consumers/local-reads.test.ts',
]

const suites: Readonly<Record<string, () => Job[]>> = {
  everyday: everydayJobs,
  ci: () => otherJobs().filter(({ files }) => !files.some((file) => releaseFiles.includes(file))),
  ...Object.fromEntries(Object.entries(releaseParts).map(([name, files]) => [name, () => eachAlone(files)])),
  protocols: protocolJobs,
  ...Object.fromEntries(nodeParts.map((name) => [name, () => protocolJobsOn(name)])),
  full: () => [...otherJobs(), ...everydayJobs()],
  slow: slowJobs,
  clients: () => eachAlone(testsIn('clients')),
  containers: () => eachAlone(testsIn('containers')),
}

/** Returns the jobs of these suites or files, in the order in which they should start. */
export function jobsOf(...names: readonly string[]): readonly Job[] {
  const jobs = names.flatMap((name) => {
    if (Object.hasOwn(suites, name)) return suites[name]?.() ?? []
    if (name.endsWith('.test.ts') && existsSync(resolve(root, name))) return eachAlone([name])
    throw new Error(`there is no suite ${name}, but ${Object.keys(suites).join(', ')}`)
  })
  return jobs.toSorted((a, b) => secondsOf(b) - secondsOf(a))
}

export function isEveryday({ tests }: Job): boolean {
  return tests === 'untagged'
}

export function runsAlone({ files }: Job): boolean {
  return files.some((file) => exclusiveFiles.includes(file))
}

/** Returns true if a file of the job imports this file of `test/support`. */
export function uses({ files }: Pick<Job, 'files'>, module: string): boolean {
  return files.some((file) => textOf(file).includes(`/support/${module}'`))
}

export function startsLastRelease({ files }: Job): boolean {
  return files.some((file) => /checkOutRelease\(.*lastRelease/.test(textOf(file)))
}

/** Returns the `index`-th of `count` parts of similar length, counting from 1. */
export function shardOf(jobs: readonly Job[], index: number, count: number): Job[] {
  return jobs.filter((_, i) => i % count === index - 1)
}

function textOf(file: string): string {
  return readFileSync(resolve(root, file), 'utf8')
}

function secondsOf({ files }: Job): number {
  return files.length > 1 ? groupSeconds : (jobTimes[String(files[0])] ?? 0)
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
 * Returns the tests that `.ci/release` repeats on other versions of Node, whose HTTP parser, private APIs and
 * SQLite module may differ.
 */
function protocolJobs(): Job[] {
  const cited =
    textOf('src/base/node-internals/DESIGN.md').match(/(?<=`)(unit|integration|system)\/\S+\.test\.ts/g) ?? []
  const files = [
    ...cited.map((path) => `test/${path}`),
    'test/integration/proxy/protocols/*.test.ts',
    'test/integration/plugins/shipped/mtls-auth.test.ts',
    'test/integration/base/standard-stream.test.ts',
    'test/unit/base/node-internals/*.test.ts',
    'test/unit/catalog/local-copy/{sqlite-file,reader-threads,copy-sealing}.test.ts',
    'test/integration/catalog/sqlite-storage.test.ts',
  ].flatMap(testsOf)
  return deal([...new Set(files)], 3).map((files) => ({ files, tests: 'all' }))
}

/** @param part  of `.ci/release`, which installs that version of Node */
function protocolJobsOn(part: string): Job[] {
  const runtime = resolve(root, 'node_modules/.cache/programs', part, 'node_modules/.bin/node')
  return protocolJobs().map((job) => ({ ...job, runtime }))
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

/** Distributes files round-robin, as neighbouring ones take similar time. */
function deal(files: readonly string[], jobs: number): string[][] {
  return Array.from({ length: jobs }, (_, job) => files.filter((_, i) => i % jobs === job))
}
