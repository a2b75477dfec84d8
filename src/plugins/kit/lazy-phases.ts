// Loads a plugin's implementation at the first request that needs it, since most nodes never do.
import type { Phases } from '../api/plugin.ts'
import type { ShippedPhases } from '../api/shipped.ts'

/** The loaded `headers` and `log` must have nothing to do for a request whose `access` has not run. */
export function lazyPhases<Config, Request, Tools>(
  load: () => Promise<Phases<Config, Request, Tools>>,
): Phases<Config, Request, Tools> & Pick<ShippedPhases, 'callerUsage'> {
  let phases: Phases<Config, Request, Tools> | undefined
  let loading: ReturnType<typeof load> | undefined
  return {
    async access(request, config, tools) {
      loading ??= load()
      phases = await loading
      return phases.access?.(request, config, tools)
    },
    headers: (response, config, request) => phases?.headers?.(response, config, request),
    logs: (config, request) => phases?.log !== undefined && phases.logs?.(config, request) !== false,
    log: (record, config, request, times) => phases?.log?.(record, config, request, times),
    async callerUsage(...args) {
      loading ??= load()
      phases = await loading
      return (phases as ShippedPhases).callerUsage?.(...args)
    },
    stop: () => phases?.stop?.(),
  }
}
