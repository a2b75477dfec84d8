// The table `kong` itself, and its small members.
import { hostname } from 'node:os'
import { kongSettingNames } from '../../api/kong-configuration.ts'
import type { LuaLibrary } from '../runtime/library.ts'
import { fromData } from '../runtime/values.ts'
import type { PdkContext } from './context.ts'
import { requestTableInternals, requestTableSource } from './request-tables.ts'

export const kong: LuaLibrary<PdkContext> = {
  name: 'kong',
  kind: 'global',
  constants: { version: '3.9.3', version_num: 3_009_003 },
  internals: requestTableInternals,
  source: `local M, host = ...
${requestTableSource}
M.ctx = setmetatable({}, {
  __index = function(_, kind)
    if kind == 'shared' or kind == 'plugin' then return request_table(kind) end
  end,
  -- Plugins write "kong.ctx.shared = kong.ctx.shared or {}". Storing that table would give it to all later requests.
  __newindex = function(ctx, kind, members)
    if kind ~= 'shared' and kind ~= 'plugin' then return rawset(ctx, kind, members) end
    local own = request_table(kind)
    for name, value in pairs(own and members or {}) do own[name] = value end
  end,
})`,
  names: ['ctx'],
}

export const kongNode: LuaLibrary<PdkContext> = {
  name: 'kong.node',
  kind: 'global',
  functions: {
    get_id: ({ host }) => host.nodeId?.(),
    get_hostname: () => hostname(),
  },
  source: `local M, host = ...
local powers = { k = 1, m = 2, g = 3 }

local function in_unit(bytes, unit, scale)
  if unit == '' or unit:lower() == 'b' then return bytes end
  if type(scale) ~= 'number' or scale < 0 then error('scale must be equal or greater than 0') end
  local power = powers[unit:lower()]
  if not power then error("invalid unit '" .. unit .. "' (expected 'k/K', 'm/M', or 'g/G')") end
  return (('%%.%df %siB'):format(scale, unit:upper())):format(bytes / 1024 ^ power)
end

function M.get_memory_stats(unit, scale)
  local used = in_unit(host.used_bytes(), unit or 'b', scale or 2)
  return { workers_lua_vms = { { pid = ngx.worker.pid(), http_allocated_gc = used } }, lua_shared_dicts = {} }
end`,
  names: ['get_memory_stats'],
}

export const kongCluster: LuaLibrary<PdkContext> = {
  name: 'kong.cluster',
  kind: 'global',
  functions: { get_id: ({ host }) => host.clusterId?.() },
}

export const kongPlugin: LuaLibrary<PdkContext> = {
  name: 'kong.plugin',
  kind: 'global',
  functions: { get_id: ({ pluginId }) => pluginId },
}

export const kongIp: LuaLibrary<PdkContext> = {
  name: 'kong.ip',
  kind: 'global',
  functions: { is_trusted: ({ host }, address) => typeof address === 'string' && !!host.trusts?.(address) },
}

export const kongNginx: LuaLibrary<PdkContext> = {
  name: 'kong.nginx',
  kind: 'global',
  functions: { get_subsystem: () => 'http', get_statistics: ({ host }) => host.connectionCounts?.() ?? {} },
}

export const kongConfiguration: LuaLibrary<PdkContext> = {
  name: 'kong.configuration',
  kind: 'global',
  functions: { remove_sensitive: ({ host }) => fromData(host.kongConfiguration ?? {}, undefined) },
  source: `local M = ...
local settings
setmetatable(M, {
  __index = function(_, name)
    settings = settings or M.remove_sensitive()
    return settings[name]
  end,
  __newindex = function() error('cannot write to configuration') end,
})`,
  names: kongSettingNames,
}

export const kongTable: LuaLibrary<PdkContext> = {
  name: 'kong.table',
  kind: 'global',
  source: `local M = ...
function M.new() return {} end
function M.clear(members)
  for key in next, members do members[key] = nil end
end
function M.merge(first, second)
  local merged = {}
  for key, value in pairs(first or {}) do merged[key] = value end
  for key, value in pairs(second or {}) do merged[key] = value end
  return merged
end`,
  names: ['new', 'clear', 'merge'],
}
