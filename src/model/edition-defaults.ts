// Kong Enterprise and versions after 3.9 store defaults for features that Troop lacks. Users never chose
// these values, so files and the import drop them. Any other value stays, and the checks refuse it by name.
// Plugins that exist only in Kong Enterprise declare most such fields as aliases, for the Admin API too.
import { isObject, type Json, type JsonObject, mapObject } from '../base/json.ts'
import type { Warning } from './checks/warnings.ts'
import type { Entity, Field, Fields, Shape } from './schema.ts'

/** Tells whether a value that is set has no effect. `record` holds the value. */
type IsHarmless = (value: Json, record: JsonObject) => boolean

/** Tells whether a list can do without one of its elements. */
type IsSpare = (name: Json, list: readonly Json[]) => boolean

interface FieldRule<Rule> {
  readonly path: readonly string[]
  readonly rule: Rule
}

/** The rules by entity or plugin. */
type ByField<Rule> = ReadonlyMap<string, readonly FieldRule<Rule>[]>

const onlyUnset: IsHarmless = () => false
const anyValue: IsHarmless = () => true
const withoutCloud = whileMemberIs('auth_provider', null)

const websocketPhases = {
  'config.ws_handshake': onlyUnset,
  'config.ws_client_frame': onlyUnset,
  'config.ws_upstream_frame': onlyUnset,
  'config.ws_close': onlyUnset,
}

/** Each of these fields is also dropped while it is null or empty. */
const harmlessValues = byField<IsHarmless>({
  // Other types are the logins of administrators and developers, which must not become callers.
  consumers: { type: equals(0), username_lower: anyValue },
  consumer_group_consumers: { updated_at: anyValue },
  keys: { x5t: onlyUnset },
  plugins: { ordering: onlyUnset, partials: onlyUnset, condition: onlyUnset },
  services: { tls_sans: onlyUnset },
  // Only the algorithm `sticky-sessions` reads the path, and the checks refuse that algorithm.
  upstreams: { sticky_sessions_cookie: onlyUnset, sticky_sessions_cookie_path: anyValue },
  vaults: { 'config.base64_decode': equals(false) },

  acme: { 'config.storage_config.redis.cloud_authentication': withoutCloud },
  'basic-auth': { 'config.brute_force_protection': whileMemberIs('strategy', 'off') },
  cors: { 'config.allow_origin_absent': equals(true) },
  datadog: { 'config.route_name_tag': onlyUnset },
  'http-log': {
    'config.ssl_verify': (value, { http_endpoint }) =>
      value === false || /^http:/.test(String(http_endpoint)),
  },
  'key-auth': {
    // The scope `cp` stands for the gateway's own consumers.
    'config.identity_realms': (realms) =>
      Array.isArray(realms) && realms.every((realm) => isObject(realm) && realm.scope === 'cp'),
  },
  'mtls-auth': { 'config.ssl_verify': onlyUnset },
  oauth2: { 'config.persistent_refresh_token': equals(false) },
  // Kong 3.2 renamed these fields.
  'openid-connect': {
    'config.authorization_cookie_httponly': equals(true),
    'config.authorization_cookie_lifetime': equals(600),
    'config.authorization_cookie_samesite': equals('off'),
    'config.session_cookie_httponly': equals(true),
    'config.session_cookie_lifetime': equals(3600),
    'config.session_cookie_samesite': equals('Lax'),
    'config.session_memcache_host': anyValue,
    'config.session_memcache_port': anyValue,
    'config.session_memcache_prefix': anyValue,
    'config.session_memcache_socket': anyValue,
    'config.session_redis_cluster_maxredirections': anyValue,
  },
  opentelemetry: {
    'config.access_logs': whileMemberIs('endpoint', null),
    'config.access_logs_endpoint': onlyUnset,
    'config.metrics': whileMemberIs('endpoint', null),
  },
  'post-function': websocketPhases,
  'pre-function': websocketPhases,
  prometheus: { 'config.wasm_metrics': equals(false) },
  'rate-limiting': { 'config.redis.cloud_authentication': withoutCloud },
  'response-ratelimiting': { 'config.redis.cloud_authentication': withoutCloud },
  session: {
    'config.bind': onlyUnset,
    'config.hash_subject': equals(false),
    'config.store_metadata': equals(false),
  },
  'tcp-log': { 'config.ssl_verify': (value, { tls }) => value === false || !tls },
})

