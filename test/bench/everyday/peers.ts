// The proxies that Troop is compared with, each with one thread. All keep their upstream connections and add
// X-Forwarded headers. In place of the plugins, each checks the key, adds a CORS header, limits the rate,
// keeps metrics and writes a log in JSON, as far as it can: nginx has no metrics, and Caddy no rate limit.
// Of these, only HAProxy verifies a JWT. Kong has the same routes and plugins as Troop. All connect to the
// upstream only.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { stringify } from 'yaml'
import { freePort } from '../../support/network/free-port.ts'
import { Nginx } from '../../support/programs/nginx.ts'
import { callers, publicKey } from './callers.ts'
import { startKongPeer } from './kong.ts'
import { addedHeaders, logFormat } from './nginx-plugins.ts'
import { type CertificateFiles, startProgram, stopProgram } from './programs.ts'
import { type Stage, temporaryDirectory } from './stage.ts'
import { apiKey, hasTls, isLarge, isMultiplexed, origin, type Traffic } from './traffic.ts'
import { portOf } from './troop.ts'

interface PeerSetup {
  readonly program: string
  readonly traffic: Traffic
  readonly upstream: string
  readonly files: CertificateFiles
  readonly dir: string
  readonly releases: AsyncDisposableStack
}

export interface Listening {
  readonly pid: number
  readonly port: number
}

interface PeerKind {
  readonly name: string
  /** Default: the peer's key. */
  readonly program?: string
  /**
   * The share of a node's warm-up that this peer gets. Programs that are compiled ahead of time need little.
   */
  readonly warmUpShare: number
  takes(traffic: Traffic): boolean
  start(setup: PeerSetup): Promise<Listening>
}

export type Peer = 'nginx' | 'kong' | 'kong-tuned' | 'haproxy' | 'traefik' | 'caddy' | 'node'

const always = () => true
const hasNoBudget = ({ hasBudget }: Traffic) => !hasBudget
const isOnlyHttp = ({ hasTokens, hasBudget, protocol }: Traffic) =>
  !hasTokens && !hasBudget && protocol !== 'tcp'
const hasHttpBody = (traffic: Traffic) =>
  traffic.protocol !== 'tcp' && (traffic.requestBytes ?? traffic.responseBytes) !== undefined

export const peers: Readonly<Record<Peer, PeerKind>> = {
  // nginx passes tokens on unchecked and keeps no budget, so that all rows have the same scale.
  nginx: { name: 'nginx', takes: always, warmUpShare: 0.02, start: nginx },
  // Kong's warm-up must pass through all callers, to fill its cache.
  kong: { name: 'Kong', takes: hasNoBudget, warmUpShare: 0.3, start: kong },
  'kong-tuned': {
    name: 'Kong, 64 KiB buffers',
    program: 'kong',
    takes: hasHttpBody,
    warmUpShare: 0.3,
    start: tunedKong,
  },
  haproxy: { name: 'HAProxy', takes: hasNoBudget, warmUpShare: 0.02, start: haproxy },
  traefik: { name: 'Traefik', takes: isOnlyHttp, warmUpShare: 0.02, start: traefik },
  caddy: { name: 'Caddy', takes: isOnlyHttp, warmUpShare: 0.02, start: caddy },
  // node:http2 alone costs more than a whole request through Troop, so it is not a lower bound.
  node: {
    name: 'bare Node',
    takes: (traffic) => !isMultiplexed(traffic) && hasNoBudget(traffic),
    warmUpShare: 0.5,
    start: floor,
  },
}

export interface InstalledPeer {
  readonly name: Peer
  readonly program: string
}

/** No proxy reaches this limit. */
const requestsPerSMax = 1_000_000
/** Node reads this much at once. With their small default buffers, nginx and HAProxy would cost more. */
const largeBufferBytes = 65_536

export async function startPeer(
  stage: Stage,
  { name, program }: InstalledPeer,
  traffic: Traffic,
  releases: AsyncDisposableStack,
): Promise<Listening> {
  const upstream = `127.0.0.1:${stage.upstreamPortOf(traffic)}`
  const dir = await temporaryDirectory(releases)
  return peers[name].start({ program, traffic, upstream, files: stage.files, dir, releases })
}

async function nginx(setup: PeerSetup): Promise<Listening> {
  const server = await (setup.traffic.protocol === 'tcp'
    ? Nginx.start(setup.program, ({ port }) => nginxTcpConfig(setup, port), { block: 'stream' })
    : Nginx.start(setup.program, ({ port }) => nginxConfig(setup, port)))
  setup.releases.defer(() => server.stop())
  return { pid: server.pid, port: server.port }
}

function nginxTcpConfig({ upstream }: PeerSetup, port: number): string {
  return `server { listen 127.0.0.1:${port}; proxy_pass ${upstream}; proxy_buffer_size ${largeBufferBytes}; }`
}

