// The table that a plugin's handler.lua returns.
import type { PdkContext } from '../pdk/context.ts'
import { LuaError } from '../runtime/errors.ts'
import { type LuaRef, LuaTable, type LuaValue } from '../runtime/values.ts'

export const requestPhases = ['rewrite', 'access', 'response', 'header_filter', 'body_filter', 'log'] as const

/** Kong calls these, and Troop does not. */
export const unsupportedPhases = ['certificate', 'preread']

const allPhases = ['init_worker', 'configure', ...requestPhases, ...unsupportedPhases]

export interface Handler {
  readonly priority: LuaValue
  /** By phase. Each function takes the configuration, and returns nothing. */
  readonly functions: ReadonlyMap<string, LuaRef>
}

const binding = `
local module, phases = ...
local handler, functions = require(module), {}
if type(handler) ~= "table" then return end
for _, phase in ipairs(phases) do
  if type(handler[phase]) == "function" then
    functions[phase] = function(conf) handler[phase](handler, conf) end
  end
end
return handler.PRIORITY, functions`

/** Runs the top level of the handler and of its modules, unless the runtime has done so. */
export function loadHandler(context: PdkContext, name: string): Handler {
  const [priority, table] = bind(context, `kong.plugins.${name}.handler`)
  if (!(table instanceof LuaTable)) throw new TypeError('handler.lua must return a table')
  const phases = allPhases.filter((phase) => table.has(phase))
  return { priority, functions: new Map(phases.map((phase) => [phase, table.get(phase) as LuaRef])) }
}

function bind(context: PdkContext, module: string): LuaValue[] {
  const { runtime } = context
  try {
    return runtime.callSync(runtime.compile(binding, 'binding'), [module, allPhases], context)
  } catch (error) {
    // A syntax error of the handler is raised at the `require` above, which is not in the user's code, so
    // that location is removed.
    throw error instanceof LuaError ? new LuaError(error.message.replace(/^binding:\d+: /, '')) : error
  }
}
