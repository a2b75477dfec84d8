// Lets only one correction of a caller run in the cluster at a time. A correction reads the counts before it
// writes them, and may reach several stores, so two at once could undo each other.
//
// Every node except data planes keeps the locks, and all that reply must grant one. Postgres is not involved,
// since counts in Redis can be corrected without it.
import QuickLRU from 'quick-lru'
import { z } from 'zod'
import { AdminError } from '../../admin/server/errors.ts'
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { isDataPlane } from '../../cluster/membership/member.ts'
import { type QueryableCluster, QueryDefinition } from '../../cluster/query-definition.ts'

/** The lock of a node that has crashed ends after this time. */
const leaseMs = 10_000
const renewalIntervalMs = 2000

/** The timeout for acquiring the lock while other nodes hold it. */
const waitMsMax = 30_000

/** The longest pause between attempts. A correction usually takes a few milliseconds. */
const retryMsMax = 100

/** The maximum number of quota corrections that hold a lock at once. */
const locksMax = 10_000

const lockRequest = z.object({ caller: z.string(), owner: z.string(), releases: z.boolean() })
const lockQuery = new QueryDefinition('usage-lock', lockRequest, z.boolean())

export class CorrectionLock {
  readonly #cluster: QueryableCluster
  readonly #clock: Clock
  readonly #random: Random
  readonly #held = new QuickLRU<string, { owner: string; endsAtMs: number }>({ maxSize: locksMax })
  /** By caller, the end of the last correction that this node has queued. */
  readonly #queues = new Map<string, Promise<unknown>>()

  constructor(cluster: QueryableCluster, { clock, random }: { clock: Clock; random: Random }) {
    this.#cluster = cluster
    this.#clock = clock
    this.#random = random
  }

  readonly answers = lockQuery.handleWith(({ caller, owner, releases }) => {
    const nowMs = this.#clock.monotonic()
    const held = this.#held.get(caller)
    if (held && held.owner !== owner && nowMs < held.endsAtMs) return false
    if (releases) this.#held.delete(caller)
    else this.#held.set(caller, { owner, endsAtMs: nowMs + leaseMs })
    return true
  })

  /**
   * Runs `correct` after this node's earlier corrections of the caller.
   * @param isAbandoned  true once the client has given up. Its correction must then not follow a later one.
   * @throws {AdminError} 503 if it is abandoned, or if other nodes keep the lock for too long
   */
  hold<T>(caller: string, isAbandoned: () => boolean, correct: () => Promise<T>): Promise<T> {
    const earlier = this.#queues.get(caller) ?? Promise.resolve()
    const result = earlier.then(() => this.#holdInCluster(caller, isAbandoned, correct))
    const ended = Promise.allSettled([result]).then(() => {
      if (this.#queues.get(caller) === ended) this.#queues.delete(caller)
    })
    this.#queues.set(caller, ended)
    return result
  }

  async #holdInCluster<T>(caller: string, isAbandoned: () => boolean, correct: () => Promise<T>): Promise<T> {
    const endsAtMs = this.#clock.monotonic() + waitMsMax
    while (!isAbandoned() && this.#clock.monotonic() < endsAtMs) {
      const owner = this.#random.hex(8)
      const ending = new AbortController()
      try {
        const replies = await this.#send({ caller, owner, releases: false })
        if (![...replies.values()].includes(false) && !isAbandoned()) {
          this.#renew(caller, owner, ending.signal).catch(() => undefined)
          return await correct()
        }
      } finally {
        ending.abort()
        // The response need not wait for a slow node. If the release is lost, the lease ends.
        this.#send({ caller, owner, releases: true }).catch(() => undefined)
      }
      await this.#clock.sleep(this.#random.fraction() * retryMsMax)
    }
    throw new AdminError(503, "Other adjustments of this caller's usage are in progress")
  }

  async #renew(caller: string, owner: string, signal: AbortSignal): Promise<void> {
    await this.#clock.sleep(renewalIntervalMs, signal)
    while (!signal.aborted)
      await Promise.all([
        this.#send({ caller, owner, releases: false }),
        this.#clock.sleep(renewalIntervalMs, signal),
      ])
  }

  #send(request: z.input<typeof lockRequest>): Promise<Map<string, boolean | undefined>> {
    return lockQuery.queryAll(this.#cluster, request, {
      isReport: true,
      only: ({ name }) => !isDataPlane(name),
    })
  }
}
