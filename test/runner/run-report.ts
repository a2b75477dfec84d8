// Collects the results of a run, and formats its progress and its summary.
import type { TestResult } from './job-reporter.ts'
import type { Job } from './jobs.ts'
import type { Outcome } from './timed-process.ts'

export interface FinishedJob extends Outcome {
  readonly job: Job
  readonly results: readonly TestResult[]
}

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

  /** Returns the times of the jobs, the failures, and the totals. */
  summary(seconds: number): string {
    const failed = this.#jobs.filter(({ code }) => code !== 0)
    const cpuSeconds = this.#jobs.reduce((sum, job) => sum + job.cpuSeconds, 0)
    return [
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

export function row(time: string, cpu: string, name: string): string {
  return `${time.padStart(8)} ${cpu.padStart(8)}  ${name}`
}

function formatSeconds(seconds: number): string {
  return `${Math.round(seconds)} s`
}
