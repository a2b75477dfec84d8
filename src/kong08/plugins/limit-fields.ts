// The fields of Kong 0.8's counting plugins: limits per period, and whose requests share them.
import { periods } from '../../base/calendar.ts'
import type { JsonObject } from '../../base/json.ts'
import type { TableFields } from '../../model/tables/define.ts'
import type { Counters } from '../../plugins/api/host.ts'
import type { PluginRequest } from '../../plugins/api/request.ts'
import { type Subject, subjectIdOrAddress, subjects } from '../../plugins/kit/limits/limit-key.ts'
import { findContradiction, limitsOf } from '../../plugins/kit/limits/limits.ts'

export const limitFields: TableFields = Object.fromEntries(
  periods.map((period) => [period, { type: 'number', help: 'amount allowed in a window of this length' }]),
)

/**
 * Returns the error for missing limits, limits below one, and limits that a shorter period's limit exceeds.
 */
export function validateLimits(config: JsonObject): string | undefined {
  const set = Object.entries(limitsOf(config))
  if (set.length === 0) return `You need to set at least one limit: ${periods.join(', ')}`
  const nonPositive = set.find(([, limit]) => limit <= 0)
  if (nonPositive) return `Value for ${nonPositive[0]} must be greater than zero`
  const [longer, shorter] = findContradiction(limitsOf(config)) ?? []
  return longer && `The limit for ${longer} cannot be lower than the limit for ${shorter}`
}

const policies = ['local', 'cluster'] as const

export const limitKeyFields = {
  policy: {
    type: 'string',
    enum: policies,
    help: 'whether the limit is shared by all nodes or applies to each node; `cluster` if not set',
  },
  limit_by: {
    type: 'string',
    enum: subjects,
    help: 'requests that share a limit; `consumer` if not set',
  },
} as const satisfies TableFields

export function policyOf(config: JsonObject): keyof Counters {
  return (config.policy ?? 'cluster') as keyof Counters
}

export function identifierOf(request: PluginRequest, config: JsonObject): string {
  return subjectIdOrAddress(request, (config.limit_by ?? 'consumer') as Subject)
}
