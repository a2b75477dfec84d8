// Limits the usage that the upstream reports in its responses, such as messages or minutes of video, per
// calendar period.
import type { JsonObject } from '../../../base/json.ts'
import { withoutCloud } from '../../../model/edition-defaults.ts'
import { Fault } from '../../../model/fault.ts'
import { described, flag, record, required, text } from '../../../model/fields.ts'
import { Refusal } from '../../api/plugin.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { isFieldName } from '../../kit/header-field.ts'
import { spellingIn } from '../../kit/header-spelling.ts'
import { periodCounter, reportUsage } from '../../kit/limits/caller-usage.ts'
import { type Subject, subjectIdOrAddress } from '../../kit/limits/limit-key.ts'
import {
  faultTolerant,
  hideClientHeaders,
  periodFields,
  policyField,
  validateLimitOrder,
} from '../../kit/limits/limits.ts'
import { type PolicyConfig, PolicyCounters } from '../../kit/limits/policy-counters.ts'
import { legacyRedisFields, redis, redisChecks, usesRedis } from '../../kit/limits/redis-fields.ts'
import { fieldName, forHttp } from '../../kit/schema-fields.ts'
import { metrics } from './metrics.ts'
import { limitUsage, namedCountersOf, setLimitHeaders, type UsageConfig } from './usage-limiter.ts'

interface Config extends UsageConfig, PolicyConfig {
  readonly limit_by: Subject | null
  readonly hide_client_headers: boolean
}

export const responseRatelimiting = defineShippedPlugin({
  name: 'response-ratelimiting',
  about: {
    group: 'Limit',
    purpose: 'Limits usage as reported by the service in a response header.',
    usualFields: ['limits', 'limit_by', 'policy'],
  },
  priority: 900,
  needsReference: usesRedis,
  traits: {
    role: 'refuses',
    dependsOnTraffic: true,
    plainFields: ['redis.host', 'redis.server_name', 'header_name'],
    harmlessValues: { 'config.redis.cloud_authentication': withoutCloud },
  },
  foresees: true,
  schema: {
    fields: {
      ...forHttp,
      config: record(
        {
          header_name: described(
            text({ default: 'x-kong-limit', format: fieldName }),
            'The response header in which the service reports usage, such as `video=3`.',
          ),
          limit_by: described(
            text({ default: 'consumer', one_of: ['consumer', 'credential', 'ip'] }),
            "What to count requests by. If a request does not have this value, it is counted by the client's IP address, except that `consumer` first falls back to the credential, such as an LDAP user.",
          ),
          policy: policyField,
          fault_tolerant: faultTolerant,
          redis,
          block_on_first_violation: described(
            flag(false),
            'Rejects requests before they reach the service as soon as any limit is exhausted.',
          ),
          hide_client_headers: hideClientHeaders,
          limits: described(
            {
              type: 'map',
              ...required,
              len_min: 1,
              keys: text(),
              values: record(periodFields, {
                entity_checks: [{ at_least_one_of: Object.keys(periodFields) }],
              }),
              check: checkLimits,
            },
            'The limits, keyed by resource name, such as `{video: {minute: 5, day: 20}}`.',
          ),
        },
        { shorthand_fields: legacyRedisFields },
      ),
    },
    entity_checks: redisChecks,
  },
  open(host) {
    const counters = new PolicyCounters(
      host,
      'response-ratelimiting',
      'response-ratelimit',
      ({ api, identifier }, startsAt, period) => {
        const [name, who] = identifier.split(' ')
        return `response-ratelimit:${api}:${who}:${startsAt}:${name}:${period}`
      },
    )
    const table = metrics.entity.name
    const phases = limitUsage<Config>(host, table, {
      spellingIn,
      countingOf: (config) => counters.of(config),
      subjectOf: (request, config, { plugin }) => ({
        api: counters.scopeOf(plugin, config),
        identifier: subjectIdOrAddress(request, config.limit_by ?? 'consumer'),
      }),
      onFailure(_error, { fault_tolerant }) {
        if (!fault_tolerant) throw new Refusal(500, 'An unexpected error occurred')
      },
      setHeaders(headers, quota, increment, { hide_client_headers }) {
        if (hide_client_headers) return
        setLimitHeaders(headers, quota, increment)
        headers.set(`X-RateLimit-Remaining-${quota.name}`, String(Math.max(0, quota.minRemaining)))
      },
      stop: () => counters.stop(),
    })
    return {
      ...phases,
      callerUsage(request, config, plugin) {
        const store = counters.exactOf(config)
        const namedCounters = namedCountersOf(
          table,
          { api: counters.scopeOf(plugin, config), identifier: request.caller },
          config,
        )
        const limits = namedCounters.map(({ name, counter }) =>
          periodCounter(store, counter, host.clock, name),
        )
        return reportUsage(limits, request)
      },
    }
  },
})

/** Names become parts of header names. */
function checkLimits(limits: JsonObject): Fault | undefined {
  const invalidName = Object.keys(limits).find((name) => !isFieldName(name))
  if (invalidName !== undefined)
    return new Fault('plugin', `'${invalidName}' cannot be part of a header name`)
  return Object.values(limits)
    .map((each) => validateLimitOrder(each as JsonObject, 'the'))
    .find((error) => error !== undefined)
}
