// A temporary copy of the checkout with instrumented sources, in which tests run with or without a mutant.
import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { chmod, cp, mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import type { TestResult } from '../runner/job-reporter.ts'
import { quickenImports } from '../runner/quick-imports.ts'
import { runTimed } from '../runner/timed-process.ts'
import { prepareServer } from '../support/datastore/postgres.ts'
import { bundleProgram } from '../support/node/bundle.ts'
import { root } from '../support/sources.ts'
import type { Mutant, SourceFile } from './mutant.ts'

export interface TestRun {
  /** The first test that failed, or how mocha ended. Undefined if all tests passed. */
  readonly failure: string | undefined
  readonly output: string
  readonly seconds: number
  readonly slowestTestMs: number
}

export interface Limits {
  readonly testMs: number
  readonly totalMs: number
}

/** Without a mutant, only a test that is broken comes near these. */
const generousLimits: Limits = { testMs: 300_000, totalMs: 1_800_000 }

export class Sandbox {
  readonly #dir = mkdtempSync(join(tmpdir(), 'troop-mutate-'))
  readonly #checkout = join(this.#dir, 'checkout')
  #env: NodeJS.ProcessEnv = {}

  /** The sandbox is removed when this process exits. */
  static async create(instrumented: readonly SourceFile[]): Promise<Sandbox> {
    const sandbox = new Sandbox()
    process.once('exit', () => rmSync(sandbox.#dir, { recursive: true, force: true, maxRetries: 3 }))
    await sandbox.#copyCheckout(instrumented)
    await sandbox.#build()
    return sandbox
  }

  /** Runs a test file without a mutant. */
  async measure(test: string): Promise<TestRun & { readonly switchNames: ReadonlySet<string> }> {
    const file = join(await mkdtemp(join(this.#dir, 'coverage-')), 'switches')
    await writeFile(file, '')
    const run = await this.#run([test], { MUTANT_COVERAGE: file }, generousLimits)
    return { ...run, switchNames: new Set((await readFile(file, 'utf8')).split('\n')) }
  }

  /** Runs test files in their order, until a test fails. */
  test({ switchName }: Mutant, tests: readonly string[], limits: Limits): Promise<TestRun> {
    return this.#run(tests, { MUTANT_SWITCH: switchName }, limits)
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

  async #run(tests: readonly string[], variables: NodeJS.ProcessEnv, limits: Limits): Promise<TestRun> {
    // A test that is killed cannot remove its files.
    const scratch = await mkdtemp(join(this.#dir, 't'))
    await chmod(scratch, 0o1777)
    const results: TestResult[] = []
    const failed = new AbortController()
    const timeLimit = AbortSignal.timeout(limits.totalMs)
    const { code, output, seconds } = await runTimed(
      mochaWords(tests, limits),
      { ...this.#env, ...variables, TMPDIR: scratch },
      (result) => {
        results.push(result)
        // After a failure, a mutant can also make the hooks hang. Without one, mocha must print the error.
        if (result.state === 'failed' && variables.MUTANT_SWITCH) failed.abort()
      },
      { cwd: this.#checkout, signal: AbortSignal.any([failed.signal, timeLimit]) },
    )
    await rm(scratch, { recursive: true, force: true, maxRetries: 3 })
    const ending = timeLimit.aborted ? 'the tests did not finish' : `mocha exited with ${code}`
    const failure =
      results.find(({ state }) => state === 'failed')?.title ?? (code === 0 ? undefined : ending)
    return { failure, output, seconds, slowestTestMs: Math.max(0, ...results.map(({ wallMs }) => wallMs)) }
  }
}

function mochaWords(tests: readonly string[], { testMs }: Limits): string[] {
  const options = [
    '--bail',
    '--exit',
    '--timeout',
    String(testMs),
    '--reporter',
    './test/runner/job-reporter.ts',
  ]
  return [
    process.execPath,
    '--min-semi-space-size=64',
    'node_modules/mocha/bin/mocha.js',
    ...options,
    ...tests,
  ]
}
