// Runs the everyday tests, the suites that the arguments specify (jobs.ts), or the jobs that the last run
// left unfinished or failed. Several mocha processes run at once, from one queue. The output ends with the
// times and all failures. `--shard 1/3` runs a third of the jobs. `--resume` is for `.ci/release`: it records
// each job's result, and skips the jobs that have passed on this commit (release-results.ts).
//
// Nodes and commands start faster from a few JavaScript files, so a run builds the package's bundle once. It
// also extracts each release that its jobs need once. Compiled code and the dependencies of releases are
// cached in node_modules/.cache, which can be deleted at any time.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { constants, tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { prepareServer } from '../support/datastore/postgres.ts'
import { bundleProgram } from '../support/node/bundle.ts'
import { lastRelease, releasesVariable } from '../support/node/released-checkout.ts'
import { root } from '../support/sources.ts'
import { exitWithUsage, toolArgs } from '../support/tool-args.ts'
import type { TestResult } from './job-reporter.ts'
import { saveJobTimes } from './job-times.ts'
import { isEveryday, type Job, jobsOf, runsAlone, shardOf, slowTag, startsLastRelease } from './jobs.ts'
import { LastRun, type Run } from './last-run.ts'
import { quickenImports } from './quick-imports.ts'
import { partNames } from './release-parts.ts'
import { ReleaseResults } from './release-results.ts'
import { type FinishedJob, RunReport } from './run-report.ts'
import { type Outcome, runTimed, signalAll } from './timed-process.ts'

/**
 * Most tests wait for other processes, so more jobs run than the smallest machine has cores. Everyday tests
 * wait longest, and start few nodes that could miss a deadline.
 */
const jobsAtOnce = { everyday: 5, other: 4 }

/** Tests make much garbage. With a large young generation, they need a tenth less CPU time. */
const heap = ['--min-semi-space-size=64', '--max-semi-space-size=64']

/** A line of progress appears this often. */
const progressEveryMs = 10_000

/**
 * The tests of the other suites compile and download programs, so they get more time than .mocharc.json
 * gives.
 */
const patience = ['--timeout', '900000']

const selections = { all: [], tagged: ['--fgrep', slowTag], untagged: ['--fgrep', slowTag, '--invert'] }

const usage = 'npm test -- [--resume] [--save-times] [--shard 1/3] [failed | SUITE … | FILE …]'
const { values, positionals } = toolArgs(usage, {
  options: { resume: { type: 'boolean' }, 'save-times': { type: 'boolean' }, shard: { type: 'string' } },
  allowPositionals: true,
})
const suites = positionals.length > 0 ? positionals : ['everyday']
const cacheDir = join(root, 'node_modules', '.cache')
const lastRun = new LastRun(process.env.LAST_TEST_RUN ?? join(cacheDir, 'last-test-run.json'))
const chosen = chooseRun()
const releaseResults = values.resume ? new ReleaseResults() : undefined
const jobs = chosen.jobs.filter((job) => !releaseResults?.hasPassed(job))
if (jobs.length === 0) {
  console.log('There is no job to run.')
  printParts()
  process.exit(0)
}
lastRun.begin({ ...chosen, jobs })
const report = new RunReport()

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const) {
  process.once(signal, () => {
    signalAll(signal)
    process.exit(128 + constants.signals[signal])
  })
}

print(`${suites.join(', ')}: ${jobs.flatMap(({ files }) => files).length} files in ${jobs.length} jobs`)
const progress = setInterval(() => print(report.totals), progressEveryMs)

const bundleDir = temporaryDir('troop-bundle-')
/** The server saves each process an initialisation and the migrations. */
const [server, bundle] = await Promise.all([prepareServer(), bundleProgram(bundleDir)])
await quickenImports(join(bundleDir, 'dist'))

const env = {
  ...chosen.env,
  ...server,
  ...bundle,
  [releasesVariable]: temporaryDir('troop-releases-'),
  // The program keeps its compiled code here too, so all processes and later runs share it.
  NODE_COMPILE_CACHE: join(cacheDir, 'compiled'),
}

