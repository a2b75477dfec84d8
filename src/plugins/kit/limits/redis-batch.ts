// Counts batches in Redis, in the keys that Kong uses (kong/plugins/rate-limiting/policies/init.lua): nodes
// of both can share a limit during a migration.
import { type Period, periods, perPeriod, windowEndsAt, windowStartsAt } from '../../../base/calendar.ts'
import type { Clock } from '../../../base/clock.ts'
import { describeError } from '../../../base/errors.ts'
import type { CountBatch, CountRequest, CountResult } from './batch.ts'
import type { RedisConnection } from './redis-connection.ts'

/** @param startsAt  start of the window, in ms since 1970 */
export type RedisKey = (request: CountRequest, startsAt: number, period: Period) => string

/** Lifetime of keys in seconds. Kong's are a day too short for a long month and for a leap year. */
const keptSeconds = perPeriod([1, 60, 3600, 86_400, 31 * 86_400, 366 * 86_400])

/**
 * Counts `forced` calls, then as many of the wanted ones as the limits allow, as the SQL function of
 * counter-table.ts. Each key has a limit and a lifetime. Returns the number of wanted calls that were
 * counted, and the count of each key.
 */
const script = `
local granted, forced, used = tonumber(ARGV[1]), tonumber(ARGV[2]), {}
for i, key in ipairs(KEYS) do
  used[i] = tonumber(redis.call('GET', key) or 0) + forced
  granted = math.min(granted, math.max(0, tonumber(ARGV[2 * i + 1]) - used[i]))
end
local added = granted + forced
if added > 0 then
  for i, key in ipairs(KEYS) do
    used[i] = redis.call('INCRBY', key, added)
    if used[i] == added then redis.call('EXPIRE', key, ARGV[2 * i + 2]) end
  end
end
return {granted, unpack(used)}`

/** Takes back calls. A key that has expired meanwhile must not return without a lifetime. */
const refundScript = `
if redis.call('EXISTS', KEYS[1]) == 1 then redis.call('DECRBY', KEYS[1], ARGV[1]) end
return {}`

/** Replies of servers that spread keys over shards, to a script with keys of several shards. */
const ofShards = /CROSSSLOT|same slot/

/** The count of one period. */
interface Counter {
  readonly key: string
  readonly period: Period
  readonly limit: number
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
export function countInRedis(connection: RedisConnection, keyOf: RedisKey, clock: Clock): CountBatch {
  let isSharded = false
  return (requests) => Promise.all(requests.map(countRequest))

  async function countRequest(request: CountRequest): Promise<CountResult> {
    const nowMs = clock.now()
    const counters = periods.flatMap((period, i) => {
      const limit = request.limits[i]
      return limit == null
        ? []
        : [{ key: keyOf(request, windowStartsAt(period, nowMs), period), period, limit }]
    })
    const { granted, counts } = await count(counters, request)
    const used = new Map(counters.map(({ period }, i) => [period, counts[i]]))
    return {
      granted,
      used: periods.map((period) => used.get(period) ?? 0),
      leftMs: periods.map((period) => windowEndsAt(period, nowMs) - nowMs),
    }
  }

  async function count(counters: readonly Counter[], calls: Calls): Promise<Counted> {
    if (isSharded) return countInTurn(connection, counters, calls)
    try {
      return await countAtOnce(connection, counters, calls)
    } catch (error) {
      if (!ofShards.test(describeError(error))) throw error
      isSharded = true
      return count(counters, calls)
    }
  }
}

async function countAtOnce(
  connection: RedisConnection,
  counters: readonly Counter[],
  { wanted, forced }: Calls,
): Promise<Counted> {
  const [granted = 0, ...counts] = await connection.run(
    script,
    counters.map(({ key }) => key),
    [wanted, forced, ...counters.flatMap(({ period, limit }) => [limit, keptSeconds[period]])],
  )
  return { granted, counts }
}

/**
 * Uses one key per script. Each counter is asked for the calls that the one before it has granted, and gives
 * back those that a later one refuses. So no limit is ever exceeded, and refused calls do not stay counted.
 */
async function countInTurn(
  connection: RedisConnection,
  [counter, ...later]: readonly Counter[],
  { wanted, forced }: Calls,
): Promise<Counted> {
  if (!counter) return { granted: wanted, counts: [] }
  const own = await countAtOnce(connection, [counter], { wanted, forced })
  const { granted, counts } = await countInTurn(connection, later, { wanted: own.granted, forced })
  const refused = own.granted - granted
  if (refused > 0) await connection.run(refundScript, [counter.key], [refused])
  return { granted, counts: [(own.counts[0] ?? 0) - refused, ...counts] }
}
