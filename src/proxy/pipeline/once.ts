// Implements `tools.once`. It memoizes results for a request, so that a plugin repeats no side effect when a
// change of the configuration makes `access` run again.
import type { AccessTools } from '../../plugins/api/plugin.ts'
import type { IncomingRequest } from '../http/request.ts'

/**
 * The results are stored on the request object: a WeakMap would cost more in garbage collection than most
 * plugins do.
 */
const results = Symbol('results of once')

/**
 * @param incoming  the client's request, which is the same object in all runs
 * @param plugin    the plugin's name, so that the keys of two plugins never collide
 */
export function onceFor(
  incoming: IncomingRequest & { [results]?: Map<string, unknown> },
  plugin: string,
): AccessTools['once'] {
  return <T>(key: string, start: () => T): T => {
    incoming[results] ??= new Map()
    const memoized = incoming[results]
    const ownKey = `${plugin} ${key}`
    if (!memoized.has(ownKey)) memoized.set(ownKey, start())
    return memoized.get(ownKey) as T
  }
}