function nginxConfig({ traffic, upstream, files, dir }: PeerSetup, port: number): string {
  const flags = `${hasTls(traffic) ? 'ssl' : ''} ${isMultiplexed(traffic) ? 'http2' : ''}`
  const module = traffic.protocol === 'grpc' ? 'grpc' : 'proxy'
  const plugins = `if ($consumer = "") { return 401; }
    ${addedHeaders}
    limit_req zone=consumers burst=${requestsPerSMax} nodelay;
    access_log ${dir}/requests.log json buffer=64k flush=20ms;`
  // nginx buffers both directions by default, as Troop does.
  const largeBodies = `client_max_body_size 0;
    proxy_buffer_size ${largeBufferBytes};
    proxy_buffers 8 ${largeBufferBytes};`
  const upgrade = 'proxy_set_header Connection upgrade; proxy_set_header Upgrade $http_upgrade;'
  return `keepalive_requests 1000000000;
    client_body_buffer_size ${largeBufferBytes};
    ${isLarge(traffic) ? largeBodies : ''}
    map $http_apikey $consumer { ${apiKey} anna; }
    limit_req_zone $consumer zone=consumers:1m rate=${requestsPerSMax}r/s;
    log_format json escape=json '${logFormat}';
    upstream up { server ${upstream}; keepalive 64; keepalive_requests 1000000000; }
    server {
      listen 127.0.0.1:${port} ${flags};
      ssl_certificate ${files.certificate};
      ssl_certificate_key ${files.key};
      ssl_protocols TLSv1.3;
      location / {
        ${module}_pass ${module === 'grpc' ? 'grpc' : 'http'}://up;
        proxy_http_version 1.1;
        ${traffic.protocol === 'websocket' ? upgrade : 'proxy_set_header Connection "";'}
        ${module}_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
        ${module}_set_header X-Forwarded-Proto $scheme;
        ${module}_set_header X-Forwarded-Host $host;
        ${traffic.hasPlugins ? plugins : ''}
      }
    }`
}

function tunedKong(setup: PeerSetup): Promise<Listening> {
  return kong(setup, {
    nginx_http_client_body_buffer_size: largeBufferBytes,
    ...(isLarge(setup.traffic) && {
      nginx_proxy_proxy_buffer_size: largeBufferBytes,
      nginx_proxy_proxy_buffers: `8 ${largeBufferBytes}`,
    }),
  })
}

async function kong(
  { program, traffic, upstream, dir, releases }: PeerSetup,
  buffers = {},
): Promise<Listening> {
  const stream = traffic.protocol === 'tcp' && { stream_listen: `127.0.0.1:${await freePort()}` }
  const settings = { ...buffers, ...stream }
  const upstreamPort = Number(upstream.split(':')[1])
  const peer = { program, settings, traffics: [traffic], upstreamPortOf: () => upstreamPort, dir }
  const node = await startKongPeer(peer, releases)
  return { pid: node.pid, port: portOf(node, traffic) }
}

async function haproxy(setup: PeerSetup): Promise<Listening> {
  const { program, dir } = setup
  const port = await freePort()
  await writeFile(join(dir, 'haproxy.cfg'), haproxyConfig(setup, port))
  await writeFile(join(dir, 'key.pem'), publicKey)
  await writeFile(join(dir, 'callers.map'), callers.map((name) => `${name} ${name}\n`).join(''))
  // HAProxy writes its log to no file but its standard output.
  const args = ['-c', 'exec "$0" -db -f "$1/haproxy.cfg" > "$1/requests.log"', program, dir]
  return run({ ...setup, program: 'sh' }, args, port)
}

/** HAProxy always keeps the counters of its metrics. */
function haproxyConfig({ traffic, upstream, files, dir }: PeerSetup, port: number): string {
  const logged = { time: '%tr', client: '%ci', request: '%r', status: '%ST', bytes: '%B', ms: '%Ta' }
  const plugins = `log stdout format raw local0
  capture request header user-agent len 200
  capture request header referer len 200
  log-format '${JSON.stringify({ ...logged, upstream: '%si', upstream_ms: '%Tr', headers: '%hr' })}'
  stick-table type string size 1k store http_req_rate(1s)
  http-request deny deny_status 401 unless { req.hdr(apikey) -m str ${apiKey} }
  http-request track-sc0 req.hdr(apikey)
  http-request deny deny_status 429 if { sc_http_req_rate(0) gt ${requestsPerSMax} }
  http-response set-header Access-Control-Allow-Origin ${origin}`
  const tokens = `http-request set-var(txn.token) http_auth_bearer
  http-request set-var(txn.now) date
  http-request set-var(txn.caller) var(txn.token),jwt_payload_query('$.iss'),map(${dir}/callers.map)
  http-request deny deny_status 401 unless { var(txn.caller) -m found }
  http-request deny deny_status 401 unless { var(txn.token),jwt_verify(RS256,"${dir}/key.pem") -m int 1 }
  http-request deny deny_status 401 unless { var(txn.token),jwt_payload_query('$.exp','int'),sub(txn.now) -m int gt 0 }
  http-request set-header X-Consumer-Username %[var(txn.caller)]`
  const forwarding = `option forwardfor
  http-request set-header X-Forwarded-Proto %[ssl_fc,iif(https,http)]
  http-request set-header X-Forwarded-Host %[req.hdr(host)]`
  const isTcp = traffic.protocol === 'tcp'
  return `global
  nbthread 1
  ${isLarge(traffic) ? `tune.bufsize ${largeBufferBytes}` : ''}
  maxconn 2000
defaults
  mode ${isTcp ? 'tcp' : 'http'}
  timeout connect 5s
  timeout client 60s
  timeout server 60s
frontend all
  bind 127.0.0.1:${port} ${hasTls(traffic) ? `ssl crt ${files.both} alpn h2,http/1.1` : ''}
  ${isTcp ? '' : forwarding}
  ${traffic.hasPlugins ? plugins : ''}
  ${traffic.hasTokens ? tokens : ''}
  default_backend up
backend up
  ${isTcp ? '' : 'http-reuse always'}
  ${traffic.hasEvents ? 'option http-no-delay' : ''}
  server one ${upstream} ${traffic.protocol === 'grpc' ? 'proto h2' : ''}
`
}

