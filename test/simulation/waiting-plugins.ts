// Plugins that wait in `access`, as if they called another service, so that changes arrive in the middle of a
// request.
import { definePlugin } from '../../src/plugins/api/plugin.ts'

/** The share of requests that each plugin delays. */
const share = 0.15
/** Longer than the 100 ms for which a removed upstream still serves. */
const waitMsMax = 250

/** One waits before the lookups of key-auth, and one after the last lookup. */
export const waitingPlugins = [waiting('wait-first', 100_000), waiting('wait-last', 3)]

function waiting(name: string, priority: number) {
  return definePlugin({
    name,
    priority,
    open: ({ clock, random }) => ({
      access() {
        if (random.fraction() >= share) return undefined
        return clock.sleep(waitMsMax * random.fraction()).then(() => undefined)
      },
    }),
  })
}
