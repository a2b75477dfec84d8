-- A guard with state: it has a repeating timer, a table for all configurations, kong.cache and ngx.shared.
local cjson = require "cjson"

local Quota = { PRIORITY = 900, VERSION = "1.0.0" }
local counts = ngx.shared.quota
local words, prices = {}, nil

local function load_prices()
  prices = cjson.decode(cjson.encode({ free = 0, paid = 1, loaded_at = ngx.now() }))
end

local function load_account(caller)
  return { name = caller, plan = "paid", notes = ("x"):rep(200) }
end

function Quota:init_worker()
  ngx.timer.at(0, load_prices)
  ngx.timer.every(1, load_prices)
end

function Quota:configure(configs)
  words = {}
  for _, config in ipairs(configs or {}) do words[config.word] = true end
end

function Quota:access(config)
  local caller = kong.request.get_header("caller")
  local account = assert(kong.cache:get("account " .. caller, { ttl = 20 }, load_account, caller))
  if not (words[config.word] and config.plans[account.plan]) then return kong.response.exit(403) end
  if assert(counts:incr(caller, prices[account.plan], 0, 60)) % 10 == 0 then
    kong.cache:invalidate("account " .. caller)
  end
  kong.ctx.plugin.word = config.word
end

function Quota:header_filter()
  kong.response.set_header("Quota", kong.ctx.plugin.word)
end

return Quota
