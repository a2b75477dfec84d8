// Runs the checks and the everyday tests, or the suite that the argument names (jobs.ts). Several mocha processes run at
// once. The times of the jobs and the failures are repeated at the end, and the last line has the totals.
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { bundleProgram } from './bundle.ts'
import { type Job, jobsOf } from './jobs.ts'
import { prepareServer } from './postgres.ts'
import { root } from './sources.ts'

/** Twice the cores of the smallest machine, as most tests wait for other processes. */
const jobsAtOnce = 4

/** The tests of the other suites compile and download programs, so they get more time than .mocharc.json gives. */
const patience = ['--timeout', '900000']

const suite = process.argv[2]
const isEveryday = suite === undefined
const jobs = jobsOf(suite)

const bundleDir = mkdtempSync(join(tmpdir(), 'troop-bundle-'))
process.once('exit', () => rmSync(bundleDir, { recursive: true, force: true }))

/** The server saves each process an initialisation and the migrations. */
const [server, bundle] = await Promise.all([prepareServer(), bundleProgram(bundleDir)])

/** The program keeps its compiled code here too, so all processes and later runs share it. */
const compileCache = join(root, 'node_modules', '.cache', 'compiled')

const env = { ...process.env, ...server, ...bundle, NODE_COMPILE_CACHE: compileCache }

const total = { passed: 0, failed: 0, skipped: 0, ended: 0 }
const failures: string[] = []
const times: { readonly job: string; readonly seconds: number }[] = []

const checked = isEveryday ? check() : undefined
await warmUp()
const queue: (() => Promise<void> | undefined)[] = [() => checked, ...jobs.map((files) => () => run(files))]
await Promise.all(
  Array.from({ length: jobsAtOnce }, async () => {
    for (let job = queue.shift(); job; job = queue.shift()) await job()
  }),
)
printTimes()
process.stdout.write(failures.map((failure) => `\n${failure}`).join(''))
const skipped = total.skipped > 0 ? `, ${total.skipped} skipped` : ''
process.stdout.write(`\n${total.passed} passed, ${total.failed} failed${skipped}\n`)
process.exitCode = total.failed === 0 && total.ended === 0 ? 0 : 1

function printTimes(): void {
  process.stdout.write(`\n${Math.round(process.uptime())} s in all, with ${jobsAtOnce} jobs at once:\n`)
  for (const { job, seconds } of times.toSorted((a, b) => b.seconds - a.seconds))
    process.stdout.write(`${String(seconds).padStart(6)} s  ${job}\n`)
}

function noteTime(job: string, seconds: number): void {
  times.push({ job, seconds })
  process.stdout.write(`${seconds} s: ${job}\n`)
}

/** Fills the compile cache before many processes need it. */
async function warmUp(): Promise<void> {
  const { output, code, seconds } = await outcomeOf(
    process.execPath,
    [join(import.meta.dirname, 'warm-up.ts')],
    env,
  )
  if (code !== 0) {
    total.ended++
    failures.push(`${output}\nthe first node: ended with ${code}\n`)
  }
  noteTime('the first node', seconds)
}

/** Checks lint, types and layers. Its output is shown if it fails. */
async function check(): Promise<void> {
  const { output, code, seconds } = await outcomeOf('npm', ['run', '-s', 'check'], process.env)
  if (code !== 0) {
    total.ended++
    failures.push(`${output}\nnpm run check: ended with ${code}\n`)
  }
  noteTime(`npm run check${code === 0 ? '' : ', which failed'}`, seconds)
}

/** Adds a job's results to the totals, and counts a bad exit without a failed test as a failure. */
async function run(files: Job): Promise<void> {
  const mocha = join(root, 'node_modules', 'mocha', 'bin', 'mocha.js')
  const words = [mocha, ...(isEveryday ? [] : patience), ...files]
  const { output, code, seconds } = await outcomeOf(process.execPath, words, env)
  const counts = /^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$/m.exec(output)
  total.passed += Number(counts?.[1] ?? 0)
  total.failed += Number(counts?.[2] ?? 0)
  total.skipped += Number(counts?.[3] ?? 0)
  const failed = Number(counts?.[2] ?? 0)
  const job = files.length > 1 ? `${files[0]} and ${files.length - 1} others` : String(files[0])
  if (failed > 0) failures.push(`${job}:\n${/^.*\d+ failing[\s\S]*/m.exec(output)?.[0]}`)
  if (code !== 0 && failed === 0) {
    total.ended++
    failures.push(`${output.slice(-2000)}\n${files.join(' ')}: ended with ${code}\n`)
  }
  process.stdout.write(output)
  noteTime(job, seconds)
}

async function outcomeOf(program: string, words: readonly string[], env: NodeJS.ProcessEnv) {
  const child = spawn(program, words, { cwd: root, env, stdio: ['ignore', 'pipe', 'pipe'] })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (chunk: string) => {
      output += chunk
    })
  }
  const startedAt = performance.now()
  const code = await new Promise<number | null>((resolve) => child.once('close', resolve))
  return { output, code, seconds: Math.round((performance.now() - startedAt) / 1000) }
}
