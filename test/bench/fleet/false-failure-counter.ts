// Counts false positives of failure detection in the nodes' logs: one for each time that a node marks a
// running member as failed.
import type { NodeProcess } from '../../support/node/node-process.ts'

const registration = /"life":(\d+),"msg":"registered"/g
const verdict = /"life":(\d+),"msg":"member failed"/g

export class FalseFailureCounter {
  /** The number of characters of each node's output that have been read. */
  readonly #read = new Map<NodeProcess, number>()
  readonly #endedLives = new Set<string | undefined>()
  #false = 0

  /** Begins to read the output of a node that has just been launched. */
  watch(node: NodeProcess): void {
    this.#read.set(node, 0)
  }

  /** Reads the rest of the output of a node that has exited. */
  unwatch(node: NodeProcess): void {
    this.#readOutputs()
    this.#read.delete(node)
  }

  /** From now on, marking the current generation (registration) of one of `nodes` as failed is correct. */
  expectEnd(nodes: readonly NodeProcess[]): void {
    this.#readOutputs()
    for (const { output } of nodes)
      for (const [, life] of output.matchAll(registration)) this.#endedLives.add(life)
  }

  /** Returns the number of false positives since the last call. */
  takeFalse(): number {
    this.#readOutputs()
    const count = this.#false
    this.#false = 0
    return count
  }

  #readOutputs(): void {
    for (const [node, from] of this.#read) {
      const to = node.output.lastIndexOf('\n') + 1
      for (const [, life] of node.output.slice(from, to).matchAll(verdict))
        if (!this.#endedLives.has(life)) this.#false++
      this.#read.set(node, to)
    }
  }
}
