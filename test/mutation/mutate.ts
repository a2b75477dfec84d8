// npm run mutate: breaks the code that decides access in random places, and lists those where no test fails.
//
//   npm run mutate -- --seed 7 --count 50                      a sample
//   npm run mutate -- src/admin/server/access-control.ts:100   all mutants of a line, a file or a directory
//   npm run mutate -- 4a7202e28e                               one mutant, by its id in the list of survivors
//
// For each survivor, add a test of the behaviour, or delete the code if nothing needs it. If the mutant
// changes no behaviour, give the reason in equivalent-mutants.ts. Survivors do not change the exit code. Only
// the tests of a mutant's area in scope.ts run, so a survivor may still fail a test elsewhere. Messages,
// which are strings with two words in a row, are not mutated. That also excludes SQL.
//
// The mutants come from StrykerJS. Its test runner sees only the code in mocha's own thread, and many tests
// start nodes and workers. So each test file first runs in an instrumented copy of the checkout, where every
// process and thread records the mutants that it reaches. For all areas, that takes about five minutes on two
// cores.
import { availableParallelism, constants } from 'node:os'
import { relative, resolve } from 'node:path'
import { signalAll } from '../runner/timed-process.ts'
import { root } from '../support/sources.ts'
import { exitWithUsage, numberOf, toolArgs } from '../support/tool-args.ts'
import { equivalences } from './equivalent-mutants.ts'
import { describeMutant, type Mutant, sampleOf } from './mutant.ts'
import { type MutantResult, MutationRun } from './mutation-run.ts'
import type { Baseline } from './sandbox.ts'
import { accessScope } from './scope.ts'

const usage = 'npm run mutate -- [--seed N] [--count M] [--jobs N] [--list] [ID | PATH | PATH:LINE] …'
const { values, positionals: filters } = toolArgs(usage, {
  options: {
    seed: { type: 'string', default: '1' },
    /** Default: 50, or all that the arguments select. */
    count: { type: 'string' },
    /** Most tests wait for other processes part of the time. */
    jobs: { type: 'string', default: String(availableParallelism() + 1) },
    /** Prints the sample without testing it. */
    list: { type: 'boolean', default: false },
  },
  allowPositionals: true,
})
const seed = numberOf(usage, 'seed', values.seed)
const jobs = positiveInteger('jobs', values.jobs)
const defaultCount = filters.length > 0 ? Infinity : 50
const count = values.count === undefined ? defaultCount : positiveInteger('count', values.count)

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
  process.once(signal, () => process.exit(128 + constants.signals[signal]))
process.once('exit', () => signalAll('SIGKILL'))

const run = await MutationRun.of(accessScope)
const equivalentIds = new Set(equivalences.flatMap(({ ids }) => ids))
const pool = selectedMutants(run.mutants.filter(({ id }) => !equivalentIds.has(id)))
const sample = sampleOf(pool, seed, count)
if (values.list) {
  console.log(sample.map(describeMutant).join('\n'))
} else {
  console.log(`Testing ${sample.length} of ${pool.length} mutants, with seed ${seed}.`)
  const verdicts = await run.test(sample, {
    jobs,
    onBaseline: (baseline) => progress(describeBaseline(baseline)),
    onVerdict: ({ mutant, detectedBy }) =>
      progress(detectedBy ? `detected  ${mutant.id}  ${detectedBy}` : `SURVIVED  ${describeMutant(mutant)}`),
  })
  const survivors = verdicts.filter(({ detectedBy }) => !detectedBy)
  if (survivors.length > 0)
    console.log(`\nSurvivors:\n${survivors.sort(bySource).map(describeSurvivor).join('\n')}`)
  console.log(`\n${verdicts.length - survivors.length} of ${verdicts.length} mutants detected`)
}

function positiveInteger(option: string, text: string): number {
  if (/^[1-9]\d*$/.test(text)) return Number(text)
  return exitWithUsage(usage, `--${option}: expected an integer, 1 or greater, got ${JSON.stringify(text)}`)
}

function selectedMutants(mutants: Mutant[]): Mutant[] {
  if (filters.length === 0) return mutants
  const selected = filters.flatMap((filter) => {
    const place = relative(root, resolve(root, filter))
    const matches = mutants.filter(
      ({ id, path, line }) =>
        filter === id || [path, `${path}:${line}`].includes(place) || path.startsWith(`${place}/`),
    )
    if (matches.length > 0) return matches
    return exitWithUsage(
      usage,
      `${filter}: no such mutant in test/mutation/scope.ts, or it is recorded as equivalent`,
    )
  })
  return [...new Set(selected)]
}

function bySource({ mutant: a }: MutantResult, { mutant: b }: MutantResult): number {
  return a.path.localeCompare(b.path) || a.line - b.line
}

function describeSurvivor({ mutant, isReached }: MutantResult): string {
  return `${describeMutant(mutant)}${isReached ? '' : '  (no test reaches it)'}`
}

function describeBaseline({ test, switchNames, skippedTests }: Baseline): string {
  return `${test} reaches ${switchNames.size} mutants${skippedTests > 0 ? `, and skips ${skippedTests} tests` : ''}`
}

function progress(line: string): void {
  console.log(`${String(Math.round(process.uptime())).padStart(5)} s  ${line}`)
}
