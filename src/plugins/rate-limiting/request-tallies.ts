// Counts each request once, even if `access` runs again after a configuration change.

import type { Ask, Counting, Tally } from '../../plugin-api/host.ts'
import { andThen } from '../../plugin-api/plugin.ts'
import type { PluginRequest } from '../../plugin-api/request.ts'
import { PerRequest } from '../../plugin-kit/per-request.ts'

export class RequestTallies {
  /** Keyed by the incoming request, which is the same for all runs. */
  readonly #tallies = new PerRequest<readonly Counted[]>()

  /**
   * Like `Counting.take`, but returns the first tally for a request that was counted before. Refused requests were not
   * counted and are checked again.
   */
  take({ incoming }: PluginRequest, counting: Counting, ask: Ask): Tally | Promise<Tally> {
    const counter = `${ask.api} ${ask.identifier}`
    const earlier = this.#tallies.get(incoming) ?? []
    const before = earlier.find((counted) => counted.counting === counting && counted.counter === counter)
    if (before) return before.tally
    return andThen(counting.take(ask), (tally) => {
      if (tally.counted) this.#tallies.set(incoming, [...earlier, { counting, counter, tally }])
      return tally
    })
  }
}

interface Counted {
  readonly counting: Counting
  readonly counter: string
  readonly tally: Tally
}
