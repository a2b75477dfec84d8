// The recorded durations of the slow test files. Their jobs start first, so that a run does not end with one
// of them. To update job-times.json, add `--save-times` to a run.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../support/sources.ts'
import type { FinishedJob } from './run-report.ts'

const path = join(import.meta.dirname, 'job-times.json')

/** The order of shorter jobs does not matter, and their times would change with every run. */
const recordedSecondsMin = 30

/** Seconds by file. */
export const jobTimes: Readonly<Record<string, number>> = JSON.parse(readFileSync(path, 'utf8'))

/** Replaces the times of the files that have passed, and drops those of deleted files. */
export function saveJobTimes(finished: readonly FinishedJob[]): void {
  const measured = finished
    .filter(({ job, code }) => job.files.length === 1 && code === 0)
    .map(({ job, seconds }): [string, number] => [String(job.files[0]), seconds])
  const times = Object.entries({ ...jobTimes, ...Object.fromEntries(measured) })
    .filter(([file, seconds]) => seconds >= recordedSecondsMin && existsSync(join(root, file)))
    .map(([file, seconds]) => [file, Math.round(seconds / 10) * 10])
  writeFileSync(path, `${JSON.stringify(Object.fromEntries(times.sort()), null, 2)}\n`)
}
