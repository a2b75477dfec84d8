import type { LuaLibrary } from '../runtime/library.ts'

/** lua-resty-cookie, on `ngx.var` and `ngx.header`. */
export const restyCookie: LuaLibrary<unknown> = {
  name: 'resty.cookie',
  kind: 'module',
  names: ['new', 'get_cookie_string', ':get', ':get_all', ':get_cookie_size', ':set'],
  source: `
local M = ...
local jar_mt = { __index = M }
local no_cookie = "no cookie found in the current request"
local attributes = { { "expires", "Expires" }, { "max_age", "Max-Age" }, { "domain", "Domain" }, { "path", "Path" } }
local same_sites = { Strict = true, Lax = true, None = true }

function M.new()
  return setmetatable({ header = ngx.var.http_cookie }, jar_mt)
end

function M:get_all()
  if not self.header then return nil, no_cookie end
  if not self.cookies then
    self.cookies = {}
    for pair in self.header:gmatch("[^;]+") do
      local name, value = pair:match("^%s*([^=%s]+)%s*=%s*(.*)")
      if name then self.cookies[name] = value:match("^.*%S") or "" end
    end
  end
  return self.cookies
end

function M:get(name)
  if not self.header then return nil, no_cookie end
  return self:get_all()[name]
end

function M:get_cookie_size()
  return #(self.header or "")
end

function M.get_cookie_string(cookie)
  if not cookie.key or not cookie.value then return nil, 'missing cookie field "key" or "value"' end
  local parts = { cookie.key .. "=" .. cookie.value }
  cookie.max_age = cookie["max-age"] or cookie.max_age
  for _, attribute in ipairs(attributes) do
    if cookie[attribute[1]] then parts[#parts + 1] = attribute[2] .. "=" .. cookie[attribute[1]] end
  end
  if cookie.secure then parts[#parts + 1] = "Secure" end
  if cookie.httponly then parts[#parts + 1] = "HttpOnly" end
  if same_sites[cookie.samesite or ""] then parts[#parts + 1] = "SameSite=" .. cookie.samesite end
  parts[#parts + 1] = cookie.extension
  return table.concat(parts, "; ")
end

function M.set(_, cookie)
  local line, err = M.get_cookie_string(cookie)
  if not line then return nil, err end
  local lines = ngx.header["Set-Cookie"] or {}
  if type(lines) == "string" then lines = { lines } end
  for _, earlier in ipairs(lines) do
    if earlier == line then return true end
  end
  lines[#lines + 1] = line
  ngx.header["Set-Cookie"] = lines
  return true
end
`,
}
