// Packages that a thread loads at their first use, since many threads never need them. `require` is
// synchronous, so callers stay as they are, and no request finds a package that is still loading.
import { createRequire } from 'node:module'

const require = createRequire(import.meta.url)

/** For parsing user-supplied Lua. */
export const loadLuaparse = once(() => require('luaparse') as typeof import('luaparse'))
/** Only the agent (the main thread) needs it, since workers send their log lines there. */
export const loadPino = once(() => require('pino') as typeof import('pino'))
/** For regular expressions in routes and plugins. */
export const loadRe2 = once(() => require('re2js') as typeof import('re2js'))
/**
 * For the settings file, for exports, and for the YAML that admin/declarative/yaml/plain-yaml.ts does not
 * read.
 */
export const loadYaml = once(() => require('yaml') as typeof import('yaml'))

/** A failure is not kept, so the next call tries again. */
export function once<T>(load: () => T): () => T {
  let loaded: T | undefined
  return () => (loaded ??= load())
}
