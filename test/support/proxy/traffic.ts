// Clients that send requests continuously while a test makes changes.
import { systemClock } from '../../../src/base/clock.ts'

/** A node, or a load balancer. */
interface Gateway {
  call(path: string): Promise<{ readonly status: number }>
}

/** Requests each path repeatedly, and counts responses by status. */
export class Traffic {
  readonly #counts = new Map<string, Record<string, number>>()
  readonly #loops: Promise<void>[]
  #stopping = false

  constructor(node: Gateway, paths: readonly string[]) {
    this.#loops = paths.map((path) => this.#loop(node, path))
  }

  /** Numbers of responses by path and status. */
  async stop(): Promise<ReadonlyMap<string, Record<string, number>>> {
    this.#stopping = true
    await Promise.all(this.#loops)
    return this.#counts
  }

  async #loop(node: Gateway, path: string): Promise<void> {
    const counts: Record<string, number> = {}
    this.#counts.set(path, counts)
    while (!this.#stopping) {
      const status = await node.call(path).then(
        (answer) => String(answer.status),
        (error) => String(error),
      )
      counts[status] = (counts[status] ?? 0) + 1
      await systemClock.sleep(5)
    }
  }
}
