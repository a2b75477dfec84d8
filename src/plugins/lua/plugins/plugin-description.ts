// Runs a plugin's files outside of any request, to read its name, priority, phases and schema.
import { basename } from 'node:path'
import { systemClock } from '../../../base/clock.ts'
import type { Json } from '../../../base/json.ts'
import { silentLogger } from '../../../base/logs/logger.ts'
import { memoize } from '../../../base/memoize.ts'
import { once } from '../../../base/packages.ts'
import { systemRandom } from '../../../base/random.ts'
import type { Shape } from '../../../model/schema.ts'
import type { PdkContext } from '../pdk/context.ts'
import { LuaThread } from '../pdk/lua-thread.ts'
import { fromData, type LuaRef, LuaTable, type LuaValue, toData, typeOf } from '../runtime/values.ts'
import { toText } from '../strings.ts'
import { loadHandler, unsupportedPhases } from './handler.ts'
import { readSchema } from './plugin-schema.ts'
import type { PluginSources } from './plugin-sources.ts'
import { type SchemaFunction, SchemaValue } from './schema-value.ts'

export interface PluginDescription {
  readonly name: string
  readonly priority: number
  readonly phases: readonly string[]
  readonly schema: Shape
}

/** The keys that lead from the schema's table to one of its values. */
type Keys = readonly LuaValue[]

/**
 * Uses a temporary Lua runtime, which can be garbage collected afterwards.
 * @throws the reason why the plugin cannot run
 */
export function describePlugin(sources: PluginSources): PluginDescription {
  const context = createContextFactory(sources)()
  const declared = new SchemaValue(dataOf(runSchema(context, sources), [], schemaFunctions(sources)), '')
  const name = sources.nameInPath ?? declared.at('name').string()
  if (!/^[\w-]+$/.test(name))
    throw new TypeError(`the name ${name} can contain only letters, digits, _ and -`)
  const { priority, functions } = loadHandler(context, name)
  if (typeof priority !== 'number') throw new TypeError('handler.lua: PRIORITY must be a number')
  const unsupported = unsupportedPhases.find((phase) => functions.has(phase))
  if (unsupported) throw new TypeError(`handler.lua: Troop does not run Lua in the ${unsupported} phase`)
  return { name, priority, phases: [...functions.keys()], schema: readSchema(declared) }
}

/** Returns a factory for contexts, which share one private runtime. */
function createContextFactory(sources: PluginSources): () => PdkContext {
  const host = { logger: silentLogger, clock: systemClock, random: systemRandom }
  const thread = once(() => Object.assign(new LuaThread(host), { isolatesSnippets: sources.readsSecrets }))
  const owner = { name: basename(sources.folder), modules: (module: string) => sources.find(module) }
  return () => thread().context(owner, 'init_worker')
}

function runSchema(context: PdkContext, sources: PluginSources): LuaValue {
  const module = `kong.plugins.${basename(sources.folder).replaceAll('.', '-')}.schema`
  if (!sources.find(module)) throw new TypeError('there is no schema.lua next to handler.lua')
  return context.runtime.callSync(context.runtime.plugins().require, [module], context)[0]
}

/**
 * Only a thread that validates configurations calls these functions, so only such a thread keeps a runtime
 * for them.
 */
function schemaFunctions(sources: PluginSources): (keys: Keys) => SchemaFunction {
  const createContext = createContextFactory(sources)
  const tableIn = memoize((_runtime: object) => runSchema(createContext(), sources) as LuaTable)
  return (keys) =>
    (...args) => {
      const context = createContext()
      const fn = keys.reduce((table, key) => (table as LuaTable).get(key), tableIn(context.runtime))
      const values = args.map((value) => fromData(value, null))
      return context.runtime.callSync(fn as LuaRef, values, context).map((value) => toData(value) as Json)
    }
}

/** Like `toData`, but keeps functions. */
function dataOf(value: LuaValue, keys: Keys, functionAt: (keys: Keys) => SchemaFunction): unknown {
  if (typeOf(value) === 'function') return functionAt(keys)
  if (!(value instanceof LuaTable)) return toData(value)
  const at = (key: LuaValue) => dataOf(value.get(key), [...keys, key], functionAt)
  const list = value.list()
  if (list.length > 0 && list.length === value.size) return list.map((_, index) => at(index + 1))
  return Object.fromEntries([...value.keys()].map((key) => [toText(String(key)), at(key)]))
}
