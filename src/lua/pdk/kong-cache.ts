// `kong.cache`. Each worker keeps its own values, as tables of its Lua. An invalidation leaves a mark in the memory that
// the node's workers share, and a value counts only as long as the marks have not changed since its load began.
import type { LuaLibrary } from '../runtime/library.ts'
import type { PdkContext } from './context.ts'

/** The cache has two generations of this size. A value that is not read during one of them is dropped. */
const generationSize = 5000

const purges = 'cache purges'
const markOf = (key: unknown) => `cache key ${String(key).slice(0, 1000)}`

function setMark({ thread, host }: PdkContext, name: string): void {
  thread.dictionary.update(name, () => ({ value: host.random.hex(8), expiresAt: Number.POSITIVE_INFINITY }))
}

export const kongCache: LuaLibrary<PdkContext> = {
  name: 'kong.cache',
  kind: 'global',
  internals: {
    seconds: ({ clock }) => clock.monotonic() / 1000,
    // A mark that has given way must not bring the value back that it had invalidated.
    marks: ({ thread: { dictionary } }, key) =>
      `${dictionary.losses} ${dictionary.get(purges)?.value} ${dictionary.get(markOf(key))?.value}`,
    invalidate: (context, key) => setMark(context, markOf(key)),
    purge: (context) => setMark(context, purges),
  },
  source: `local M, host = ...
local young, old, count = {}, {}, 0

local function keep(key, entry)
  if count >= ${generationSize} then young, old, count = {}, young, 0 end
  if not young[key] then count = count + 1 end
  young[key], old[key] = entry, nil
end

local function find(key)
  if type(key) ~= 'string' then error('key must be a string', 3) end
  local entry, marks = young[key] or old[key], host.marks(key)
  if not entry or entry.marks ~= marks or entry.expires <= host.seconds() then return nil, marks end
  keep(key, entry)
  return entry
end

local function store(key, value, options, ttl, marks)
  if type(ttl) ~= 'number' then ttl = options and options[value == nil and 'neg_ttl' or 'ttl'] or 0 end
  if ttl < 0 then return end
  keep(key, { value = value, marks = marks, expires = ttl == 0 and math.huge or host.seconds() + ttl })
end

function M.get(_, key, options, load, ...)
  local entry, marks = find(key)
  if entry then return entry.value, nil, 1 end
  if load == nil then return nil, nil, -1 end
  local ok, value, err, ttl = pcall(load, ...)
  if not ok then return nil, 'failed to get from node cache: callback threw an error: ' .. tostring(value) end
  if err then return nil, 'failed to get from node cache: ' .. tostring(err) end
  store(key, value, options, ttl, marks)
  return value, nil, 3
end

function M.probe(_, key)
  local entry = find(key)
  if not entry then return nil end
  return entry.expires == math.huge and 0 or entry.expires - host.seconds(), nil, entry.value
end

function M.invalidate(_, key)
  find(key)
  host.invalidate(key)
end
M.invalidate_local = M.invalidate

function M.purge() host.purge() end`,
  names: ['get', 'probe', 'invalidate', 'invalidate_local', 'purge'],
}
