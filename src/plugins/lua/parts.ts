// The parts of this folder that need the runtime or the PDK. A thread loads each at its first use, by
// `require`, since checks of fields and phases are synchronous.
import { createRequire } from 'node:module'
import { extname } from 'node:path'
import { once } from '../../base/packages.ts'

export const loadExpressions = lazyModule<typeof import('./fields/expressions.ts')>('./fields/expressions')
export const loadGetters = lazyModule<typeof import('./fields/getters.ts')>('./fields/getters')
export const loadLuaPlugins = lazyModule<typeof import('./plugins/lua-plugin.ts')>('./plugins/lua-plugin')
export const loadPluginCheck =
  lazyModule<typeof import('./plugins/plugin-check.ts')>('./plugins/plugin-check')
export const loadSnippets = lazyModule<typeof import('./snippets/snippets.ts')>('./snippets/snippets')
export const loadSourceCheck = lazyModule<typeof import('./check/source-check.ts')>('./check/source-check')

/** The files end with `.js` in the built package. */
function lazyModule<Module>(path: string): () => Module {
  return once(() => createRequire(import.meta.url)(path + extname(import.meta.url)))
}
