// response-ratelimiting as in Kong 0.8 (kong/plugins/response-ratelimiting): by default, all nodes share the
// counters, and requests are rejected if they cannot be counted.
import { isObject, type Json, type JsonObject } from '../../base/json.ts'
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import { isFieldName } from '../../plugins/kit/header-field.ts'
import { metrics } from '../../plugins/shipped/response-ratelimiting/metrics.ts'
import { limitUsage, setLimitHeaders } from '../../plugins/shipped/response-ratelimiting/usage-limiter.ts'
import { identifierOf, limitFields, limitKeyFields, policyOf, validateLimits } from './limit-fields.ts'
import { checkHeaderName } from './shared-fields.ts'

export const responseRatelimiting = defineShippedPlugin({
  name: 'response-ratelimiting',
  priority: 900,
  traits: { plainFields: ['header_name', 'limits'] },
  config: {
    limits: {
      type: 'table',
      each: limitFields,
      check: checkNames,
      help: 'amount of `<name>` that may be used in a window of this length',
    },
    header_name: {
      type: 'string',
      default: 'x-kong-limit',
      check: checkHeaderName,
      help: 'response header in which the upstream reports usage',
    },
    continue_on_error: {
      type: 'boolean',
      default: false,
      help: 'allow requests if usage cannot be read',
    },
    block_on_first_violation: {
      type: 'boolean',
      default: false,
      help: 'reject all requests once any limit is exhausted',
    },
    ...limitKeyFields,
  },
  example: { limits: { video: { minute: 10 } } },
  checkConfig({ limits }) {
    const all = Object.values(objectOrEmpty(limits))
    if (all.length === 0) return 'You need to set at least one limit name'
    return all.map((each) => validateLimits(objectOrEmpty(each))).find((error) => error !== undefined)
  },
  entities: [metrics.entity],
  migrations: { '0001_metrics': metrics.migration },
  open: (host) =>
    limitUsage(host, metrics.entity.name, {
      countingOf: (config) => host.counters[policyOf(config)],
      subjectOf: (request, config) => ({
        api: String(request.api.id),
        identifier: identifierOf(request, config),
      }),
      onFailure(error, config) {
        if (config.continue_on_error !== true) throw error
      },
      setHeaders: setLimitHeaders,
    }),
})

/** Names become parts of header names. */
function checkNames(limits: Json) {
  const wrong = Object.keys(objectOrEmpty(limits)).find((name) => !isFieldName(name))
  return wrong === undefined ? undefined : { error: `'${wrong}' cannot be part of a header name` }
}

function objectOrEmpty(value: Json | undefined): JsonObject {
  return isObject(value) ? value : {}
}
