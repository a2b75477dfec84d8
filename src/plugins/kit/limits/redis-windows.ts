// Counts requests for windows of any size in Redis.
import { windowParts } from '../../../base/window-count.ts'
import { type CountInRedis, countingScript, markerKeysOf, preludes } from './redis-script.ts'

/**
 * Lua script that does the same as `tally_windows` in migrations/gateway/0030_dated_counts.ts, with a hash
 * for each window size. The server's clock decides, so that all nodes agree on the window. Each window has 8
 * buckets (`parts` in the script); base/window-count.ts explains the method.
 *
 * Arguments, besides those that `countingScript` describes. Each list has one entry per window size:
 * - `KEYS[i]`: the caller's hash for that size.
 * - `ask.sizes[i]`, `ask.limits[i]`: the window's length in seconds, and its limit.
 * - `ask.slides`: true if the previous window counts in part.
 * - `ask.at`: when the calls were made, in ms since 1970.
 * - `ask.floor.counts[i]`, `ask.floor.windows[i]`: optional lower bounds for the count, and for the previous
 *   count followed by the buckets.
 *
 * Fields of a hash:
 * - `number`: the window's index since 1970.
 * - `current`, `previous`: the counts of this window and of the one before.
 * - `marks`: for each bucket, its window's count when the bucket last ended.
 * - `part`: the bucket index at the last write.
 * - `marked`: the window and the count that `marks` belongs to. A count stored by 0.4.0 has no buckets.
 *
 * In the script, `arose` is the bucket index of `ask.at` (negative in the previous window), `tally` is the
 * new count of that window, and `overlap` is the part of the previous window that still counts.
 *
 * Returns the time and the granted calls, then the counts, the previous counts, the buckets, the times left,
 * and the time of the last correction.
 *
 * Example: a sliding window of 60 s has the limit 100 and is 15 s old, so it is in bucket 2. `current` is 47.
 * `previous` is 80, of which 30 came by the end of bucket 2. Then `overlap` is the lower of 59 (almost 45/60
 * of 80) and 50 (80 - 30). Of 5 wanted calls, 100 - 47 - 50 = 3 are granted, and `current` becomes 50.
 */
const script = countingScript(
  preludes.hashes,
  `
local parts, n = ${windowParts}, #ask.limits
local time = call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local at, granted = math.min(ask.at, now), wanted
local windows, counts = {}, {}
for i, limit in ipairs(ask.limits) do
  local size = ask.sizes[i] * 1000
  local number = math.floor(now / size)
  local held = call('HMGET', KEYS[i], 'number', 'current', 'previous', 'marked', 'part', 'marks')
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
  local isRestored = false
  if floor and arose >= -parts and math.floor(ask.at / size) <= number then
    local known = floor.windows and floor.windows[i] or {}
    local least, earlier = floor.counts[i], known[1] or 0
    if arose < 0 then least, earlier = 0, least end
    isRestored = replaces or least > current or earlier > previous
    if replaces then current, previous = arose < 0 and current or 0, 0 end
    current, previous = math.max(current, least), math.max(previous, earlier)
    for j = 1, isRestored and arose >= 0 and parts or 0 do
      marks[j] = math.max(replaces and 0 or marks[j], known[1 + j] or 0)
    end
  end
  local before = arose >= 0 and current or arose >= -parts and previous or 0
  local tally = math.max(0, before + forced)
  local weighed = arose >= 0 and ask.slides and previous or 0
  local overlap = math.min(math.floor(weighed * (left - 1) / size), weighed - marks[part + 1])
  granted = math.min(granted, math.max(0, limit - tally - math.max(0, overlap)))
  windows[i] = {size, number, current, previous, left, part, marks, arose, before, tally, isRestored}
  counts[n + i], counts[(2 + parts) * n + i] = weighed, arose >= 0 and left or 0
end`,
  `
for i, window in ipairs(windows) do
  local size, number, current, previous, left, part, marks, arose, before, tally, isRestored = unpack(window)
  tally = tally + granted
  if (tally ~= before or isRestored) and arose >= -parts then
    if arose >= 0 then current = tally else previous = tally end
    for j = math.max(arose, part - parts), arose >= 0 and part - 1 or -1 do
      marks[j % parts + 1] = math.max(0, marks[j % parts + 1] + tally - before)
    end
    call('HSET', KEYS[i], 'number', number, 'current', current, 'previous', previous,
      'marked', number .. ' ' .. current, 'part', part, 'marks', table.concat(marks, ' '))
    call('PEXPIRE', KEYS[i], left + size)
  end
  counts[i] = tally
  for j, mark in ipairs(marks) do counts[2 * n + (i - 1) * parts + j] = mark end
end
reply = {now, granted, unpack(counts, 1, (3 + parts) * n)}`,
)

/** @param prefix  starts each key, since the ACL of a Redis user can depend on it */
export function countWindowsInRedis(prefix: string): CountInRedis {
  return async (run, request, hasMarkers) => {
    const { identifier, sizes = [], limits, slides, wanted, forced, floor, serial } = request
    const at = Math.floor(request.at ?? Number.MAX_SAFE_INTEGER)
    // The braces keep the keys of one caller on one shard.
    const keys = sizes.map((seconds) => `${prefix}:{${identifier}}:${seconds}`)
    const [now = 0, granted = 0, ...numbers] = await run(
      script,
      hasMarkers ? [...keys, ...markerKeysOf(prefix, request)] : keys,
      { sizes, limits, slides, at, wanted, forced, floor, serial: serial?.number },
    )
    const correctedAt = numbers.pop() ?? 0
    const leftMs = numbers.splice(-sizes.length)
    return { granted, used: numbers, leftMs, now, correctedAt }
  }
}
