// Answers the calls of a plugin server with the PDK of Lua, so both kinds of plugins have one behaviour and
// share `kong.ctx.shared`.
import type { TLSSocket } from 'node:tls'
import { memoize } from '../../base/memoize.ts'
import { andThen } from '../api/plugin.ts'
import { type PdkContext, withRequest } from '../lua/pdk/context.ts'
import type { LuaRuntime } from '../lua/runtime/runtime.ts'
import { fromData, type LuaValue, toData } from '../lua/runtime/values.ts'
import { exited } from './server-client.ts'
import type { PdkCall } from './wire.ts'

/** A call that ends the phase has no results, and every other one has `true` in front. */
const source = `
local known = {
  ['kong.ctx.shared.get'] = function(name) return kong.ctx.shared[name] end,
  ['kong.ctx.shared.set'] = function(name, value) kong.ctx.shared[name] = value end,
  ['kong.nginx.get_ctx'] = function(name) return ngx.ctx[name] end,
  ['kong.nginx.set_ctx'] = function(name, value) ngx.ctx[name] = value end,
  ['kong.nginx.get_var'] = function(name) return ngx.var[name] end,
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

/** Returns the first result of the call as data, or `exited`. It returns a promise if the call waits. */
export function answerCall(context: PdkContext, { name, args }: PdkCall): unknown {
  if (!callName.test(name)) throw new TypeError(`${name.slice(0, 100)} does not exist in Troop`)
  if (name === 'kong.nginx.get_tls1_version_str') return tlsVersionOf(context)
  if (name === 'kong.log.serialize') return JSON.stringify(context.stateIn(['log']).record)
  const values = args.map((value) => fromData(value, undefined))
  return andThen(context.call(dispatcherIn(context.runtime), [name, ...values]), ([goesOn, result, fault]) =>
    goesOn ? dataOf(name, result, fault) : exited,
  )
}

function tlsVersionOf(context: PdkContext): string | null | undefined {
  const socket: Partial<TLSSocket> | undefined = context.stateIn(withRequest).request.incoming.connection
  return socket?.getProtocol?.()
}

function dataOf(name: string, result: LuaValue, fault: LuaValue): unknown {
  // The protocols carry no second result, and a guard must not take an unread body for an empty one.
  if (name === 'kong.request.get_raw_body' && fault) throw new Error(`${name}: ${toData(fault)}`)
  const isBody = name.endsWith('.get_raw_body') && typeof result === 'string'
  return isBody ? Buffer.from(result, 'latin1') : toData(result)
}
