// All settings. The parser, environment variables, masking, `troop check` and docs/reference/configuration.md
// use this table.
import type { Address } from '../base/net/address.ts'
import type { Listener } from '../base/net/listener.ts'

interface Common {
  /** Complete sentences, with the effect of raising the value. */
  readonly help: string
  /** What holds without a value, if there is no `default`. */
  readonly defaultText?: string
  /** True if `troop reload` applies a change; else it needs a restart. */
  readonly reload?: boolean
  /** Masked as `******` in all output. */
  readonly secret?: true
  /** Name in older configurations. */
  readonly alias?: string
  /** Kong's word for the default. In a list, this element is left out. */
  readonly defaultWord?: string
  /** Kong's words for the `choices`. */
  readonly synonyms?: Readonly<Record<string, string>>
}

/** A default is written and parsed as in a file. Without one, the setting is undefined until given. */
export type Setting = Common &
  (
    | { type: 'text'; default?: string; choices?: readonly string[]; form?: Form }
    | {
        type: 'number'
        default?: number
        unit?: string
        minimum: number
        maximum?: number
        /** Default: whole numbers only. */
        fractional?: true
      }
    | { type: 'boolean'; default: boolean }
    /** A number with its unit (`250ms`, `1s`, `2m`, `1h`), parsed to ms. */
    | { type: 'duration'; default?: string; minimum: string }
    /**
     * A list of `host:port` with flags, or `off`. Port 0 lets the system choose. With `ssl`, all entries take
     * HTTPS.
     */
    | { type: 'listeners'; default?: string; ssl?: true }
    /** `IPv4:port` or `[IPv6]:port`. */
    | { type: 'ip-address'; default?: string }
    /**
     * A file or directory. `~/` is the home directory; other relative paths start at the current directory.
     */
    | { type: 'path'; default?: string }
    | { type: 'paths'; default: readonly string[] }
    /** Where lines are written: a path, `/dev/stdout`, `/dev/stderr`, or `off`. */
    | { type: 'output'; default?: string }
    /** A path to a file that is readable at load time. */
    | { type: 'file' }
    /** A path to a file with the value of the secret setting `holds`. A running node reads it again. */
    | { type: 'secret-file'; holds: string }
    /** A list, or one text with commas. `items` is the format of each element. */
    | { type: 'list'; default: readonly string[]; items?: Form }
    /** Accepted without effect, and not parsed. */
    | { type: 'ignored'; noEffectReason: string }
  )

/** Text formats, see value.ts. */
export type Form =
  | 'ip-or-cidr'
  | 'host'
  | 'header'
  | 'response-header'
  | 'upstream-header'
  | 'port-map'
  | 'media-type'
  | 'gzip-condition'
  | 'name-server'
  | 'ciphers'
  | 'origin'
  | 'proxy-url'
  | 'domain-or-range'
  | 'key'
  | 'token'
  | 'postgres-url'
  | 'replica-url'
  | 'schema'

