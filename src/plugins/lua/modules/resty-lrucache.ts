// The module `resty.lrucache`: a cache within one worker, which drops the least recently used entry.
import type { LuaLibrary } from '../runtime/library.ts'

export const restyLrucache: LuaLibrary<unknown> = {
  name: 'resty.lrucache',
  kind: 'module',
  names: ['new', ':capacity', ':count', ':delete', ':flush_all', ':get', ':get_keys', ':set'],
  source: `
local M, host = ...
local cache_mt = { __index = M }

-- The entries form a ring with the cache's anchor. The anchor's "older" is the newest entry, and its "newer" the oldest.
local function unlink(entry)
  entry.newer.older, entry.older.newer = entry.older, entry.newer
end

local function link_as_newest(anchor, entry)
  entry.newer, entry.older = anchor, anchor.older
  anchor.older.newer = entry
  anchor.older = entry
end

function M.new(size)
  if size < 1 then return nil, "size too small" end
  local cache = setmetatable({ size = size }, cache_mt)
  cache:flush_all()
  return cache
end

function M:flush_all()
  local anchor = {}
  anchor.newer, anchor.older = anchor, anchor
  self.anchor, self.entries, self.used = anchor, {}, 0
end

function M:capacity() return self.size end
function M:count() return self.used end

function M:get(key)
  local entry = self.entries[key]
  if not entry then return nil end
  unlink(entry)
  link_as_newest(self.anchor, entry)
  if entry.expires and entry.expires < host.now() then return nil, entry.value, entry.flags end
  return entry.value, nil, entry.flags
end

function M:delete(key)
  local entry = self.entries[key]
  if not entry then return false end
  unlink(entry)
  self.entries[key], self.used = nil, self.used - 1
  return true
end

function M:set(key, value, ttl, flags)
  if not self:delete(key) and self.used >= self.size then self:delete(self.anchor.newer.key) end
  local entry = { key = key, value = value, expires = ttl and ttl >= 0 and host.now() + ttl * 1000 }
  entry.flags = type(flags) == "number" and flags >= 0 and flags or 0
  self.entries[key], self.used = entry, self.used + 1
  link_as_newest(self.anchor, entry)
end

function M:get_keys(most, keys)
  keys = keys or {}
  local count, entry = 0, self.anchor.older
  while entry ~= self.anchor and (not most or most == 0 or count < most) do
    count = count + 1
    keys[count], entry = entry.key, entry.older
  end
  keys[count + 1] = nil
  return keys
end
`,
}
