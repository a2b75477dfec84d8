-- The module `inspect`, which formats a value for a log message. It omits metatables.
local M = ...
local escapes = { ["\n"] = "\\n", ["\r"] = "\\r", ["\t"] = "\\t", ['"'] = '\\"', ["\\"] = "\\\\" }

local function quote(text)
  if text:find('"', 1, true) and not text:find("['%c\\]") then return "'" .. text .. "'" end
  return '"' .. text:gsub('[%c"\\]', function(byte) return escapes[byte] or ("\\%03d"):format(byte:byte()) end) .. '"'
end

local function precedes(a, b)
  if type(a) ~= type(b) then return type(a) < type(b) end
  if type(a) == "number" then return a < b end
  return tostring(a) < tostring(b)
end

function M.inspect(root, options)
  options = options or {}
  -- This option usually hides secrets, so it must not be ignored.
  if options.process then error("the option process of inspect is not available in Troop") end
  local open = {}
  local function margin(level) return (options.newline or "\n") .. (options.indent or "  "):rep(level) end

  local function show(value, level)
    if type(value) ~= "table" then return type(value) == "string" and quote(value) or tostring(value) end
    if open[value] or level >= (options.depth or math.huge) then return "{...}" end
    open[value] = true
    local parts, keys = {}, {}
    for index, item in ipairs(value) do parts[index] = " " .. show(item, level + 1) end
    for key in next, value do
      if not parts[key] then keys[#keys + 1] = key end
    end
    table.sort(keys, precedes)
    for _, key in ipairs(keys) do
      local name = type(key) == "string" and key:match("^[%a_][%w_]*$") or "[" .. show(key, level + 1) .. "]"
      parts[#parts + 1] = margin(level + 1) .. name .. " = " .. show(value[key], level + 1)
    end
    open[value] = nil
    return "{" .. table.concat(parts, ",") .. (keys[1] and margin(level) or parts[1] and " " or "") .. "}"
  end
  return show(root, 0)
end

setmetatable(M, { __call = function(_, ...) return M.inspect(...) end })
