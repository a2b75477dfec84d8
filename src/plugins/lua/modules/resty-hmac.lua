local M = ...
local hmac, to_hex = require "resty.openssl.hmac", require("resty.string").to_hex
local metatable = { __index = M }

M.ALGOS = { MD5 = "md5", SHA1 = "sha1", SHA256 = "sha256", SHA384 = "sha384", SHA512 = "sha512" }

function M.new(_, key, algorithm)
  return setmetatable({ mac = assert(hmac.new(key, algorithm or "md5")) }, metatable)
end

function M:update(text) return self.mac:update(text or error("the data must be a string")) end
function M:reset() return self.mac:reset() end

-- A failure raises an error, since nil would equal a missing signature.
function M:final(text, as_hex)
  local mac = assert(self.mac:final(text))
  return as_hex and to_hex(mac) or mac
end