const warmUp = [process.execPath, join(import.meta.dirname, 'warm-up.ts')]
await Promise.all([
  run('the first node', warmUp),
  jobs.some(startsLastRelease) &&
    run(`the first node of ${lastRelease.version}`, [...warmUp, lastRelease.commit]),
])
const queue = jobs.filter((job) => !runsAlone(job))
const finished: FinishedJob[] = []
await Promise.all(
  Array.from({ length: jobsAtOnce[jobs.every(isEveryday) ? 'everyday' : 'other'] }, async () => {
    for (let job = queue.shift(); job; job = queue.shift()) await runJob(job)
  }),
)
for (const job of jobs.filter(runsAlone)) await runJob(job)
clearInterval(progress)
writeFileSync(join(cacheDir, 'test-times.json'), JSON.stringify(finished.flatMap(({ results }) => results)))
if (values['save-times']) saveJobTimes(finished)
console.log(`\n${report.summary(process.uptime())}`)
if (!report.hasPassed) console.log('To run only the failed jobs again: npm test -- failed')
printParts()
process.exitCode = report.hasPassed ? 0 : 1

function chooseRun(): Run {
  if (suites.join() === 'failed') {
    const last = lastRun.read() ?? exitWithUsage(usage, 'failed: no earlier run was recorded')
    return { jobs: last.jobs, env: { ...process.env, ...last.env } }
  }
  const [index = 0, count = 0] = (values.shard ?? '1/1').split('/').map(Number)
  if (!(Number.isInteger(index) && Number.isInteger(count) && index >= 1 && index <= count))
    exitWithUsage(usage, `--shard: expected a part such as 1/3, got "${values.shard}"`)
  try {
    return { jobs: shardOf(jobsOf(...suites), index, count), env: process.env }
  } catch (error) {
    return exitWithUsage(usage, (error as Error).message)
  }
}

async function runJob(job: Job): Promise<void> {
  const results: TestResult[] = []
  const outcome = await run(nameOf(job), mochaArguments(job), (result) => {
    results.push(result)
    report.results.push(result)
    if (result.state === 'failed') print(`FAILED: ${result.title}`)
  })
  finished.push({ ...outcome, job, results })
  const hasPassed = outcome.code === 0 && results.every(({ state }) => state !== 'failed')
  releaseResults?.record(job, hasPassed)
  if (hasPassed) lastRun.onPassed(job)
}

async function run(
  name: string,
  words: readonly string[],
  onResult?: (result: TestResult) => void,
): Promise<Outcome> {
  const outcome = await runTimed(words, env, onResult)
  report.addJob(name, outcome)
  print(`${outcome.code === 0 ? 'done' : 'FAILED'}: ${name}`)
  // The output has the notices of skipped tests, and the failures, which the summary repeats.
  process.stdout.write(outcome.output)
  return outcome
}

function temporaryDir(prefix: string): string {
  const dir = mkdtempSync(join(tmpdir(), prefix))
  process.once('exit', () => rmSync(dir, { recursive: true, force: true }))
  return dir
}

function mochaArguments(job: Job): string[] {
  return [
    job.runtime ?? process.execPath,
    ...heap,
    join(root, 'node_modules', 'mocha', 'bin', 'mocha.js'),
    '--reporter',
    join(import.meta.dirname, 'job-reporter.ts'),
    ...(isEveryday(job) ? [] : patience),
    ...selections[job.tests],
    ...job.files,
  ]
}

function nameOf({ files: [first, ...others], tests, runtime }: Job): string {
  const files = others.length > 0 ? `${first} and ${others.length} others` : String(first)
  if (runtime) return `${files}, on ${relative(root, runtime)}`
  return tests === 'tagged' ? `${slowTag} in ${files}` : files
}

function printParts(): void {
  if (releaseResults) console.log(`\n${releaseResults.table(partNames)}`)
}

function print(line: string): void {
  console.log(`${String(Math.round(process.uptime())).padStart(5)} s  ${line}`)
}
