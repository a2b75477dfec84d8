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
    `The limit for each ${period} of the calendar (UTC). At least one period needs a limit.`,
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
  'Where the counts are: in the memory of each node (`local`), in Postgres (`cluster`), or in Redis. Choose `cluster` or `redis` if the limit must hold for all nodes together.',
)

export const faultTolerant = described(
  flag(true),
  'While Postgres or Redis fails, each node continues from the last count that it knows. With `false`, requests get 500 during the failure.',
)

export const hideClientHeaders = described(flag(false), 'Sends clients no headers about their limits.')

/** Reads the limits of a configuration, or of a part of one. */
export const limitsOf = memoize((config: JsonObject): Limits => {
  const set = periods.filter((period) => typeof config[period] === 'number')
  // A fraction is rounded up: a request passes as long as the count is below the limit.
  return Object.fromEntries(set.map((period) => [period, Math.ceil(Number(config[period]))]))
})

/** Returns the fault of a limit that a shorter period's limit exceeds. */
export function orderFault(config: JsonObject, article: 'The' | 'the'): Fault | undefined {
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

/** Returns the requests that pass within `seconds`, if they come evenly. A window may have no limit. */
export function allowanceOf(
  windows: readonly (readonly [limit: unknown, seconds: number])[],
  seconds: number,
): number {
  return Math.min(...windows.map(([limit, size]) => Number(limit ?? Infinity) * Math.max(1, seconds / size)))
}
