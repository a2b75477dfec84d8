// Counts calendar periods in Redis, in the keys that Kong uses
// (kong/plugins/rate-limiting/policies/init.lua): nodes of both can share a limit during a migration.
import { type Period, periods, perPeriod, windowEndsAt, windowStartsAt } from '../../../base/calendar.ts'
import type { Clock } from '../../../base/clock.ts'
import { describeError } from '../../../base/errors.ts'
import type { CountRequest } from './batch.ts'
import type { CountInRedis, RunScript } from './redis-counters.ts'

/** @param startsAt  start of the window, in ms since 1970 */
export type RedisKey = (request: CountRequest, startsAt: number, period: Period) => string

/** Length of the windows. Kong's keys expire a day too soon in a long month and in a leap year. */
const windowSeconds = perPeriod([1, 60, 3600, 86_400, 31 * 86_400, 366 * 86_400])

/** A key outlives its window by the default timeout, so that calls that are on their way still find it. */
const graceSeconds = 2

/**
 * Counts `forced` calls, then as many of the wanted ones as the limits allow. Each key has a limit, a
 * lifetime and a floor. Returns the number of wanted calls that were counted, and the count of each key.
 */
const script = `
local granted, forced, held, used = tonumber(ARGV[1]), tonumber(ARGV[2]), {}, {}
for i, key in ipairs(KEYS) do
  held[i] = tonumber(redis.call('GET', key) or 0)
  used[i] = math.max(0, math.max(held[i], tonumber(ARGV[3 * i + 2])) + forced)
  granted = math.min(granted, math.max(0, tonumber(ARGV[3 * i]) - used[i]))
end
for i, key in ipairs(KEYS) do
  used[i] = used[i] + granted
  if used[i] ~= held[i] then
    redis.call('INCRBY', key, used[i] - held[i])
    if redis.call('TTL', key) < 0 then redis.call('EXPIRE', key, ARGV[3 * i + 1]) end
  end
end
return {granted, unpack(used)}`

/** Replies of servers that spread keys over shards, to a script with keys of several shards. */
const ofShards = /CROSSSLOT|same slot/

/** The count of one period. */
interface Counter {
  readonly key: string
  readonly period: Period
  readonly limit: number
  readonly floor: number
}

type Calls = Pick<CountRequest, 'wanted' | 'forced'>

interface Counted {
  readonly granted: number
  /** By counter. */
  readonly counts: readonly number[]
}

/**
 * Only limited periods have a key. The clock of this node decides which window it is, as with Kong
 * (kong/tools/timestamp.lua).
 */
export function countPeriodsInRedis(keyOf: RedisKey, clock: Clock): CountInRedis {
  let isSharded = false
  const count = async (run: RunScript, counters: readonly Counter[], calls: Calls): Promise<Counted> => {
    if (isSharded) return countInTurn(run, counters, calls)
    try {
      return await countAtOnce(run, counters, calls)
    } catch (error) {
      if (!ofShards.test(describeError(error))) throw error
      isSharded = true
      return count(run, counters, calls)
    }
  }
  return async (run, request) => {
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
    const { granted, counts } = await count(run, counters, request)
    const used = new Map(counters.map(({ period }, i) => [period, counts[i]]))
    return {
      granted,
      used: periods.map((period) => used.get(period) ?? 0),
      leftMs: periods.map((period) => Math.max(0, windowEndsAt(period, at) - nowMs)),
    }
  }
}

async function countAtOnce(
  run: RunScript,
  counters: readonly Counter[],
  { wanted, forced }: Calls,
): Promise<Counted> {
  const [granted = 0, ...counts] = await run(
    script,
    counters.map(({ key }) => key),
    [
      wanted,
      forced,
      ...counters.flatMap(({ period, limit, floor }) => [limit, windowSeconds[period] + graceSeconds, floor]),
    ],
  )
  return { granted, counts }
}

/**
 * Uses one key per script. Each counter is asked for the calls that the one before it has granted, and gives
 * back those that a later one refuses. So no limit is ever exceeded, and refused calls do not stay counted.
 */
async function countInTurn(
  run: RunScript,
  [counter, ...later]: readonly Counter[],
  { wanted, forced }: Calls,
): Promise<Counted> {
  if (!counter) return { granted: wanted, counts: [] }
  const own = await countAtOnce(run, [counter], { wanted, forced })
  try {
    const { granted, counts } = await countInTurn(run, later, { wanted: own.granted, forced })
    const refused = own.granted - granted
    if (refused > 0) await countAtOnce(run, [counter], { wanted: 0, forced: -refused })
    return { granted, counts: [(own.counts[0] ?? 0) - refused, ...counts] }
  } catch (cause) {
    // The first key has the calls, so the request must not be repeated.
    throw new Error('only some periods were counted', { cause })
  }
}
