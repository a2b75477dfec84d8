// Assigns processes to CPU cores. The proxies get a dedicated core, so that other processes take none of
// their CPU time.
import { execFile } from 'node:child_process'
import { availableParallelism, loadavg } from 'node:os'
import { promisify } from 'node:util'
import { findProgram } from '../../support/programs/program.ts'

const cores = { proxy: 1, others: 0, any: `0-${availableParallelism() - 1}` }

export class Cores {
  readonly #isSplit: boolean
  /** Describes the machine, for printing above a benchmark's table. */
  readonly machine = `${availableParallelism()} cores, load ${loadavg()[0]?.toFixed(1)} before it began`

  /** A toy run pins nothing, since it shares the cores and its process with other tests. */
  constructor(toy: boolean) {
    this.#isSplit = !toy && availableParallelism() > 1 && findProgram('taskset') !== undefined
  }

  /** The command prefix that runs a command on this core. */
  commandFor(what: keyof typeof cores): readonly string[] {
    return this.#isSplit ? ['taskset', '-c', String(cores[what])] : []
  }

  /** Pins all threads of a process. */
  async pin(pid: number, what: keyof typeof cores): Promise<void> {
    if (this.#isSplit) await promisify(execFile)('taskset', ['-acp', String(cores[what]), String(pid)])
  }
}
