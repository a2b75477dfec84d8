// Processes that run simulation seeds in parallel. Seeds are independent of each other.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { type Block, type BlockResult, runBlock } from './tally.ts'

/** The resources that a process has used since it started. */
export interface ResourceUsage {
  readonly cpuMs: number
  readonly memoryBytes: number
}

/** A process that runs blocks of seeds. */
export interface SeedRunner {
  run(block: Block): Promise<BlockResult>
  used(): ResourceUsage
  stop(): void
}

export type Reply = { readonly sum: BlockResult; readonly used: ResourceUsage }

export function ownResourceUsage(): ResourceUsage {
  const { user, system } = process.cpuUsage()
  return { cpuMs: (user + system) / 1000, memoryBytes: process.memoryUsage.rss() }
}

/** Runs seeds in this process. */
export const inProcessRunner: SeedRunner = { run: runBlock, used: ownResourceUsage, stop() {} }

/**
 * Most of a simulation's objects are garbage once its seed is done. With a larger young generation, V8 spends
 * 10% less time on copying live objects.
 */
const nursery = ['--max-semi-space-size=64', '--min-semi-space-size=64']

/** Runs seeds in a child process. */
export class ChildProcessRunner implements SeedRunner {
  readonly #child: ChildProcess
  #used: ResourceUsage = { cpuMs: 0, memoryBytes: 0 }

  constructor() {
    this.#child = fork(fileURLToPath(new URL('hand.ts', import.meta.url)), {
      stdio: 'inherit',
      execArgv: nursery,
    })
  }

  /** @throws if the process exits before it has replied */
  async run(block: Block): Promise<BlockResult> {
    const { from, count } = block
    const ended = new AbortController()
    const ends = once(this.#child, 'exit', { signal: ended.signal }).then(([code, signal]) => {
      throw new Error(`the process that ran seeds ${from} to ${from + count - 1} ended: ${signal ?? code}`)
    })
    try {
      this.#child.send(block)
      const [{ sum, used }] = (await Promise.race([once(this.#child, 'message'), ends])) as [Reply]
      this.#used = used
      return sum
    } finally {
      ends.catch(() => undefined)
      ended.abort()
    }
  }

  used(): ResourceUsage {
    return this.#used
  }

  stop(): void {
    if (this.#child.connected) this.#child.disconnect()
  }
}
