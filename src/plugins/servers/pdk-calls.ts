// Runs the PDK (Kong's Plugin Development Kit) calls of a plugin server through the Lua PDK, so both kinds of
// plugins behave the same and share `kong.ctx.shared`.
import { memoize } from '../../base/memoize.ts'
import { checkMemory } from '../../base/parsing/parse-memory.ts'
import { andThen } from '../api/plugin.ts'
import type { PdkContext } from '../lua/pdk/context.ts'
import type { LuaRuntime } from '../lua/runtime/runtime.ts'
import { fromData, LuaTable, type LuaValue } from '../lua/runtime/values.ts'
import { toBytes, toText } from '../lua/strings.ts'
import { type CallOutcome, exited } from './server-client.ts'
import type { PdkCall, PdkResult } from './wire.ts'

/**
 * Returns a Lua dispatcher. It returns nothing for a call that ends the phase, and `true` followed by the
 * results for any other call.
 */
const source = `
local known = {
  ['kong.ctx.shared.get'] = function(name) return kong.ctx.shared[name] end,
  ['kong.ctx.shared.set'] = function(name, value) kong.ctx.shared[name] = value end,
  ['kong.nginx.get_ctx'] = function(name) return ngx.ctx[name] end,
  ['kong.nginx.set_ctx'] = function(name, value) ngx.ctx[name] = value end,
  ['kong.nginx.get_var'] = function(name) return ngx.var[name] end,
  ['kong.nginx.get_tls1_version_str'] = function() return ngx.var.ssl_protocol end,
  ['kong.nginx.req_start_time'] = function() return ngx.req.start_time() end,
}
local function find(name)
  local member = { kong = kong }
  for part in name:gmatch('[^.]+') do member = type(member) == 'table' and member[part] or nil end
  known[name] = member
  -- A security plugin could treat nil as permission, so unknown calls fail. A wrong log level is harmless.
  return member or name:find('^kong%.log%.') and kong.log.warn or error(name .. ' does not exist in Troop')
end
return function(name, ...) return true, (known[name] or find(name))(...) end`

/**
 * The allowed call names. Each function has only one name, and no name can reach into request data. This
 * limits the size of the `known` cache in the dispatcher.
 */
const callName =
  /^kong\.(ctx\.shared\.[gs]et|(client|cluster|ip|log|nginx|node|plugin|request|response|router|service|vault)(\.\w{1,50}){0,2})$/

const dispatcherIn = memoize((runtime: LuaRuntime<PdkContext>) => {
  const [dispatch] = runtime.callSync(runtime.compile(source, 'plugin server'), [], undefined as never)
  return dispatch as ReturnType<typeof runtime.compile>
})

/** Returns `exited` if the call has ended the phase, and a promise if the call waits. */
export function handlePdkCall(
  context: PdkContext,
  { name, args }: PdkCall,
): CallOutcome | Promise<CallOutcome> {
  // node/host/js-server-patch.cjs makes this call.
  if (name === 'kong.exception') throw new Error("the plugin threw an exception; see its server's output")
  if (!callName.test(name)) throw new TypeError(`${name.slice(0, 100)} does not exist in Troop`)
  if (name === 'kong.log.serialize')
    return { value: toBytes(JSON.stringify(context.stateIn(['log']).record)) }
  const values = args.map((value) => fromData(value, undefined))
  return andThen(
    context.call(dispatcherIn(context.runtime), [name, ...values]),
    ([continues, value, errorMessage]) => {
      if (!continues) return exited
      checkMemory(context.host.memory, encodingCost(value))
      return resultOf(name, value, errorMessage)
    },
  )
}

/**
 * Estimates the memory, in bytes, to encode a value. Both protocols convert each value, and then encode it as
 * a separate chunk.
 */
function encodingCost(value: LuaValue): number {
  if (typeof value === 'string') return 400 + 4 * value.length
  if (!(value instanceof LuaTable)) return 400
  return value.entries().reduce((sum, [key, item]) => sum + encodingCost(key) + encodingCost(item), 400)
}

function resultOf(name: string, value: LuaValue, errorMessage: LuaValue): PdkResult {
  if (value || typeof errorMessage !== 'string') return { value }
  // An unpatched JavaScript server gets no errors, and would mistake an unread body for an empty body.
  if (name === 'kong.request.get_raw_body') throw new Error(`${name}: ${toText(errorMessage)}`)
  return { value, error: toText(errorMessage) }
}
