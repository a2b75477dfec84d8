// Which mutants each test file reaches. Measuring takes a run of the file, so results are kept on disk until
// the test file changes, or a source file that it has reached.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { root } from '../support/sources.ts'
import { hashOf, type Mutant } from './mutant.ts'
import type { Limits, Sandbox } from './sandbox.ts'

export interface TestCoverage {
  readonly test: string
  readonly mutantIds: ReadonlySet<string>
  readonly seconds: number
  readonly slowestTestMs: number
}

interface Stored extends Omit<TestCoverage, 'mutantIds'> {
  readonly mutantIds: readonly string[]
  /** By path. */
  readonly hashes: Readonly<Record<string, string>>
}

/** A test counts as hanging if it takes this many times longer than it did without a mutant. */
const slowdownMax = 6

export class Coverage {
  readonly #dir: string
  readonly #mutants: readonly Mutant[]
  readonly #hashes: ReadonlyMap<string, string>

  /**
   * @param dir    keeps the results between runs
   * @param paths  all test and source files. They are read now, since they may be edited during a run.
   */
  constructor(dir: string, mutants: readonly Mutant[], paths: readonly string[]) {
    this.#dir = dir
    this.#mutants = mutants
    this.#hashes = new Map(paths.map((path) => [path, hashOf(readFileSync(join(root, path), 'utf8'))]))
  }

  /** @throws if the test file fails without a mutant, since it would seem to detect every one */
  async of(test: string, sandbox: Sandbox): Promise<TestCoverage> {
    const file = join(this.#dir, `${test}.json`)
    const stored = this.#read(file) ?? this.#write(file, await this.#measure(test, sandbox))
    return { ...stored, mutantIds: new Set(stored.mutantIds) }
  }

  #read(file: string): Stored | undefined {
    if (!existsSync(file)) return undefined
    const stored: Stored = JSON.parse(readFileSync(file, 'utf8'))
    const isCurrent = Object.entries(stored.hashes).every(([path, hash]) => this.#hashes.get(path) === hash)
    return isCurrent ? stored : undefined
  }

  #write(file: string, stored: Stored): Stored {
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, JSON.stringify(stored))
    return stored
  }

  async #measure(test: string, sandbox: Sandbox): Promise<Stored> {
    const { failure, output, seconds, slowestTestMs, switchNames } = await sandbox.measure(test)
    if (failure) throw new Error(`${test} fails without a mutant: ${failure}\n${output}`)
    const reached = this.#mutants.filter(({ switchName }) => switchNames.has(switchName))
    const paths = [test, ...reached.map(({ path }) => path)]
    const hashes = Object.fromEntries(paths.map((path) => [path, String(this.#hashes.get(path))]))
    return { test, mutantIds: reached.map(({ id }) => id), seconds, slowestTestMs, hashes }
  }
}

/** Returns the test files that reach a mutant. Those that are named after its file or folder come first. */
export function testsReaching({ id, path }: Mutant, coverages: readonly TestCoverage[]): TestCoverage[] {
  const names = [basename(path, '.ts'), basename(dirname(path))]
  const distance = ({ test }: TestCoverage) => (names.some((name) => basename(test).startsWith(name)) ? 0 : 1)
  return coverages
    .filter(({ mutantIds }) => mutantIds.has(id))
    .sort((a, b) => distance(a) - distance(b) || a.seconds - b.seconds)
}

/** The limits are wide, because a slow test would count as a detection. */
export function limitsOf(coverages: readonly TestCoverage[]): Limits {
  const slowestTestMs = Math.max(...coverages.map(({ slowestTestMs }) => slowestTestMs))
  const testMs = Math.max(45_000, slowdownMax * slowestTestMs)
  const seconds = coverages.reduce((sum, { seconds }) => sum + seconds, 0)
  return { testMs, totalMs: Math.ceil(testMs + slowdownMax * seconds * 1000) }
}
