// The HTTP clients of LuaSocket and LuaSec. They call resty.http, so its limits and its phase restrictions
// apply to them.
import { type LuaLibrary, results } from '../runtime/library.ts'
import type { ModuleContext } from './module-context.ts'

/** The same limit as in LuaSocket. */
const redirectsMax = 5

const socket: LuaLibrary<ModuleContext> = {
  name: 'socket',
  kind: 'module',
  functions: { gettime: ({ host }) => host.clock.now() / 1000 },
  source: `setmetatable(..., {
  __index = function(_, name) error("socket." .. name .. " does not exist in Troop: Lua has no raw sockets") end,
})`,
}

const ltn12: LuaLibrary<unknown> = {
  name: 'ltn12',
  kind: 'module',
  replaceable: true,
  names: ['pump.all', 'sink.null', 'sink.table', 'source.empty', 'source.string'],
  source: `
local M = ...
M.source, M.sink, M.pump = {}, {}, {}
-- The original sets this global, and plugins use it without a require.
_G.ltn12 = M

function M.source.string(text)
  local chunks = { text ~= "" and text or nil }
  return function() return table.remove(chunks) end
end

function M.sink.table(chunks)
  chunks = chunks or {}
  return function(chunk)
    chunks[#chunks + 1] = chunk
    return 1
  end, chunks
end

function M.source.empty() return M.source.string("") end
function M.sink.null() return function() return 1 end end

function M.pump.all(source, sink)
  repeat
    local chunk, source_err = source()
    local ok, sink_err = sink(chunk, source_err)
    if source_err or sink_err then return nil, source_err or sink_err end
  until not (chunk and ok)
  return 1
end
`,
}

/** @param scheme  for a request that specifies its host and has no URL */
const httpClient = (name: string, scheme: string): LuaLibrary<unknown> => ({
  name,
  kind: 'module',
  network: true,
  constants: { TIMEOUT: 60 },
  names: ['request'],
  internals: {
    /** Returns the URL to follow, and whether it has the same origin. A redirect never leaves TLS. */
    follow(_, from, location) {
      const [old, next] = [URL.parse(String(from)), URL.parse(String(location), String(from))]
      if (!next || (next.protocol !== 'https:' && next.protocol !== old?.protocol)) return undefined
      return results(next.href, next.origin === old?.origin)
    },
    base64: (_, text) => btoa(String(text)),
  },
  source: `
local M, host = ...
local http, ltn12, urls = require "resty.http", require "ltn12", require "socket.url"
local redirects = { [301] = true, [302] = true, [303] = true, [307] = true }

local function in_lower_case(headers)
  local lower = {}
  for name, value in pairs(headers or {}) do
    lower[name:lower()] = type(value) == "table" and table.concat(value, ", ") or value
  end
  return lower
end

local function send(request, body, redirects_left)
  -- A member of the request, such as its port, overrules that part of its URL.
  local url = urls.parse(request.url) or { scheme = "${scheme}" }
  for name, value in pairs(request) do url[name] = value end
  local headers, method = in_lower_case(request.headers), request.method or "GET"
  if url.user and url.password and not headers.authorization then
    headers.authorization = "Basic " .. host.base64(url.user .. ":" .. urls.unescape(url.password))
  end
  url.user, url.userinfo, url.fragment = nil, nil, nil
  local client, address = http.new(), urls.build(url)
  client:set_timeout(M.TIMEOUT * 1000)
  local response, err = client:request_uri(address, {
    method = method, headers = headers, body = body, ssl_verify = request.verify ~= "none",
  })
  if not response then return nil, err end

  local location = not body and redirects[response.status] and response.headers.location
  if not location or redirects_left == 0 or (method ~= "GET" and method ~= "HEAD") then return response end
  local target, is_same_origin = host.follow(address, location)
  if not target then return response end
  if not is_same_origin then headers = nil end
  return send({ url = target, method = method, headers = headers, verify = request.verify }, nil, redirects_left - 1)
end

local function request_table(request)
  for _, name in ipairs { "proxy", "create", "cafile", "capath", "certificate", "key" } do
    if request[name] or M[name:upper()] then error("the option '" .. name .. "' is not available in Troop") end
  end
  local sink, body = ltn12.sink.table()
  local ok, err = ltn12.pump.all(request.source or ltn12.source.empty(), sink)
  if not ok then return nil, err end
  local response, err = send(request, request.source and body, request.redirect == false and 0 or ${redirectsMax})
  if not response then return nil, err end
  ok, err = ltn12.pump.all(ltn12.source.string(response.body), request.sink or ltn12.sink.null())
  if not ok then return nil, err end
  return 1, response.status, in_lower_case(response.headers), ("HTTP/1.1 %d %s"):format(response.status, response.reason)
end

function M.request(url, form)
  if type(url) == "table" then return request_table(url) end
  local sink, chunks = ltn12.sink.table()
  local request = { url = url, sink = sink }
  if form then
    request.method, request.source = "POST", ltn12.source.string(form)
    request.headers = { ["content-type"] = "application/x-www-form-urlencoded" }
  end
  local ok, status, headers, line = request_table(request)
  return ok and table.concat(chunks), status, headers, line
end
`,
})

export const socketModules = [
  socket,
  ltn12,
  httpClient('socket.http', 'http'),
  httpClient('ssl.https', 'https'),
]
