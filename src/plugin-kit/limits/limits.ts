// Limits per calendar period: configuration fields and their rules.
import { type Period, periods } from '../../base/calendar.ts'
import type { JsonObject } from '../../base/json.ts'
import { memoize } from '../../base/memoize.ts'
import { Fault } from '../../model/fault.ts'
import type { Limits } from '../../plugin-api/plugin.ts'
import type { TableFields } from '../../tables/define.ts'

export const limitFields: TableFields = Object.fromEntries(
  periods.map((period) => [period, { type: 'number', help: 'amount allowed in a window of this length' }]),
)

const limit = { type: 'number', gt: 0 } as const

/** The same fields for routes. */
export const periodFields = {
  second: limit,
  minute: limit,
  hour: limit,
  day: limit,
  month: limit,
  year: limit,
} as const

/** Reads the limits of a configuration, or of a part of one. */
export const limitsOf = memoize((config: JsonObject): Limits => {
  const set = periods.filter((period) => typeof config[period] === 'number')
  // A fraction is rounded up: a request passes as long as the count is below the limit.
  return Object.fromEntries(set.map((period) => [period, Math.ceil(Number(config[period]))]))
})

/** Returns the error for missing limits, limits below one, and limits that a shorter period's limit exceeds. */
export function faultOfLimits(config: JsonObject): string | undefined {
  const set = Object.entries(limitsOf(config))
  if (set.length === 0) return `You need to set at least one limit: ${periods.join(', ')}`
  const nothing = set.find(([, limit]) => limit <= 0)
  if (nothing) return `Value for ${nothing[0]} must be greater than zero`
  const [longer, shorter] = findContradiction(limitsOf(config)) ?? []
  return longer && `The limit for ${longer} cannot be lower than the limit for ${shorter}`
}

/** Like the last part of `faultOfLimits`, for routes. */
export function orderFault(config: JsonObject, article: 'The' | 'the'): Fault | undefined {
  const limits = limitsOf(config)
  const contradiction = findContradiction(limits)
  if (!contradiction) return undefined
  const [longer, shorter] = contradiction.map((period) => `${period}(${limits[period]?.toFixed(1)})`)
  return new Fault('plugin', `${article} limit for ${longer} cannot be lower than the limit for ${shorter}`)
}

/** Returns a period whose limit is lower than that of a shorter one. */
function findContradiction(limits: Limits): readonly [longer: Period, shorter: Period] | undefined {
  const set = periods.filter((period) => limits[period] !== undefined)
  for (const [i, longer] of set.entries()) {
    const shorter = set.slice(0, i).find((period) => Number(limits[period]) > Number(limits[longer]))
    if (shorter) return [longer, shorter]
  }
  return undefined
}
