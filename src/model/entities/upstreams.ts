import type { Json, JsonObject } from '../../base/json.ts'
import { Fault } from '../fault.ts'
import {
  flag,
  header,
  headers,
  identity,
  integer,
  list,
  number,
  record,
  required,
  sni,
  text,
  to,
  upstreamPath,
  when,
} from '../fields.ts'
import { cookieName, hostWithOptionalPort, upstreamName } from '../formats.ts'
import { LuaPattern } from '../lua-pattern.ts'
import type { Constraints, Entity, Field, Fields } from '../schema.ts'

const sources = ['none', 'consumer', 'ip', 'header', 'cookie', 'path', 'query_arg', 'uri_capture']
const sourceOf = text({ default: 'none', one_of: sources })

/** Ways to balance that do not look at the request. */
const unhashed: readonly Json[] = ['least-connections', 'latency']

const checkTypes = text({ default: 'http', one_of: ['tcp', 'http', 'https', 'grpc', 'grpcs'] })
const counter = integer(0, 255, { default: 0 })
const seconds = (usual: number) => number(0, 65_535, { default: usual })
const statuses = (...usual: number[]) => list({ type: 'integer', between: [100, 999] }, { default: usual })

const activeChecks = withDefault({
  type: checkTypes,
  timeout: seconds(1),
  concurrency: integer(1, 2_147_483_648, { default: 10 }),
  http_path: upstreamPath({ default: '/' }),
  https_sni: { ...sni, required: false },
  https_verify_certificate: flag(true),
  headers: headers(text(), { required: false }),
  healthy: withDefault({
    interval: seconds(0),
    successes: counter,
    http_statuses: statuses(200, 302),
  }),
  unhealthy: withDefault({
    interval: seconds(0),
    tcp_failures: counter,
    timeouts: counter,
    http_failures: counter,
    http_statuses: statuses(429, 404, 500, 501, 502, 503, 504, 505),
  }),
})

const passiveChecks = withDefault({
  type: checkTypes,
  healthy: withDefault({
    successes: counter,
    http_statuses: statuses(
      200,
      201,
      202,
      203,
      204,
      205,
      206,
      207,
      208,
      226,
      300,
      301,
      302,
      303,
      304,
      305,
      306,
      307,
      308,
    ),
  }),
  unhealthy: withDefault({
    tcp_failures: counter,
    timeouts: counter,
    http_failures: counter,
    http_statuses: statuses(429, 500, 503),
  }),
})

/** Names that services can have as their host, with targets to balance between. */
export const upstreams: Entity = {
  name: 'upstreams',
  whole: true,
  key: 'name',
  fields: {
    ...identity,
    name: text({ ...required, unique: true, format: upstreamName }),
    algorithm: text({
      default: 'round-robin',
      one_of: ['consistent-hashing', 'least-connections', 'round-robin', 'latency'],
    }),
    hash_on: sourceOf,
    hash_fallback: sourceOf,
    hash_on_header: header,
    hash_fallback_header: header,
    hash_on_cookie: text({ format: cookieName }),
    hash_on_cookie_path: upstreamPath({ default: '/' }),
    hash_on_query_arg: text({ len_min: 1 }),
    hash_fallback_query_arg: text({ len_min: 1 }),
    hash_on_uri_capture: text({ len_min: 1 }),
    hash_fallback_uri_capture: text({ len_min: 1 }),
    slots: integer(10, 65_536, { default: 10_000, nullFault: new Fault('required') }),
    healthchecks: record(
      { active: activeChecks, passive: passiveChecks, threshold: number(0, 100, { default: 0 }) },
      // As in Kong's document, without the threshold: clients compare it.
      { default: defaultsOf({ active: activeChecks, passive: passiveChecks }) },
    ),
    host_header: text({ format: hostWithOptionalPort }),
    client_certificate: to('certificates'),
    use_srv_name: { type: 'boolean', default: false },
  },
  entity_checks: [
    when('hash_on', is('header'), 'hash_on_header', required),
    when('hash_fallback', is('header'), 'hash_fallback_header', required),
    when('hash_on', is('cookie'), 'hash_on_cookie', required),
    when('hash_fallback', is('cookie'), 'hash_on_cookie', required),
    when('hash_on', is('none'), 'hash_fallback', { one_of: ['none'] }),
    // The cookie is set where it is missing, so a fallback would never be asked.
    when('hash_on', is('cookie'), 'hash_fallback', { one_of: ['none'] }),
    when('hash_on', is('consumer'), 'hash_fallback', {
      one_of: ['none', 'ip', 'header', 'cookie', 'path', 'query_arg', 'uri_capture'],
    }),
    when('hash_on', is('ip'), 'hash_fallback', {
      one_of: ['none', 'consumer', 'header', 'cookie', 'path', 'query_arg', 'uri_capture'],
    }),
    when('hash_on', is('path'), 'hash_fallback', {
      one_of: ['none', 'consumer', 'header', 'cookie', 'query_arg', 'ip', 'uri_capture'],
    }),
    { distinct: ['hash_on_header', 'hash_fallback_header'] },
    when('hash_on', is('query_arg'), 'hash_on_query_arg', required),
    when('hash_fallback', is('query_arg'), 'hash_fallback_query_arg', required),
    { distinct: ['hash_on_query_arg', 'hash_fallback_query_arg'] },
    when('hash_on', is('uri_capture'), 'hash_on_uri_capture', required),
    when('hash_fallback', is('uri_capture'), 'hash_fallback_uri_capture', required),
    { distinct: ['hash_on_uri_capture', 'hash_fallback_uri_capture'] },
  ],
  settle: chooseAlgorithm,
}

/**
 * Only consistent hashing looks at `hash_on`, so each of the two decides about the other. An algorithm that is given
 * beside `none` stays: what a reply shows can be sent again without a change.
 */
function chooseAlgorithm(input: JsonObject): JsonObject {
  const { algorithm = 'round-robin', hash_on } = input
  if (unhashed.includes(algorithm)) return { ...input, hash_on: 'none' }
  if (hash_on === undefined) return input
  if (hash_on === null) return { ...input, hash_on: 'none' }
  return { ...input, algorithm: hash_on === 'none' ? algorithm : 'consistent-hashing' }
}

function is(source: string): Constraints {
  return { match: new LuaPattern(`^${source}$`) }
}

/** Documents repeat the defaults of a record's fields as one object. */
function withDefault(fields: Fields): Field {
  return record(fields, { default: defaultsOf(fields) })
}

function defaultsOf(fields: Fields): JsonObject {
  return Object.fromEntries(
    Object.entries(fields).flatMap(([name, field]) =>
      field.default === undefined ? [] : [[name, field.default] as const],
    ),
  )
}
