// The entry point to Lua support. Importing it loads neither the runtime nor its packages: their first use
// does.
import type { Plugin } from '../api/plugin.ts'
import type { LuaTemplate } from './fields/expressions.ts'
import { loadExpressions, loadLuaPlugins, loadPluginCheck } from './parts.ts'
import type { PluginReport } from './plugins/plugin-check.ts'
import { snippetPlugin } from './snippets/snippet-plugin.ts'

/** Creates a plugin that is configured with Lua snippets for each phase. */
export function defineSnippetPlugin(name: string, priority: number, purpose: string): Plugin {
  return snippetPlugin(name, priority, purpose)
}

/**
 * Loads a plugin from a folder with handler.lua and schema.lua.
 * @throws the reason why it cannot run
 */
export function loadLuaPlugin(folder: string, version: string): Promise<Plugin> {
  return loadLuaPlugins().loadPlugin(folder, version)
}

/** Loads a Lua plugin folder, and lists the names that it uses and Troop lacks. */
export function checkLuaPlugin(folder: string, variables?: readonly string[]): Promise<PluginReport> {
  return loadPluginCheck().checkPlugin(folder, variables)
}

/**
 * @param expression  the text between `$(` and `)`
 * @throws {SyntaxError}
 */
export function compileLuaTemplate(expression: string): LuaTemplate {
  return loadExpressions().compileTemplate(expression)
}
