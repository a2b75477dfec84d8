import type { Json, JsonObject } from '../../base/json.ts'
import { cookieName, hostWithOptionalPort, upstreamName } from '../checks/formats.ts'
import { Fault } from '../fault.ts'
import {
  described,
  flag,
  header,
  headers,
  identity,
  integer,
  type KnownFields,
  list,
  number,
  record,
  required,
  sni,
  text,
  to,
  upstreamPath,
  when,
  withoutEffect,
} from '../fields.ts'
import { LuaPattern } from '../regex/lua-pattern.ts'
import type { Constraints, Entity, Fields } from '../schema.ts'
import { maskAll } from '../tables/masks.ts'

const sources = ['none', 'consumer', 'ip', 'header', 'cookie', 'path', 'query_arg', 'uri_capture'] as const
const hashSource = text({ default: 'none', one_of: sources })

/** Load balancing algorithms that do not look at the request. */
const unhashed: readonly Json[] = ['least-connections', 'latency']

const checkTypes = text({ default: 'http', one_of: ['tcp', 'http', 'https', 'grpc', 'grpcs'] })
const counter = integer(0, 255, { default: 0 })
const seconds = (defaultValue: number) => number(0, 65_535, { default: defaultValue })
const statuses = (...defaultValue: number[]) =>
  list({ type: 'integer', between: [100, 999] }, { default: defaultValue })

const activeChecks = withDefault({
  type: described(checkTypes, 'The protocol to use for probes.'),
  timeout: described(
    seconds(1),
    'How long a probe waits to connect, and again for the response, in seconds. 0 means 60.',
  ),
  concurrency: described(
    integer(1, 2_147_483_648, { default: 10 }),
    'How many targets are probed concurrently.',
  ),
  http_path: described(upstreamPath({ default: '/' }), 'The path that probes request.'),
  https_sni: described({ ...sni, required: false }, 'The server name (SNI) that TLS probes send.'),
  https_verify_certificate: described(flag(true), "Whether TLS probes verify the target's certificate."),
  headers: described(
    headers(text(), { required: false, redact: maskAll }),
    'Headers to send with each probe.',
  ),
  healthy: withDefault({
    interval: described(
      seconds(0),
      'Seconds between probes of a healthy target. Set to 0 to disable probes of healthy targets.',
    ),
    successes: described(
      counter,
      'The number of successful probes after which a target is healthy again. If 0, probes never mark a target healthy.',
    ),
    http_statuses: described(statuses(200, 302), 'The status codes that count as a successful probe.'),
  }),
  unhealthy: withDefault({
    interval: described(
      seconds(0),
      'Seconds between probes of an unhealthy target. Set to 0 to disable probes of unhealthy targets.',
    ),
    tcp_failures: described(
      counter,
      'The number of probe connection failures after which a target is unhealthy. Set to 0 to ignore them.',
    ),
    timeouts: described(
      counter,
      'The number of probe timeouts after which a target is unhealthy. Set to 0 to ignore them.',
    ),
    http_failures: described(
      counter,
      'The number of probes with a failure status after which a target is unhealthy. Set to 0 to ignore them.',
    ),
    http_statuses: described(
      statuses(429, 404, 500, 501, 502, 503, 504, 505),
      'The status codes that count as a failed probe.',
    ),
  }),
})

const passiveChecks = withDefault({
  type: withoutEffect(checkTypes, 'requests are evaluated the same way for all protocols'),
  healthy: withDefault({
    successes: described(
      counter,
      'The number of successful responses to requests still in flight after which a target is healthy again, or 0 for none. A success always resets the failure count.',
    ),
    http_statuses: described(
      statuses(200, 201, 202, 203, 204, 205, 206, 207, 208, 226, 300, 301, 302, 303, 304, 305, 306, 307, 308),
      'The status codes that count as a successful response.',
    ),
  }),
  unhealthy: withDefault({
    tcp_failures: described(
      counter,
      'The number of connection failures after which a target is unhealthy. Set to 0 to ignore them.',
    ),
    timeouts: described(
      counter,
      'The number of request timeouts after which a target is unhealthy. Set to 0 to ignore them.',
    ),
    http_failures: described(
      counter,
      'The number of responses with a failure status after which a target is unhealthy. Set to 0 to ignore them.',
    ),
    http_statuses: described(statuses(429, 500, 503), 'The status codes that count as a failed response.'),
  }),
})

