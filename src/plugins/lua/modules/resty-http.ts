// lua-resty-http. Node's client owns the connections, so `connect` only notes the address, and a failure to
// connect is the result of the request.

import { isIP } from 'node:net'
import type { ConnectionOptions } from 'node:tls'
import { memoize } from '../../../base/memoize.ts'
import { unbracketed } from '../../../base/net/address.ts'
import { BodyTooLarge, HttpTransport, repeatableMethods, ServerLate } from '../../kit/http/http-transport.ts'
import { trustedContext } from '../../kit/http/trusted-context.ts'
import { LuaFault } from '../runtime/errors.ts'
import { type HostResult, type LuaLibrary, results } from '../runtime/library.ts'
import { type LuaTable, type LuaValue, numberArgument, stringArgument } from '../runtime/values.ts'
import { checkMayWait, type ModuleContext, type ModuleHost, withinCallBudget } from './module-context.ts'
import { describeSocketError } from './socket-errors.ts'

interface HttpCall {
  readonly host: string
  readonly port: number
  readonly tls: { readonly verifies: boolean; readonly serverName: string } | undefined
  readonly method: string
  readonly target: string
  /** Alternating names and values. */
  readonly headers: readonly string[]
  /** One character per byte. */
  readonly body: string
  readonly keepsAlive: boolean
  readonly connectTimeoutMs: number
  /** The longest wait for the server's next bytes. */
  readonly readTimeoutMs: number
}

/** The default of `proxy.held_body_max`. */
const defaultBodyBytesMax = 8 * 2 ** 20
/** OpenResty's default for each of a socket's timeouts. */
const defaultTimeoutMs = 60_000
const methodsWithBody = new Set(['POST', 'PUT', 'PATCH'])
/** The length always follows from the body, because code often passes on the headers of another message. */
const framingHeaders = new Set(['content-length', 'transfer-encoding', 'expect'])

const transportOf = memoize(({ clock, lookup }: ModuleHost) => new HttpTransport(clock, undefined, lookup))

