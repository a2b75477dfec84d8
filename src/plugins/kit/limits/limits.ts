// Limits per calendar period: configuration fields and their rules.
import { type Period, periods } from '../../../base/calendar.ts'
import type { JsonObject } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { Fault } from '../../../model/fault.ts'
import { described, flag, text } from '../../../model/fields.ts'
import type { Limits } from '../../api/host.ts'

function limitPer(period: Period) {
  return described(
    { type: 'number', gt: 0 },
    `The limit per calendar ${period} (UTC). At least one period must have a limit.`,
  )
}

export const periodFields = {
  second: limitPer('second'),
  minute: limitPer('minute'),
  hour: limitPer('hour'),
  day: limitPer('day'),
  month: limitPer('month'),
  year: limitPer('year'),
} as const

export const policyField = described(
  text({ default: 'local', one_of: ['local', 'cluster', 'redis'] }),
  "Where counters are stored: in each node's memory (`local`), in Postgres (`cluster`), or in Redis. Choose `cluster` or `redis` if the limit must apply across all nodes.",
)

export const faultTolerant = described(
  flag(true),
  'If Postgres or Redis fails, each node continues from its last known count. If `false`, requests receive a 500 during the outage.',
)

export const hideClientHeaders = described(flag(false), 'Omits the rate limit headers from responses.')

/** Reads the limits of a configuration, or of a part of one. */
export const limitsOf = memoize((config: JsonObject): Limits => {
  const set = periods.filter((period) => typeof config[period] === 'number')
  // A fraction is rounded up: a request passes as long as the count is below the limit.
  return Object.fromEntries(set.map((period) => [period, Math.ceil(Number(config[period]))]))
})

/** Returns an error if a period's limit is lower than that of a shorter period. */
export function validateLimitOrder(config: JsonObject, article: 'The' | 'the'): Fault | undefined {
  const limits = limitsOf(config)
  const contradiction = findContradiction(limits)
  if (!contradiction) return undefined
  const [longer, shorter] = contradiction.map((period) => `${period}(${limits[period]?.toFixed(1)})`)
  return new Fault('plugin', `${article} limit for ${longer} cannot be lower than the limit for ${shorter}`)
}

/** Returns a period whose limit is lower than that of a shorter one. */
export function findContradiction(limits: Limits): readonly [longer: Period, shorter: Period] | undefined {
  const set = periods.filter((period) => limits[period] !== undefined)
  for (const [i, longer] of set.entries()) {
    const shorter = set.slice(0, i).find((period) => Number(limits[period]) > Number(limits[longer]))
    if (shorter) return [longer, shorter]
  }
  return undefined
}

/**
 * Returns the number of requests that pass within `seconds`, if they come evenly. A window may have no limit.
 */
export function allowanceOf(
  windows: readonly (readonly [limit: unknown, seconds: number])[],
  seconds: number,
): number {
  return Math.min(...windows.map(([limit, size]) => Number(limit ?? Infinity) * Math.max(1, seconds / size)))
}
