// A node keeps its own count beside that in Postgres or Redis. The own count takes a request first, so a
// store that has lost counts grants no limit twice, and it decides alone while the store is away. Calendar
// periods in Redis follow known-counts.ts instead.
import { type PerPeriod, periods, perPeriod, windowEndsAt } from '../../../base/calendar.ts'
import type { Ask, Counting, Tally } from '../../api/host.ts'
import { andThen } from '../../api/plugin.ts'
import type { NodeHost } from '../../api/shipped.ts'

/** The calls with which `sharedOrOwn` completes the decision about one request. */
export interface SharedSteps<T> {
  /** Takes the request from the store, as one that passes if the store fails. */
  take(): T | Promise<T>
  /**
   * Returns the refusal of a request with the higher of both counts, since its headers tell of all limits.
   */
  refuse(): T | Promise<T>
  /** Removes the request from the node's count, in the window of `at`. */
  giveBack(at: number): void
}

/**
 * Returns the decision of both counts, or `own` if the store fails. The store's counters log the cause.
 * @param own  the decision of the node's count, taken just now
 */
export function sharedOrOwn<T extends { readonly counted: boolean }>(
  { clock, pluginCounters }: NodeHost,
  own: T,
  steps: SharedSteps<T>,
): T | Promise<T> {
  const at = clock.now()
  const shared = own.counted ? steps.take() : steps.refuse()
  const follow = (tally: T) => {
    if (own.counted && !tally.counted) steps.giveBack(at)
    return tally
  }
  if (!(shared instanceof Promise)) return follow(shared)
  return shared.then(follow, () => {
    if (own.counted) pluginCounters?.add('uncountedRequests')
    return own
  })
}

/** @param storeName  keeps the own counts apart from those of `policy: local`, and of other stores */
export function withOwnCount(
  host: NodeHost,
  store: Counting,
  storeName: string,
): Counting & { readonly store: Counting } {
  const { local } = host.counters
  const ownAsk = (ask: Ask) => ({ ...ask, table: `${storeName} ${ask.table}` })
  return {
    store,
    take: (ask) =>
      andThen(local.take(ownAsk(ask)), (own) =>
        sharedOrOwn<Tally>(host, own, {
          take: () => store.take(ask),
          refuse: () =>
            andThen(store.read({ ...ask, ahead: true }), (used) => ({
              counted: false,
              used: higherOf(used, own.used),
            })),
          giveBack: (at) => local.add(ownAsk(ask), -(ask.cost ?? 1), at),
        }),
      ),
    async read(ask) {
      const own = await local.read(ownAsk(ask))
      const endsAt = windowEndsAt(periods.find((period) => ask.limits[period]) ?? 'year', host.clock.now())
      try {
        return higherOf(await store.read(ask), own)
      } catch {
        // Responses have gone on during the wait, but a later window is not that of this request.
        return host.clock.now() < endsAt ? local.read(ownAsk(ask)) : own
      }
    },
    add(ask, times, at) {
      local.add(ownAsk(ask), times, at)
      store.add(ask, times, at)
    },
  }
}

function higherOf(one: PerPeriod<number>, other: PerPeriod<number>): PerPeriod<number> {
  return perPeriod(periods.map((period) => Math.max(one[period], other[period])))
}
