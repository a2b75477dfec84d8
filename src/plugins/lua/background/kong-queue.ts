// The module `kong.tools.queue`.
import { memoize } from '../../../base/memoize.ts'
import { type QueueOptions, queueFields, queueOptions } from '../../kit/logging/queue-fields.ts'
import type { PdkContext } from '../pdk/context.ts'
import { LuaFault } from '../runtime/errors.ts'
import { type LuaLibrary, results } from '../runtime/library.ts'
import type { LuaTable } from '../runtime/values.ts'
import { toText } from '../strings.ts'
import { type Background, backgroundOf, callbackOf } from './background.ts'
import { LuaQueues } from './lua-queues.ts'

export const kongQueue: LuaLibrary<PdkContext> = {
  name: 'kong.tools.queue',
  kind: 'module',
  names: ['can_enqueue', 'enqueue', 'get_plugin_params', 'is_full'],
  functions: { exists: (context, name) => queuesOf(context)?.exists(String(name)) ?? false },
  internals: {
    has_room: (context, name, entry) => queuesOf(context)?.hasCapacity(String(name), entry) ?? true,
    enqueue(context, name, tag, conf, entry, fn) {
      const settings = { name: String(name), tag: toText(String(tag)), options: optionsOf(conf as LuaTable) }
      const handler = callbackOf(context, fn, true)
      const rejection = queuesOf(context)?.enqueue(settings, handler, entry)
      if (rejection === undefined) return true
      handler.fn.release()
      context.host.pluginCounters?.add('recordsDropped')
      return results(undefined, rejection)
    },
  },
  source: `local M, host = ...

-- A legacy field applies unless it has its old default value.
local former_fields = {
  { name = 'queue_size', default = 1, now = 'max_batch_size' },
  { name = 'flush_timeout', default = 2, now = 'max_coalescing_delay' },
  { name = 'batch_span_count', default = 200, now = 'max_batch_size' },
  { name = 'batch_flush_delay', default = 3, now = 'max_coalescing_delay' },
}

function M.get_plugin_params(plugin, config, name)
  local conf, id, instance = config.queue or {}, kong.plugin.get_id(), config.plugin_instance_name
  conf.name = conf.name or name or id
  conf.log_tag = ('%s plugin %s%s'):format(plugin, id or '', instance and ' (' .. instance .. ')' or '')
  for _, field in ipairs(former_fields) do
    local value = config[field.name]
    if type(value) == 'number' and value ~= field.default then conf[field.now] = value end
  end
  return conf
end

function M.can_enqueue(conf, entry) return host.has_room(conf.name, entry) end
function M.is_full(conf) return not host.has_room(conf.name) end

function M.enqueue(conf, handler, handler_conf, entry)
  if type(conf) ~= 'table' then error('arg #1 (queue_conf) must be a table') end
  if type(conf.name) ~= 'string' then error('arg #1 (queue_conf) must include a name') end
  if type(handler) ~= 'function' then error('arg #2 (handler) must be a function') end
  if entry == nil then return nil, 'entry must be a non-nil Lua value' end
  return host.enqueue(conf.name, conf.log_tag or conf.name, conf, entry, function(entries)
    local ok, err = handler(handler_conf, entries)
    -- The reason often has the whole body of a response.
    if ok ~= true then return tostring(err or 'the handler did not return true'):sub(1, 1000) end
  end)
end`,
}

const queuesIn = memoize((background: Background) => new LuaQueues(background))

function queuesOf(context: PdkContext): LuaQueues | undefined {
  const background = backgroundOf(context)
  return background && queuesIn(background)
}

/** Code for Kong before 3.8 has no `concurrency_limit`, so an option that is missing gets its default. */
function optionsOf(conf: LuaTable): QueueOptions {
  const members = Object.keys(queueFields.queue.fields).map((name) => {
    const value = conf.get(name) ?? null
    if (value === null || Number.isFinite(value)) return [name, value]
    throw new LuaFault(`arg #1 (queue_conf) ${name} must be a number`)
  })
  return queueOptions({
    queue: Object.fromEntries(members),
    queue_size: null,
    flush_timeout: null,
    retry_count: null,
  })
}
