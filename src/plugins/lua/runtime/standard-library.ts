// The standard library as LuaJIT has it, built on that of Lua 5.4. A member that is not listed here is
// removed.
import type { LuaLibrary } from './library.ts'
import { osLibrary } from './os-library.ts'

const words = (text: string) => text.trim().split(/\s+/)

/**
 * Lua source of the helper `whole`, which truncates a value to an integer. LuaJIT truncates an
 * argument that must be an integer, where Lua 5.4 raises an error.
 */
const truncateSource = `
local tointeger, tonumber = math.tointeger, tonumber

local function whole(value)
  local number = tonumber(value)
  if not number then return value end
  if number ~= number then return 0 end
  return tointeger(number) or tointeger(number < 0 and -(-number // 1) or number // 1) or (number < 0 and -2^53 or 2^53)
end
`

const base: LuaLibrary<unknown> = {
  name: '_G',
  kind: 'global',
  names: words(`
    _VERSION assert error getmetatable ipairs load loadstring next pairs pcall rawequal rawget rawlen rawset require
    select setmetatable tonumber tostring type unpack xpcall`),
  source: `
local M, host = ...
local getmetatable, ipairs, rawget, rawset, setmetatable = getmetatable, ipairs, rawget, rawset, setmetatable
local tonumber, tostring, type, xpcall = tonumber, tostring, type, xpcall

M._VERSION = "Lua 5.1"

local function next_raw(list, index)
  local value = rawget(list, index + 1)
  if value ~= nil then return index + 1, value end
end

-- LuaJIT's ipairs ignores __index, and takes only tables.
function M.ipairs(list)
  if type(list) ~= "table" then error("bad argument #1 to 'ipairs' (table expected, got " .. type(list) .. ")") end
  local metatable = getmetatable(list)
  -- Penlight's read-only tables hide their metatable, which has __ipairs, behind false.
  if not metatable then return ipairs(list) end
  if type(metatable) == "table" and metatable.__ipairs then return metatable.__ipairs(list) end
  return next_raw, list, 0
end

-- Code recognises JSON's null by this string.
local null = host.null
function M.tostring(...)
  if ... == null then return "userdata: NULL" end
  return tostring(...)
end

function M.tonumber(value, base)
  local number
  if base == nil or base == 10 then number = tonumber(value) else number = tonumber(tostring(value), base) end
  return number and number * 1.0
end

-- LuaJIT never calls the __gc of a table. Lua 5.4 would call it without CPU limits, but only if it is set during this call.
function M.setmetatable(object, metatable)
  local finalizer = type(metatable) == "table" and rawget(metatable, "__gc") or nil
  if finalizer == nil then return setmetatable(object, metatable) end
  rawset(metatable, "__gc", nil)
  setmetatable(object, metatable)
  rawset(metatable, "__gc", finalizer)
  return object
end

-- The hook is off while the handler of a hook error runs. Calling any host function stops a terminated call.
function M.xpcall(fn, handler, ...)
  return xpcall(fn, function(message)
    host.now()
    return handler(message)
  end, ...)
end

function M.loadstring(source, name)
  if type(source) ~= "string" then
    error("bad argument #1 to 'loadstring' (string expected, got " .. type(source) .. ")")
  end
  return host.compile(source, type(name) == "string" and name:gsub("^[=@]", "") or "loadstring")
end

function M.load(source, name, _, globals)
  if globals ~= nil then error("the argument 'env' of load is not available in Troop") end
  return M.loadstring(source, name)
end
`,
}