async function traefik(setup: PeerSetup): Promise<Listening> {
  const { traffic, dir } = setup
  const port = await freePort()
  const [settings, routes] = [join(dir, 'traefik.yml'), join(dir, 'routes.yml')]
  const plugins = {
    accessLog: { filePath: join(dir, 'requests.log'), format: 'json', bufferingSize: 100 },
    // Without these options, Traefik opens port 8080 for its metrics.
    metrics: { prometheus: { entryPoint: 'all', manualRouting: true } },
  }
  const config = {
    global: { checkNewVersion: false, sendAnonymousUsage: false },
    entryPoints: { all: { address: `127.0.0.1:${port}` } },
    providers: { file: { filename: routes, watch: false } },
    ...(traffic.hasPlugins && plugins),
  }
  await writeFile(settings, stringify(config))
  await writeFile(routes, stringify(traefikRoutes(setup)))
  return run(setup, ['--configFile', settings], port)
}

function traefikRoutes({ traffic, upstream, files }: PeerSetup): object {
  const plugins = { rule: `PathPrefix("/") && Header("apikey", "${apiKey}")`, middlewares: ['cors', 'limit'] }
  const router = {
    rule: 'PathPrefix("/")',
    service: 'up',
    ...(traffic.protocol !== 'http' && { tls: {} }),
    ...(traffic.hasPlugins && plugins),
  }
  const url = `${traffic.protocol === 'grpc' ? 'h2c' : 'http'}://${upstream}`
  const limit = { average: requestsPerSMax, burst: requestsPerSMax }
  return {
    http: {
      routers: { all: router },
      services: { up: { loadBalancer: { servers: [{ url }] } } },
      middlewares: {
        cors: { headers: { accessControlAllowOriginList: [origin] } },
        limit: { rateLimit: { ...limit, sourceCriterion: { requestHeaderName: 'apikey' } } },
      },
    },
    tls: { certificates: [{ certFile: files.certificate, keyFile: files.key }] },
  }
}

async function caddy(setup: PeerSetup): Promise<Listening> {
  const port = await freePort()
  const path = join(setup.dir, 'Caddyfile')
  await writeFile(path, caddyfile(setup, port))
  return run(setup, ['run', '--config', path], port)
}

function caddyfile({ traffic, upstream, files, dir }: PeerSetup, port: number): string {
  const plugins = `@unknown not header apikey ${apiKey}
    respond @unknown 401
    header Access-Control-Allow-Origin ${origin}
    log {
      output file ${dir}/requests.log
    }`
  return `{
    admin off
    persist_config off
    auto_https off
    ocsp_stapling off
    storage file_system ${dir}
    ${traffic.hasPlugins ? 'metrics' : ''}
    servers {
      protocols h1 h2
    }
  }
  ${hasTls(traffic) ? 'https' : 'http'}://localhost:${port} {
    bind 127.0.0.1
    ${hasTls(traffic) ? `tls ${files.certificate} ${files.key}` : ''}
    ${traffic.hasPlugins ? plugins : ''}
    reverse_proxy ${traffic.protocol === 'grpc' ? 'h2c' : 'http'}://${upstream} {
      transport http {
        keepalive_idle_conns_per_host 64
      }
    }
  }
`
}

async function floor(setup: PeerSetup): Promise<Listening> {
  const { traffic, upstream } = setup
  const port = await freePort()
  const args = [traffic.id, String(port), upstream.split(':')[1] as string]
  return run(setup, [join(import.meta.dirname, 'floor.ts'), ...args], port)
}

async function run({ program, dir, releases }: PeerSetup, args: string[], port: number): Promise<Listening> {
  const env = { GOMAXPROCS: '1', XDG_CONFIG_HOME: dir, XDG_DATA_HOME: dir }
  const child = await startProgram(program, args, port, env)
  releases.defer(() => stopProgram(child))
  return { pid: child.pid as number, port }
}
