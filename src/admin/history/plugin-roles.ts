// Says for each shipped plugin how it bears on who is let in. A plugin that is not listed here can do
// anything.
import type { Json } from '../../base/json.ts'
import type { PluginRow } from '../../model/entity-rows.ts'

const namesByRole = {
  /** These plugins decide about no request. */
  harmless: [
    'canary',
    'compression',
    'correlation-id',
    'cors',
    'datadog',
    'file-log',
    'grpc-gateway',
    'grpc-web',
    'http-log',
    'loggly',
    'opentelemetry',
    'prometheus',
    'redirect',
    'response-transformer',
    'statsd',
    'syslog',
    'tcp-log',
    'udp-log',
    'zipkin',
  ],
  /**
   * These plugins refuse nothing, but edit or answer a request before the guards with a lower priority see
   * it.
   */
  intercepts: ['proxy-cache', 'request-transformer'],
  /** These guards can only refuse, so adding one admits no further request. */
  refuses: [
    'acl',
    'acme',
    'bot-detection',
    'ip-restriction',
    'limit-conn',
    'rate-limiting',
    'rate-limiting-advanced',
    'request-size-limiting',
    'request-termination',
    'response-ratelimiting',
    'standard-webhooks',
  ],
  /**
   * These guards identify the caller for later guards. They read only credentials and the rows that their
   * settings name.
   */
  identifies: ['basic-auth', 'forward-auth', 'hmac-auth', 'jwt', 'key-auth', 'ldap-auth', 'oauth2', 'oidc'],
  /** These guards identify callers too, and can take a caller for a consumer that has no credential. */
  'finds-consumers': ['mtls-auth', 'openid-connect', 'session'],
  /** These plugins run the code of users. */
  unknown: ['post-function', 'pre-function'],
} as const

export type PluginRole = keyof typeof namesByRole

export const pluginRoles: ReadonlyMap<Json | undefined, PluginRole> = new Map(
  Object.entries(namesByRole).flatMap(([role, names]) => names.map((name) => [name, role as PluginRole])),
)

const compressionFields = ['types', 'min_length', 'encodings']

export function roleOf({ name, enabled, config }: Partial<PluginRow>): PluginRole {
  if (enabled === false) return 'harmless'
  const { skip_consumer_lookup, consumer_claim, queue_timeout } = config ?? {}
  if (name === 'mtls-auth' && skip_consumer_lookup === true) return 'identifies'
  if (name === 'openid-connect' && !(consumer_claim as Json[] | null)?.length) return 'identifies'
  // A custom plugin may have had one of these names before Troop shipped it.
  if (name === 'canary' && config && !('canary_by_header_name' in config)) return 'unknown'
  if (name === 'rate-limiting-advanced' && config?.disable_penalty === undefined) return 'unknown'
  if (name === 'limit-conn' && queue_timeout === undefined) return 'unknown'
  if (name === 'compression' && config && !compressionFields.every((field) => field in config))
    return 'unknown'
  return pluginRoles.get(name) ?? 'unknown'
}

export function isGuard(plugin: PluginRow): boolean {
  const role = roleOf(plugin)
  return role !== 'harmless' && role !== 'intercepts'
}

/** Whether the guard refuses every request, so that no edit of a request gets it past. */
export function refusesAll({ name, config }: PluginRow): boolean {
  return name === 'request-termination' && !config.trigger
}
