// Tests chosen mutants, each with the test files of its area that reach it.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ConcurrencyLimiter } from '../../src/base/concurrency-limiter.ts'
import { root } from '../support/sources.ts'
import { Coverage, limitsOf, type TestCoverage, testsReaching } from './coverage.ts'
import { type Instrumented, instrument, type Mutant } from './mutant.ts'
import { Sandbox } from './sandbox.ts'
import { type Scope, sourcesOf, testsOf } from './scope.ts'

export interface Verdict {
  readonly mutant: Mutant
  /** The test that has detected the mutant. Undefined for a survivor. */
  readonly detectedBy: string | undefined
  readonly tests: readonly string[]
}

export interface RunOptions {
  /** The number of mocha processes at once. */
  readonly jobs: number
  /** Keeps the coverage between runs. */
  readonly cacheDir: string
  onCoverage?(coverage: TestCoverage): void
  onVerdict?(verdict: Verdict): void
}

export class MutationRun {
  readonly #scope: Scope
  readonly #instrumented: Instrumented

  private constructor(scope: Scope, instrumented: Instrumented) {
    this.#scope = scope
    this.#instrumented = instrumented
  }

  static async of(scope: Scope): Promise<MutationRun> {
    const paths = Object.values(scope).flatMap(sourcesOf)
    const sources = paths.map((path) => ({ path, text: readFileSync(join(root, path), 'utf8') }))
    return new MutationRun(scope, await instrument(sources))
  }

  get mutants(): readonly Mutant[] {
    return this.#instrumented.mutants
  }

  async test(chosen: readonly Mutant[], options: RunOptions): Promise<Verdict[]> {
    const areas = Object.values(this.#scope).map((area) => ({
      sources: sourcesOf(area),
      tests: testsOf(area),
    }))
    const candidatesFor = ({ path }: Mutant) =>
      areas.find(({ sources }) => sources.includes(path))?.tests ?? []
    const paths = areas.flatMap(({ sources, tests }) => [...sources, ...tests])
    const coverage = new Coverage(options.cacheDir, this.mutants, paths)
    const sandbox = await Sandbox.create(this.#instrumented.files)
    const limiter = new ConcurrencyLimiter(options.jobs)

    const measure = async (test: string) => {
      const measured = await coverage.of(test, sandbox)
      options.onCoverage?.(measured)
      return measured
    }
    const needed = [...new Set(chosen.flatMap(candidatesFor))]
    const coverages = await Promise.all(needed.map((test) => limiter.run(() => measure(test))))

    const judge = async (mutant: Mutant) => {
      const candidates = coverages.filter(({ test }) => candidatesFor(mutant).includes(test))
      const reaching = testsReaching(mutant, candidates)
      const tests = reaching.map(({ test }) => test)
      const run = tests.length > 0 ? await sandbox.test(mutant, tests, limitsOf(reaching)) : undefined
      const verdict = { mutant, detectedBy: run?.failure, tests }
      options.onVerdict?.(verdict)
      return verdict
    }
    return Promise.all(chosen.map((mutant) => limiter.run(() => judge(mutant))))
  }
}
