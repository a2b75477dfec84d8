// Loads the code behind a plugin at the first request that needs it, since most nodes never do.
import type { Phases } from '../api/plugin.ts'

/** The loaded `headers` must have nothing to do for a request whose `access` has not run. */
export function lazyPhases<Config, Request, Tools>(
  load: () => Promise<Phases<Config, Request, Tools>>,
): Phases<Config, Request, Tools> {
  let phases: Phases<Config, Request, Tools> | undefined
  let loading: ReturnType<typeof load> | undefined
  return {
    async access(request, config, tools) {
      loading ??= load()
      phases = await loading
      return phases.access?.(request, config, tools)
    },
    headers: (response, config, request) => phases?.headers?.(response, config, request),
    stop: () => phases?.stop?.(),
  }
}
