// rate-limiting as in Kong 0.8 (kong/plugins/rate-limiting): each API has its own counters, shared by all
// nodes by default.

import { Refusal } from '../../plugins/api/plugin.ts'
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import { limitsOf } from '../../plugins/kit/limits/limits.ts'
import { countsTable } from '../../plugins/shipped/rate-limiting/counts-table.ts'
import { limitHeaders, limitRequests } from '../../plugins/shipped/rate-limiting/limiter.ts'
import { identifierOf, limitFields, limitKeyFields, policyOf, validateLimits } from './limit-fields.ts'

export const rateLimiting = defineShippedPlugin({
  name: 'rate-limiting',
  priority: 900,
  traits: { dependsOnTraffic: true },
  foresees: true,
  config: {
    ...limitFields,
    async: {
      type: 'boolean',
      default: false,
      help: 'decide before counting, so that requests do not wait for Postgres; only with `policy: cluster`',
    },
    continue_on_error: {
      type: 'boolean',
      default: false,
      help: 'allow requests if they cannot be counted',
    },
    ...limitKeyFields,
  },
  checkConfig: validateLimits,
  example: { minute: 60 },
  entities: [countsTable.entity],
  migrations: { '0001_metrics': countsTable.migration },
  open: (host) =>
    limitRequests(host, {
      countingOf: (config) => host.counters[policyOf(config)],
      counterOf: (request, config) => ({
        table: countsTable.entity.name,
        api: String(request.api.id),
        identifier: identifierOf(request, config),
        limits: limitsOf(config),
        ahead: config.async === true,
        failsClosed: config.continue_on_error !== true,
      }),
      rejection: () => new Refusal(429, 'API rate limit exceeded'),
      onFailure(error, config) {
        if (config.continue_on_error !== true) throw error
      },
      setHeaders: limitHeaders((period) => period),
    }),
})