const string: LuaLibrary<unknown> = {
  name: 'string',
  kind: 'global',
  names: words('byte char find format gmatch gsub len lower match rep reverse sub upper'),
  source: `
local M, host = ...
${truncateSource}
local byte, format, rep, sub = M.byte, M.format, M.rep, M.sub
local concat, unpack, select, type = table.concat, table.unpack, select, type
local next_match, replace = host.next_match, host.replace

M.find, M.match = host.find, host.match

function M.sub(text, first, last)
  return sub(text, tointeger(first or false) or whole(first), last and (tointeger(last) or whole(last)))
end

function M.byte(text, first, last)
  return byte(text, first and whole(first), last and whole(last))
end

-- Repeating an empty string takes no memory, so no limit would stop it.
function M.rep(text, count, separator)
  if text == "" and (separator or "") == "" then return "" end
  return rep(text, whole(count), separator)
end

function M.gmatch(text, pattern)
  if type(text) ~= "string" and type(text) ~= "number" then
    error("bad argument #1 to 'gmatch' (string expected, got " .. type(text) .. ")")
  end
  local from, length = 1, #tostring(text)
  local function advance(first, last, ...)
    if not first then return end
    from = last < first and first + 1 or last + 1
    return ...
  end
  return function()
    if from <= length + 1 then return advance(next_match(text, pattern, from)) end
  end
end

-- This loop is Lua, so that a function may wait while it computes its replacement.
local function replace_each(text, pattern, lookup, limit)
  local parts, count, copied, from = {}, 0, 1, 1
  local function add(first, last, ...)
    if not first then return false end
    local value = lookup(...) or sub(text, first, last)
    if type(value) ~= "string" and type(value) ~= "number" then
      error("invalid replacement value (a " .. type(value) .. ")")
    end
    parts[#parts + 1] = sub(text, copied, first - 1)
    parts[#parts + 1] = value
    count, copied, from = count + 1, last + 1, last < first and first + 1 or last + 1
    return true
  end
  while count < limit and from <= #text + 1 and add(next_match(text, pattern, from, true)) do end
  return concat(parts) .. sub(text, copied), count
end

function M.gsub(text, pattern, replacement, limit)
  local kind = type(replacement)
  if type(text) == "number" then text = tostring(text) end
  if type(text) ~= "string" or (kind ~= "function" and kind ~= "table") then
    return replace(text, pattern, replacement, limit)
  end
  limit = whole(limit or 2^53)
  if sub(pattern, 1, 1) == "^" and limit > 1 then limit = 1 end
  local lookup = kind == "function" and replacement or function(key) return replacement[key] end
  return replace_each(text, pattern, lookup, limit)
end

local function format_numbers(template, ...)
  local arguments, position = { ... }, 0
  template = M.gsub(template, "(%%[-+ #%d.]*)(.)", function(flags, letter)
    if letter == "%" then return nil end
    position = position + 1
    local value = arguments[position]
    if M.find("cdiouxX", letter, 1, true) then arguments[position] = whole(value) end
    if letter == "q" and type(value) == "number" then arguments[position] = tostring(value) end
  end)
  return format(template, unpack(arguments, 1, select("#", ...)))
end

function M.format(template, ...)
  for i = 1, select("#", ...) do
    local value = select(i, ...)
    if type(value) == "number" and not tointeger(value) then return format_numbers(template, ...) end
  end
  return format(template, ...)
end
`,
}

const table: LuaLibrary<unknown> = {
  name: 'table',
  kind: 'global',
  names: words('clear clone concat getn insert isarray isempty maxn move new nkeys pack remove sort unpack'),
  source: `
local M = ...
${truncateSource}
local insert, remove, next, rawlen, rawset, select, type = M.insert, M.remove, next, rawlen, rawset, select, type
local concat, unpack = M.concat, M.unpack

-- LuaJIT reads a list without its metamethods.
local function raw(list)
  return type(list) == "table" and getmetatable(list) ~= nil and M.clone(list) or list
end

function M.concat(list, ...) return concat(raw(list), ...) end
function M.unpack(list, ...) return unpack(raw(list), ...) end
_G.unpack = M.unpack

-- LuaJIT accepts a position outside the list.
function M.insert(list, ...)
  if select("#", ...) ~= 2 or type(list) ~= "table" then return insert(list, ...) end
  local position, value = ...
  position = whole(position)
  if type(position) ~= "number" or (position >= 1 and position <= rawlen(list)) then
    return insert(list, position, value)
  end
  rawset(list, position, value)
end

function M.remove(list, position)
  position = whole(position or #list)
  if position >= 1 and position <= #list then return remove(list, position) end
end

function M.move(source, first, last, to, target)
  target = target or source
  if to > last or to <= first or target ~= source then
    for i = 0, last - first do target[to + i] = source[first + i] end
  else
    for i = last - first, 0, -1 do target[to + i] = source[first + i] end
  end
  return target
end

function M.getn(list)
  return rawlen(list)
end

function M.maxn(list)
  local largest = 0
  for key in next, list do
    if type(key) == "number" and key > largest then largest = key end
  end
  return largest
end

function M.new()
  return {}
end

function M.clear(object)
  for key in next, object do rawset(object, key, nil) end
end

function M.clone(object)
  local copy = {}
  for key, value in next, object do copy[key] = value end
  return copy
end

function M.nkeys(object)
  local count = 0
  for _ in next, object do count = count + 1 end
  return count
end

function M.isempty(object)
  return next(object) == nil
end

function M.isarray(object)
  for key in next, object do
    if type(key) ~= "number" or key % 1 ~= 0 then return false end
  end
  return true
end
`,
}

/** OpenResty's additions to `table` are modules. */
const tableModules = words('clear clone isarray isempty new nkeys').map(
  (name): LuaLibrary<unknown> => ({ name: `table.${name}`, kind: 'module', source: `return table.${name}` }),
)

const math: LuaLibrary<unknown> = {
  name: 'math',
  kind: 'global',
  names: words(`
    abs acos asin atan atan2 ceil cos deg exp floor fmod huge ldexp log log10 max min modf pi pow rad random randomseed
    sin sqrt tan`),
  source: `
local M, host = ...
${truncateSource}
local ceil, floor, log, random = M.ceil, M.floor, M.log, M.random

M.randomseed(host.seed)
M.atan2 = M.atan

-- Kong seeds the generator of each worker, and ignores later seeds too.
function M.randomseed() end

function M.random(first, last)
  if first == nil then return random() end
  if last == nil then first, last = 1, first end
  return random(whole(first), whole(last)) * 1.0
end

function M.floor(number) return floor(number) * 1.0 end
function M.ceil(number) return ceil(number) * 1.0 end
function M.pow(number, power) return number ^ power end
function M.ldexp(number, power) return number * 2 ^ power end
function M.log10(number) return log(number, 10) end
`,
}

