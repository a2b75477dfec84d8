// Answers the calls of a plugin server with the PDK of Lua, so both kinds of plugins have one behaviour and
// share `kong.ctx.shared`.
import { memoize } from '../../base/memoize.ts'
import { checkMemory } from '../../base/parsing/parse-memory.ts'
import { andThen } from '../api/plugin.ts'
import type { PdkContext } from '../lua/pdk/context.ts'
import type { LuaRuntime } from '../lua/runtime/runtime.ts'
import { fromData, LuaTable, type LuaValue } from '../lua/runtime/values.ts'
import { toBytes, toText } from '../lua/strings.ts'
import { type Answer, exited } from './server-client.ts'
import type { PdkCall, PdkResult } from './wire.ts'

/** A call that ends the phase has no results, and every other one has `true` in front. */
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
  -- A guard could take nil for permission, but a message with a wrong level harms nobody.
  return member or name:find('^kong%.log%.') and kong.log.warn or error(name .. ' does not exist in Troop')
end
return function(name, ...) return true, (known[name] or find(name))(...) end`

/** Each function has one spelling, and no name leads into the data of a request. That bounds `known`. */
const callName =
  /^kong\.(ctx\.shared\.[gs]et|(client|cluster|ip|log|nginx|node|plugin|request|response|router|service|vault)(\.\w{1,50}){0,2})$/

const dispatcherIn = memoize((runtime: LuaRuntime<PdkContext>) => {
  const [dispatch] = runtime.callSync(runtime.compile(source, 'plugin server'), [], undefined as never)
  return dispatch as ReturnType<typeof runtime.compile>
})

/** Returns `exited` if the call has ended the phase, and a promise if the call waits. */
export function answerCall(context: PdkContext, { name, args }: PdkCall): Answer | Promise<Answer> {
  if (!callName.test(name)) throw new TypeError(`${name.slice(0, 100)} does not exist in Troop`)
  if (name === 'kong.log.serialize')
    return { value: toBytes(JSON.stringify(context.stateIn(['log']).record)) }
  const values = args.map((value) => fromData(value, undefined))
  return andThen(context.call(dispatcherIn(context.runtime), [name, ...values]), ([goesOn, value, fault]) => {
    if (!goesOn) return exited
    checkMemory(context.host.memory, encodingCost(value))
    return resultOf(name, value, fault)
  })
}

/** Both protocols convert each value, and then encode it as a piece of its own. */
function encodingCost(value: LuaValue): number {
  if (typeof value === 'string') return 400 + 4 * value.length
  if (!(value instanceof LuaTable)) return 400
  return value.entries().reduce((sum, [key, item]) => sum + encodingCost(key) + encodingCost(item), 400)
}

function resultOf(name: string, value: LuaValue, fault: LuaValue): PdkResult {
  if (value || typeof fault !== 'string') return { value }
  // Only Python gets errors, and a guard must not take an unread body for an empty one.
  if (name === 'kong.request.get_raw_body') throw new Error(`${name}: ${toText(fault)}`)
  return { value, error: toText(fault) }
}
