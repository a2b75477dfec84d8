// Penlight, a library that Kong ships and plugins use without declaring it. Troop loads the original files,
// and replaces only `pl.compat` and `pl.file`. https://github.com/lunarmodules/Penlight
import type { LuaLibrary } from '../runtime/library.ts'

/** Debian's `lua-penlight` installs the library here. */
export const penlightTree = '/usr/share/lua/5.1'

/**
 * Lua that runs before each Penlight file, on its first line. Penlight reads `io.stdout` while it loads, also
 * where plugins have no `io`, and `pl.types` recognizes files by that value's metatable. The original
 * `pl.compat` defines a `warn` that is silent by default.
 */
export const penlightPreamble =
  'io = io or {} io.stdout = io.stdout or setmetatable({}, {}) warn = warn or function() end '

/** The modules and functions that cannot work, by reason. */
export const penlightLimits: Readonly<Record<string, readonly string[]>> = {
  'it needs lfs': ['pl.app', 'pl.dir', 'pl.path', 'pl.test'],
  'Lua cannot write files in Troop': ['pl.data.write', 'pl.utils.printf', 'pl.utils.writefile'],
  'Lua cannot start or end processes in Troop': ['pl.utils.execute', 'pl.utils.executeex', 'pl.utils.quit'],
  'it needs access to the internals of Lua': [
    'pl.pretty.read',
    'pl.seq.import',
    'pl.stringx.format_operator',
    'pl.utils.getfenv',
    'pl.utils.setfenv',
  ],
}

export function isPenlight(module: string): boolean {
  return /^pl[./]/.test(module)
}

const compat: LuaLibrary<unknown> = {
  name: 'pl.compat',
  kind: 'module',
  constants: { lua51: true, jit: false, jit52: false, is_windows: false, dir_separator: '/' },
  names: ['load'],
  source: String.raw`local M = ...
-- Penlight's methods run strings such as "|x| x + 1", and a snippet can get at an object with such methods.
-- So that code sees nothing of the plugins.
local function basics()
  local env = { ipairs = ipairs, next = next, pairs = pairs, select = select, tonumber = tonumber,
    tostring = tostring, type = type, unpack = unpack }
  for name, library in pairs { math = math, string = string, table = table } do
    env[name] = {}
    for key, member in pairs(library) do env[name][key] = member end
  end
  return env
end

-- pl.template passes an environment, which the global load rejects.
function M.load(source, name, _, env)
  local chunk, err = load(source, name)
  if not chunk then return nil, err end
  return assert(load("local _ENV = ... return function(...) " .. source .. "\nend", name))(env or basics())
end`,
}

/** The original needs `lfs`. */
const file: LuaLibrary<unknown> = {
  name: 'pl.file',
  kind: 'module',
  forPlugins: true,
  names: ['read'],
  source: `local M = ...
function M.read(path)
  local file, err = io.open(path)
  if not file then return nil, err end
  return file:read("*a")
end`,
}

/** Logging plugins create their empty table with this function, so they run where Penlight is missing. */
const tablex: LuaLibrary<unknown> = {
  name: 'pl.tablex',
  kind: 'module',
  replaceable: true,
  names: ['readonly'],
  source: `local M = ...
function M.readonly(members)
  return setmetatable({}, {
    __index = members,
    __newindex = function() error('Attempt to modify read-only table') end,
    __pairs = function() return pairs(members) end,
    __len = function() return #members end,
  })
end`,
}

export const penlightModules: readonly LuaLibrary<unknown>[] = [compat, file, tablex]
