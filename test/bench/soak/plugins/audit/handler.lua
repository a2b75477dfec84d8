-- A logger that starts a timer for each request.
local cjson = require "cjson"

local Audit = { PRIORITY = 10, VERSION = "1.0.0" }

local function store(_, record)
  ngx.sleep(0.01)
  assert(ngx.shared.audit:set("last", cjson.encode(record), 60))
end

function Audit:log()
  ngx.timer.at(0, store, kong.log.serialize())
end

return Audit
