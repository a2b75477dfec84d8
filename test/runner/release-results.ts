// The results of `.ci/release` for one commit, which let it resume. Each job appends its result as it ends,
// so an interrupted part keeps its progress. A part has passed when all its jobs have.
import { execFileSync } from 'node:child_process'
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname, relative, resolve } from 'node:path'
import { root } from '../support/sources.ts'
import { type Job, jobsOf } from './jobs.ts'

export class ReleaseResults {
  readonly #repository: string
  /** Undefined once the work tree has differed from the commit. Results then stay in memory. */
  #commit: string | undefined
  /** Whether each job has passed, by its key. */
  readonly #results = new Map<string, boolean>()

  constructor(repository = root) {
    this.#repository = repository
    this.#commit = this.#cleanCommit()
    const path = this.#commit && this.#pathOf(this.#commit)
    if (!path || !existsSync(path)) return
    for (const [, result, key = ''] of readFileSync(path, 'utf8').matchAll(/^(passed|failed) (.+)\n/gm))
      this.#results.set(key, result === 'passed')
  }

  hasPassed(job: Job): boolean {
    return this.#results.get(keyOf(job)) === true
  }

  record(job: Job, hasPassed: boolean): void {
    this.#results.set(keyOf(job), hasPassed)
    if (this.#cleanCommit() !== this.#commit) this.#commit = undefined
    if (!this.#commit) return
    const path = this.#pathOf(this.#commit)
    mkdirSync(dirname(path), { recursive: true })
    appendFileSync(path, `${hasPassed ? 'passed' : 'failed'} ${keyOf(job)}\n`)
  }

  table(parts: readonly string[]): string {
    const results = parts.map((part) => this.#resultOf(part))
    const width = Math.max(...parts.map(({ length }) => length))
    const passed = `${results.filter((result) => result === 'passed').length} of ${parts.length} parts have passed`
    return [
      ...parts.map((part, i) => `${part.padEnd(width)}  ${results[i]}`),
      this.#commit
        ? `${passed} on ${this.#commit}.`
        : `${passed}. Results are recorded only while the work tree is clean and stays on one commit.`,
    ].join('\n')
  }

  #resultOf(part: string): string {
    const results = jobsOf(part).map((job) => this.#results.get(keyOf(job)))
    if (results.includes(false)) return 'FAILED'
    if (!results.includes(true)) return 'not run'
    return results.includes(undefined) ? 'unfinished' : 'passed'
  }

  /** Returns undefined if a file differs from HEAD, or is neither tracked nor ignored. */
  #cleanCommit(): string | undefined {
    const changes = this.#git('--no-optional-locks', 'status', '--porcelain', '--untracked-files=normal')
    return changes === '' ? this.#git('rev-parse', 'HEAD') : undefined
  }

  /** All work trees of a repository share this file. */
  #pathOf(commit: string): string {
    return resolve(this.#repository, this.#git('rev-parse', '--git-common-dir'), 'release-results', commit)
  }

  #git(...args: readonly string[]): string {
    return execFileSync('git', args, { cwd: this.#repository, encoding: 'utf8' }).trim()
  }
}

function keyOf({ files, runtime }: Job): string {
  return runtime ? `${files.join(' ')} on ${relative(root, runtime)}` : files.join(' ')
}
