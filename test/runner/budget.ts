// The CPU time that `npm test` may use on this machine, and advice for a contributor whose tests exceed it.
import { relative } from 'node:path'
import { root } from '../support/sources.ts'
import type { TestResult } from './job-reporter.ts'
import { slowTag } from './jobs.ts'
import { row } from './run-report.ts'

/**
 * On this machine `timeFixedWork` takes `workMs` during a run. One that is half as fast gets 440 s, which
 * is about four minutes on two cores.
 */
const reference = { workMs: 30, cpuSecondsMax: 220 }

/** So many tests are named when a run exceeds its budget. */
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

  /** Returns the use of the budget, and the tests that cost most if `cpuSeconds` exceeds it. */
  verdict(cpuSeconds: number, results: readonly TestResult[]): string {
    const medianMs = this.#samplesMs.toSorted((a, b) => a - b)[this.#samplesMs.length >> 1] as number
    const cpuSecondsMax = Math.round((reference.cpuSecondsMax * medianMs) / reference.workMs)
    const use = `The tests have used ${Math.round(cpuSeconds)} s of CPU. On this machine their budget is ${cpuSecondsMax} s.`
    if (cpuSeconds <= cpuSecondsMax) return use
    return [
      use,
      `Unless one of these tests is the only test of a feature, add ${slowTag} to its title, which moves it to .ci/run:`,
      ...results
        .toSorted((a, b) => b.cpuMs - a.cpuMs)
        .slice(0, namedMax)
        .map(({ wallMs, cpuMs, file, title }) =>
          row(`${wallMs} ms`, `${cpuMs} ms`, `${relative(root, file)}: ${title}`),
        ),
    ].join('\n')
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
