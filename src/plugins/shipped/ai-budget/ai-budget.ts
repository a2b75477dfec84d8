// Limits the tokens that callers of a model use per calendar period.
import { periods } from '../../../base/calendar.ts'
import type { JsonObject } from '../../../base/json.ts'
import { record } from '../../../model/fields.ts'
import { defineShippedPlugin, takesDraft } from '../../api/shipped.ts'
import { lazyPhases } from '../../kit/lazy-phases.ts'
import { validateLimitOrder } from '../../kit/limits/limits.ts'
import { periodLimitChecks, periodLimitPlainFields } from '../../kit/limits/period-limit.ts'
import { usesRedis } from '../../kit/limits/redis-fields.ts'
import { forHttp } from '../../kit/schema-fields.ts'
import { budgetFields } from './budget-fields.ts'
import { budgetTokens } from './metrics.ts'

export const aiBudget = defineShippedPlugin({
  name: 'ai-budget',
  about: {
    group: 'Limit',
    purpose: 'Limits the number of model tokens that callers can use.',
    usualFields: ['day', 'month', 'max_tokens', 'limit_by'],
  },
  // The plugin runs just after ai-proxy, so it reserves for the prompt as the provider gets it.
  priority: 769,
  needsReference: usesRedis,
  traits: {
    role: 'refuses',
    distinctiveFields: ['hide_client_headers'],
    dependsOnTraffic: true,
    plainFields: periodLimitPlainFields,
  },
  metrics: [budgetTokens],
  [takesDraft]: () => true,
  schema: {
    fields: {
      ...forHttp,
      config: record(budgetFields, {
        check: (config: JsonObject) => validateLimitOrder(config, 'The'),
        warn: maxTokensWarning,
      }),
    },
    entity_checks: periodLimitChecks,
  },
  open: (host) => lazyPhases(async () => new (await import('./budget.ts')).Budget(host)),
})

function maxTokensWarning({ max_tokens: tokens, ...config }: JsonObject): string | undefined {
  const period = periods.find((name) => config[name] != null && Number(tokens) >= Number(config[name]))
  if (!period) return undefined
  return `max_tokens of ${tokens} does not fit in the budget of ${config[period]} per ${period}, so every request without a lower limit is rejected: lower or remove max_tokens`
}
