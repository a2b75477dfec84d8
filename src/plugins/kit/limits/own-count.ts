// A node keeps its own count beside that in Postgres or Redis, and limits by it while the store is away.
import { periods, windowEndsAt } from '../../../base/calendar.ts'
import type { Ask, Counting } from '../../api/host.ts'
import { andThen } from '../../api/plugin.ts'
import type { NodeHost, WindowAsk } from '../../api/shipped.ts'

/**
 * Returns the store's tally, or `own` if the store fails. The store's counters log the cause.
 * @param own  taken on arrival, or all requests that wait for a timeout would count in the same window
 * @param correct  adds to the node's count if the store has decided otherwise
 */
export function sharedOrOwn<T extends { readonly counted: boolean }>(
  { pluginCounters }: NodeHost,
  shared: T | Promise<T>,
  own: T,
  correct: (times: number) => void,
): T | Promise<T> {
  const follow = (tally: T) => {
    if (tally.counted !== own.counted) correct(tally.counted ? 1 : -1)
    return tally
  }
  if (!(shared instanceof Promise)) return follow(shared)
  return shared.then(follow, () => {
    if (own.counted) pluginCounters?.add('uncountedRequests')
    return own
  })
}

/** Returns the ask for the store. If the store fails, a request above the node's own count is refused. */
export function backedBy<T extends Ask | WindowAsk>(own: { readonly counted: boolean }, ask: T): T {
  return own.counted ? ask : { ...ask, failsClosed: true }
}

export function withOwnCount(host: NodeHost, store: Counting): Counting & { readonly store: Counting } {
  const { local } = host.counters
  // The counts of `policy: local` stay apart.
  const ownAsk = (ask: Ask) => ({ ...ask, table: `own ${ask.table}` })
  return {
    store,
    take: (ask) =>
      andThen(local.take(ownAsk(ask)), (own) =>
        sharedOrOwn(host, store.take(backedBy(own, ask)), own, (times) => local.add(ownAsk(ask), times)),
      ),
    read(ask) {
      const endsAt = windowEndsAt(periods.find((period) => ask.limits[period]) ?? 'year', host.clock.now())
      // A request that has waited beyond its window passes uncounted, or it would use up the next one.
      return Promise.resolve(store.read(ask)).catch((error) =>
        host.clock.now() < endsAt ? local.read(ownAsk(ask)) : Promise.reject(error),
      )
    },
    add(ask, times) {
      local.add(ownAsk(ask), times)
      store.add(ask, times)
    },
  }
}
