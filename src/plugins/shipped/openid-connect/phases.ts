// Loads the code behind the plugins at the first request that needs it, since most nodes never do.
import { memoize } from '../../../base/memoize.ts'
import type { PluginHost } from '../../api/host.ts'
import { andThen, type Phases } from '../../api/plugin.ts'
import type { Guard } from './guard.ts'
import type { Settings } from './settings.ts'

export function openPhases<Config extends object>(
  host: PluginHost,
  translate: (config: Config) => Settings,
): Phases<Config> {
  const settingsOf = memoize(translate)
  let guard: Guard | undefined
  async function load(): Promise<Guard> {
    const module = await import('./guard.ts')
    guard ??= new module.Guard(host)
    return guard
  }
  return {
    access: (request, config, tools) =>
      andThen(guard ?? load(), (loaded) => loaded.access(request, settingsOf(config), tools)),
    headers: (response, _config, request) => guard?.headers(response, request),
    stop: () => guard?.stop(),
  }
}
