// A plugin's handler in one runtime, with its configurations as tables of Lua.
import { isObject, type Json, type JsonObject } from '../../../base/json.ts'
import type { Field } from '../../../model/schema.ts'
import type { LuaPhase, PdkContext } from '../pdk/context.ts'
import { fromData, type HostValue, type LuaRef } from '../runtime/values.ts'
import { toBytes } from '../strings.ts'
import { type Handler, loadHandler } from './handler.ts'

/**
 * As in Kong (kong/db/schema/init.lua), `set[value]` is true for a member of a set, and an empty list stays a
 * list in JSON.
 */
const marking = `
local list, is_set = ...
local members = {}
for _, value in ipairs(list) do members[value] = true end
setmetatable(list, is_set and #list > 0 and { __index = members } or require("cjson").array_mt)`

export class RunningPlugin {
  readonly #configField: Field
  readonly #contextOf: (phase: LuaPhase) => PdkContext
  readonly #handler: Handler
  readonly #mark: LuaRef
  readonly #tables = new WeakMap<JsonObject, LuaRef>()
  /** The configurations that the handler's `configure` gets, by the id of their plugin row. */
  readonly #configs = new Map<Json | undefined, WeakRef<JsonObject>>()

  /**
   * Runs the top level of the plugin's files, and `init_worker`.
   * @param contextOf  makes a context without a request
   */
  constructor(name: string, configField: Field, contextOf: (phase: LuaPhase) => PdkContext) {
    const context = contextOf('init_worker')
    this.#configField = configField
    this.#contextOf = contextOf
    this.#handler = loadHandler(context, name)
    this.#mark = context.runtime.compile(marking, name)
    const init = this.#handler.functions.get('init_worker')
    if (init) context.call(init)
  }

  call(context: PdkContext, config: JsonObject): unknown {
    const fn = this.#handler.functions.get(context.phase) as LuaRef
    return context.call(fn, [this.#tables.get(config) ?? this.#add(config, context)])
  }

  /**
   * The table is kept only once `configure` has taken it, so no phase runs with a configuration that has
   * failed there.
   */
  #add(config: JsonObject, context: PdkContext): LuaRef {
    const table = context.runtime.hold(this.#valueOf(this.#configField, config, context))
    const configure = this.#handler.functions.get('configure')
    if (configure) {
      this.#configs.set(config.__plugin_id, new WeakRef(config))
      this.#contextOf('configure').call(configure, [[...this.#knownTables(), table]])
    }
    this.#tables.set(config, table)
    return table
  }

  *#knownTables(): Generator<LuaRef> {
    for (const [id, reference] of this.#configs) {
      const config = reference.deref()
      const table = config && this.#tables.get(config)
      if (table) yield table
      else if (!config) this.#configs.delete(id)
    }
  }

  #valueOf(field: Field | undefined, value: Json, context: PdkContext): HostValue {
    if (isObject(value)) {
      const inner = (name: string) =>
        this.#valueOf(field?.values ?? field?.fields?.[name], value[name] as Json, context)
      return new Map(Object.keys(value).map((name) => [toBytes(name), inner(name)]))
    }
    if (!Array.isArray(value)) return fromData(value, undefined)
    const list = context.runtime.hold(
      value.map((element) => this.#valueOf(field?.elements, element, context)),
    )
    context.runtime.callSync(this.#mark, [list, field?.type === 'set'], context)
    return list
  }
}
