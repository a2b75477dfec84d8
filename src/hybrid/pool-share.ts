// Bounds the Postgres connections and the queued work of all data plane links together, so that the control
// plane keeps capacity for itself.
import { ConcurrencyLimiter } from '../base/concurrency-limiter.ts'
import { NoFreeConnection } from '../datastore/postgres/errors.ts'
import { commitMax } from '../datastore/rows/shared-commits.ts'

/**
 * Runs a call once the queue has a free slot.
 * @throws {NoFreeConnection} if too many calls are waiting
 */
export type CallQueue = <T>(work: () => Promise<T>) => Promise<T>

/** The most waiting calls in each queue. A thousand data planes may register at the same time. */
export const waitingMax = 2000

/**
 * Scans and writes can take long, so each has a limit of its own, which leaves connections for lookups.
 * Writes of one logged row share a commit, and so a connection.
 */
export function createCallQueues(
  poolSize: number,
): Readonly<Record<'read' | 'scan' | 'write' | 'sharedWrite', CallQueue>> {
  const connections = Math.max(1, Math.floor(poolSize * 0.6))
  const all = new ConcurrencyLimiter(connections)
  const createQueue = (concurrency: number, isCounted = true): CallQueue => {
    const limiter = new ConcurrencyLimiter(concurrency)
    return async (work) => {
      if (limiter.waiting >= waitingMax)
        throw new NoFreeConnection('too many calls from data planes are waiting')
      return limiter.run(isCounted ? () => all.run(work) : work)
    }
  }
  return {
    read: createQueue(connections),
    scan: createQueue(2),
    write: createQueue(2),
    sharedWrite: createQueue(commitMax.writes, false),
  }
}

/**
 * Returns a function that runs work at once, as long as the sizes of all unfinished work stay within
 * `sizeMax`. The limit of calls on a link cannot do that, since a call outlasts its link.
 * @param what  describes the work in the error, a {NoFreeConnection}
 */
export function createBudget(sizeMax: number, what: string) {
  let used = 0
  return async <T>(size: number, work: () => Promise<T>): Promise<T> => {
    if (used + size > sizeMax) throw new NoFreeConnection(`too many ${what} from data planes are waiting`)
    used += size
    try {
      return await work()
    } finally {
      used -= size
    }
  }
}
