-- One entity of `kong.db`. `host.keys` returns its name and the fields by which rows can be selected.
local M, host = ...
local entity, keys = host.keys()

for _, field in ipairs(keys) do
  if field == "id" then
    function M:select(key)
      if type(key) ~= "table" then error("primary_key must be a table") end
      return host.find("id", key.id)
    end
  elseif field == "consumer" then
    function M:each_for_consumer(key)
      local rows, err = host.find("consumer", key.id)
      local index = 0
      if not rows then error(err) end
      return function()
        index = index + 1
        return rows[index]
      end
    end
  else
    M["select_by_" .. field] = function(_, value) return host.find(field, value) end
  end
end

-- As in Kong (kong/db/dao/init.lua), a key has five parts and then the workspace, which is empty here.
function M:cache_key(key, second, third, fourth, fifth)
  local first = type(key) == "table" and key.id or key
  return ("%s:%s:%s:%s:%s:%s:"):format(entity, first, second or "", third or "", fourth or "", fifth or "")
end

setmetatable(M, {
  __index = function(_, name) error("kong.db." .. entity .. "." .. name .. " does not exist in Troop") end,
})
