local M, host = ...
local File = {}
File.__index = File

local function text_of(file) return file.text or error("attempt to use a closed file") end

local function read_one(file, format)
  local text, from = text_of(file), file.offset + 1
  local kind = type(format) == "number" and "count" or format:match("^%*?([alLn])")
  if not kind then error("bad argument #1 to 'read' (invalid format)") end
  if from > #text and kind ~= "a" then return nil end
  local last = #text
  if kind == "count" then last = math.min(file.offset + format, last) end
  if kind == "l" or kind == "L" then last = text:find("\n", from, true) or last end
  if kind == "n" then last = select(2, text:find("^%s*[%w.+-]*", from)) end
  file.offset = math.max(last, file.offset)
  if kind == "n" then return tonumber(text:sub(from, last)) end
  return text:sub(from, kind == "l" and text:byte(last) == 10 and last - 1 or last)
end

function File:read(format, ...)
  local value = read_one(self, format or "l")
  if value == nil or ... == nil then return value end
  return value, self:read(...)
end

function File:lines(format)
  return function() return read_one(self, format or "l") end
end

function File:seek(whence, offset)
  local to = ({ set = 0, cur = self.offset, ["end"] = #text_of(self) })[whence or "cur"] + (offset or 0)
  if to < 0 then return nil, "invalid argument", 22 end
  self.offset = to
  return to
end

function File:close()
  self.text = nil
  return true
end
M.close = File.close

function M.open(path, mode)
  if mode and mode:find("[wa+]") then return nil, path .. ": Lua cannot write files in Troop", 30 end
  local text, err, code = host.read(path)
  if not text then return nil, err, code end
  return setmetatable({ text = text, offset = 0 }, File)
end

function M.lines(path, format)
  local file, err = M.open(path)
  return (file or error(err)):lines(format)
end
