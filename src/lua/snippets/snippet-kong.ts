// The table `kong` that snippets see. It takes their assignments, so that plugins go on calling the functions of the gateway.
import type { PdkContext } from '../pdk/context.ts'
import type { LuaRuntime } from '../runtime/runtime.ts'
import type { LuaRef } from '../runtime/values.ts'

/** `kong.ctx` stays as it is, since it stands for the tables that all Lua of a request shares. */
const layering = `
local layers = { [kong.ctx] = kong.ctx }
local function layer(own, shared)
  layers[shared] = own
  for name, member in pairs(shared) do
    own[name] = type(member) == "table" and (layers[member] or layer({}, member)) or member
  end
  local metatable = getmetatable(shared)
  return setmetatable(own, { __index = shared, __call = metatable and metatable.__call })
end
layer(..., kong)`

const tables = new WeakMap<LuaRuntime<PdkContext>, LuaRef>()

/** As in Kong, all snippets share one table. */
export function kongOfSnippets(runtime: LuaRuntime<PdkContext>, context: PdkContext): LuaRef {
  const kept = tables.get(runtime)
  if (kept) return kept
  const table = runtime.hold({})
  runtime.callSync(runtime.compile(layering, 'kong'), [table], context)
  tables.set(runtime, table)
  return table
}
