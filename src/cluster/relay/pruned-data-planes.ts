// The data planes that `force-leave --prune` has taken off the list of members. Their rows stay until they
// expire, since a removed node may still run and must be able to detect its removal.
import { z } from 'zod'
import type { ClusterQuery, QueryHandlers } from '../cluster-query.ts'
import { isInMesh, type Member } from '../membership/member.ts'

/** Wire format: fields may only be added. */
const method = 'data-plane.prune'
const params = z.object({ name: z.string() })

/** A node that misses the call only lists the data plane as `left`, so the command does not wait long. */
const limitMs = 1000

export class PrunedDataPlanes {
  readonly answers: QueryHandlers = { [method]: (given) => this.#add(params.parse(given).name) }
  readonly #all: () => readonly Member[]
  /** The pruned generation of each name. */
  #generations = new Map<string, number>()

  constructor(all: () => readonly Member[]) {
    this.#all = all
  }

  /** Returns the data planes that are not pruned. */
  unpruned(): readonly Member[] {
    return this.#all().filter(
      ({ name, life, status }) => status !== 'left' || this.#generations.get(name) !== life,
    )
  }

  /** Notifies all nodes of the mesh, this one included. */
  async prune(name: string, queryAll: ClusterQuery['queryAll']): Promise<void> {
    await queryAll(method, { name }, { isReport: true, limitMs, only: isInMesh })
  }

  #add(pruned: string): object {
    const kept = this.#all().filter(
      ({ name, life }) => name === pruned || this.#generations.get(name) === life,
    )
    this.#generations = new Map(kept.map(({ name, life }) => [name, life]))
    return {}
  }
}
