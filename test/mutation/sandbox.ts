// A temporary copy of the checkout with instrumented sources, in which tests run with or without a mutant.
import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { chmod, cp, mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import type { TestResult } from '../runner/job-reporter.ts'
import { quickenImports } from '../runner/quick-imports.ts'
import { type Outcome, runTimed } from '../runner/timed-process.ts'
import { prepareServer } from '../support/datastore/postgres.ts'
import { bundleProgram } from '../support/node/bundle.ts'
import { root } from '../support/sources.ts'
import type { Mutant, SourceFile } from './mutant.ts'

/** A run of a test file without a mutant. */
export interface Baseline {
  readonly test: string
  /** The mutants whose code has run. */
  readonly switchNames: ReadonlySet<string>
  readonly skippedTests: number
  /** Beyond these time limits, the file counts as hanging. */
  readonly limits: Limits
}

interface Limits {
  readonly testMs: number
  readonly totalMs: number
}

interface TestRun extends Outcome {
  /** The first test that failed, or how mocha ended. Undefined if all tests passed. */
  readonly failure: string | undefined
  readonly results: readonly TestResult[]
}

/** Without a mutant, only a test that is broken comes near these time limits. */
const baselineLimits: Limits = { testMs: 300_000, totalMs: 1_800_000 }

/** The limits with a mutant are wide, because a slow test would count as a detection. */
const slowdownMax = 6
const testMsMin = 30_000

export class Sandbox {
  readonly #dir = mkdtempSync(join(tmpdir(), 'troop-mutate-'))
  readonly #checkout = join(this.#dir, 'checkout')
  readonly #baselines = new Map<string, Promise<Baseline>>()
  readonly #onBaseline: ((baseline: Baseline) => void) | undefined
  #env: NodeJS.ProcessEnv = {}

  private constructor(onBaseline: ((baseline: Baseline) => void) | undefined) {
    this.#onBaseline = onBaseline
  }

  /** The sandbox is removed when this process exits. */
  static async create(
    instrumented: readonly SourceFile[],
    onBaseline?: (baseline: Baseline) => void,
  ): Promise<Sandbox> {
    const sandbox = new Sandbox(onBaseline)
    process.once('exit', () => rmSync(sandbox.#dir, { recursive: true, force: true, maxRetries: 3 }))
    await sandbox.#copyCheckout(instrumented)
    await sandbox.#build()
    return sandbox
  }

  /**
   * Runs the file at the first call only.
   * @throws if it fails, since it would seem to detect every mutant
   */
  baselineOf(test: string): Promise<Baseline> {
    const baseline = this.#baselines.get(test) ?? this.#measure(test)
    this.#baselines.set(test, baseline)
    return baseline
  }

  /** Returns the first test that fails with the mutant, or undefined if all pass. */
  async failureWith({ switchName }: Mutant, { test, limits }: Baseline): Promise<string | undefined> {
    return (await this.#run(test, { MUTANT_SWITCH: switchName }, limits)).failure
  }

  async #measure(test: string): Promise<Baseline> {
    const file = join(await mkdtemp(join(this.#dir, 'coverage-')), 'switches')
    await writeFile(file, '')
    const { failure, output, seconds, results } = await this.#run(
      test,
      { MUTANT_COVERAGE: file },
      baselineLimits,
    )
    if (failure) throw new Error(`${test} fails without a mutant: ${failure}\n${output}`)
    const testMs = Math.max(testMsMin, ...results.map(({ wallMs }) => slowdownMax * wallMs))
    const baseline = {
      test,
      switchNames: new Set((await readFile(file, 'utf8')).match(/.+/g)),
      skippedTests: results.filter(({ state }) => state === 'skipped').length,
      limits: { testMs, totalMs: Math.ceil(testMs + slowdownMax * seconds * 1000) },
    }
    this.#onBaseline?.(baseline)
    return baseline
  }

  async #copyCheckout(instrumented: readonly SourceFile[]): Promise<void> {
    // Postgres runs under another account if the tests run as root.
    await chmod(this.#dir, 0o755)
    const listing = ['ls-files', '-z', '--cached', '--others', '--exclude-standard']
    const paths = execFileSync('git', listing, { cwd: root, encoding: 'utf8' }).split('\0')
    for (const name of new Set(paths.map((path) => path.replace(/\/.*/, ''))))
      if (name && name !== 'node_modules')
        await cp(join(root, name), join(this.#checkout, name), { recursive: true })
    for (const name of ['node_modules', 'dist', '../shared'])
      if (existsSync(join(root, name))) await symlink(join(root, name), join(this.#checkout, name))
    for (const { path, text } of instrumented) {
      const probe = relative(dirname(path), 'test/mutation/probe.ts')
      await writeFile(join(this.#checkout, path), `import '${probe}'\n${text}`)
    }
  }

  async #build(): Promise<void> {
    const bundleDir = join(this.#dir, 'bundle')
    await mkdir(bundleDir)
    const [server, bundle] = await Promise.all([prepareServer(), bundleProgram(bundleDir, this.#checkout)])
    await quickenImports(join(bundleDir, 'dist'))
    this.#env = { ...process.env, ...server, ...bundle, NODE_COMPILE_CACHE: join(this.#dir, 'compiled') }
  }

  async #run(test: string, variables: NodeJS.ProcessEnv, limits: Limits): Promise<TestRun> {
    // A test that is killed cannot remove its files.
    const scratch = await mkdtemp(join(this.#dir, 't'))
    await chmod(scratch, 0o1777)
    const results: TestResult[] = []
    const failed = new AbortController()
    const timeLimit = AbortSignal.timeout(limits.totalMs)
    const outcome = await runTimed(
      mochaArguments(test, limits),
      { ...this.#env, ...variables, TMPDIR: scratch },
      (result) => {
        results.push(result)
        // After a failure, a mutant can also make the hooks hang. Without one, mocha must print the error.
        if (result.state === 'failed' && variables.MUTANT_SWITCH) failed.abort()
      },
      { cwd: this.#checkout, signal: AbortSignal.any([failed.signal, timeLimit]) },
    )
    await rm(scratch, { recursive: true, force: true, maxRetries: 3 })
    const ending = timeLimit.aborted ? 'the tests did not finish' : `mocha exited with ${outcome.code}`
    const failure =
      results.find(({ state }) => state === 'failed')?.title ?? (outcome.code === 0 ? undefined : ending)
    return { ...outcome, failure, results }
  }
}

function mochaArguments(test: string, { testMs }: Limits): string[] {
  const options = [
    '--bail',
    '--exit',
    '--timeout',
    String(testMs),
    '--reporter',
    './test/runner/job-reporter.ts',
  ]
  return [process.execPath, '--min-semi-space-size=64', 'node_modules/mocha/bin/mocha.js', ...options, test]
}
