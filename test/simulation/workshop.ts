// Injects a mistake (see mutations.ts) into a copy of the source, and counts the seeds until the oracle
// detects it.
import { execFile } from 'node:child_process'
import { cp, mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { root } from '../support/sources.ts'
import type { Mutation } from './mutations.ts'

export interface Detection {
  readonly mistake: string
  /** How many seeds it took; undefined when none found it. */
  readonly seeds: number | undefined
  /** The invariant that was violated. */
  readonly claim: string | undefined
  /** The file of the scenario that has found it in place of a seed. */
  readonly scenario?: string
}

/** The copy of the source into which mistakes are injected, one at a time. */
export class MutationSandbox {
  readonly #dir: string
  readonly #seedsMax: number

  private constructor(dir: string, seedsMax: number) {
    this.#dir = dir
    this.#seedsMax = seedsMax
  }

  /** @param seedsMax  after this many seeds, a mistake counts as not found */
  static async open(seedsMax: number): Promise<MutationSandbox> {
    const dir = await mkdtemp(join(tmpdir(), 'troop-mutants-'))
    const workshop = new MutationSandbox(dir, seedsMax)
    for (const path of [
      'package.json',
      'src',
      'migrations',
      'test/simulation',
      'test/support/permissive-options.ts',
    ]) {
      await mkdir(dirname(join(dir, path)), { recursive: true })
      await cp(join(root, path), join(dir, path), { recursive: true })
    }
    await symlink(join(root, 'node_modules'), join(dir, 'node_modules'))
    return workshop
  }

  /**
   * Runs seeds until one fails.
   * @throws if the mistake no longer applies to the source
   */
  async try({ mistake, edits, hybrid, fleet, scenario }: Mutation, seed: number): Promise<Detection> {
    if (scenario && (await this.#fails(scenario)))
      throw new Error(`"${mistake}": its scenario fails without it`)
    const originals = new Map<string, string>()
    try {
      for (const { file, from, to } of edits) {
        const text = await readFile(join(this.#dir, file), 'utf8')
        if (text.split(from).length !== 2) throw new Error(`"${mistake}": ${file} has not once: ${from}`)
        if (!originals.has(file)) originals.set(file, text)
        await writeFile(
          join(this.#dir, file),
          text.replace(from, () => to),
        )
      }
      if (scenario) {
        const isFound = await this.#fails(scenario)
        return { mistake, seeds: undefined, claim: undefined, ...(isFound && { scenario: scenario.file }) }
      }
      return { mistake, ...(await this.#seedsUntilFailure(seed, hybrid, fleet)) }
    } finally {
      for (const [file, text] of originals) await writeFile(join(this.#dir, file), text)
    }
  }

  async close(): Promise<void> {
    await rm(this.#dir, { recursive: true, force: true })
  }

  async #fails({ file, title }: NonNullable<Mutation['scenario']>): Promise<boolean> {
    const mocha = join(root, 'node_modules/mocha/bin/mocha.js')
    const flags = ['--no-config', '--no-package', '--exit', '--fail-zero', '--timeout', '300000']
    return promisify(execFile)(process.execPath, [mocha, ...flags, '--fgrep', title, file], {
      cwd: this.#dir,
    }).then(
      () => false,
      () => true,
    )
  }

  async #seedsUntilFailure(
    seed: number,
    hybrid = false,
    fleet = false,
  ): Promise<Pick<Detection, 'seeds' | 'claim'>> {
    const file = join(this.#dir, 'test', 'simulation', 'first-failure.ts')
    const { stdout } = await promisify(execFile)(process.execPath, [
      file,
      String(seed),
      String(this.#seedsMax),
      ...(hybrid ? ['--hybrid'] : []),
      ...(fleet ? [] : ['--plain']),
    ])
    const [seeds, claim] = stdout.trim().split(' ')
    return seeds === 'none' ? { seeds: undefined, claim: undefined } : { seeds: Number(seeds), claim }
  }
}
