// The door to Lua. Importing it loads neither the runtime nor its packages: their first use does.
import type { Plugin } from '../plugin-api/plugin.ts'
import { snippetPlugin } from './snippets/snippet-plugin.ts'

/** Makes a plugin whose configuration is Lua for each phase. */
export function defineSnippetPlugin(name: string, priority: number): Plugin {
  return snippetPlugin(name, priority)
}
