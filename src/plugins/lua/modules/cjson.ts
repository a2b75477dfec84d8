// The modules `cjson`, `cjson.safe` and `kong.tools.cjson`. json.ts encodes and decodes.

import { LuaFault } from '../runtime/errors.ts'
import { type LuaLibrary, namesOf } from '../runtime/library.ts'
import { type LuaValue, stringArgument } from '../runtime/values.ts'
import { decodeJson, defaultJsonOptions, encodeJson } from './json.ts'
import type { ModuleContext } from './module-context.ts'

const cjson: LuaLibrary<ModuleContext> = {
  name: 'cjson',
  kind: 'module',
  names: [
    'array_mt',
    'decode',
    'decode_array_with_array_mt',
    'empty_array',
    'empty_array_mt',
    'encode',
    'encode_empty_table_as_object',
    'encode_escape_forward_slash',
    'encode_number_precision',
    'encode_sparse_array',
    'new',
    'null',
  ],
  internals: {
    encode: ({ host }, value, emptyTableAsObject, escapesSlash, precision, convertsSparse) =>
      encodeJson(value, host.memory, {
        emptyTableAsObject: emptyTableAsObject === true,
        escapesSlash: escapesSlash === true,
        precision: checkPrecision(precision),
        convertsSparse: convertsSparse === true,
      }),
    decode: ({ host }, text, marksArrays) =>
      decodeJson(stringArgument(text, 1, 'decode'), marksArrays === true, host.memory),
  },
  source: `
local _, host = ...
local encode, decode = host.encode, host.decode
local empty_array = setmetatable({}, host.array_mt)

-- Each instance has settings of its own.
local function new()
  local json = { new = new, null = host.null, empty_array = empty_array }
  json.array_mt, json.empty_array_mt = host.array_mt, host.array_mt
  local settings = {
    encode_empty_table_as_object = true,
    encode_escape_forward_slash = true,
    encode_number_precision = ${defaultJsonOptions.precision},
    encode_sparse_array = false,
    decode_array_with_array_mt = false,
  }
  for name in pairs(settings) do
    json[name] = function(value)
      if value == "on" or value == "off" then value = value == "on" end
      if value ~= nil then settings[name] = value end
      return settings[name]
    end
  end

  function json.encode(value)
    return encode(value, settings.encode_empty_table_as_object, settings.encode_escape_forward_slash,
      settings.encode_number_precision, settings.encode_sparse_array)
  end

  function json.decode(text)
    return decode(text, settings.decode_array_with_array_mt)
  end

  return json
end

return new()
`,
}

const safe: LuaLibrary<unknown> = {
  name: 'cjson.safe',
  kind: 'module',
  names: namesOf(cjson),
  source: `
local cjson = require "cjson"

local function returning_errors(convert)
  return function(value)
    local ok, result = pcall(convert, value)
    if ok then return result end
    return nil, (result:gsub("^.-:%d+: ", ""))
  end
end

local function new()
  local json = cjson.new()
  json.new, json.encode, json.decode = new, returning_errors(json.encode), returning_errors(json.decode)
  return json
end

return new()
`,
}

const kongTools: LuaLibrary<unknown> = {
  name: 'kong.tools.cjson',
  kind: 'module',
  names: ['array_mt', 'decode_with_array_mt', 'encode'],
  source: `
local json = require("cjson.safe").new()
json.decode_array_with_array_mt(true)
return { encode = json.encode, decode_with_array_mt = json.decode, array_mt = json.array_mt }
`,
}

export const cjsonModules = [cjson, safe, kongTools]

function checkPrecision(digits: LuaValue): number {
  if (typeof digits === 'number' && Number.isInteger(digits) && digits >= 1 && digits <= 16) return digits
  throw new LuaFault('encode_number_precision: expected integer between 1 and 16')
}
