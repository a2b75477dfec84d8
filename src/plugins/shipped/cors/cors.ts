// Implements cross-origin resource sharing (https://fetch.spec.whatwg.org/#http-cors-protocol).
import { stringsIn } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { equals } from '../../../model/edition-defaults.ts'
import { described, flag, list, notForConsumers, record, text } from '../../../model/fields.ts'
import type { Format } from '../../../model/schema.ts'
import type { PluginHeaders, PluginRequest } from '../../api/request.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { isFieldName } from '../../kit/header-field.ts'
import { decideOrigin } from '../../kit/origin-decision.ts'
import { forwardedPreflight } from '../../kit/request-notes.ts'
import { fieldName, forHttp } from '../../kit/schema-fields.ts'
import { chooseOrigin, originWarning, validateOrigin } from './origins.ts'

const methods = ['GET', 'HEAD', 'PUT', 'PATCH', 'POST', 'DELETE', 'OPTIONS', 'TRACE', 'CONNECT'] as const

export const cors = defineShippedPlugin({
  name: 'cors',
  about: {
    group: 'Change requests and responses',
    purpose: 'Allows web pages from other origins to call the API.',
    usualFields: ['origins', 'methods', 'headers', 'credentials'],
  },
  // Runs before authentication: preflights carry no credentials, and browsers hide rejections that lack CORS
  // headers.
  priority: 2000,
  traits: {
    role: 'harmless',
    editedResponseHeaders: () => [],
    findUnsafe: ({ credentials, origins }) =>
      credentials && stringsIn(origins).length === 0
        ? { field: 'origins', reason: 'browsers cannot send credentials until you list the origins that may' }
        : undefined,
    plainFields: ['origins', 'headers', 'exposed_headers'],
    harmlessValues: { 'config.allow_origin_absent': equals(true) },
  },
  streams: 'skips',
  foresees: true,
  schema: {
    fields: {
      ...forHttp,
      ...notForConsumers,
      config: record({
        origins: described(
          list(text({ format: validateOrigin, warn: originWarning })),
          'The allowed origins: `*`, origins such as `https://app.example.com` and `https://*.example.com`, or regular expressions. An expression that contains `:` is matched against the whole origin; otherwise it is matched against the host. If not set, all origins are allowed, but not with `credentials`.',
        ),
        headers: described(
          list(text({ format: fieldNames })),
          'The request headers that pages are allowed to set. If not set, all headers are allowed.',
        ),
        exposed_headers: described(
          list(text({ format: fieldNames })),
          'The response headers that pages are allowed to read in addition to the safelisted ones.',
        ),
        methods: described(
          list(text({ one_of: methods }), { default: methods }),
          'The methods that pages are allowed to use.',
        ),
        max_age: described(
          { type: 'number' },
          'How long a browser can cache a preflight response, in seconds.',
        ),
        credentials: described(
          flag(false),
          'Allows pages to send cookies and other credentials. Requires `origins`.',
        ),
        private_network: described(
          flag(false),
          'Allows public pages to call a service on a private network.',
        ),
        preflight_continue: described(
          flag(false),
          'Forwards preflight requests to the service, which must then respond to them.',
        ),
      }),
    },
  },
  phases: {
    access(request, config) {
      if (!isPreflight(request)) return undefined
      if (config.preflight_continue) {
        forwardedPreflight.set(request, true)
        return undefined
      }
      decideOrigin(request)
      const isPrivate = request.headers.get('access-control-request-private-network') === 'true'
      return {
        status: 200,
        headers: {
          ...originHeaders(request, config),
          ...preflightHeaders(request, config),
          'Access-Control-Allow-Methods': listOf(config.methods) || methods.join(','),
          ...(config.private_network && isPrivate && { 'Access-Control-Allow-Private-Network': 'true' }),
        },
      }
    },
    headers({ headers }, config, request) {
      if (isPreflight(request)) return
      decideOrigin(request)
      const added = originHeaders(request, config)
      headers.remove('Access-Control-Allow-Origin')
      for (const name in added) {
        if (name === 'Vary') headers.append(name, added[name] as string)
        else headers.set(name, added[name] as string)
      }
      exposeHeaders(headers, config)
    },
  },
})

function isPreflight({ incoming: { method, headers } }: PluginRequest): boolean {
  return method === 'OPTIONS' && headers.has('origin') && headers.has('access-control-request-method')
}

interface OriginConfig {
  readonly origins: readonly string[] | null
  readonly credentials: boolean
}

function originHeaders(request: PluginRequest, config: OriginConfig): Record<string, string> {
  const sent = request.incoming.headers.get('origin')
  const allowed = originChoice(config)(sent)
  if (allowed === '*' && !(config.credentials && config.origins?.length && sent !== undefined))
    return { 'Access-Control-Allow-Origin': '*' }
  // Browsers ignore `*` for requests with credentials.
  const origin = allowed === '*' ? sent : allowed
  const headers: Record<string, string> = {}
  if (origin !== undefined) headers['Access-Control-Allow-Origin'] = origin
  if (config.credentials) headers['Access-Control-Allow-Credentials'] = 'true'
  headers.Vary = 'Origin'
  return headers
}

const originChoice = memoize(({ origins }: OriginConfig) => chooseOrigin(origins ?? []))

/** Accepts a comma-separated list in one entry, since users often write it that way. */
function fieldNames(entry: string): ReturnType<Format> {
  const names = entry.split(',').map((name) => name.replace(/^[ \t]+|[ \t]+$/g, ''))
  const isValid = names.every((name) => name === '' || isFieldName(name))
  return isValid ? undefined : fieldName(entry)
}

interface NameConfig {
  readonly headers?: readonly string[] | null
  readonly exposed_headers?: readonly string[] | null
  readonly max_age?: number | null
  readonly credentials: boolean
}

/**
 * Returns the preflight response headers that are shared by the plugin for routes and the plugin for legacy
 * Kong 0.8 APIs.
 */
export function preflightHeaders(
  request: PluginRequest,
  { headers, max_age }: NameConfig,
): Record<string, string> {
  const requested = request.headers.get('access-control-request-headers')
  const names = headers && hasWildcard(headers) ? (requested ?? '*') : listOf(headers) || requested
  return {
    ...(names && { 'Access-Control-Allow-Headers': names }),
    ...(typeof max_age === 'number' && { 'Access-Control-Max-Age': String(Math.floor(max_age)) }),
  }
}

/**
 * With credentials, `*` is the name of a header and not a wildcard (Fetch, "CORS protocol and credentials").
 */
export function exposeHeaders(headers: PluginHeaders, { exposed_headers, credentials }: NameConfig): void {
  const listsAllHeaders = credentials && exposed_headers && hasWildcard(exposed_headers)
  const names = listsAllHeaders ? Object.keys(headers.toObject()).join(',') : listOf(exposed_headers)
  if (names) headers.set('Access-Control-Expose-Headers', names)
}

const hasWildcard = memoize((names: readonly string[]) =>
  names.flatMap((entry) => entry.split(',')).some((name) => name.trim() === '*'),
)

function listOf(names: readonly string[] | null | undefined): string {
  return names?.join(',') ?? ''
}