export const settings = {
  working_dir: {
    type: 'path',
    default: '~/.troop',
    alias: 'nginx_working_dir',
    help: "Directory for the node's name, pid, control token, logs and local copy, which holds secrets ([its files](operating.md#the-working-directory)). Each node needs its own.",
  },
  kong_env: {
    type: 'boolean',
    default: false,
    help: "Reads [Kong's `KONG_*` variables](kong-variables.md), and takes the defaults of Kong's image. Troop's own settings come first.",
  },
  kong_import: {
    type: 'boolean',
    default: true,
    help: 'With `kong_env`, the first start in a database with the tables of Kong 3 [imports them](../from-kong/import.md). With false, the gateway begins empty, is ready after a refused import, and does not warn of later changes to these tables.',
  },
  vault_env_prefix: {
    type: 'text',
    defaultText: 'no prefix',
    help: 'Text that is put before the name of the variable in a [reference](admin-api.md#secrets-from-the-environment) such as `{vault://env/name}`. Give all nodes the same value.',
  },
  apply: {
    type: 'paths',
    default: [],
    help: 'Files or folders of Kong or decK that describe the gateway, applied at start and after each change ([a gateway from a file](kong-file.md)).',
  },
  apply_text: {
    type: 'text',
    secret: true,
    help: 'The text of one more such file, for platforms that pass variables but mount no files.',
  },
  apply_env: {
    type: 'boolean',
    default: false,
    help: 'Fill `$X` in these files from the environment.',
  },
  apply_skip_unknown: {
    type: 'boolean',
    default: false,
    help: 'Leave out plugins and entities in these files that Troop lacks.',
  },
  workers: {
    type: 'number',
    defaultWord: 'auto',
    defaultText: "one per core, within a container's CPU limit",
    minimum: 1,
    maximum: 256,
    help: 'Threads that serve traffic. Each uses up to one core and has its own cache. On macOS and Windows always one.',
  },
  workers_without_cpu_limit: {
    type: 'number',
    defaultText: 'no bound; 4 in the image',
    minimum: 1,
    maximum: 256,
    help: 'Upper bound of the default of `workers` where no CPU limit is set. It saves memory in a container on a large machine.',
  },
  worker_timeout: {
    type: 'duration',
    default: '10s',
    minimum: '0ms',
    reload: true,
    help: 'Time a worker may block, e.g. in an endless loop of a plugin, before it is replaced and its connections are closed. At least `1s`; `0ms` disables this.',
  },
  strict_start: {
    type: 'boolean',
    default: false,
    help: 'Let the start fail where it would wait for Postgres, or close the routes of a plugin that the node lacks ([a strict start](operating.md#a-strict-start)).',
  },
  stop_on_sigterm: {
    type: 'text',
    default: 'stop',
    choices: ['stop', 'quit'],
    reload: true,
    help: 'The command that SIGTERM stands for. `stop` cuts open requests after a second; `quit` [drains the node](operating.md#stop-without-losing-requests) and lets them finish.',
  },
  custom_plugins: {
    type: 'list',
    defaultWord: 'bundled',
    default: [],
    reload: true,
    help: 'Additional plugins: names of installed modules, paths of modules, or paths of folders with [plugins in Lua](lua-plugins.md). A relative path begins with `./` or `../`, and starts at the folder of the configuration file.',
  },
  'lua.enabled': {
    type: 'boolean',
    default: true,
    reload: true,
    help: 'Runs the [Lua in configurations](lua.md), such as that of pre-function. With `false`, the requests that need it get 500. Plugins of `custom_plugins` run in either case.',
  },
  'lua.modules': {
    type: 'list',
    default: [],
    reload: true,
    help: 'Modules with access to the network that Lua in configurations may require, such as `resty.http`, or `*` for all. Whoever can write a configuration can then reach every address that the node can.',
  },
  'lua.instructions_max': {
    type: 'number',
    default: 10_000_000,
    minimum: 10_000,
    reload: true,
    help: 'Instructions that one call of Lua may run before its request gets 500. More lets an endless loop hold up the other requests of its worker for longer.',
  },
  'lua.cpu_time_max': {
    type: 'duration',
    default: '1s',
    minimum: '10ms',
    reload: true,
    help: 'CPU time that one call of Lua may take before its request gets 500. Waiting does not count.',
  },
  'lua.memory_max': {
    type: 'number',
    default: 64,
    unit: 'MB',
    minimum: 32,
    maximum: 1024,
    reload: true,
    help: 'Memory for the Lua of each worker. A request that needs more gets 500.',
  },
  memory_cache_size: {
    type: 'number',
    default: 128,
    unit: 'MB',
    fractional: true,
    minimum: 32,
    help: 'Memory for cached entities: half for the node, half divided among its workers. More saves queries. Entries above a tenth of their cache are not kept.',
  },
  filter_keys_max: {
    type: 'number',
    default: 10_000_000,
    minimum: 0,
    help: 'Credential keys in the filter that answers unknown keys without a query. Each takes 9 to 15 bytes. With more keys, or with `0`, each unknown key costs a query.',
  },
  'metrics.apis_max': {
    type: 'number',
    default: 200,
    minimum: 0,
    maximum: 10_000,
    help: 'APIs, routes and services with their own series in `GET /metrics`, oldest first; the others are summed as `other`. Each one with traffic adds about 30 series.',
  },
  log_level: {
    type: 'text',
    default: 'info',
    choices: ['debug', 'info', 'warn', 'error'],
    synonyms: { notice: 'info', crit: 'error', alert: 'error', emerg: 'error' },
    help: 'Lowest level that is logged. `debug` logs each event. Of the levels of Kong, `notice` means `info`, and `crit`, `alert` and `emerg` mean `error`.',
  },
  log_output: {
    type: 'output',
    defaultText: 'standard output in the foreground, else `logs/troop.log` in `working_dir`',
    help: "Where the node's own log goes: the path of a file, `/dev/stdout`, `/dev/stderr` or `off`.",
  },
  'proxy.access_log': {
    type: 'output',
    default: 'off',
    help: 'Where a [line for each request](access-log.md) to the proxy goes: the path of a file, `/dev/stdout`, `/dev/stderr` or `off`.',
  },
  admin_access_log: {
    type: 'output',
    default: 'off',
    help: 'Like `proxy.access_log`, for the requests to the Admin APIs.',
  },
  access_log_format: {
    type: 'text',
    default: 'combined',
    choices: ['combined', 'json'],
    help: 'Format of both access logs: the `combined` format of nginx, or one JSON object per line, which also has the route and the times.',
  },

  proxy_listen: {
    type: 'listeners',
    default: '0.0.0.0:8000',
    help: 'Addresses for traffic, [with flags](listeners.md) as in Kong: `0.0.0.0:8000, 0.0.0.0:8443 ssl`. An entry with `ssl` takes HTTPS, the others HTTP.',
  },
  proxy_listen_ssl: {
    type: 'listeners',
    ssl: true,
    default: '0.0.0.0:8443',
    help: 'Addresses for HTTPS traffic (TLS 1.2 and 1.3), or `off`. The default does not apply if `proxy_listen` has an entry with `ssl`, or is `off`. A value that you set is always opened, in addition to `proxy_listen`.',
  },
  stream_listen: {
    type: 'listeners',
    defaultText: 'none',
    help: 'Addresses for [routes of TCP and TLS connections](streams.md), with flags: `0.0.0.0:5432, 0.0.0.0:9443 ssl`. An entry with `ssl` takes `tls` and `tls_passthrough`, the others take `tcp`.',
  },
  stream_proxy_protocol: {
    type: 'boolean',
    default: false,
    reload: true,
    help: "Sends a [PROXY header](streams.md#the-clients-address) with the client's address to the services of all stream routes. Each of these services must expect the header.",
  },
  outgoing_proxy: {
    type: 'text',
    form: 'proxy-url',
    secret: true,
    defaultText: 'none',
    reload: true,
    help: 'URL of an [HTTP proxy](proxying.md#an-outgoing-proxy-for-plugins) through which the plugins acme and openid-connect reach their issuers: `http://user:password@proxy.internal:3128`. Requests to services never use it.',
  },
  outgoing_proxy_exceptions: {
    type: 'list',
    default: [],
    items: 'domain-or-range',
    reload: true,
    help: 'Domains, addresses and CIDR ranges that are reached without `outgoing_proxy`. A domain includes its subdomains.',
  },
  ssl_cert_path: {
    type: 'file',
    defaultText: 'a self-signed one for localhost in `working_dir`',
    reload: true,
    help: "Certificate chain (PEM) for HTTPS traffic, the server's own first. Needs `ssl_key_path`.",
  },
  ssl_key_path: {
    type: 'file',
    defaultText: 'the key of that certificate',
    reload: true,
    help: 'Private key (PEM, without a passphrase) of `ssl_cert_path`.',
  },
  ssl_cert_text: {
    type: 'text',
    secret: true,
    reload: true,
    help: 'The PEM text itself, in place of `ssl_cert_path`.',
  },
  ssl_key_text: {
    type: 'text',
    secret: true,
    reload: true,
    help: 'The PEM text itself, in place of `ssl_key_path`.',
  },
  ssl_min_version: {
    type: 'text',
    default: '1.2',
    choices: ['1.2', '1.3'],
    help: 'Oldest version of TLS that the listeners accept.',
  },
  ssl_ciphers: {
    type: 'text',
    form: 'ciphers',
    defaultText: "Node's list",
    help: 'Ciphers that the listeners accept for TLS 1.2, in the syntax of OpenSSL: `ECDHE+AESGCM:ECDHE+CHACHA20`.',
  },
  headers: {
    type: 'list',
    default: ['server_tokens', 'latency_tokens', 'x-kong-request-id'],
    items: 'response-header',
    help: 'Headers that the gateway adds to [the responses of routes](proxying.md#what-does-the-client-get), or `off`. The default is `server_tokens, latency_tokens, X-Kong-Request-Id`.',
  },
  headers_upstream: {
    type: 'list',
    default: ['x-kong-request-id'],
    items: 'upstream-header',
    help: 'With `off`, services do not get `X-Kong-Request-Id`, which is the default.',
  },
  error_template_json: {
    type: 'path',
    defaultText: 'the usual bodies',
    reload: true,
    help: 'File with [your own body for errors](error-pages.md) in JSON.',
  },
  error_template_html: {
    type: 'path',
    defaultText: 'the usual bodies',
    reload: true,
    help: 'File with [your own body for errors](error-pages.md) in HTML.',
  },
  error_template_xml: {
    type: 'path',
    defaultText: 'the usual bodies',
    reload: true,
    help: 'File with [your own body for errors](error-pages.md) in XML.',
  },
  error_template_plain: {
    type: 'path',
    defaultText: 'the usual bodies',
    reload: true,
    help: 'File with [your own body for errors](error-pages.md) in plain text.',
  },
  error_default_type: {
    type: 'text',
    default: 'text/plain',
    choices: ['text/plain', 'text/html', 'application/json', 'application/xml'],
    reload: true,
    help: '[Format of the errors](error-pages.md#which-format-does-a-client-get) for invalid requests and failed services, if the request names no format.',
  },
  port_maps: {
    type: 'list',
    default: [],
    items: 'port-map',
    help: 'Ports that clients use in place of the ports of the listeners, such as `80:8000, 443:8443` for a container. Services get them in `X-Forwarded-Port`.',
  },
  trusted_ips: {
    type: 'list',
    default: [],
    items: 'ip-or-cidr',
    reload: true,
    help: 'Addresses and CIDR ranges of your load balancers, whose `Forwarded` and `X-Forwarded-*` headers and PROXY headers are trusted. List no clients: they could forge their address. If set, only these can use `X-Troop-Min-Position`.',
  },
  real_ip_header: {
    type: 'text',
    default: 'X-Forwarded-For',
    form: 'header',
    reload: true,
    help: "Header in which the proxies of `trusted_ips` send the client's address, such as `X-Real-IP`. With `proxy_protocol`, no header counts, but only the [PROXY protocol](listeners.md#the-proxy-protocol). Kong's default is `X-Real-IP`.",
  },
  real_ip_recursive: {
    type: 'boolean',
    default: true,
    reload: true,
    help: "The client is the last address in `real_ip_header` that is not in `trusted_ips`. With `false`, which is Kong's default, it is the last address, trusted or not.",
  },
  'proxy.connect_timeout': {
    type: 'duration',
    default: '60s',
    minimum: '1ms',
    reload: true,
    help: 'Time to connect to the upstream of an API of Kong 0.8; services have their own `connect_timeout`. Longer keeps more requests open while one is down.',
  },
  'proxy.send_timeout': {
    type: 'duration',
    default: '60s',
    minimum: '1ms',
    reload: true,
    help: 'Time the upstream of an API may go without accepting more of a request; services have their own `write_timeout`.',
  },
  'proxy.read_timeout': {
    type: 'duration',
    default: '60s',
    minimum: '1ms',
    reload: true,
    help: 'Time the upstream of an API may go without sending more of a response; for a WebSocket, time without data in either direction. Services have their own `read_timeout`.',
  },
  'proxy.upstream_verify': {
    type: 'boolean',
    default: true,
    reload: true,
    help: 'Verifies certificate and name of HTTPS upstreams. With `false`, anyone on the network path can read and change the traffic.',
  },
  'proxy.upstream_certificate_authority': {
    type: 'file',
    defaultText: "only the system's, or Node's if the system has none",
    reload: true,
    help: 'Certificates (PEM) of additional authorities for HTTPS upstreams, and for the servers of plugins: Redis, LDAP and log receivers.',
  },
  'proxy.log_receiver_verify': {
    type: 'boolean',
    default: false,
    reload: true,
    help: 'Verifies certificate and name of the receivers of http-log, tcp-log, opentelemetry and zipkin. With `false`, anyone on the network path can read the records.',
  },
  'proxy.trace_sampling_rate': {
    type: 'number',
    default: 1,
    minimum: 0,
    maximum: 1,
    fractional: true,
    reload: true,
    help: 'The share of traces whose spans the plugin opentelemetry sends, unless it has a `sampling_rate`. A higher share costs more time on the node and more room in the receiver.',
  },
  'proxy.upstream_spares': {
    type: 'ignored',
    help: 'From Troop 0.1.0.',
    noEffectReason: 'connections to upstreams are opened when requests need them',
  },
  'proxy.min_position_wait': {
    type: 'duration',
    default: '1s',
    minimum: '0ms',
    reload: true,
    help: 'Time a request with `X-Troop-Min-Position` waits for that change before it gets 503.',
  },
  'proxy.tls_handshake_timeout': {
    type: 'duration',
    default: '10s',
    minimum: '100ms',
    help: 'Time for the TLS handshake of a client.',
  },
  'proxy.head_timeout': {
    type: 'duration',
    default: '60s',
    minimum: '100ms',
    help: 'Time to receive the request line and headers. Then the client gets 408; one that sent nothing is disconnected.',
  },
  'proxy.idle_timeout': {
    type: 'duration',
    default: '60s',
    minimum: '100ms',
    help: 'Time a client connection stays open between two requests. Longer saves handshakes.',
  },
  'proxy.drain_delay': {
    type: 'duration',
    default: '0ms',
    minimum: '0ms',
    reload: true,
    help: 'Time a node still accepts requests after `quit`, while it reports that it is not ready. It should be longer than a load balancer takes to notice that ([draining](operating.md#stop-without-losing-requests)).',
  },
  'proxy.upload_grace': {
    type: 'duration',
    default: '60s',
    minimum: '100ms',
    help: 'Time an upload may stall or stay below `proxy.upload_rate_min` before the client gets 408. Waiting for the upstream does not count.',
  },
  'proxy.upload_rate_min': {
    type: 'number',
    default: 500,
    unit: 'bytes per second',
    minimum: 0,
    help: 'Minimum average rate of an upload. With `0`, one byte per `proxy.upload_grace` is enough.',
  },
  'proxy.download_grace': {
    type: 'duration',
    default: '60s',
    minimum: '100ms',
    help: 'Time a client may read nothing, or less than `proxy.download_rate_min`, before it is disconnected. Data in system buffers counts as read.',
  },
  'proxy.download_rate_min': {
    type: 'number',
    default: 500,
    unit: 'bytes per second',
    minimum: 0,
    help: 'Minimum average rate at which a client reads a response. With `0`, one byte per `proxy.download_grace` is enough.',
  },
  'proxy.request_line_max': {
    type: 'number',
    default: 8_192,
    unit: 'bytes',
    minimum: 256,
    help: 'Length of the request line. Longer ones get 414.',
  },
  'proxy.head_line_max': {
    type: 'number',
    default: 16_384,
    unit: 'bytes',
    minimum: 256,
    help: 'Length of a header line. Longer ones get 400, or 431 while the gateway has no routes.',
  },
  'proxy.head_lines_max': {
    type: 'number',
    default: 256,
    minimum: 16,
    help: 'Number of header lines. More are refused as for `proxy.head_line_max`.',
  },
  'proxy.head_max': {
    type: 'number',
    default: 32_768,
    unit: 'bytes',
    minimum: 1024,
    help: 'Length of all header lines together. More is refused as for `proxy.head_line_max`.',
  },
  'proxy.connections_max': {
    type: 'number',
    defaultText: '3/8 of the open files limit (`ulimit -n`) divided by `workers`, at most 16384',
    minimum: 1,
    help: 'Client connections per worker. Near this limit, idle connections make room and each service gets a fair share; a reserve holds up to 8192 more connections meanwhile. A connection takes about 10 KB and a file descriptor, and its request another descriptor.',
  },
  'proxy.retry_budget': {
    type: 'boolean',
    default: true,
    reload: true,
    help: 'Limits the [retries after time-outs](overload.md#retries-and-faulty-targets) of each service to a fifth of its requests. With `off`, each request gets all `retries` of its service.',
  },
  'proxy.target_trials': {
    type: 'boolean',
    default: true,
    help: 'Lets a [trial request](overload.md#retries-and-faulty-targets) bring back a target that failed requests have taken out, if no probe would. With `off`, the target stays out until you mark it as healthy.',
  },
  'proxy.upstream_connections_max': {
    type: 'number',
    defaultText: '`proxy.connections_max`, at least 4096',
    minimum: 1,
    help: 'Connections of a worker to one service or target, WebSockets and event streams included. Further requests wait for one until their `connect_timeout`.',
  },
  'proxy.upstream_requests_max': {
    type: 'number',
    default: 10_000,
    minimum: 0,
    help: 'Requests after which a connection to a service is replaced; 0 means no limit. Lower spreads requests sooner over servers behind one address, and takes more handshakes.',
  },
  'proxy.upstream_idle_timeout': {
    type: 'duration',
    default: '30s',
    minimum: '1s',
    help: 'Time after which an unused connection to a service is closed. Higher saves handshakes; keep it below the idle timeouts of your services and firewalls.',
  },
  'proxy.fast_lane': {
    type: 'boolean',
    default: true,
    help: "Handles plain HTTP/1.1 requests with Troop's own parser, which takes less than half the CPU time of Node's HTTP server.",
  },
  'proxy.http2': {
    type: 'boolean',
    default: true,
    help: 'Accepts HTTP/2 from clients, with and without TLS.',
  },
  'proxy.http2_streams_max': {
    type: 'number',
    default: 100,
    minimum: 1,
    maximum: 10_000,
    help: 'Concurrent requests per HTTP/2 connection. Each may buffer up to 2 MB.',
  },

  'proxy.body_max': {
    type: 'number',
    default: 0,
    unit: 'bytes',
    minimum: 0,
    reload: true,
    help: 'Largest body of a request. Larger ones get 413. With `0` there is no limit.',
  },
  'proxy.gzip': {
    type: 'boolean',
    default: false,
    reload: true,
    help: 'Compresses responses with gzip, unless the plugin [compression](plugins/compression.md#for-a-whole-node) applies to them.',
  },
  'proxy.gzip_types': {
    type: 'list',
    default: [],
    items: 'media-type',
    reload: true,
    help: 'Media types that `proxy.gzip` compresses beside `text/html`. `*` stands for all types.',
  },
  'proxy.gzip_min_length': {
    type: 'number',
    default: 20,
    unit: 'bytes',
    minimum: 0,
    reload: true,
    help: 'Smallest `Content-Length` that `proxy.gzip` compresses.',
  },
  'proxy.gzip_comp_level': {
    type: 'number',
    default: 1,
    minimum: 1,
    maximum: 9,
    reload: true,
    help: 'Level of `proxy.gzip`. A higher one saves bytes and takes more time.',
  },
  'proxy.gzip_vary': {
    type: 'boolean',
    default: true,
    reload: true,
    help: 'Makes `proxy.gzip` add `Vary: Accept-Encoding`. Without it, a cache may give gzip to a client that cannot read it.',
  },
  'proxy.gzip_proxied': {
    type: 'list',
    default: ['off'],
    items: 'gzip-condition',
    reload: true,
    help: 'When `proxy.gzip` applies to a request with `Via`: never (`off`), always (`any`), if it has `Authorization` (`auth`), or if the response is `expired`, `no-cache`, `no-store` or `private`, or has `no_last_modified` or `no_etag`.',
  },
  'proxy.gzip_http10': {
    type: 'boolean',
    default: false,
    reload: true,
    help: 'Applies `proxy.gzip` to requests of HTTP/1.0 too.',
  },
  'proxy.held_body_max': {
    type: 'number',
    default: 8 * 1024 * 1024,
    unit: 'bytes',
    minimum: 0,
    reload: true,
    help: 'Largest body that is [buffered](proxying.md#are-bodies-buffered), for a plugin or to learn its length. If a plugin needs a larger one, a request gets 413 and a response becomes 502.',
  },
  'proxy.body_budget': {
    type: 'number',
    defaultText:
      "a quarter of the memory beyond 384 MiB, within a container's limit, divided by `workers`; at least 16 MiB",
    unit: 'bytes',
    minimum: 0,
    help: 'Memory of each worker for [all bodies that it holds](overload.md#bodies-in-memory). Beyond it, bodies are passed on in chunks, and those that a plugin needs wait or get 503.',
  },

  admin_listen: {
    type: 'listeners',
    defaultText: '127.0.0.1:8002, unless that port is in use',
    help: 'Addresses of the Admin API for services and routes, [with flags](listeners.md), or `off`. An entry with `ssl` takes HTTPS. If other machines can reach it, `admin_api_token` or `admin_api_insecure` must be set.',
  },
  admin_ssl_listen: {
    type: 'listeners',
    ssl: true,
    defaultText: 'no HTTPS',
    help: 'Additional HTTPS addresses of the Admin API for services and routes, with the certificate of `admin_api_ssl_cert_path`.',
  },
  admin_api_listen: {
    type: 'listeners',
    defaultText: '127.0.0.1:8001, or none if `admin_listen` has this port or is `off`',
    help: 'Addresses of the Admin API for APIs of Kong 0.8, or `off`. Like `admin_listen`, it needs a token if other machines can reach it.',
  },
  admin_api_ssl_listen: {
    type: 'listeners',
    ssl: true,
    defaultText: 'no HTTPS',
    help: 'Additional HTTPS addresses of the Admin API for APIs of Kong 0.8. It needs a token if other machines can reach it.',
  },
  status_listen: {
    type: 'listeners',
    defaultText: 'none',
    help: 'Address for probes and Prometheus. It has `/health`, `/ready`, `/status`, `/status/ready` and `/metrics` alone, for any `Host` and without a token.',
  },
  admin_api_ssl_cert_path: {
    type: 'file',
    defaultText: 'the self-signed one for localhost',
    reload: true,
    help: "Certificate chain (PEM) for all HTTPS addresses of the Admin APIs, the server's own first. Needs `admin_api_ssl_key_path`.",
  },
  admin_api_ssl_key_path: {
    type: 'file',
    defaultText: 'the key of that certificate',
    reload: true,
    help: 'Private key (PEM, without a passphrase) of `admin_api_ssl_cert_path`.',
  },
  admin_api_ssl_cert_text: {
    type: 'text',
    secret: true,
    reload: true,
    help: 'The PEM text itself, in place of `admin_api_ssl_cert_path`.',
  },
  admin_api_ssl_key_text: {
    type: 'text',
    secret: true,
    reload: true,
    help: 'The PEM text itself, in place of `admin_api_ssl_key_path`.',
  },
  admin_api_token: {
    type: 'text',
    defaultText: 'no token needed',
    form: 'token',
    secret: true,
    reload: true,
    help: 'Bearer token that every request to an Admin API must carry.',
  },
  admin_api_token_file: {
    type: 'secret-file',
    holds: 'admin_api_token',
    defaultText: 'none',
    reload: true,
    help: '[File](#secrets-from-files) with the value of `admin_api_token`.',
  },
  admin_api_tokens: {
    type: 'list',
    default: [],
    items: 'token',
    secret: true,
    reload: true,
    help: 'More accepted tokens. With `name:token`, events record the name of the caller.',
  },
  admin_api_tokens_file: {
    type: 'secret-file',
    holds: 'admin_api_tokens',
    defaultText: 'none',
    reload: true,
    help: '[File](#secrets-from-files) with the values of `admin_api_tokens`, one in each line.',
  },
  admin_api_read_tokens: {
    type: 'list',
    default: [],
    items: 'token',
    secret: true,
    reload: true,
    help: 'Tokens that can only read, and see every secret as `******`. They can have a name, too. If there is no other token, nothing can be changed through the Admin APIs.',
  },
  admin_api_read_tokens_file: {
    type: 'secret-file',
    holds: 'admin_api_read_tokens',
    defaultText: 'none',
    reload: true,
    help: '[File](#secrets-from-files) with the values of `admin_api_read_tokens`, one in each line.',
  },
  admin_api_insecure: {
    type: 'boolean',
    default: false,
    reload: true,
    help: 'Lets other machines reach the Admin APIs without a token. Anyone who reaches them controls the gateway. Clients may then call by any address, and by any name without a dot, such as `kong:8001`. Other names belong in `admin_api_origins`.',
  },
  admin_api_origins: {
    type: 'list',
    default: [],
    items: 'origin',
    reload: true,
    help: 'Web origins (`https://admin.example.com`) whose pages may call the Admin APIs, also by their host name.',
  },

  database: {
    type: 'text',
    defaultText: 'the embedded server, unless a `postgres` connection setting is given',
    choices: ['postgres'],
    defaultWord: 'off',
    help: '`postgres` uses the server in `postgres.*`.',
  },
  'postgres.url': {
    type: 'text',
    defaultText: 'the separate settings',
    form: 'postgres-url',
    secret: true,
    help: "The server in [libpq's form](postgres.md), such as `postgres://troop@one,two/troop?sslmode=require`. Among several hosts a node finds the primary. The separate settings fill in the parts that the URL lacks. A reload takes a new password.",
  },
  'postgres.url_file': {
    type: 'secret-file',
    holds: 'postgres.url',
    defaultText: 'none',
    reload: true,
    help: '[File](#secrets-from-files) with the value of `postgres.url`.',
  },
  'postgres.host': {
    type: 'text',
    defaultText: '127.0.0.1, or the embedded server',
    form: 'host',
    help: 'Name, address or Unix socket directory of the server. It may be [PgBouncer](postgres.md#pgbouncer), in session or transaction mode.',
  },
  'postgres.port': {
    type: 'number',
    defaultText: '5432',
    minimum: 1,
    maximum: 65535,
    help: 'Port of the server.',
  },
  'postgres.user': {
    type: 'text',
    defaultText: 'troop',
    help: 'User name. The user must own the schema: Troop creates tables and triggers.',
  },
  'postgres.password': {
    type: 'text',
    defaultText: 'none',
    secret: true,
    reload: true,
    help: 'Its password. Without one, the environment variable `PGPASSWORD` counts, then `~/.pgpass` or the file in `PGPASSFILE`.',
  },
  'postgres.password_file': {
    type: 'secret-file',
    holds: 'postgres.password',
    defaultText: 'none',
    reload: true,
    help: '[File](#secrets-from-files) with the value of `postgres.password`.',
  },
  'postgres.database': {
    type: 'text',
    defaultText: 'troop',
    help: 'Name of the database. It must exist.',
  },
  'postgres.schema': {
    type: 'text',
    defaultText: "the first one in the user's `search_path`",
    form: 'schema',
    help: 'Schema of all tables, which is created if it is missing. Nodes with different schemas form separate clusters in one database.',
  },
  'postgres.ssl.enabled': {
    type: 'boolean',
    default: false,
    help: 'Encrypts connections to Postgres.',
  },
  'postgres.ssl.verify': {
    type: 'boolean',
    default: true,
    help: 'Verifies certificate and name of the server. With `false`, anyone on the network path can read and change the traffic.',
  },
  'postgres.ssl.certificate_authority': {
    type: 'file',
    defaultText: "Node's list",
    help: "Certificates (PEM) of the server's authorities.",
  },
  'postgres.pool_size': {
    type: 'number',
    default: 10,
    minimum: 2,
    maximum: 1000,
    help: 'Limit of connections per node, and of those to the read replica. More handle more changes and cache misses at once. An idle node holds one, or up to four with `cluster.profile: wan` ([connections](postgres.md#connections)).',
  },
  'postgres.connect_timeout': {
    type: 'duration',
    default: '3s',
    minimum: '10ms',
    help: 'Time to connect, or to wait for a free connection, before Postgres counts as down.',
  },
  'postgres.query_timeout': {
    type: 'duration',
    default: '5s',
    minimum: '10ms',
    help: 'Time for a statement before Postgres counts as down. Longer lets large reads finish on a slow server.',
  },
  'postgres.read_url': {
    type: 'text',
    defaultText: 'all reads use the primary',
    form: 'replica-url',
    secret: true,
    help: '`postgres://…` of a read replica that fills caches, with the login of the primary if it has none. If it lags or does not answer, the primary is asked. It is also used while the primary is away.',
  },
  'postgres.read_url_file': {
    type: 'secret-file',
    holds: 'postgres.read_url',
    defaultText: 'none',
    reload: true,
    help: '[File](#secrets-from-files) with the value of `postgres.read_url`.',
  },
  'postgres.embedded_dir': {
    type: 'path',
    defaultText:
      '`~/.troop/postgres`; for root `/var/lib/troop/postgres`; with `kong_env`, `postgres` in `working_dir`',
    help: 'Data directory of the embedded server, which runs if no `postgres` connection setting is given. Nodes with the same directory share one server; they must run on one machine, in one PID namespace.',
  },
  'dns.servers': {
    type: 'list',
    default: [],
    items: 'name-server',
    help: 'Name servers for [the names of upstreams](proxying.md#how-are-upstream-names-resolved), as `address` or `address:port`. Without any, the servers of `/etc/resolv.conf` are asked.',
  },
  'dns.hosts_file': {
    type: 'file',
    defaultText: '`/etc/hosts`',
    help: 'File in which the names of upstreams are looked up first.',
  },
  'dns.valid_ttl': {
    type: 'duration',
    minimum: '0ms',
    defaultText: 'the time to live of each record',
    help: "Time for which an answer of the name servers is used. Shorter finds a replaced container sooner, and takes more queries; Docker's name server gives 600 s.",
  },
  'dns.stale_ttl': {
    type: 'duration',
    minimum: '0ms',
    defaultText: 'no limit',
    help: 'Time after their expiry for which the addresses of a service stay in use while the name servers fail.',
  },
  'dns.not_found_ttl': {
    type: 'duration',
    default: '5s',
    minimum: '0ms',
    help: 'Time before a name that does not exist is looked up again.',
  },
  'dns.error_ttl': {
    type: 'duration',
    default: '0ms',
    minimum: '0ms',
    help: 'Time before a lookup is repeated that the name servers have failed or not answered. For a name with known addresses, it is at least 1 s.',
  },
  'log.keep_days': {
    type: 'number',
    default: 90,
    unit: 'days',
    fractional: true,
    minimum: 1,
    reload: true,
    help: 'Age at which events are deleted from the log, once every node has applied them.',
  },
  'log.keep_events': {
    type: 'number',
    default: 1_000_000,
    minimum: 1000,
    reload: true,
    help: 'Events kept in the log, including those of tokens and sessions. Older ones are deleted once every node has applied them.',
  },

  cluster_listen: {
    type: 'ip-address',
    default: '0.0.0.0:7946',
    help: 'Address for other nodes. `[::]:7946` takes IPv6 and IPv4, and is the default if `cluster.advertise` is an IPv6 address.',
  },
  cluster_listen_rpc: {
    type: 'ip-address',
    default: '127.0.0.1:7373',
    help: 'Loopback address for `troop` commands.',
  },
  'cluster.auto-join': {
    type: 'boolean',
    default: true,
    help: 'Connects to the other registered nodes at start.',
  },
  'cluster.advertise': {
    type: 'ip-address',
    defaultText: 'host of `cluster_listen`, else the first IPv4 address that is not loopback',
    help: 'Address at which other nodes reach this one, such as `10.1.2.3:7946` or `[fd00::3]:7946` ([IPv6](listeners.md#ipv6)).',
  },
  'cluster.encrypt': {
    type: 'list',
    default: [],
    items: 'key',
    secret: true,
    help: 'Key for traffic between nodes: 16 or 32 bytes in base64. In a list, the first is used and all are accepted. A reload takes other keys. Without one, nodes use a key kept in Postgres.',
  },
  'cluster.encrypt_file': {
    type: 'secret-file',
    holds: 'cluster.encrypt',
    defaultText: 'none',
    reload: true,
    help: '[File](#secrets-from-files) with the keys of `cluster.encrypt`, one in each line.',
  },
  'cluster.profile': {
    type: 'text',
    default: 'lan',
    choices: ['wan', 'lan', 'local'],
    help: 'Defaults of the next seven settings; use the same on all nodes. `wan` tolerates slow links and asks the local copy before Postgres ([several datacenters](datacenters.md)), `local` detects failures sooner. A hanging process is detected after about 4.3 × `probe_interval` + 2 × `probe_timeout` + `suspicion_timeout`.',
  },
  'cluster.probe_interval': {
    type: 'duration',
    defaultText: '200ms local, 250ms lan, 1s wan',
    minimum: '50ms',
    help: 'Interval at which a node probes one other member. Each costs 4 small messages.',
  },
  'cluster.probe_timeout': {
    type: 'duration',
    defaultText: '100ms local, 150ms lan, 800ms wan',
    minimum: '20ms',
    help: 'Time to answer a probe, and again as much for probes through other members. Must exceed the slowest round trip between healthy nodes.',
  },
  'cluster.indirect_probes': {
    type: 'number',
    defaultText: '3',
    minimum: 0,
    maximum: 16,
    help: 'Members asked to probe one that did not answer.',
  },
  'cluster.suspicion_timeout': {
    type: 'duration',
    defaultText: '700ms local, 1200ms lan, 6s wan',
    minimum: '100ms',
    help: 'Time a suspected member has to respond before it counts as failed, × max(1, ln members ÷ ln 128); up to 3 times longer (`wan`: 4) while no other member suspects it.',
  },
  'cluster.lag_tolerated': {
    type: 'duration',
    defaultText: '100ms local, 100ms lan, 300ms wan',
    minimum: '10ms',
    help: 'Event-loop delay above which a node lengthens its timeouts and suspects no member. Must exceed the timer delays under load.',
  },
  'cluster.sync_interval': {
    type: 'duration',
    defaultText: '1s local, 2s lan, 10s wan',
    minimum: '100ms',
    help: 'Minimum time between full membership exchanges with members whose view differs.',
  },
  'cluster.redial_interval': {
    type: 'duration',
    defaultText: '3s local, 10s lan, 30s wan',
    minimum: '100ms',
    help: 'Maximum time between two attempts to connect to a disconnected member.',
  },
  'cluster.ttl_on_failure': {
    type: 'number',
    default: 3600,
    unit: 'seconds',
    fractional: true,
    minimum: 60,
    // The column is a 4-byte integer.
    maximum: 2 ** 31 - 1,
    help: 'Time a failed node stays registered.',
  },
  'cluster.ack_timeout': {
    type: 'duration',
    default: '1s',
    minimum: '1ms',
    reload: true,
    help: 'Time a change waits for all registered nodes. [Purges, target marks and reports](cluster.md#what-else-waits-for-all-nodes) follow it. Longer means more complete responses, and slower ones while a node is slow.',
  },
  'cluster.heartbeat_interval': {
    type: 'duration',
    default: '1s',
    minimum: '50ms',
    help: 'Interval at which a node asks Postgres for changes that no notification announced.',
  },
  'cluster.max_staleness': {
    type: 'duration',
    defaultText: 'unlimited',
    minimum: '100ms',
    help: 'Time after which a node that could not confirm its configuration counts as outdated. Must exceed `cluster.heartbeat_interval`. Shorter also reacts to shorter outages of Postgres.',
  },
  'cluster.on_stale': {
    type: 'text',
    default: 'serve',
    choices: ['serve', 'refuse'],
    help: 'What a node then does: `serve` logs it and continues, `refuse` answers 503 ([outdated responses](cluster.md#how-do-i-prevent-outdated-responses)).',
  },
  'cluster.purge_on_join': {
    type: 'text',
    default: 'all',
    choices: ['all', 'self'],
    help: 'Nodes that revalidate their cache when a node joins: all of them, or only the new one.',
  },
  'cluster.unconfirmed_lag': {
    type: 'text',
    default: 'unknown',
    choices: ['unknown', 'zero'],
    help: 'Lag of a node that has every change that the other nodes have, while Postgres cannot confirm that there is no newer one. `unknown` makes `lag` null and leaves out `troop_log_lag_events`. `zero` reports 0; `troop_freshness_age_seconds` then shows the doubt.',
  },
  'cluster.start_without_postgres': {
    type: 'text',
    default: 'counted',
    choices: ['counted', 'always', 'never'],
    help: 'When a node starts from its local copy while Postgres is unreachable. `counted`: for `cluster.ttl_on_failure` (one hour) after it last reached Postgres. `always`: at any time. `never`: not at all, and it keeps no copy of your secrets on disk ([starting without Postgres](cluster.md#can-a-node-start-without-postgres)).',
  },

  send_anonymous_reports: ofKong('Troop sends no reports'),
  dns_resolver: ofKong("names are resolved by the system's name servers, or by dns.servers"),
  dns_resolvers_available: ofKong("names are resolved by the system's name servers, or by dns.servers"),
  cassandra: ofKong('the datastore is Postgres'),
  nginx: ofKong('Troop does not use nginx'),
} as const satisfies Record<string, Setting>

