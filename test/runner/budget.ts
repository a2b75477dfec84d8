// The CPU time that the tests may use on this machine, and advice for a contributor whose tests exceed it.
import { relative } from 'node:path'
import { root } from '../support/sources.ts'
import type { TestResult } from './job-reporter.ts'
import { isEveryday, slowTag } from './jobs.ts'
import { type FinishedJob, row } from './run-report.ts'

/**
 * On this machine `timeFixedWork` takes `workMs` during a run. A machine that is half as fast gets twice the
 * CPU time: on two cores, about four minutes for `npm test` and forty for all of `.ci/run`.
 */
const reference = { workMs: 30, cpuSecondsMax: { everyday: 220, ci: 1900 } }

const advice = {
  everyday: `Unless one of these tests is the only test of a feature, add ${slowTag} to its title, which moves it to .ci/run:`,
  ci: 'Let the tests of these jobs share their nodes, or use smaller inputs:',
}

/** So many tests or jobs are listed when a run exceeds its budget. */
const namedMax = 20

export class Budget {
  readonly #timeWork: () => number
  readonly #samplesMs: number[] = []

  /** @param timeWork  returns the CPU time of the same work at each call, in milliseconds */
  constructor(timeWork = timeFixedWork) {
    this.#timeWork = timeWork
    this.sample()
  }

  /** Measures the machine's speed. Call it during the run, since a core is slower beside a busy one. */
  sample(): void {
    this.#samplesMs.push(this.#timeWork())
  }

  /** Returns a report for each suite that has run. */
  verdicts(finished: readonly FinishedJob[]): string[] {
    const bySuite = Map.groupBy(finished, ({ job }) => (isEveryday(job) ? 'everyday' : 'ci'))
    return [...bySuite].map(([suite, jobs]) => this.#verdict(suite, jobs))
  }

  /** Returns the use of the budget, and the tests or jobs that cost most if they exceed it. */
  #verdict(suite: keyof typeof advice, jobs: readonly FinishedJob[]): string {
    const medianMs = this.#samplesMs.toSorted((a, b) => a - b)[this.#samplesMs.length >> 1] as number
    const cpuSecondsMax = Math.round((reference.cpuSecondsMax[suite] * medianMs) / reference.workMs)
    const cpuSeconds = jobs.reduce((sum, job) => sum + job.cpuSeconds, 0)
    const use = `The ${suite} tests have used ${Math.round(cpuSeconds)} s of CPU. On this machine their budget is ${cpuSecondsMax} s.`
    if (cpuSeconds <= cpuSecondsMax) return use
    const costs =
      suite === 'everyday' ? jobs.flatMap(({ results }) => results.map(costOfTest)) : jobs.map(costOfJob)
    const costliest = costs.toSorted((a, b) => b.cpuMs - a.cpuMs).slice(0, namedMax)
    return [
      use,
      advice[suite],
      ...costliest.map(({ wallMs, cpuMs, name }) => row(`${wallMs} ms`, `${cpuMs} ms`, name)),
    ].join('\n')
  }
}

function costOfTest({ wallMs, cpuMs, file, title }: TestResult) {
  return { wallMs, cpuMs, name: `${relative(root, file)}: ${title}` }
}

function costOfJob({ seconds, cpuSeconds, job }: FinishedJob) {
  return {
    wallMs: Math.round(seconds * 1000),
    cpuMs: Math.round(cpuSeconds * 1000),
    name: String(job.files[0]),
  }
}

/** The work uses only V8's built-in functions, so neither Troop's code nor a warm-up changes its time. */
function timeFixedWork(): number {
  const text = JSON.stringify(Array.from({ length: 1000 }, (_, id) => ({ id, paths: [`/${id}`] })))
  const before = process.threadCpuUsage()
  for (let round = 0; round < 50; round++) JSON.stringify(JSON.parse(text))
  const { user, system } = process.threadCpuUsage(before)
  return (user + system) / 1000
}