const coroutine: LuaLibrary<unknown> = {
  name: 'coroutine',
  kind: 'global',
  names: words('create isyieldable resume running status wrap yield'),
  source: `
local M, host = ...
local create, resume, relay = M.create, M.resume, host.relay

-- A coroutine also yields when a host function waits. Its caller must not see that, and waits with it.
local function settle(thread, ...)
  if relay() then return settle(thread, resume(thread)) end
  return ...
end

function M.resume(thread, ...)
  return settle(thread, resume(thread, ...))
end

local function unwrap(ok, ...)
  if not ok then error((...), 0) end
  return ...
end

function M.wrap(fn)
  local thread = create(fn)
  return function(...) return unwrap(settle(thread, resume(thread, ...))) end
end
`,
}

const bit: LuaLibrary<unknown> = {
  name: 'bit',
  kind: 'global',
  names: words('arshift band bnot bor bswap bxor lshift rol ror rshift tobit tohex'),
  source: `
local M = ...
local format, select = string.format, select

-- Adding and subtracting the large number rounds to the nearest whole number, as LuaJIT does.
local function unsigned(number)
  return ((number + 6755399441055744.0) - 6755399441055744.0) % 2^32 | 0
end

local function signed(bits)
  return (((bits & 0xffffffff) ~ 0x80000000) - 0x80000000) * 1.0
end

local function fold(combine)
  return function(first, ...)
    local bits = unsigned(first)
    for i = 1, select("#", ...) do bits = combine(bits, unsigned((select(i, ...)))) end
    return signed(bits)
  end
end

local function shift(move)
  return function(number, count) return signed(move(unsigned(number), unsigned(count) & 31)) end
end

M.band = fold(function(a, b) return a & b end)
M.bor = fold(function(a, b) return a | b end)
M.bxor = fold(function(a, b) return a ~ b end)
M.lshift = shift(function(bits, count) return bits << count end)
M.rshift = shift(function(bits, count) return bits >> count end)
M.arshift = shift(function(bits, count) return (signed(bits) | 0) >> count end)
M.rol = shift(function(bits, count) return bits << count | bits >> 32 - count end)
M.ror = shift(function(bits, count) return bits >> count | bits << 32 - count end)

function M.tobit(number) return signed(unsigned(number)) end
function M.bnot(number) return signed(~unsigned(number)) end

function M.bswap(number)
  local bits = unsigned(number)
  return signed(bits << 24 | (bits & 0xff00) << 8 | bits >> 8 & 0xff00 | bits >> 24)
end

function M.tohex(number, digits)
  digits = digits or 8
  local text = format(digits < 0 and "%08X" or "%08x", unsigned(number))
  return text:sub(9 - math.min(math.abs(digits), 8))
end
`,
}

const debug: LuaLibrary<unknown> = {
  name: 'debug',
  kind: 'global',
  names: ['traceback'],
  source: String.raw`
local M, host = ...

function M.traceback(message)
  if message ~= nil and type(message) ~= "string" then return message end
  return (message and message .. "\n" or "") .. "stack traceback:\n\t" .. host.where() .. "in function"
end
`,
}

export const standardLibraries: readonly LuaLibrary<unknown>[] = [
  base,
  string,
  table,
  math,
  coroutine,
  bit,
  osLibrary,
  debug,
  ...tableModules,
]

const noFfiReason = 'Lua cannot call C in Troop'
const noFilesReason = 'only installed plugins can read files'
const noLazyGlobalsReason = 'require each Penlight module by its name'

export const missingPenlightHint =
  "to use Penlight in an installed plugin, install Debian's lua-penlight, " +
  "or copy Penlight's pl directory to /usr/local/share/lua/5.1"

/** Modules that Troop will never have, with the reason. */
export const unsupportedModules: Readonly<Record<string, string>> = {
  ffi: noFfiReason,
  jit: 'Troop does not run LuaJIT',
  io: noFilesReason,
  'pl.file': noFilesReason,
  pl: noLazyGlobalsReason,
  'pl.import_into': noLazyGlobalsReason,
  'pl.strict': 'it would apply to the global variables of all plugins',
  lfs: 'Lua cannot list or change files in Troop',
  'ngx.pipe': 'Lua cannot start processes in Troop',
  'resty.shell': 'Lua cannot start processes in Troop',
  'kong.db': "Lua cannot access Troop's database",
}

/** The error of `require` for a module that does not exist. */
export function missingModuleMessage(name: string): string {
  if (Object.hasOwn(unsupportedModules, name))
    return `module '${name}' is not available: ${unsupportedModules[name]}`
  return `module '${name}' not found${name.startsWith('pl.') ? `: ${missingPenlightHint}` : ''}`
}
