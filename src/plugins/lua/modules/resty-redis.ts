// lua-resty-redis. Connections are shared, so the commands that block one or change its state are left out,
// and `auth` and `select` choose another connection.
import { memoize } from '../../../base/memoize.ts'
import type { RedisSettings } from '../../kit/limits/redis-fields.ts'
import { type HostResult, type LuaLibrary, results } from '../runtime/library.ts'
import { type LuaTable, type LuaValue, toData } from '../runtime/values.ts'
import type { ModuleHost } from './module-context.ts'
import { checkMayWait, type ModuleContext, withinCallBudget } from './module-context.ts'
import { RedisSessions } from './redis-sessions.ts'

const commands = `
  append decr decrby del eval evalsha exists expire expireat get getdel getex getset hdel hexists hget hgetall hincrby
  hincrbyfloat hkeys hlen hmget hmset hscan hset hsetnx hvals incr incrby incrbyfloat keys lindex llen lpop lpush lrange
  lrem lset ltrim mget mset persist pexpire pexpireat pfadd pfcount ping psetex pttl publish rename rpop rpush sadd scan
  scard script set setex setnx sismember smembers spop srem sscan strlen time ttl type unlink xadd zadd zcard zcount
  zincrby zrange zrangebyscore zrank zrem zremrangebyrank zremrangebyscore zrevrange zrevrangebyscore zscore`
  .trim()
  .split(/\s+/)

const methods = `
  array_to_hash auth cancel_pipeline close commit_pipeline connect discard exec get_reused_times init_pipeline multi
  select set_keepalive set_timeout set_timeouts`
  .trim()
  .split(/\s+/)

const sessionsOf = memoize((host: ModuleHost) => new RedisSessions(host))

export const restyRedis: LuaLibrary<ModuleContext> = {
  name: 'resty.redis',
  kind: 'module',
  network: true,
  names: ['new', ...[...commands, ...methods].map((name) => `:${name}`)],
  internals: {
    run(context, settings, batch) {
      checkMayWait(context)
      return run(context, settings, batch as LuaTable)
    },
  },
  source: `
local M, host = ...
local client_mt = { __index = M }

function M.new()
  return setmetatable({}, client_mt)
end

function M:set_timeout(ms)
  self.timeout = ms
end

function M:set_timeouts(connect_ms, _, read_ms)
  self.timeout = math.max(connect_ms, read_ms)
end

local function run(self, batch)
  if not self.settings then return nil, "closed" end
  self.settings.timeout = self.timeout
  return host.run(self.settings, batch)
end

local function unwrap(reply)
  if type(reply) == "table" and reply[1] == false then return false, reply[2] end
  return reply
end

-- Switches to the connection with changed settings, if that one can be opened.
local function switch(self, changes)
  if not self.settings then return nil, "closed" end
  if self.pipeline or self.transaction then error("auth and select must come before a pipeline or transaction in Troop") end
  local before = self.settings
  self.settings = table.clone(before)
  for name, value in pairs(changes) do self.settings[name] = value end
  local ok, err = run(self, {})
  if ok then return "OK" end
  self.settings = before
  return ok, err
end

function M:connect(address, port, options)
  if type(address) ~= "string" or address == "" then error("bad argument #1 host: string expected") end
  if address:find("^unix:") then error("resty.redis cannot reach Unix sockets in Troop") end
  if not tonumber(port) then error("bad argument #2 port: number expected, got " .. type(port)) end
  options = options or {}
  self.settings = { host = address, port = tonumber(port), database = options.db }
  for _, name in ipairs { "ssl", "server_name", "username", "password" } do
    self.settings[name] = options[name]
  end
  self.settings.ssl_verify = options.ssl_verify ~= false
  local ok, err = run(self, {})
  if ok then return 1 end
  self.settings = nil
  return nil, err
end

function M:auth(first, second)
  return switch(self, { username = second and first, password = second or first })
end

function M:select(database)
  return switch(self, { database = tonumber(database) })
end

function M:close()
  if not self.settings then return nil, "closed" end
  self.settings = nil
  return 1
end

M.set_keepalive = M.close

-- Code logs in only on connections that are new, so every connection must look new.
function M.get_reused_times()
  return 0
end

local function send(self, name, ...)
  local command = { name }
  for i = 1, select("#", ...) do command[i + 1] = tostring((select(i, ...))) end
  local queue = self.pipeline or self.transaction
  if queue then
    queue[#queue + 1] = command
    return not self.pipeline and "QUEUED" or nil
  end
  local replies, err = run(self, { command })
  if not replies then return replies, err end
  return unwrap(replies[1])
end

for name in ("${commands.join(' ')}"):gmatch("%S+") do
  M[name] = function(self, ...) return send(self, name, ...) end
end

function M:hmset(key, ...)
  if type((...)) ~= "table" then return send(self, "hmset", key, ...) end
  local fields = {}
  for name, value in pairs((...)) do table.move({ name, value }, 1, 2, #fields + 1, fields) end
  return send(self, "hmset", key, unpack(fields))
end

function M:hmget(key, ...)
  if type((...)) ~= "table" then return send(self, "hmget", key, ...) end
  return send(self, "hmget", key, unpack((...)))
end

function M.array_to_hash(_, list)
  local hash = {}
  for i = 1, #list, 2 do hash[list[i]] = list[i + 1] end
  return hash
end

function M:init_pipeline()
  self.pipeline = {}
end

function M:cancel_pipeline()
  self.pipeline = nil
end

function M:commit_pipeline()
  local batch, is_open = self.pipeline, false
  self.pipeline = nil
  if not batch then return nil, "no pipeline" end
  for _, command in ipairs(batch) do
    is_open = command[1] == "multi" or (is_open and command[1] ~= "exec" and command[1] ~= "discard")
  end
  if is_open then error("a pipeline must end its transaction in Troop") end
  return run(self, batch)
end

-- A transaction is sent as a whole at its end, because other requests use the same connection.
function M:multi()
  if self.pipeline then return send(self, "multi") end
  self.transaction = { { "multi" } }
  return "OK"
end

function M:discard()
  if self.pipeline then return send(self, "discard") end
  if not self.transaction then return false, "ERR DISCARD without MULTI" end
  self.transaction = nil
  return "OK"
end

function M:exec()
  if self.pipeline then return send(self, "exec") end
  local batch = self.transaction
  if not batch then return false, "ERR EXEC without MULTI" end
  self.transaction = nil
  batch[#batch + 1] = { "exec" }
  local replies, err = run(self, batch)
  if not replies then return replies, err end
  return unwrap(replies[#replies])
end
`,
}

async function run(context: ModuleContext, given: LuaValue, batch: LuaTable): Promise<HostResult> {
  const { host, port, timeout, database, username, password, ssl, ssl_verify, server_name } = toData(
    given,
  ) as RedisSettings
  // The fixed order makes equal settings equal keys.
  const settings = { host, port, timeout, database, username, password, ssl, ssl_verify, server_name }
  const sent = batch.list().map((command) => (command as LuaTable).list() as string[])
  const content = `resty.redis ${JSON.stringify([settings, sent])}`
  // An empty batch only opens the connection.
  const effect = sent.length === 0 ? undefined : `${sent.map(([name]) => name)} ${host}:${port}`
  const send = () => sessionsOf(context.host).run(settings, sent)
  const outcome = await context.once({ content, effect }, () =>
    withinCallBudget(context.host, `${host}:${port}`, send),
  )
  return 'replies' in outcome ? outcome.replies : results(outcome.isReply ? false : undefined, outcome.error)
}
