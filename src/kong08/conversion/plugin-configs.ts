// Converts the configuration of a plugin for Kong 0.8 APIs to that of the plugin with the same name for
// routes.
import { isObject, type Json, type JsonObject } from '../../base/json.ts'
import type { Note } from './notes.ts'

interface PluginConversion {
  /** Default: the same fields. Unset ones are absent. */
  readonly convert?: (config: JsonObject) => JsonObject
  readonly notes?: (config: JsonObject) => readonly (Note | false)[]
}

export function convertConfig(
  plugin: string,
  stored: JsonObject,
): { readonly config: JsonObject; readonly notes: readonly Note[] } {
  const { convert = (config: JsonObject) => config, notes } = conversions[plugin] ?? {}
  // For a route's plugin, null means the default. For an API's plugin, it means not set.
  const given = Object.fromEntries(Object.entries(stored).filter(([, value]) => value !== null))
  return { config: convert(given), notes: (notes?.(given) ?? []).filter((note) => note !== false) }
}

const statusChangeNote: Note = {
  message: 'invalid credentials receive a 401 instead of a 403',
  hint: 'Update clients that rely on the 403.',
}
const authentication: PluginConversion = { notes: () => [statusChangeNote] }

const allowDenyLists: PluginConversion = {
  convert: ({ whitelist: allow = null, blacklist: deny = null, ...config }) => ({
    ...config,
    ...(isFilled(allow) && { allow }),
    ...(isFilled(deny) && { deny }),
  }),
}

/** The defaults for routes differ: each node counts for itself, and an outage of the store causes no 500. */
const convertRateLimit = ({
  policy = 'cluster',
  continue_on_error = false,
  async: isAsync,
  ...config
}: JsonObject) => ({
  ...config,
  policy,
  fault_tolerant: continue_on_error,
  ...(isAsync === true && { sync_rate: 1 }),
})

const loggingConversion: PluginConversion = {
  notes: () => [
    { message: 'records contain service and route instead of api', hint: 'Update the tools that read them.' },
  ],
}

const metricNamesNote: Note = {
  message: 'metrics are named kong.service.<service>.… instead of kong.<api>.…',
  hint: 'Update the dashboards that use them.',
}

/** The metrics that the datadog plugin keeps. It reports the other ones as tags of these. */
const datadogMetrics = ['request_count', 'latency', 'request_size', 'response_size']
const metricNames = [...datadogMetrics, 'status_count', 'unique_users', 'request_per_user']

function metric(name: string): JsonObject {
  const isPerConsumer = ['unique_users', 'request_per_user'].includes(name)
  const type = /_(count|per_user)$/.test(name) ? 'counter' : 'gauge'
  return {
    ...(name === 'unique_users' ? { name, stat_type: 'set' } : { name, stat_type: type, sample_rate: 1 }),
    ...(isPerConsumer && { consumer_identifier: 'consumer_id' }),
  }
}

const bytesPerMebibyte = 1024 * 1024

const conversions: Readonly<Record<string, PluginConversion>> = {
  acl: allowDenyLists,
  'ip-restriction': allowDenyLists,
  'bot-detection': {
    ...allowDenyLists,
    notes: () => [
      {
        message: 'client libraries such as okhttp and Go-http-client are also rejected',
        hint: 'Add any that should be allowed to config.allow.',
      },
    ],
  },
  'key-auth': authentication,
  'basic-auth': authentication,
  'hmac-auth': authentication,
  jwt: authentication,
  'ldap-auth': authentication,
  oauth2: {
    notes: () => [
      statusChangeNote,
      {
        message: 'tokens are not in the file, but --apply copies them',
        hint: 'Run it again just before you delete the API.',
      },
    ],
  },
  cors: {
    convert: ({ origin, credentials = false, ...config }) => ({
      ...config,
      ...(origin !== undefined && { origins: [origin] }),
      // Without an origin, an API sends `*`, with which browsers ignore `credentials`. A route would echo
      // each origin, and so really allow credentials.
      credentials: credentials === true && origin !== undefined && origin !== '*',
    }),
    notes: ({ credentials, origin = '*' }) => [
      {
        message: 'OPTIONS requests other than preflights continue to the other plugins and the service',
        hint: 'Monitors that send them need credentials or a different path.',
      },
      credentials === true &&
        origin === '*' && {
          field: 'config.credentials',
          message: 'browsers ignored it because no origin is set',
          hint: 'Set config.origins and config.credentials to allow cookies.',
        },
    ],
  },
  'rate-limiting': { convert: convertRateLimit },
  'response-ratelimiting': { convert: convertRateLimit },
  'request-size-limiting': {
    convert: ({ allowed_payload_size: size = 128 }) =>
      Number.isInteger(size)
        ? { allowed_payload_size: size }
        : { allowed_payload_size: Math.floor(Number(size) * bytesPerMebibyte), size_unit: 'bytes' },
  },
  'request-transformer': { convert: (config) => withoutTemplates(config) as JsonObject },
  'file-log': loggingConversion,
  'http-log': loggingConversion,
  'tcp-log': loggingConversion,
  'udp-log': loggingConversion,
  loggly: loggingConversion,
  syslog: {
    convert: ({ host: _, port: __, ...config }) => config,
    notes: (config) => [
      ...(loggingConversion.notes?.(config) ?? []),
      {
        message: "records go to the machine's syslog instead of a UDP port",
        hint: 'Configure syslog to forward them, or use udp-log.',
      },
    ],
  },
  statsd: {
    convert: ({ timeout: _, metrics, ...config }) => ({ ...config, ...metricsOf(metrics, metricNames) }),
    notes: () => [metricNamesNote],
  },
  datadog: {
    convert: ({ timeout: _, metrics, tags, ...config }) => ({
      ...config,
      ...metricsOf(metrics, datadogMetrics, tags),
    }),
    notes: () => [
      { message: 'metrics are tagged with service, status and consumer', hint: metricNamesNote.hint },
    ],
  },
}

/** Returns no fields if all metrics are selected, since that is also the default for routes. */
function metricsOf(metrics: Json = metricNames, known: readonly string[], tags?: Json): JsonObject {
  const names = metrics as readonly string[]
  if (names.length === metricNames.length && tags === undefined) return {}
  const chosen = names.filter((name) => known.includes(name))
  return { metrics: chosen.map((name) => ({ ...metric(name), ...(tags !== undefined && { tags }) })) }
}

function isFilled(list: Json): boolean {
  return Array.isArray(list) && list.length > 0
}

/** Escapes `$(`, which begins a template expression in the plugin for routes. */
function withoutTemplates(value: Json): Json {
  if (typeof value === 'string') return value.replaceAll('$(', "$('$(')")
  if (Array.isArray(value)) return value.map(withoutTemplates)
  if (!isObject(value)) return value
  return Object.fromEntries(Object.entries(value).map(([name, inner]) => [name, withoutTemplates(inner)]))
}
