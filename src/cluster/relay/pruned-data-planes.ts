// The data planes that `force-leave --prune` has taken off the list of members. Their rows stay until they
// expire, since a removed node may still run and must find out.
import { z } from 'zod'
import type { Answers, ClusterQuery } from '../cluster-query.ts'
import { isInMesh, type Member } from '../membership/member.ts'

/** Wire format: fields may only be added. */
const method = 'data-plane.prune'
const params = z.object({ name: z.string() })

/** A node that misses the call only lists the data plane as `left`, so the command does not wait long. */
const limitMs = 1000

export class PrunedDataPlanes {
  readonly answers: Answers = { [method]: (given) => this.#add(params.parse(given).name) }
  readonly #all: () => readonly Member[]
  /** The pruned generation of each name. */
  #lives = new Map<string, number>()

  constructor(all: () => readonly Member[]) {
    this.#all = all
  }

  /** Returns the data planes that are not pruned. */
  rest(): readonly Member[] {
    return this.#all().filter(({ name, life, status }) => status !== 'left' || this.#lives.get(name) !== life)
  }

  /** Tells all nodes of the mesh, this one included. */
  async prune(name: string, ask: ClusterQuery['ask']): Promise<void> {
    await ask(method, { name }, { isReport: true, limitMs, only: isInMesh })
  }

  #add(pruned: string): object {
    const kept = this.#all().filter(({ name, life }) => name === pruned || this.#lives.get(name) === life)
    this.#lives = new Map(kept.map(({ name, life }) => [name, life]))
    return {}
  }
}
