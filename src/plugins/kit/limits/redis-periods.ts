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
 * A key outlives its window by the default timeout, so that calls that are on their way still find it. Kong's
 * keys expire a day too soon in a long month and in a leap year.
 */
const graceSeconds = 2

/**
 * Counts `forced` calls, then as many of the wanted ones as the limits allow. Each key has an entry in
 * `ask.limits`, `ask.lifetimes` and `floor.counts`. Returns the granted calls and the count of each key.
 *
 * TTL only finds keys that an operator has set without an expiry, so a user may lack that command.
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
    if (isSharded) return countInTurn(run, counters, calls)
    try {
      return await countAtOnce(run, counters, calls)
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
      ? countAtOnce(run, counters, request, markerKeysOf(prefix, request))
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

async function countAtOnce(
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
 * Uses one key per script. Each counter is asked for the calls that the one before it has granted, and gives
 * back those that a later one refuses. So no limit is ever exceeded, and refused calls do not stay counted.
 */
async function countInTurn(
  run: RunScript,
  [counter, ...later]: readonly Counter[],
  calls: Calls,
): Promise<Counted> {
  if (!counter) return { granted: calls.wanted, counts: [], correctedAt: 0 }
  const own = await countAtOnce(run, [counter], calls)
  try {
    const { granted, counts } = await countInTurn(run, later, { ...calls, wanted: own.granted })
    const refused = own.granted - granted
    if (refused > 0) await countAtOnce(run, [counter], { wanted: 0, forced: -refused })
    return { granted, counts: [(own.counts[0] ?? 0) - refused, ...counts], correctedAt: 0 }
  } catch (cause) {
    // The first key has the calls, so the request must not be repeated.
    throw new Error('only some periods were counted', { cause })
  }
}
