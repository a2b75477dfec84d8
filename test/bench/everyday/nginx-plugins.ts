// The headers and the log record of a gateway with the five plugins, as configuration of nginx. Values that
// nginx lacks are constants of the typical length.
import { exchangeOf, origin, trafficOf } from './traffic.ts'

const id = '3f2b8c1e-7a4d-4e9b-b6c5-0d1e2f3a4b5c'
const via = '1.1 gateway/1.0.0'

const consumerHeaders = {
  'x-consumer-id': id,
  'x-consumer-username': '$consumer',
  'x-credential-identifier': id,
}

/** peers.ts sets three more X-Forwarded headers for every kind of traffic. */
const upstreamHeaders = {
  ...consumerHeaders,
  via,
  'x-forwarded-port': '$server_port',
  'x-forwarded-path': '$uri',
  'x-real-ip': '$remote_addr',
  'x-kong-request-id': '$request_id',
}

const responseHeaders = {
  'access-control-allow-origin': origin,
  vary: 'Origin',
  'ratelimit-limit': '1000000000',
  'ratelimit-remaining': '999999999',
  'ratelimit-reset': '15768000',
  'x-ratelimit-limit-year': '1000000000',
  'x-ratelimit-remaining-year': '999999999',
  via,
  'x-kong-proxy-latency': '$request_time',
  'x-kong-upstream-latency': '$upstream_header_time',
  'x-kong-request-id': '$request_id',
}

/** Directives for a location. */
export const addedHeaders = [
  ...Object.entries(upstreamHeaders).map(([name, value]) => `proxy_set_header ${name} "${value}";`),
  ...Object.entries(responseHeaders).map(([name, value]) => `add_header ${name} "${value}";`),
].join('\n')

const entity = { id, created_at: 1_750_000_000, updated_at: 1_750_000_000 }
const requestHeaders = ['host', ...Object.keys(exchangeOf(trafficOf('plugins')).headers)]
const passedHeaders = [
  'content-type',
  'content-length',
  'cache-control',
  'etag',
  'date',
  'server',
  'connection',
]

/** The record of file-log, for `log_format`. */
export const logFormat = JSON.stringify({
  request: {
    id: '$request_id',
    method: '$request_method',
    uri: '$request_uri',
    url: '$scheme://$host:$server_port$request_uri',
    querystring: variablesOf('arg', ['page', 'sort']),
    headers: { ...variablesOf('http', requestHeaders), ...consumerHeaders },
    size: '$request_length',
    tls: { version: '$ssl_protocol', cipher: '$ssl_cipher', client_verify: '$ssl_client_verify' },
  },
  response: {
    status: '$status',
    headers: { ...variablesOf('upstream_http', passedHeaders), ...responseHeaders },
    size: '$bytes_sent',
  },
  upstream_uri: '$request_uri',
  upstream_status: '$upstream_status',
  latencies: { kong: 0, proxy: '$upstream_header_time', request: '$request_time', receive: 0 },
  tries: [{ ip: '$upstream_addr', port: 80, balancer_start: '$msec', balancer_latency: 0 }],
  route: {
    ...entity,
    name: 'plugins',
    service: { id },
    protocols: ['http', 'https'],
    paths: ['/plugins/orders'],
    path_handling: 'v0',
    regex_priority: 0,
    strip_path: false,
    preserve_host: false,
    request_buffering: true,
    response_buffering: true,
    https_redirect_status_code: 426,
  },
  service: {
    ...entity,
    name: 'plugins',
    enabled: true,
    protocol: 'http',
    host: '127.0.0.1',
    port: 80,
    retries: 5,
    connect_timeout: 60_000,
    read_timeout: 60_000,
    write_timeout: 60_000,
  },
  consumer: { ...entity, username: '$consumer' },
  authenticated_entity: { id },
  client_ip: '$remote_addr',
  started_at: '$msec',
  source: 'upstream',
  workspace: id,
  workspace_name: 'default',
})

function variablesOf(prefix: string, names: readonly string[]): Record<string, string> {
  return Object.fromEntries(names.map((name) => [name, `$${prefix}_${name.replaceAll('-', '_')}`]))
}