function ofKong(noEffectReason: string): Extract<Setting, { type: 'ignored' }> {
  return { type: 'ignored', help: 'From Kong 0.8.', noEffectReason }
}

export type SettingName = keyof typeof settings

/** Parsed value by type. */
interface Parsed {
  text: string
  number: number
  boolean: boolean
  duration: number
  listeners: readonly Listener[]
  'ip-address': Address
  path: string
  output: string
  file: string
  'secret-file': string
  list: readonly string[]
  paths: readonly string[]
  ignored: undefined
}

type Value<S extends Setting> = S extends { choices: readonly (infer Choice)[] } ? Choice : Parsed[S['type']]

/** Every setting under its name. Those without a default are undefined unless set. Durations are in ms. */
export type Values = {
  readonly [Name in SettingName]:
    | Value<(typeof settings)[Name]>
    | ((typeof settings)[Name] extends { default: unknown } ? never : undefined)
}

/** In the order of the table. */
export const settingsList: readonly (readonly [SettingName, Setting])[] = Object.entries(settings) as [
  SettingName,
  Setting,
][]

/** For example `TROOP_POSTGRES_HOST` for `postgres.host`. */
export function environmentName(name: string): string {
  return `TROOP_${name.replaceAll(/[.-]/g, '_').toUpperCase()}`
}
