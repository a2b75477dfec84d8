// Blocks the reads and writes of some files, in the processes that were started with `env`. A frozen file
// system would need root, and still serve reads.
import { existsSync } from 'node:fs'
import { mkdtemp, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { requireProgram } from '../../support/programs/program.ts'
import { runProgram } from '../../support/programs/run-program.ts'
import { until } from '../../support/wait.ts'

export type Access = 'reads' | 'writes'

export class StallingDisk {
  readonly #dir: string

  private constructor(dir: string) {
    this.#dir = dir
  }

  /** Skips the tests of `context` without a C compiler. */
  static async make(context: Mocha.Context): Promise<StallingDisk> {
    const compiler = requireProgram(context, 'gcc')
    const disk = new StallingDisk(await mkdtemp(join(tmpdir(), 'troop-disk-')))
    const source = join(import.meta.dirname, 'stalling-disk.c')
    await runProgram(compiler, '-shared', '-fPIC', '-o', disk.#library, source)
    return disk
  }

  get env(): Readonly<Record<string, string>> {
    return { LD_PRELOAD: this.#library, STALL_READS: this.#link('reads'), STALL_WRITES: this.#link('writes') }
  }

  /** Stalls all files whose path begins with `prefix`. */
  async stall(prefix: string, ...accesses: readonly Access[]): Promise<void> {
    for (const access of accesses) {
      await rm(`${this.#link(access)}.blocked`, { force: true })
      await symlink(prefix, this.#link(access))
    }
  }

  /** Waits until the last stall has blocked a call. */
  untilBlocked(access: Access): Promise<void> {
    return until(() => existsSync(`${this.#link(access)}.blocked`), { claim: `blocked ${access}` })
  }

  async resume(): Promise<void> {
    for (const access of ['reads', 'writes'] as const) await rm(this.#link(access), { force: true })
  }

  async remove(): Promise<void> {
    await rm(this.#dir, { recursive: true, force: true })
  }

  get #library(): string {
    return join(this.#dir, 'stalling-disk.so')
  }

  #link(access: Access): string {
    return join(this.#dir, access)
  }
}
