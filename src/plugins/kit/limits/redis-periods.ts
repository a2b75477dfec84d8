// Counts calendar periods in Redis, in the keys that Kong uses
// (kong/plugins/rate-limiting/policies/init.lua): nodes of both can share a limit during a migration.
import { type Period, periods, windowEndsAt, windowStartsAt } from '../../../base/calendar.ts'
import type { Clock } from '../../../base/clock.ts'
import { type CountRequest, periodSeconds } from './batch.ts'
import {
  type CountInRedis,
  countingScript,
  markerKeysOf,
  preludes,
  type RunScript,
  spansShards,
} from './redis-script.ts'

/** @param startsAt  start of the window, in ms since 1970 */
export type RedisKey = (request: CountRequest, startsAt: number, period: Period) => string

/**
 * A key outlives its window by the default timeout, so that calls that are in flight still find it. Kong's
 * keys expire a day too soon in a long month and in a leap year.
 */
const graceSeconds = 2

/**
 * Lua script that counts `forced` calls, then as many of the `wanted` ones as the limits allow. TTL only
 * finds keys that an operator has set without an expiry, so a user may lack that command.
 *
 * Arguments, besides those that `countingScript` describes. Each list has one entry per limited period:
 * - `KEYS[i]`: the counter of the period's window.
 * - `ask.limits[i]`: its limit.
 * - `ask.lifetimes[i]`: the time to live of a new key, in seconds.
 * - `ask.floor.counts[i]`: a lower bound to which the counter is raised first; optional.
 *
 * Returns the granted calls, the new count of each key, and the time of the last correction.
 *
 * Example: the limits are [10, 100], the keys hold 7 and 50, `forced` is 1 and `wanted` is 5. The forced call
 * makes 8 and 51, so the first limit allows 2 more. The keys become 10 and 53, and the reply is [2, 10, 53,
 * 0].
 */
const script = countingScript(
  preludes.strings,
  `
local granted, held, used = wanted, {}, {}
for i, limit in ipairs(ask.limits) do
  held[i] = tonumber(call('GET', KEYS[i]) or 0)
  local before = math.max(replaces and 0 or held[i], floor and floor.counts[i] or 0)
  used[i] = math.max(0, before + forced)
  granted = math.min(granted, math.max(0, limit - used[i]))
end`,
  `
for i, seconds in ipairs(ask.lifetimes) do
  used[i] = used[i] + granted
  if used[i] ~= held[i] then
    call('INCRBY', KEYS[i], used[i] - held[i])
    if held[i] == 0 or redis.pcall('TTL', KEYS[i]) == -1 then call('EXPIRE', KEYS[i], seconds) end
  end
end
reply = {granted, unpack(used)}`,
)

/** The count of one period. */
interface Counter {
  readonly key: string
  readonly period: Period
  readonly limit: number
  readonly floor: number
}

type Calls = Pick<CountRequest, 'wanted' | 'forced' | 'floor' | 'serial'>

interface Counted {
  readonly granted: number
  /** By counter. */
  readonly counts: readonly number[]
  readonly correctedAt: number
}

/**
 * Only limited periods have a key. The clock of this node decides which window it is, as with Kong
 * (kong/tools/timestamp.lua).
 * @param prefix  starts each key that `keyOf` returns
 */
export function countPeriodsInRedis(prefix: string, keyOf: RedisKey, clock: Clock): CountInRedis {
  let isSharded = false
  const count = async (run: RunScript, counters: readonly Counter[], calls: Calls): Promise<Counted> => {
    if (isSharded) return countSequentially(run, counters, calls)
    try {
      return await countAtomically(run, counters, calls)
    } catch (error) {
      if (!spansShards(error)) throw error
      isSharded = true
      return count(run, counters, calls)
    }
  }
  return async (run, request, hasMarkers) => {
    const nowMs = clock.now()
    const { at = nowMs, limits, floor } = request
    const counters = periods.flatMap((period, i) => {
      const limit = limits[i]
      if (limit == null) return []
      return {
        key: keyOf(request, windowStartsAt(period, at), period),
        period,
        limit,
        floor: floor?.counts[i] ?? 0,
      }
    })
    const { granted, counts, correctedAt } = await (hasMarkers
      ? countAtomically(run, counters, request, markerKeysOf(prefix, request))
      : count(run, counters, request))
    const used = new Map(counters.map(({ period }, i) => [period, counts[i]]))
    return {
      granted,
      correctedAt,
      used: periods.map((period) => used.get(period) ?? 0),
      leftMs: periods.map((period) => Math.max(0, windowEndsAt(period, at) - nowMs)),
    }
  }
}

async function countAtomically(
  run: RunScript,
  counters: readonly Counter[],
  { wanted, forced, floor, serial }: Calls,
  markerKeys: readonly string[] = [],
): Promise<Counted> {
  const [granted = 0, ...counts] = await run(script, [...counters.map(({ key }) => key), ...markerKeys], {
    limits: counters.map(({ limit }) => limit),
    lifetimes: counters.map(({ period }) => periodSeconds[period] + graceSeconds),
    wanted,
    forced,
    floor: floor && { counts: counters.map((counter) => counter.floor), correctedAt: floor.correctedAt },
    serial: serial?.number,
  })
  const correctedAt = counts.pop() ?? 0
  return { granted, counts, correctedAt }
}

/**
 * For a sharded server: uses one key per script. Each counter gets the calls that the previous one has
 * granted, and refunds those that a later one rejects. So no limit is ever exceeded, and rejected calls do
 * not stay counted.
 */
async function countSequentially(
  run: RunScript,
  [counter, ...later]: readonly Counter[],
  calls: Calls,
): Promise<Counted> {
  if (!counter) return { granted: calls.wanted, counts: [], correctedAt: 0 }
  const first = await countAtomically(run, [counter], calls)
  try {
    const { granted, counts } = await countSequentially(run, later, { ...calls, wanted: first.granted })
    const rejected = first.granted - granted
    if (rejected > 0) await countAtomically(run, [counter], { wanted: 0, forced: -rejected })
    return { granted, counts: [(first.counts[0] ?? 0) - rejected, ...counts], correctedAt: 0 }
  } catch (cause) {
    // The first key has the calls, so the request must not be repeated.
    throw new Error('only some periods were counted', { cause })
  }
}
