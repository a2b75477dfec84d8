// Limits the tokens that callers of a model use per calendar period.
import type { JsonObject } from '../../../base/json.ts'
import { record } from '../../../model/fields.ts'
import { defineShippedPlugin, takesDraft } from '../../api/shipped.ts'
import { orderFault } from '../../kit/limits/limits.ts'
import { periodLimitChecks, periodLimitPlainFields } from '../../kit/limits/period-limit.ts'
import { forHttp } from '../../kit/schema-fields.ts'
import type { Budget } from './budget.ts'
import { budgetFields } from './budget-fields.ts'
import { budgetTokens } from './metrics.ts'

export const aiBudget = defineShippedPlugin({
  name: 'ai-budget',
  about: {
    group: 'Limit',
    purpose: 'Limits the tokens that callers of a model use.',
    usualFields: ['day', 'month', 'max_tokens', 'limit_by'],
  },
  // The plugin runs just after ai-proxy, so it reserves for the prompt as the provider gets it.
  priority: 769,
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
      config: record(budgetFields, { check: (config: JsonObject) => orderFault(config, 'The') }),
    },
    entity_checks: periodLimitChecks,
  },
  open(host) {
    let budget: Budget | undefined
    async function load(): Promise<Budget> {
      const module = await import('./budget.ts')
      budget ??= new module.Budget(host)
      return budget
    }
    return {
      access: async (request, config, tools) => (budget ?? (await load())).access(request, config, tools),
      headers: (response, config, request) => budget?.headers(response, config, request),
      log: (_record, _config, request, times) =>
        request && budget?.charge(request, times?.sentAt !== undefined),
      stop: () => budget?.stop(),
    }
  },
})
