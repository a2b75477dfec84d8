// The jobs of the last run that have not passed, for `npm test -- failed`. The file is rewritten as each job
// ends, so it also has the unfinished jobs of a run that was interrupted.
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { root } from '../support/sources.ts'
import type { Job } from './jobs.ts'

export interface Run {
  readonly jobs: readonly Job[]
  /** The scripts in `.ci` set these. Without them, a rerun would skip the tests that need their programs. */
  readonly env: NodeJS.ProcessEnv
}

export class LastRun {
  readonly #path: string
  #run: Run = { jobs: [], env: {} }

  constructor(path: string) {
    this.#path = path
  }

  /** Returns undefined if there was no run. Files that have been deleted since are left out. */
  read(): Run | undefined {
    if (!existsSync(this.#path)) return undefined
    const { jobs, env }: Run = JSON.parse(readFileSync(this.#path, 'utf8'))
    const present = jobs.map((job) => ({
      ...job,
      files: job.files.filter((file) => existsSync(resolve(root, file))),
    }))
    return { jobs: present.filter(({ files }) => files.length > 0), env }
  }

  begin({ jobs, env }: Run): void {
    const ofTests = Object.entries(env).filter(([name]) => name === 'PATH' || name.startsWith('TEST_'))
    this.#save({ jobs, env: Object.fromEntries(ofTests) })
  }

  onPassed(job: Job): void {
    this.#save({ ...this.#run, jobs: this.#run.jobs.filter((other) => other !== job) })
  }

  #save(run: Run): void {
    this.#run = run
    mkdirSync(dirname(this.#path), { recursive: true })
    writeFileSync(`${this.#path}.new`, JSON.stringify(run))
    renameSync(`${this.#path}.new`, this.#path)
  }
}
