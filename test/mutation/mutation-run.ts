// Tests chosen mutants, each with the test files of its area that reach it.
//
// Invariant: a mutant counts as detected only if a test file passes without it, and fails twice with it. The
// file runs alone each time. So neither a broken test nor a rare failure raises the result.
import { readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { ConcurrencyLimiter } from '../../src/base/concurrency-limiter.ts'
import { root } from '../support/sources.ts'
import { type Instrumented, instrument, type Mutant } from './mutant.ts'
import { type Baseline, Sandbox } from './sandbox.ts'
import { type Scope, sourcesOf, testsOf } from './scope.ts'

export interface MutantResult {
  readonly mutant: Mutant
  /** The test that has detected the mutant. Undefined for a survivor. */
  readonly detectedBy: string | undefined
  /** False if no test runs the mutant's code. */
  readonly isReached: boolean
}

export interface RunOptions {
  /** The number of mutants under test at once. */
  readonly jobs: number
  onBaseline?(baseline: Baseline): void
  onVerdict?(verdict: MutantResult): void
}

/** The folders of `test`, from the quickest tests to the slowest. */
const testKinds = ['unit', 'integration', 'simulation', 'system']

export class MutationRun {
  readonly #areas: readonly { readonly sources: readonly string[]; readonly tests: readonly string[] }[]
  readonly #instrumented: Instrumented

  private constructor(scope: Scope, instrumented: Instrumented) {
    this.#areas = Object.values(scope).map((area) => ({ sources: sourcesOf(area), tests: testsOf(area) }))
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

  /** @throws if a test file fails without a mutant */
  async test(
    chosen: readonly Mutant[],
    { jobs, onBaseline, onVerdict }: RunOptions,
  ): Promise<MutantResult[]> {
    const sandbox = await Sandbox.create(this.#instrumented.files, onBaseline)
    const limiter = new ConcurrencyLimiter(jobs)
    const judge = async (mutant: Mutant) => {
      const verdict = await this.#judge(mutant, sandbox)
      onVerdict?.(verdict)
      return verdict
    }
    return Promise.all(chosen.map((mutant) => limiter.run(() => judge(mutant))))
  }

  async #judge(mutant: Mutant, sandbox: Sandbox): Promise<MutantResult> {
    let isReached = false
    for (const test of this.#testsFor(mutant)) {
      const baseline = await sandbox.baselineOf(test)
      if (!baseline.switchNames.has(mutant.switchName)) continue
      isReached = true
      const detectedBy =
        (await sandbox.failureWith(mutant, baseline)) && (await sandbox.failureWith(mutant, baseline))
      if (detectedBy) return { mutant, detectedBy, isReached }
    }
    return { mutant, detectedBy: undefined, isReached }
  }

  /** Test files that are named after the mutant's file or folder come first, and then the quicker kinds. */
  #testsFor({ path }: Mutant): string[] {
    const names = [basename(path, '.ts'), basename(dirname(path)).replace(/-.*/, '')]
    const isNamesake = (test: string) => names.some((name) => test.includes(`/${name}`))
    const kindOf = (test: string) => testKinds.indexOf(String(test.split('/')[1]))
    const tests = this.#areas.find(({ sources }) => sources.includes(path))?.tests ?? []
    return tests.toSorted((a, b) => Number(isNamesake(b)) - Number(isNamesake(a)) || kindOf(a) - kindOf(b))
  }
}
