// The small functions of Kong's `kong.tools.*` that plugins use. `kong.tools.utils` has most of them.

import { hash } from 'node:crypto'
import { periods, windowStartsAt } from '../../../base/calendar.ts'
import { headerName } from '../../../model/checks/formats.ts'
import { faultMessage } from '../../../model/errors.ts'
import { type LuaLibrary, namesOf, results } from '../runtime/library.ts'
import { type LuaValue, numberArgument, stringArgument } from '../runtime/values.ts'
import { bytesOf } from './crypto-calls.ts'
import { gzip } from './gzip.ts'
import type { ModuleContext } from './module-context.ts'
import { randomBytesOf } from './resty-digests.ts'

const uuidPattern = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i

const uuid: LuaLibrary<ModuleContext> = {
  name: 'kong.tools.uuid',
  kind: 'module',
  functions: {
    uuid: ({ host }) => host.random.uuid(),
    is_valid_uuid: (_, text) => typeof text === 'string' && uuidPattern.test(text),
  },
}

const rand: LuaLibrary<ModuleContext> = {
  name: 'kong.tools.rand',
  kind: 'module',
  functions: {
    get_rand_bytes: randomBytesOf,
    random_string(context) {
      let text = ''
      while (text.length < 32) text += randomBytesOf(context, 30).toString('base64').replace(/[+/]/g, '')
      return text.slice(0, 32)
    },
  },
}

const string: LuaLibrary<ModuleContext> = {
  name: 'kong.tools.string',
  kind: 'module',
  names: ['strip'],
  functions: {
    split(_, value, separator, limit) {
      const text = stringArgument(value, 1, 'split')
      const by = separator === undefined ? undefined : stringArgument(separator, 2, 'split')
      return split(text, by, typeof limit === 'number' ? limit : Infinity)
    },
  },
  source: `
local M = ...

function M.strip(value)
  if value == nil then return "" end
  local text = tostring(value)
  local first = text:find("%S")
  return first and text:match(".*%S", first) or ""
end
`,
}

const table: LuaLibrary<ModuleContext> = {
  name: 'kong.tools.table',
  kind: 'module',
  names: [
    'EMPTY',
    'concat',
    'cycle_aware_deep_copy',
    'deep_copy',
    'deep_merge',
    'is_array',
    'pack',
    'shallow_copy',
    'table_contains',
    'table_merge',
    'unpack',
  ],
  source: `
local M = ...

M.pack = table.pack
M.EMPTY = setmetatable({}, { __newindex = function() error("Attempt to modify read-only table") end })

function M.unpack(list, first, last)
  return unpack(list, first or 1, last or list.n or #list)
end

function M.concat(...)
  local all = {}
  for _, list in ipairs { ... } do table.move(list, 1, #list, #all + 1, all) end
  return all
end

function M.table_contains(list, wanted)
  for _, value in pairs(list or {}) do
    if value == wanted then return true end
  end
  return false
end

function M.table_merge(base, changes)
  local merged = {}
  for _, source in ipairs { base or {}, changes or {} } do
    for key, value in pairs(source) do merged[key] = value end
  end
  return merged
end

function M.is_array(value, mode)
  if type(value) ~= "table" then return false end
  if mode == "fast" then return table.isarray(value) end
  for i = 1, table.nkeys(value) do
    if value[i] == nil and (mode ~= "lapis" or value[tostring(i)] == nil) then return false end
  end
  return true
end

function M.shallow_copy(value)
  if type(value) ~= "table" then return value end
  return table.clone(value)
end

local function copy_of(value, keeps_metatables, copies)
  if type(value) ~= "table" then return value end
  if copies[value] then return copies[value] end
  local copy = {}
  copies[value] = copy
  for key, item in next, value do copy[key] = copy_of(item, keeps_metatables, copies) end
  return setmetatable(copy, keeps_metatables and getmetatable(value) or nil)
end

function M.deep_copy(value, keeps_metatables)
  return copy_of(value, keeps_metatables ~= false, {})
end

function M.cycle_aware_deep_copy(value, drops_metatables)
  return copy_of(value, not drops_metatables, {})
end

function M.deep_merge(base, changes)
  local merged = M.deep_copy(base)
  for key, change in pairs(changes) do
    local merges = type(change) == "table" and type(merged[key]) == "table"
    merged[key] = merges and M.deep_merge(merged[key], change) or M.deep_copy(change)
  end
  return merged
end
`,
}

const http: LuaLibrary<ModuleContext> = {
  name: 'kong.tools.http',
  kind: 'module',
  functions: {
    validate_header_name(_, value) {
      if (value === undefined || value === '') return results(undefined, 'no header name provided')
      const name = stringArgument(value, 1, 'validate_header_name')
      const error = headerName(name)
      return error ? results(undefined, faultMessage(error)) : name
    },
  },
}

const sha256Of = (value: LuaValue) => hash('sha256', bytesOf(value, 'the key'), 'buffer')

const sha256: LuaLibrary<ModuleContext> = {
  name: 'kong.tools.sha256',
  kind: 'module',
  functions: {
    sha256_bin: (_, value) => sha256Of(value),
    sha256_hex: (_, value) => sha256Of(value).toString('hex'),
    sha256_base64: (_, value) => sha256Of(value).toString('base64'),
    sha256_base64url: (_, value) => sha256Of(value).toString('base64url'),
  },
}

const parts = [uuid, rand, string, table, http, gzip, sha256]

const all: LuaLibrary<ModuleContext> = {
  name: 'kong.tools.utils',
  kind: 'module',
  names: parts.flatMap(namesOf),
  source: `
local M = ...
for _, part in ipairs { ${parts.map(({ name }) => `"${name}"`).join(', ')} } do
  for name, member in pairs(require(part)) do M[name] = member end
end
`,
}

/** kong/tools/timestamp.lua treats a greater number as milliseconds. */
const secondsMax = Date.UTC(20_000, 0) / 1000

const timestamp: LuaLibrary<ModuleContext> = {
  name: 'kong.tools.timestamp',
  kind: 'module',
  constants: { timestamp_table_fields: periods },
  functions: {
    get_utc: ({ host }) => windowStartsAt('second', host.clock.now()),
    get_utc_ms: ({ host }) => host.clock.now(),
    get_timestamps({ host }, given) {
      const time = numberArgument(given ?? host.clock.now(), 1, 'get_timestamps')
      const ms = time > secondsMax ? time : time * 1000
      return new Map(periods.map((period) => [period, windowStartsAt(period, ms)]))
    },
  },
}

export const kongTools = [...parts, all, timestamp]

/**
 * Penlight's `stringx.split`. Without a separator, runs of white space separate. The last part takes the
 * rest.
 */
function split(text: string, separator: string | undefined, limit: number): string[] {
  if (separator === '') return text === '' ? [] : [text]
  const pattern = /[ \t-\r]+/g
  const rest = separator === undefined ? text.replace(/^[ \t-\r]+/, '') : text
  const found: string[] = []
  let from = 0
  while (found.length + 1 < limit) {
    const start = separator === undefined ? (pattern.exec(rest)?.index ?? -1) : rest.indexOf(separator, from)
    if (start < 0) break
    found.push(rest.slice(from, start))
    from = separator === undefined ? pattern.lastIndex : start + separator.length
  }
  const hasLast = from < rest.length || (separator !== undefined && rest !== '')
  return hasLast ? [...found, rest.slice(from)] : found
}
