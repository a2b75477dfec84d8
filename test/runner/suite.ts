// Runs the everyday tests, or the suites that the arguments name (jobs.ts). Several mocha processes run at
// once, from one queue. The end of the output has the times of the jobs, the failures and the totals.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { constants, tmpdir } from 'node:os'
import { join } from 'node:path'
import { prepareServer } from '../support/datastore/postgres.ts'
import { bundleProgram } from '../support/node/bundle.ts'
import { releases, releasesVariable } from '../support/node/released-checkout.ts'
import { root } from '../support/sources.ts'
import { toolArgs } from '../support/tool-args.ts'
import { Budget } from './budget.ts'
import type { TestResult } from './job-reporter.ts'
import { type Job, jobsOf, slowTag, uses } from './jobs.ts'
import { RunReport } from './run-report.ts'
import { runTimed, signalAll } from './timed-process.ts'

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

const { values, positionals } = toolArgs('npm test -- [--budget] [SUITE …]', {
  options: { budget: { type: 'boolean' } },
  allowPositionals: true,
})
const suites = positionals.length > 0 ? positionals : ['everyday']
const suite = suites.join('+')
const isEveryday = suite === 'everyday'
const jobs = jobsOf(...suites)
const budget = values.budget && isEveryday ? new Budget() : undefined
const cacheDir = join(root, 'node_modules', '.cache')
const report = new RunReport()

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const) {
  process.once(signal, () => {
    signalAll(signal)
    process.exit(128 + constants.signals[signal])
  })
}

print(`${suite} tests: ${jobs.flatMap(({ files }) => files).length} files in ${jobs.length} jobs`)
const progress = setInterval(() => {
  print(report.totals)
  budget?.sample()
}, progressEveryMs)

/** The server saves each process an initialisation and the migrations. */
const [server, bundle] = await Promise.all([prepareServer(), bundleProgram(temporaryDir('troop-bundle-'))])

const env = {
  ...process.env,
  ...server,
  ...bundle,
  [releasesVariable]: temporaryDir('troop-releases-'),
  // The program keeps its compiled code here too, so all processes and later runs share it.
  NODE_COMPILE_CACHE: join(cacheDir, 'compiled'),
}

const startsReleases = jobs.some((job) => uses(job, 'node/released-checkout.ts'))
const warmUp = [process.execPath, join(import.meta.dirname, 'warm-up.ts')]
await Promise.all([
  run('the first node', warmUp, env),
  ...Object.entries(startsReleases ? releases : {}).map(([version, commit]) =>
    run(`the first node of ${version}`, [...warmUp, commit], env),
  ),
])
const queue = [...jobs]
await Promise.all(
  Array.from({ length: jobsAtOnce[isEveryday ? 'everyday' : 'other'] }, async () => {
    for (let job = queue.shift(); job; job = queue.shift()) await run(nameOf(job), mochaWords(job), env)
  }),
)
clearInterval(progress)
mkdirSync(cacheDir, { recursive: true })
writeFileSync(join(cacheDir, `test-times-${suite}.json`), JSON.stringify(report.results))
if (budget) console.log(`\n${budget.verdict(report.cpuSeconds, report.results)}`)
console.log(`\n${report.summary(process.uptime())}`)
process.exitCode = report.hasPassed ? 0 : 1

async function run(name: string, words: readonly string[], env: NodeJS.ProcessEnv): Promise<void> {
  const outcome = await runTimed(words, env, takeResult)
  report.addJob(name, outcome)
  print(`${outcome.code === 0 ? 'done' : 'FAILED'}: ${name}`)
  // The output has the notices of skipped tests, and the failures, which the summary repeats.
  process.stdout.write(outcome.output)
}

function temporaryDir(prefix: string): string {
  const dir = mkdtempSync(join(tmpdir(), prefix))
  process.once('exit', () => rmSync(dir, { recursive: true, force: true }))
  return dir
}

function takeResult(result: TestResult): void {
  report.results.push(result)
  if (result.state === 'failed') print(`FAILED: ${result.title}`)
}

function mochaWords({ files, tests }: Job): string[] {
  return [
    process.execPath,
    ...heap,
    join(root, 'node_modules', 'mocha', 'bin', 'mocha.js'),
    '--reporter',
    join(import.meta.dirname, 'job-reporter.ts'),
    ...(isEveryday ? [] : patience),
    ...selections[tests],
    ...files,
  ]
}

function nameOf({ files: [first, ...others], tests }: Job): string {
  const files = others.length > 0 ? `${first} and ${others.length} others` : String(first)
  return tests === 'tagged' ? `${slowTag} in ${files}` : files
}

function print(line: string): void {
  console.log(`${String(Math.round(process.uptime())).padStart(5)} s  ${line}`)
}
