// Counts requests for windows of any size in Redis.
import { windowParts } from '../../../base/window-count.ts'
import type { CountInRedis } from './redis-counters.ts'

/**
 * Does the same as `tally_windows` in migrations/gateway/0030_dated_counts.ts, with a hash for each size. The
 * server's clock decides, so that all nodes agree on the window. Returns the time and the granted calls, then
 * the counts, the previous counts, the marks and the times left.
 *
 * A floor for each size follows the limits: the count in the window of `at`, the one before, and the marks.
 *
 * Nodes of 0.4.0 count without marks. So `marked` names the window and the count that the marks belong to.
 */
const script = `
local granted, forced, slides, n = tonumber(ARGV[1]), tonumber(ARGV[2]), tonumber(ARGV[3]), #KEYS
local parts = ${windowParts}
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local at = math.min(tonumber(ARGV[4]), now)
local windows, reply = {}, {}
for i, key in ipairs(KEYS) do
  local size = ARGV[4 + i] * 1000
  local number = math.floor(now / size)
  local held = redis.call('HMGET', key, 'number', 'current', 'previous', 'marked', 'part', 'marks')
  local age = number - (held[1] or -2)
  local current = tonumber(age == 0 and held[2] or 0)
  local previous = tonumber(age == 0 and held[3] or age == 1 and held[2] or 0)
  local left = (number + 1) * size - now
  local part = parts - math.ceil(left * parts / size)
  local isMarked = held[4] and held[4] == held[1] .. ' ' .. held[2]
  local first = isMarked and held[5] - age * parts or part
  local nextMark, marks = string.gmatch(isMarked and held[6] or '', '%d+'), {}
  for j = 0, parts - 1 do
    local mark = nextMark() or 0
    if j < part and j >= first then mark = current end
    if j >= part and j - parts >= first then mark = previous end
    marks[j + 1] = tonumber(mark)
  end
  local arose = math.floor((at - number * size) * parts / size)
  local floor, isRaised = 4 + 2 * n + (i - 1) * (2 + parts), false
  if ARGV[floor + 1] and arose >= -parts and math.floor(ARGV[4] / size) <= number then
    local least, earlier = tonumber(ARGV[floor + 1]), tonumber(ARGV[floor + 2])
    if arose < 0 then least, earlier = 0, least end
    isRaised = least > current or earlier > previous
    current, previous = math.max(current, least), math.max(previous, earlier)
    for j = 1, isRaised and arose >= 0 and parts or 0 do
      marks[j] = math.max(marks[j], tonumber(ARGV[floor + 2 + j]))
    end
  end
  local before = arose >= 0 and current or arose >= -parts and previous or 0
  local tally = math.max(0, before + forced)
  local weighed = arose >= 0 and slides * previous or 0
  local overlap = math.min(math.floor(weighed * (left - 1) / size), weighed - marks[part + 1])
  granted = math.min(granted, math.max(0, ARGV[4 + n + i] - tally - math.max(0, overlap)))
  windows[i] = {size, number, current, previous, left, part, marks, arose, before, tally, isRaised}
  reply[n + i], reply[(2 + parts) * n + i] = weighed, arose >= 0 and left or 0
end
for i, key in ipairs(KEYS) do
  local size, number, current, previous, left, part, marks, arose, before, tally, isRaised = unpack(windows[i])
  tally = tally + granted
  if (tally ~= before or isRaised) and arose >= -parts then
    if arose >= 0 then current = tally else previous = tally end
    for j = math.max(arose, part - parts), arose >= 0 and part - 1 or -1 do
      marks[j % parts + 1] = math.max(0, marks[j % parts + 1] + tally - before)
    end
    redis.call('HSET', key, 'number', number, 'current', current, 'previous', previous,
      'marked', number .. ' ' .. current, 'part', part, 'marks', table.concat(marks, ' '))
    redis.call('PEXPIRE', key, left + size)
  end
  reply[i] = tally
  for j, mark in ipairs(marks) do reply[2 * n + (i - 1) * parts + j] = mark end
end
return {now, granted, unpack(reply, 1, (3 + parts) * n)}`

/** @param prefix  starts each key, since the ACL of a Redis user can depend on it */
export function countWindowsInRedis(prefix: string): CountInRedis {
  return async (run, request) => {
    const { identifier, sizes = [], limits, slides, at, wanted, forced, floor } = request
    const floors = floor?.counts.flatMap((count, i) => [
      count,
      ...Array.from({ length: 1 + windowParts }, (_, j) => floor.windows?.[i]?.[j] ?? 0),
    ])
    const [now = 0, granted = 0, ...numbers] = await run(
      script,
      // The braces keep the keys of one caller on one shard.
      sizes.map((seconds) => `${prefix}:{${identifier}}:${seconds}`),
      [
        wanted,
        forced,
        Number(slides),
        Math.floor(at ?? Number.MAX_SAFE_INTEGER),
        ...sizes,
        ...limits.map(Number),
        ...(floors ?? []),
      ],
    )
    return { granted, used: numbers.slice(0, -sizes.length), leftMs: numbers.slice(-sizes.length), now }
  }
}
