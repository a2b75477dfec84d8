// The entry point for plugins in Go, Python and JavaScript, which run in servers of their own and use the Lua
// PDK. A thread loads the rest of this folder at its first use, as ../lua/parts.ts does for Lua.
import { createRequire } from 'node:module'
import { extname } from 'node:path'
import { once } from '../../base/packages.ts'
import type { Plugin } from '../api/plugin.ts'

/** The file ends with `.js` in the built package. */
const loadServers = once((): typeof import('./server-plugins.ts') =>
  createRequire(import.meta.url)(`./server-plugins${extname(import.meta.url)}`),
)

/**
 * Returns the plugins of a plugin server.
 * @throws {ServerUnusable}
 */
export function loadServerPlugins(name: string, version: string): readonly Plugin[] {
  return loadServers().loadPlugins(name, version)
}