export const restyHttp: LuaLibrary<ModuleContext> = {
  name: 'resty.http',
  kind: 'module',
  network: true,
  names: [
    'new',
    ':close',
    ':connect',
    ':get_reused_times',
    ':parse_uri',
    ':request',
    ':request_uri',
    ':set_keepalive',
    ':set_proxy_options',
    ':set_timeout',
    ':set_timeouts',
    ':ssl_handshake',
  ],
  internals: {
    send(context, peer, request) {
      checkMayWait(context)
      return send(callOf(peer as LuaTable, request as LuaTable), context)
    },
  },
  source: `
local M, host = ...
local client_mt = { __index = M }

local function escape(text)
  return (tostring(text):gsub("[^%w._~-]", function(byte) return ("%%%02X"):format(byte:byte()) end))
end

local function encode_query(arguments)
  local parts = {}
  for name, values in pairs(arguments) do
    for _, value in ipairs(type(values) == "table" and values or { values }) do
      if value then parts[#parts + 1] = escape(name) .. (value == true and "" or "=" .. escape(value)) end
    end
  end
  table.sort(parts)
  return table.concat(parts, "&")
end

local function list_headers(headers)
  local list = {}
  for name, values in pairs(headers or {}) do
    for _, value in ipairs(type(values) == "table" and values or { values }) do
      list[#list + 1] = { tostring(name), tostring(value) }
    end
  end
  return list
end

local function whole_body(body)
  if type(body) == "table" then return table.concat(body) end
  if type(body) ~= "function" then return body and tostring(body) end
  local chunks = {}
  for chunk in body do chunks[#chunks + 1] = chunk end
  return table.concat(chunks)
end

-- The names keep the spelling of the server, and can be read in any other.
local function header_table(list)
  local headers, spellings = {}, {}
  for i = 1, #list, 2 do
    local name = spellings[list[i]:lower()] or list[i]
    local before = headers[name]
    spellings[name:lower()] = name
    if type(before) == "table" then
      before[#before + 1] = list[i + 1]
    else
      headers[name] = before and { before, list[i + 1] } or list[i + 1]
    end
  end
  local function spelled(name) return spellings[tostring(name):lower()] or name end
  return setmetatable(headers, {
    __index = function(_, name) return rawget(headers, spelled(name)) end,
    __newindex = function(_, name, value) rawset(headers, spelled(name), value) end,
  })
end

local function response_of(method, status, reason, headers, body)
  local response = { status = status, reason = reason, headers = header_table(headers) }
  local position = 1
  response.has_body = method ~= "HEAD" and status ~= 204 and status ~= 304
  function response.body_reader(size)
    if position > #body then return nil end
    local chunk = body:sub(position, size and position + size - 1)
    position = position + #chunk
    return chunk
  end
  function response.read_body() return response.body_reader() or "" end
  return response
end

function M.new()
  return setmetatable({}, client_mt)
end

function M:set_timeout(ms)
  self.connect_timeout, self.read_timeout = ms, ms
end

function M:set_timeouts(connect_ms, _, read_ms)
  self.connect_timeout, self.read_timeout = connect_ms, read_ms
end

-- Plugins call this even if their configuration names no proxy.
function M.set_proxy_options(_, options)
  if options.http_proxy or options.https_proxy then error("resty.http cannot use a proxy in Troop") end
end

function M.parse_uri(_, uri, query_in_path)
  local scheme, authority, path, query = uri:match("^(https?)://([^/?]+)([^?]*)%??(.*)")
  local name, port = (authority or ""):match("^(.+):(%d+)$")
  name = name or authority
  if not name or not (name:find("^[^][:]+$") or name:find("^%[.+%]$")) then return nil, "bad uri: " .. uri end
  if path == "" then path = "/" end
  if query_in_path ~= false and query ~= "" then path, query = path .. "?" .. query, nil end
  return { scheme, name, tonumber(port) or (scheme == "https" and 443 or 80), path, query }
end

function M:connect(options, port)
  if type(options) ~= "table" then options = { host = options, port = port } end
  for _, name in ipairs { "proxy_opts", "ssl_client_cert", "ssl_client_priv_key" } do
    if options[name] then error("the option '" .. name .. "' of resty.http is not available in Troop") end
  end
  if tostring(options.host):find("^unix:") then error("resty.http cannot reach Unix sockets in Troop") end
  local tls = options.scheme == "https"
  self.peer = {
    host = options.host,
    port = options.port or (tls and 443 or 80),
    tls = tls,
    verifies = options.ssl_verify ~= false,
    server_name = options.ssl_server_name,
  }
  return 1
end

function M:ssl_handshake(_, server_name, verifies)
  if not self.peer then return nil, "closed" end
  self.peer.tls, self.peer.server_name, self.peer.verifies = true, server_name, verifies ~= false
  return true
end

function M:request(params)
  if not self.peer then return nil, "closed" end
  local method, query = (params.method or "GET"):upper(), params.query or ""
  if type(query) == "table" then query = encode_query(query) end
  if query ~= "" and query:sub(1, 1) ~= "?" then query = "?" .. query end
  local status, reason, headers, body = host.send(self.peer, {
    method = method,
    target = (params.path or "/") .. query,
    headers = list_headers(params.headers),
    body = whole_body(params.body),
    keepalive = params.keepalive,
    connect_timeout = self.connect_timeout,
    read_timeout = self.read_timeout,
  })
  if not status then return nil, reason end
  return response_of(method, status, reason, headers, body)
end

function M:request_uri(uri, params)
  local parts, err = M.parse_uri(self, uri, false)
  if not parts then return nil, err end
  params = table.clone(params or {})
  params.scheme, params.host, params.port = parts[1], parts[2], parts[3]
  params.path, params.query = params.path or parts[4], params.query or parts[5]
  self:connect(params)
  local response, err = self:request(params)
  self:close()
  if not response then return nil, err end
  response.body = response:read_body()
  return response
end

function M:close()
  if not self.peer then return nil, "closed" end
  self.peer = nil
  return 1
end

M.set_keepalive = M.close

function M.get_reused_times()
  return 0
end
`,
}

