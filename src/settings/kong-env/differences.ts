// Variables and directives that Troop does not follow, although clients or services can see their effect in
// Kong.
import { difference, each, type Harmless, oneOf, type Row, switchedOff } from './row.ts'

const switchedOn = oneOf('on', 'true')

/** Kong has each of these both as a property and as a directive of nginx. */
const shared: Record<string, Row> = {
  CLIENT_BODY_BUFFER_SIZE: difference(
    'plugins read bodies up to proxy.held_body_max, which is 8 MiB by default',
    atMost('8m'),
  ),
  SSL_PREFER_SERVER_CIPHERS: difference(
    "the order of ssl_ciphers always comes before the client's",
    switchedOn,
  ),
  SSL_DHPARAM: difference('Troop offers no DHE ciphers, so clients need ECDHE'),
  SSL_SESSION_TICKETS: difference('clients get tickets for their TLS sessions', switchedOn),
  SSL_SESSION_TIMEOUT: difference('the lifetime of a TLS session cannot be set'),
  LUA_SSL_VERIFY_DEPTH: difference('plugins accept chains of certificates of any length'),
}

const sessionCache = difference('clients resume TLS sessions only by tickets')
const recordOrder = difference(
  "Troop uses the IPv4 addresses of a service's host first, and its IPv6 addresses and SRV records as a fallback",
)

export const differingRows: Record<string, Row> = {
  ...shared,
  SSL_SESSION_CACHE_SIZE: sessionCache,
  ...each('DNS_ORDER RESOLVER_FAMILY', recordOrder),
  ROUTER_FLAVOR: difference(
    'routes without an expression always match as in the flavor traditional_compatible, and expressions work beside them',
    oneOf('traditional_compatible'),
  ),
  ...each(
    'ALLOW_DEBUG_HEADER REQUEST_DEBUG REQUEST_DEBUG_TOKEN',
    difference('Troop sends no debugging headers; `troop explain` shows the way of a request', switchedOff),
  ),
  ...each(
    'LUA_MAX_REQ_HEADERS LUA_MAX_RESP_HEADERS LUA_MAX_URI_ARGS LUA_MAX_POST_ARGS',
    difference(
      'plugins see all headers and arguments, and proxy.head_lines_max limits the headers of a request',
    ),
  ),
  ...each(
    'STATUS_SSL_CERT STATUS_SSL_CERT_KEY ADMIN_GUI_SSL_CERT ADMIN_GUI_SSL_CERT_KEY',
    difference('the status listener and the Admin UI present the certificate of the Admin API'),
  ),
  ADMIN_GUI_PATH: difference("Troop's Admin UI is at the root of each address of the Admin API", oneOf('/')),
  NODE_ID: difference("the id that the Admin API, metrics and plugins report follows from the node's name"),
}

export const differingDirectives: Record<string, Row> = {
  ...shared,
  SSL_SESSION_CACHE: sessionCache,
  CHARSET: difference('text responses without a charset always get charset=UTF-8', oneOf('UTF-8', 'utf-8')),
  ...each(
    'KEEPALIVE_REQUESTS KEEPALIVE_TIME',
    difference('Troop does not close the connection of a client for its age or its number of requests'),
  ),
  CHUNKED_TRANSFER_ENCODING: difference(
    'HTTP/1.1 clients get a response of unknown length in chunks',
    oneOf('on'),
  ),
  CLIENT_HEADER_BUFFER_SIZE: difference(
    'proxy.request_line_max, proxy.head_line_max and proxy.head_max limit the head of a request',
    atMost('8k'),
  ),
  PROXY_BUFFER_SIZE: difference('a response with more than 64 KiB of headers becomes a 502', atMost('64k')),
  PROXY_BUFFERING: difference('response_buffering of the route decides', oneOf('on')),
  PROXY_REQUEST_BUFFERING: difference('request_buffering of the route decides', oneOf('on')),
  PROXY_HTTP_VERSION: difference('services get HTTP/1.1, or HTTP/2 for gRPC', oneOf('1.1')),
  PROXY_IGNORE_CLIENT_ABORT: difference('the request to a service ends when its client leaves', oneOf('off')),
  PROXY_SSL_SERVER_NAME: difference('Troop sends the server name to services with TLS', oneOf('on')),
  PROXY_SSL_VERIFY_DEPTH: difference('only tls_verify_depth of a service limits its chain of certificates'),
  ...each(
    'PROXY_SOCKET_KEEPALIVE RESET_TIMEDOUT_CONNECTION LINGERING_CLOSE LINGERING_TIME LINGERING_TIMEOUT',
    difference('Troop has fixed rules for probing and closing TCP connections'),
  ),
  ...each('RESOLVER RESOLVER_TIMEOUT', difference('names are resolved by dns.servers')),
  ...each(
    'LUA_SOCKET_CONNECT_TIMEOUT LUA_SOCKET_SEND_TIMEOUT LUA_SOCKET_READ_TIMEOUT',
    difference('calls from Lua have the default timeouts unless the code sets others'),
  ),
  LUA_SHARED_DICT: difference(
    'all dictionaries of ngx.shared have 8 MB together, and their oldest entries are evicted',
  ),
  HTTP2: difference('proxy.http2 decides whether clients can use HTTP/2'),
  BROTLI: difference('only the plugin compression sends Brotli', oneOf('off')),
}

/** These directives stand in the blocks `MAIN` and `EVENTS`. */
export const differingWorkerDirectives: Record<string, Row> = {
  WORKER_CONNECTIONS: difference('proxy.connections_max limits the clients of a worker', oneOf('auto')),
  WORKER_SHUTDOWN_TIMEOUT: difference('the timeout of `troop quit` limits the wait for open requests'),
}

/** These directives stand in the blocks for streams. */
export const differingStreamDirectives: Record<string, Row> = {
  ...each(
    'PREREAD_TIMEOUT PROXY_PROTOCOL_TIMEOUT',
    difference(
      'proxy.head_timeout limits the wait for a PROXY header, and proxy.tls_handshake_timeout for a TLS hello',
    ),
  ),
  ...each(
    'PROXY_NEXT_UPSTREAM PROXY_NEXT_UPSTREAM_TRIES PROXY_NEXT_UPSTREAM_TIMEOUT',
    difference('only the retries of its service limit the attempts of a connection', oneOf('on', '0')),
  ),
}

function atMost(size: string): Pick<Harmless, 'test'> {
  return { test: (text) => bytesOf(text) <= bytesOf(size) }
}

/** Returns NaN for a text that is not a size of nginx. */
function bytesOf(size: string): number {
  const [, digits, unit = ''] = /^(\d+)([km]?)$/.exec(size.toLowerCase()) ?? []
  return Number(digits) * 1024 ** ['', 'k', 'm'].indexOf(unit)
}
