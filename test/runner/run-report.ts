// Collects the results of a run, and formats its progress and its summary.
import { relative } from 'node:path'
import { root } from '../support/sources.ts'
import type { TestResult } from './job-reporter.ts'
import type { Job } from './jobs.ts'
import type { Outcome } from './timed-process.ts'

export interface FinishedJob extends Outcome {
  readonly job: Job
  readonly results: readonly TestResult[]
}

const slowestTestsShown = 20

export class RunReport {
  readonly results: TestResult[] = []
  readonly #jobs: (Outcome & { readonly name: string })[] = []

  get hasPassed(): boolean {
    return this.#jobs.every(({ code }) => code === 0) && this.#count('failed') === 0
  }

  /** For example `6000 passed, 0 failed, 3 skipped`. */
  get totals(): string {
    const skipped = this.#count('skipped')
    const counts = `${this.#count('passed')} passed, ${this.#count('failed')} failed`
    return skipped > 0 ? `${counts}, ${skipped} skipped` : counts
  }

  addJob(name: string, outcome: Outcome): void {
    this.#jobs.push({ name, ...outcome })
  }

  /** Returns the times of the slowest tests and of the jobs, the failures, and the totals. */
  summary(seconds: number): string {
    const failed = this.#jobs.filter(({ code }) => code !== 0)
    const cpuSeconds = this.#jobs.reduce((sum, job) => sum + job.cpuSeconds, 0)
    const slowest = this.results.toSorted((a, b) => b.wallMs - a.wallMs).slice(0, slowestTestsShown)
    return [
      [row('time', 'CPU', 'slowest tests'), ...slowest.map(rowOfTest)].join('\n'),
      [
        row('time', 'CPU', 'job'),
        ...this.#jobs
          .toSorted((a, b) => b.seconds - a.seconds)
          .map((job) => row(formatSeconds(job.seconds), formatSeconds(job.cpuSeconds), job.name)),
        row(formatSeconds(seconds), formatSeconds(cpuSeconds), 'in all'),
      ].join('\n'),
      ...failed.map(({ name, code, output }) => `${name} ended with ${code}:\n${output.trimEnd()}`),
      failed.length > 0 ? `${this.totals}; failed jobs: ${failed.length}` : this.totals,
    ].join('\n\n')
  }

  #count(state: TestResult['state']): number {
    return this.results.filter((result) => result.state === state).length
  }
}

function rowOfTest({ wallMs, cpuMs, file, title }: TestResult): string {
  const [time, cpu] = [wallMs, cpuMs].map((ms) => `${(ms / 1000).toFixed(1)} s`) as [string, string]
  return row(time, cpu, `${relative(root, file)}: ${title}`)
}

function row(time: string, cpu: string, name: string): string {
  return `${time.padStart(8)} ${cpu.padStart(8)}  ${name}`
}

function formatSeconds(seconds: number): string {
  return `${Math.round(seconds)} s`
}