async function send(call: HttpCall, context: ModuleContext): Promise<HostResult> {
  const content = `resty.http ${JSON.stringify(call)}`
  const effect = repeatableMethods.has(call.method) ? undefined : `${call.method} ${call.host}:${call.port}`
  const target = `${call.method} ${call.host}:${call.port} ${call.target.split('?')[0]}`
  const { host } = context
  return context.once({ content, effect, target }, () =>
    withinCallBudget(host, `${call.host}:${call.port}`, () => exchange(call, host)),
  )
}

/**
 * Never rejects: Lua gets the response, or nil and the reason of the failure. As in Kong
 * (kong/templates/nginx_kong.lua leaves `lua_check_client_abort` off), the call outlasts its client, since
 * the code after it may have to release a lock or fill a cache for other requests.
 */
async function exchange(call: HttpCall, host: ModuleHost): Promise<HostResult> {
  const { port, method, target: path, headers, keepsAlive } = call
  const bodyBytesMax = host.lua?.heldBytesMax ?? defaultBodyBytesMax
  try {
    const { head, body } = await transportOf(host).send({
      request: { host: unbracketed(call.host), port, method, path, headers, setHost: false },
      body: Buffer.from(call.body, 'latin1'),
      tls: tlsOf(call, host),
      isRepeatable: repeatableMethods.has(method),
      keepsAlive,
      timeout: { connectMs: call.connectTimeoutMs, silenceMs: call.readTimeoutMs },
      bodyBytesMax,
    })
    return results(head.statusCode, head.statusMessage, head.rawHeaders, body)
  } catch (error) {
    if (error instanceof BodyTooLarge)
      return results(undefined, `the response is larger than ${bodyBytesMax} bytes (proxy.held_body_max)`)
    return results(undefined, error instanceof ServerLate ? 'timeout' : describeSocketError(error))
  }
}

function tlsOf({ tls }: HttpCall, host: ModuleHost): ConnectionOptions | undefined {
  if (!tls) return undefined
  return {
    ...(tls.verifies && { secureContext: trustedContext(host) }),
    rejectUnauthorized: tls.verifies,
    servername: isIP(unbracketed(tls.serverName)) === 0 ? tls.serverName : '',
  }
}

function callOf(peer: LuaTable, request: LuaTable): HttpCall {
  const host = stringArgument(peer.get('host'), 1, 'connect')
  // Node would treat an empty host as the local machine.
  if (host === '') throw new LuaFault('resty.http: the host is empty')
  const port = numberArgument(peer.get('port'), 2, 'connect')
  const serverName = peer.get('server_name')
  const tls = peer.get('tls')
    ? {
        verifies: peer.get('verifies') === true,
        serverName: typeof serverName === 'string' ? serverName : host,
      }
    : undefined
  const method = request.get('method') as string
  const body = (request.get('body') || undefined) as string | undefined
  const defaults = {
    Host: port === (tls ? 443 : 80) ? host : `${host}:${port}`,
    'User-Agent': 'lua-resty-http/0.17.2 (Lua)',
    ...((body !== undefined || methodsWithBody.has(method)) && {
      'Content-Length': String(body?.length ?? 0),
    }),
  }
  return {
    host,
    port,
    tls,
    method,
    target: request.get('target') as string,
    headers: headersOf(request.get('headers') as LuaTable, defaults),
    body: body ?? '',
    keepsAlive: request.get('keepalive') !== false,
    connectTimeoutMs: timeoutOf(request.get('connect_timeout')),
    readTimeoutMs: timeoutOf(request.get('read_timeout')),
  }
}

/** The headers are sorted, because a table has no order and equal calls must have equal keys. */
function headersOf(pairs: LuaTable, defaults: Readonly<Record<string, string>>): string[] {
  const given = pairs
    .list()
    .map((pair) => (pair as LuaTable).list() as [string, string])
    .filter(([name]) => !framingHeaders.has(name.toLowerCase()))
    .sort(([a], [b]) => Number(a > b) - Number(a < b))
  const names = new Set(given.map(([name]) => name.toLowerCase()))
  return [...Object.entries(defaults).filter(([name]) => !names.has(name.toLowerCase())), ...given].flat()
}

function timeoutOf(ms: LuaValue): number {
  return (ms !== undefined && numberArgument(ms, 1, 'set_timeout')) || defaultTimeoutMs
}