export const upstreams = {
  name: 'upstreams',
  description:
    "An upstream is a named group of servers, called targets. When a service uses the upstream's name as its `host`, Troop load balances its requests across the targets. Troop can also check their health.",
  plainFields: [
    'hash_on_header',
    'hash_on_cookie',
    'hash_on_cookie_path',
    'hash_on_query_arg',
    'hash_on_uri_capture',
    'hash_fallback_header',
    'hash_fallback_query_arg',
    'hash_fallback_uri_capture',
    'host_header',
    'healthchecks.active.http_path',
    'healthchecks.active.https_sni',
  ],
  whole: true,
  key: 'name',
  fields: {
    ...identity,
    name: described(
      text({ ...required, unique: true, format: upstreamName }),
      'The name of the upstream. Services that use this name as their `host` send requests to its targets.',
    ),
    algorithm: described(
      text({
        default: 'round-robin',
        one_of: ['consistent-hashing', 'least-connections', 'round-robin', 'latency'],
      }),
      'The load balancing algorithm that selects a target for each request.',
    ),
    hash_on: described(
      hashSource,
      'The part of the request to hash, so that requests with the same value go to the same target. Any value other than `none` selects `consistent-hashing`.',
    ),
    hash_fallback: described(
      hashSource,
      'What to hash if the request does not have the value specified by `hash_on`.',
    ),
    hash_on_header: described(header, 'The header to hash if `hash_on` is `header`.'),
    hash_fallback_header: described(header, 'The header to hash if `hash_fallback` is `header`.'),
    hash_on_cookie: described(
      text({ format: cookieName }),
      'The cookie to hash if `hash_on` or `hash_fallback` is `cookie`. Troop sets it for clients that do not have it.',
    ),
    hash_on_cookie_path: described(
      upstreamPath({ default: '/' }),
      'The path of the cookie specified by `hash_on_cookie`.',
    ),
    hash_on_query_arg: described(
      text({ len_min: 1 }),
      'The query parameter to hash if `hash_on` is `query_arg`.',
    ),
    hash_fallback_query_arg: described(
      text({ len_min: 1 }),
      'The query parameter to hash if `hash_fallback` is `query_arg`.',
    ),
    hash_on_uri_capture: described(
      text({ len_min: 1 }),
      "The capture group in the route's regular expression to hash if `hash_on` is `uri_capture`.",
    ),
    hash_fallback_uri_capture: described(
      text({ len_min: 1 }),
      "The capture group in the route's regular expression to hash if `hash_fallback` is `uri_capture`.",
    ),
    slots: described(
      integer(10, 65_536, { default: 10_000, nullFault: new Fault('required') }),
      'The size of the consistent hashing ring.',
    ),
    healthchecks: record(
      {
        active: activeChecks,
        passive: passiveChecks,
        threshold: described(
          number(0, 100, { default: 0 }),
          'The percentage of total target weight that must be healthy. Below this threshold, requests receive a 503.',
        ),
      },
      // As in Kong's document (kong/db/schema/entities/upstreams.lua), without the threshold: clients compare
      // it.
      { default: defaultsOf({ active: activeChecks, passive: passiveChecks }) },
    ),
    host_header: described(
      text({ format: hostWithOptionalPort }),
      'The `Host` header to send to the targets. If not set, each target receives its own host.',
    ),
    client_certificate: described(
      to('certificates'),
      'The client certificate that Troop presents to the targets.',
    ),
    use_srv_name: described(
      { type: 'boolean', default: false },
      "Sends the name from a target's SRV record as the `Host` header.",
    ),
  },
  entity_checks: [
    when('hash_on', is('header'), 'hash_on_header', required),
    when('hash_fallback', is('header'), 'hash_fallback_header', required),
    when('hash_on', is('cookie'), 'hash_on_cookie', required),
    when('hash_fallback', is('cookie'), 'hash_on_cookie', required),
    when('hash_on', is('none'), 'hash_fallback', { one_of: ['none'] }),
    // The gateway sets the cookie if it is missing, so a fallback would never be used.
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
} satisfies Entity

/**
 * Only consistent hashing uses `hash_on`, so `algorithm` and `hash_on` each affect the other. An algorithm
 * that is given together with `none` is kept, so that a response can be sent back unchanged.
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

/** Schema documents repeat the defaults of a record's fields as one object. */
function withDefault<const Inner extends KnownFields<Inner>>(fields: Inner) {
  return record(fields, { default: defaultsOf(fields) })
}

function defaultsOf(fields: Fields): JsonObject {
  return Object.fromEntries(
    Object.entries(fields).flatMap(([name, field]) =>
      field.default === undefined ? [] : [[name, field.default] as const],
    ),
  )
}
