// Declares the settings for the proxy's timeouts and limits, for clients and for upstreams.
import type { Setting } from '../setting.ts'

export const proxySettings = {
  'proxy.connect_timeout': {
    type: 'duration',
    default: '60s',
    minimum: '1ms',
    reload: true,
    help:
      'Timeout for connecting to the upstream of a [Kong 0.8 API](kong-0.8.md). Services use their own ' +
      '`connect_timeout` instead. A longer timeout keeps more requests open while an upstream is down.',
  },
  'proxy.send_timeout': {
    type: 'duration',
    default: '60s',
    minimum: '1ms',
    reload: true,
    help:
      'How long the upstream of a [Kong 0.8 API](kong-0.8.md) can go without accepting more request ' +
      'data. Services use their own `write_timeout` instead.',
  },
  'proxy.read_timeout': {
    type: 'duration',
    default: '60s',
    minimum: '1ms',
    reload: true,
    help:
      'How long the upstream of a [Kong 0.8 API](kong-0.8.md) can go without sending more response ' +
      'data or, for a WebSocket, how long the connection can be idle in both directions. Services use ' +
      'their own `read_timeout` instead.',
  },
  'proxy.upstream_verify': {
    type: 'boolean',
    default: true,
    reload: true,
    guard: true,
    help:
      'Verifies the certificate and host name of HTTPS upstreams. If `false`, anyone on the network ' +
      'path can read and modify the traffic.',
  },
  'proxy.upstream_certificate_authority': {
    type: 'file',
    defaultText: "only the system CAs, or Node's if the system has none",
    reload: true,
    help:
      'Path to additional PEM CA certificates to trust for HTTPS upstreams and for the servers that ' +
      'plugins connect to: Redis, LDAP and log receivers.',
  },
  'proxy.log_receiver_verify': {
    type: 'boolean',
    default: true,
    reload: true,
    guard: true,
    help:
      'Verifies the certificate and host name of the servers that http-log, tcp-log, opentelemetry and ' +
      'zipkin send data to. If `false`, anyone on the network path can read the records.',
  },
  'proxy.trace_sampling_rate': {
    type: 'number',
    default: 1,
    minimum: 0,
    maximum: 1,
    fractional: true,
    reload: true,
    help:
      'Fraction of traces that the opentelemetry plugin exports, unless the plugin sets its own ' +
      '`sampling_rate`. A higher rate uses more CPU time on the node and more storage in the receiver.',
  },
  'proxy.validation_budget': {
    type: 'number',
    default: 1_000_000,
    minimum: 1000,
    maximum: 100_000_000,
    reload: true,
    help:
      'Steps that request-validator and oas-validation can take for one request. A JSON body can have a ' +
      'fifth as many values. Requests that need more get 413. A million steps can block a worker for 0.3 s.',
  },
  'proxy.min_position_wait': {
    type: 'duration',
    default: '1s',
    minimum: '0ms',
    reload: true,
    help:
      'How long a request with ' +
      '[`X-Troop-Min-Position`](cluster.md#what-does-the-response-to-a-change-promise) waits for that ' +
      'change before it receives a 503.',
  },
  'proxy.tls_handshake_timeout': {
    type: 'duration',
    default: '60s',
    minimum: '100ms',
    help: 'How long a client has to complete the TLS handshake before it is disconnected.',
  },
  'proxy.head_timeout': {
    type: 'duration',
    default: '60s',
    minimum: '100ms',
    help:
      'How long a client has to send the request line and headers before it receives a 408. A client ' +
      'that has sent nothing is disconnected instead.',
  },
  'proxy.idle_timeout': {
    type: 'duration',
    default: '75s',
    minimum: '100ms',
    help:
      'How long an idle client connection stays open between requests (the keep-alive timeout). A ' +
      'longer timeout reduces the number of handshakes.',
  },
  'proxy.drain_delay': {
    type: 'duration',
    default: '0ms',
    minimum: '0ms',
    reload: true,
    help:
      'How long a node keeps accepting requests after `troop quit` while reporting that it is not ' +
      'ready. Set it to longer than your load balancer takes to detect this. See ' +
      '[draining](operating.md#stop-without-losing-requests).',
  },
  'proxy.upload_grace': {
    type: 'duration',
    default: '60s',
    minimum: '100ms',
    help:
      'How long an upload can stall or stay below `proxy.upload_rate_min` before the client receives a ' +
      '408. Time spent waiting for the upstream is not counted.',
  },
  'proxy.upload_pause': {
    type: 'duration',
    default: '10s',
    minimum: '100ms',
    reload: true,
    help:
      'How long a client can pause a [resumable upload](proxying.md#uploads-that-pause-or-break-off) ' +
      'before Troop starts streaming it to the service. If the value is `proxy.upload_grace` or ' +
      'higher, the service only receives the partial upload once the client disconnects or receives a ' +
      '408. Other buffered uploads always wait for the rest of the body.',
  },
  'proxy.upload_rate_min': {
    type: 'number',
    default: 0,
    unit: 'bytes per second',
    minimum: 0,
    help:
      'Minimum average upload rate. A client that falls `proxy.upload_grace` behind receives a 408. If ' +
      '`0`, one byte per grace period is enough.',
  },
  'proxy.download_grace': {
    type: 'duration',
    default: '60s',
    minimum: '100ms',
    help:
      'How long a client can stop reading, or read more slowly than `proxy.download_rate_min`, before ' +
      'it is disconnected. Data in operating system buffers counts as read, as does data that the ' +
      'client sends on a WebSocket or gRPC call.',
  },
  'proxy.download_rate_min': {
    type: 'number',
    default: 0,
    unit: 'bytes per second',
    minimum: 0,
    help:
      'Like `proxy.upload_rate_min`, for reading a response. A client that falls `proxy.download_grace` ' +
      'behind is disconnected.',
  },
  'proxy.request_line_max': {
    type: 'number',
    default: 8_192,
    unit: 'bytes',
    minimum: 256,
    guard: true,
    help: 'Maximum length of the method, path and query string. Longer request lines receive a 414.',
  },
  'proxy.head_line_max': {
    type: 'number',
    default: 16_384,
    unit: 'bytes',
    minimum: 256,
    guard: true,
    help:
      'Maximum length of one request header, except for cookies over HTTP/2. See ' +
      '[`large-head`](errors.md#rejected-requests).',
  },
  'proxy.head_lines_max': {
    type: 'number',
    default: 256,
    minimum: 16,
    guard: true,
    help: 'Maximum number of request headers.',
  },
  'proxy.head_max': {
    type: 'number',
    default: 32_768,
    unit: 'bytes',
    minimum: 1024,
    guard: true,
    help: 'Maximum combined length of the request headers.',
  },
  'proxy.connections_max': {
    type: 'number',
    defaultText: '3/8 of the open file limit (`ulimit -n`) divided by `workers`; at most 16384',
    minimum: 1,
    help:
      'Maximum number of client connections per worker. At the limit, idle ones are closed, each service ' +
      'gets a [fair share](overload.md#connections-and-a-fair-share), and up to 8192 more are held in ' +
      'reserve. Each uses about 10 KB and a file descriptor, plus another during a request. The [memory ' +
      'budget](overload.md#memory) also limits requests.',
  },
  'proxy.response_cache_size': {
    type: 'number',
    defaultText: '128 MB; in a container with less than 960 MB, (its limit − 192 MB) / 6, down to 8 MB',
    unit: 'MB',
    minimum: 1,
    maximum: 4000,
    help:
      'Memory for [proxy-cache](plugins/proxy-cache.md) across all workers, allocated as it fills. ' +
      'Responses larger than a sixteenth of it are not cached.',
  },
  'proxy.retry_on': {
    type: 'list',
    default: ['error', 'timeout'],
    items: 'retry-condition',
    reload: true,
    help:
      'The failures that cause a request to be [retried](proxying.md#retry-after-a-status), up to the ' +
      "service's `retries`. The values are the same as for nginx's `proxy_next_upstream`: `error`, " +
      '`timeout`, `invalid_header`, `http_403`, `http_404`, `http_429`, `http_500`, `http_502`, ' +
      '`http_503`, `http_504`, `non_idempotent` and `off`. Your list replaces the default.',
  },
  'proxy.retry_tries_max': {
    type: 'number',
    default: 0,
    minimum: 0,
    reload: true,
    help: 'Maximum attempts per request, including the first, regardless of `retries`. 0 means no limit.',
  },
  'proxy.retry_timeout': {
    type: 'duration',
    default: '0ms',
    minimum: '0ms',
    reload: true,
    help: 'How long after the first attempt a retry can start. 0 means no limit.',
  },
  'proxy.retry_budget': {
    type: 'boolean',
    default: true,
    reload: true,
    help:
      "Limits each service's [retries after timeouts and error " +
      'statuses](overload.md#retries-and-faulty-targets) to a fifth of its requests. If `false`, every ' +
      "request can use all of the service's `retries`.",
  },
  'proxy.target_trials': {
    type: 'boolean',
    default: true,
    help:
      'Without active health checks, lets a [trial request](overload.md#retries-and-faulty-targets) ' +
      'restore a target that passive checks marked unhealthy. If `false`, you must mark it healthy ' +
      'yourself.',
  },
  'proxy.upstream_connections_max': {
    type: 'number',
    defaultText: '`proxy.connections_max`, at least 4096',
    minimum: 1,
    help:
      'Maximum number of connections from each worker to a single service or target, including ' +
      'WebSockets and event streams. Additional requests wait for a free connection until their ' +
      '`connect_timeout` expires.',
  },
  'proxy.upstream_requests_max': {
    type: 'number',
    default: 10_000,
    minimum: 0,
    help:
      'Number of requests after which a keep-alive connection to a service is replaced. Set it to 0 ' +
      'for no limit. A lower value spreads requests more quickly across servers that share an address, ' +
      'at the cost of more handshakes.',
  },
  'proxy.upstream_idle_timeout': {
    type: 'duration',
    default: '30s',
    minimum: '1s',
    help:
      'How long an idle connection to a service stays open. A longer timeout reduces the number of ' +
      'handshakes, but keep it below the idle timeouts of your services and firewalls.',
  },
  'proxy.fast_lane': {
    type: 'boolean',
    default: true,
    help:
      "Handles plain HTTP/1.1 requests with Troop's own parser, which uses less CPU than Node's. Disable " +
      'it to rule it out when troubleshooting.',
  },
  'proxy.http2': {
    type: 'boolean',
    default: true,
    help: 'Accepts HTTP/2 from clients, with or without TLS.',
  },
  'proxy.http2_streams_max': {
    type: 'number',
    default: 128,
    minimum: 1,
    maximum: 10_000,
    help: 'Maximum number of concurrent requests per HTTP/2 connection. Each request can buffer up to 2 MB.',
  },
} as const satisfies Record<string, Setting>
