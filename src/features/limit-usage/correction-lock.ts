// Lets only one correction of a caller run in the cluster at a time. A correction reads the counts before it
// writes them, and may reach several stores, so two at once could undo each other.
//
// Every node except data planes keeps the locks, and the first by name that replies decides. Postgres is not
// involved, since counts in Redis can be corrected without it.
import QuickLRU from 'quick-lru'
import { z } from 'zod'
import { AdminError } from '../../admin/server/errors.ts'
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { isDataPlane } from '../../cluster/membership/member.ts'
import { type QueryableCluster, QueryDefinition } from '../../cluster/query-definition.ts'

/** The lock of a node that has crashed ends after this time. A correction waits for as long. */
const leaseMs = 30_000

/** The longest pause between attempts. A correction usually takes a few milliseconds. */
const retryMsMax = 100

/** The maximum number of quota corrections that hold a lock at once. */
const locksMax = 10_000

const lockQuery = new QueryDefinition(
  'usage-lock',
  z.object({ caller: z.string(), owner: z.string(), releases: z.boolean() }),
  z.boolean(),
)

export class CorrectionLock {
  readonly #cluster: QueryableCluster
  readonly #clock: Clock
  readonly #random: Random
  readonly #held = new QuickLRU<string, { owner: string; endsAtMs: number }>({ maxSize: locksMax })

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

  /** @throws {AdminError} 503 if other corrections of the caller keep the lock for too long */
  async hold<T>(caller: string, correct: () => Promise<T>): Promise<T> {
    const owner = this.#random.hex(8)
    const send = (releases: boolean) =>
      lockQuery.queryAll(
        this.#cluster,
        { caller, owner, releases },
        { isReport: true, only: ({ name }) => !isDataPlane(name) },
      )
    const endsAtMs = this.#clock.monotonic() + leaseMs + retryMsMax
    try {
      while (!isGranted(await send(false))) {
        if (this.#clock.monotonic() > endsAtMs)
          throw new AdminError(503, "Other adjustments of this caller's usage are in progress")
        await this.#clock.sleep(this.#random.fraction() * retryMsMax)
      }
      return await correct()
    } finally {
      // The response need not wait for a slow node. If the release is lost, the lease ends.
      send(true).catch(() => undefined)
    }
  }
}

/** Nodes before 0.10.0 do not reply. */
function isGranted(replies: ReadonlyMap<string, boolean | undefined>): boolean {
  const [first] = [...replies.keys()].filter((node) => replies.get(node) !== undefined).sort()
  return first === undefined || replies.get(first) === true
}
