// `ngx.timer`. The arguments of a timer stay in Lua, so they count towards its bound on memory.
import { boundedMs } from '../../kit/logging/record-queues.ts'
import type { PdkContext } from '../pdk/context.ts'
import { LuaFault } from '../runtime/errors.ts'
import { type LuaLibrary, results } from '../runtime/library.ts'
import { badArgument, numberArgument } from '../runtime/values.ts'
import { backgroundOf, callbackOf, exiting } from './background.ts'

export const ngxTimer: LuaLibrary<PdkContext> = {
  name: 'ngx.timer',
  kind: 'global',
  names: ['at', 'every'],
  functions: {
    pending_count: (context) => backgroundOf(context)?.pendingCount ?? 0,
    running_count: (context) => backgroundOf(context)?.runningCount ?? 0,
  },
  internals: {
    add(context, name, delay, fn) {
      const seconds = numberArgument(delay, 1, String(name))
      const repeats = name === 'every'
      if (!(seconds >= 0)) throw badArgument(1, String(name), 'the delay must be 0 or more')
      if (repeats && seconds === 0) throw new LuaFault('delay cannot be zero')
      const { warmup, state, hasWaited } = context
      // A timer that starts itself again must not keep requests waiting forever.
      const isAwaited = seconds === 0 && !hasWaited && (!context.timer || (warmup?.remainingMs ?? 0) > 0)
      const timer = {
        callback: { ...callbackOf(context, fn, !!state && !repeats), warmup: isAwaited ? warmup : undefined },
        delayMs: boundedMs(Math.ceil(seconds * 1000)),
        repeats,
      }
      const rejection = context.runtime.exhausted ? exiting : backgroundOf(context)?.addTimer(timer)
      if (rejection === undefined) return 1
      timer.callback.fn.release()
      return results(undefined, rejection)
    },
  },
  source: `local M, host = ...
for _, name in ipairs { 'at', 'every' } do
  M[name] = function(delay, callback, ...)
    if type(callback) ~= 'function' then error("bad argument #2 to '" .. name .. "' (Lua function expected)") end
    local args = table.pack(...)
    return host.add(name, delay, function(premature) callback(premature, unpack(args, 1, args.n)) end)
  end
end`,
}
