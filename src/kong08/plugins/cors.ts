// cors as in Kong 0.8 (kong/plugins/cors): with one origin, and every OPTIONS request is a preflight.

import { parseOrigin } from '../../base/http/url.ts'
import type { Json, JsonObject } from '../../base/json.ts'
import { memoize } from '../../base/memoize.ts'
import type { FieldVerdict } from '../../model/tables/define.ts'
import type { PluginRequest } from '../../plugins/api/request.ts'
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import { headerValue } from '../../plugins/kit/auth/identity.ts'
import { isFieldName, isFieldValue } from '../../plugins/kit/header-field.ts'
import { exposeHeaders, preflightHeaders } from '../../plugins/shipped/cors/cors.ts'
import {
  chooseOrigin,
  hasWildcard,
  type OriginChoice,
  originWarning,
} from '../../plugins/shipped/cors/origins.ts'

const methods = ['HEAD', 'GET', 'POST', 'PUT', 'PATCH', 'DELETE'] as const

/** Default of `Access-Control-Allow-Methods`, in the order of Kong 0.8. */
const anyMethod = 'GET,HEAD,PUT,PATCH,POST,DELETE'

export const cors = defineShippedPlugin({
  name: 'cors',
  priority: 2000,
  traits: { plainFields: ['origin', 'headers', 'exposed_headers'] },
  foresees: true,
  perConsumer: false,
  config: {
    origin: {
      type: 'string',
      check: checkOrigin,
      help: 'origin whose pages may read responses; any origin if not set',
    },
    methods: { type: 'array', enum: methods, help: 'methods that pages may use; all of them if not set' },
    headers: {
      type: 'array',
      check: checkNames('headers'),
      help: 'request headers that pages may set; any if not set',
    },
    exposed_headers: {
      type: 'array',
      check: checkNames('exposed_headers'),
      help: 'response headers that pages may read in addition to the safelisted ones',
    },
    max_age: {
      type: 'number',
      help: 'seconds that a browser may cache a preflight response',
    },
    credentials: {
      type: 'boolean',
      default: false,
      help: 'allow requests with cookies; browsers then require `origin`',
    },
    preflight_continue: {
      type: 'boolean',
      default: false,
      help: 'pass preflight requests to the upstream',
    },
  },
  warnOfConfig,
  phases: {
    access(request, config) {
      if (request.incoming.method !== 'OPTIONS' || config.preflight_continue) return undefined
      const allowed = config.methods?.join(',') || anyMethod
      return {
        status: 204,
        headers: {
          ...originHeaders(request, config),
          ...preflightHeaders(request, config),
          'Access-Control-Allow-Methods': allowed,
        },
      }
    },
    headers({ headers }, config, request) {
      if (request.incoming.method === 'OPTIONS') return
      headers.remove('Access-Control-Allow-Origin')
      for (const [name, value] of Object.entries(originHeaders(request, config))) headers.set(name, value)
      exposeHeaders(headers, config)
    },
  },
})

/** Stored configurations have null for fields that are not set. */
interface OriginConfig {
  readonly origin?: string | null
  readonly credentials: boolean
}

function originHeaders({ incoming }: PluginRequest, config: OriginConfig): Record<string, string> {
  const allowed = originChoice(config)(incoming.headers.get('origin'))
  return {
    ...(allowed !== undefined && { 'Access-Control-Allow-Origin': allowed }),
    ...(config.origin && { Vary: 'Origin' }),
    ...(config.credentials && { 'Access-Control-Allow-Credentials': 'true' }),
  }
}

const originChoice = memoize(({ origin }: OriginConfig): OriginChoice => {
  if (origin && hasWildcard(origin)) return chooseOrigin([origin])
  const allowed = origin ? headerValue(origin) : '*'
  return () => allowed
})

/**
 * Credentials need an explicit origin: echoing each origin instead of `*` would let every page act with the
 * cookies of its visitors.
 */
function warnOfConfig({ origin, credentials }: JsonObject): string | undefined {
  if (typeof origin === 'string' && origin !== '*') return originWarning(origin)
  return credentials
    ? 'browsers block requests with credentials unless config.origin specifies an origin'
    : undefined
}

/** Kong 0.8 accepts any valid header value. `warnOfConfig` warns about values that no browser sends. */
function checkOrigin(value: Json): FieldVerdict {
  const text = String(value)
  const origin = parseOrigin(text)
  if (origin !== undefined) return { value: origin }
  return isFieldValue(text)
    ? undefined
    : { error: `expected one origin such as https://app.example.com, got '${text}'` }
}

function checkNames(field: string): (value: Json) => FieldVerdict {
  return (value) => {
    const wrong = (value as readonly string[]).find((name) => !isFieldName(name))
    return wrong === undefined ? undefined : { error: `${field}: not a valid header name: '${wrong}'` }
  }
}