/** An element with an `effect` is dropped with a warning. */
const spareElements = byField<{ readonly isSpare: IsSpare; readonly effect?: string }>({
  plugins: {
    // A WebSocket begins as a request of `http` or `https`, so the plugin still sees it.
    protocols: {
      isSpare: (name, list) =>
        (name === 'ws' && list.includes('http')) || (name === 'wss' && list.includes('https')),
    },
  },
  'hmac-auth': {
    'config.algorithms': {
      isSpare: (name, list) => name === 'hmac-sha224' && list.some((other) => other !== name),
      effect: 'Troop refuses signatures with',
    },
  },
  statsd: {
    'config.metrics': {
      isSpare: (name) => name === 'cache_datastore_hits_total' || name === 'cache_datastore_misses_total',
      effect: 'Troop does not send',
    },
  },
})

export interface ReducedInput {
  readonly input: JsonObject
  readonly warnings: readonly Warning[]
}

/** Keeps each value that `shape` declares, since a custom plugin can have the name of a shipped one. */
export function withoutEditionDefaults(entity: Entity, shape: Shape, given: JsonObject): ReducedInput {
  const rulesIn = <Rule>(table: ByField<Rule>) => {
    const own = table.get(entity.name) ?? []
    return entity.name === 'plugins' ? own.concat(table.get(String(given.name)) ?? []) : own
  }
  const warnings: Warning[] = []
  let input = given
  for (const { path, rule: isHarmless } of rulesIn(harmlessValues)) {
    input = changeAt(input, shape.fields, path, (value, field, record) => {
      if (field) return value === null && field.required ? undefined : value
      return isUnset(value) || isHarmless(value, record) ? undefined : value
    })
  }
  for (const { path, rule } of rulesIn(spareElements)) {
    const { isSpare, effect } = rule
    input = changeAt(input, shape.fields, path, (list, field) => {
      if (!Array.isArray(list)) return list
      const spare = list.map(nameOf).filter((name) => isSpare(name, list) && refusesElement(field, name))
      if (effect && spare.length > 0) warnings.push({ path, message: `${effect} ${spare.join(' and ')}` })
      return list.filter((element) => !spare.includes(nameOf(element)))
    })
  }
  return { input, warnings }
}

/** Splits the paths once, since a file has thousands of entities. */
function byField<Rule>(table: Record<string, Record<string, Rule>>): ByField<Rule> {
  const split = (rules: Record<string, Rule>) =>
    Object.entries(rules).map(([path, rule]) => ({ path: path.split('.'), rule }))
  return new Map(Object.entries(table).map(([owner, rules]) => [owner, split(rules)]))
}

/** @param change  returns undefined to drop the value; it is not called for an absent one */
function changeAt(
  record: JsonObject,
  fields: Fields | undefined,
  path: readonly string[],
  change: (value: Json, field: Field | undefined, record: JsonObject) => Json | undefined,
): JsonObject {
  const name = path[0] as string
  if (!Object.hasOwn(record, name)) return record
  const rest = path.slice(1)
  const field = fields?.[name]
  return mapObject(record, (value, member) => {
    if (member !== name) return value
    if (rest.length === 0) return change(value, field, record)
    return isObject(value) ? changeAt(value, field?.fields, rest, change) : value
  })
}

function isUnset(value: Json): boolean {
  return value === null || (typeof value === 'object' && Object.values(value).every(isUnset))
}

function nameOf(element: Json): Json {
  return isObject(element) ? (element.name ?? null) : element
}

function refusesElement(list: Field | undefined, name: Json): boolean {
  return (list?.elements?.fields?.name ?? list?.elements)?.one_of?.includes(name) === false
}

/** A file hands over the value of an alias as a text. */
function equals(usual: Json): IsHarmless {
  return (value) => value === usual || value === String(usual)
}

/** The member turns the feature of a record on. YAML reads an unquoted `off` as false. */
function whileMemberIs(member: string, off: Json): IsHarmless {
  return (value) => isObject(value) && (value[member] || off) === off
}
