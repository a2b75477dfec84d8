// Constant traffic to three servers, of which one fails for some seconds: how many requests fail, and for how
// long.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { systemClock } from '../../../src/base/clock.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { testDatabase } from '../../support/datastore/postgres.ts'
import { markdownTable, median } from '../../support/measure.ts'
import { DnsServer } from '../../support/network/dns-server.ts'
import { freePort } from '../../support/network/free-port.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { type CertificateFiles, startProgram, writeCertificate } from '../proxy/rivals.ts'
import { type Client, Http1Client, Http2Client } from './clients.ts'
import { type Fault, probePath } from './faults.ts'
import { Target, ttlSeconds } from './target.ts'

/** Each has servers of its own; its key is the name of the upstream, and the path. */
const protocols = { http1: 'HTTP/1.1', http2: 'HTTP/2', grpc: 'gRPC' } as const
type Protocol = keyof typeof protocols

/** To each gateway with each protocol. */
const requestsPerSecond = 50
/** A server that gets no request for this long is out: else it would get six. */
const outMs = 360
/** For which requests go on if a server does not start again. */
const endMsMax = 10_000

interface Ports {
  readonly plain: number
  readonly tls: number
}

/** One protocol through one gateway. */
interface Run {
  readonly client: Client
  /** The server that fails. */
  readonly target: Target
  /** When failed requests were sent, after the start of the fault. */
  readonly failedMs: number[]
  /** When the server got its first request after the fault. */
  backMs: number
}

type Pools = Readonly<Record<Protocol, readonly Target[]>>

interface Stage {
  readonly names: DnsServer
  readonly pools: Pools
  readonly files: CertificateFiles
  readonly releases: AsyncDisposableStack
}

interface ComparisonOptions {
  readonly faults: readonly Fault[]
  /** Length of a fault. */
  readonly seconds: number
  readonly rounds: number
  readonly warmUps: number
  readonly report: (line: string) => void
}

export async function compareFailures(haproxy: string, options: ComparisonOptions): Promise<string> {
  await using releases = new AsyncDisposableStack()
  const names = await new DnsServer().start()
  releases.defer(() => names.stop())
  const startTargets = (protocol: Protocol) =>
    Promise.all(
      [1, 2, 3].map(async () => {
        const target = await new Target(protocol, names).start()
        releases.defer(() => target.stop())
        return target
      }),
    )
  const pools: Pools = {
    http1: await startTargets('http1'),
    http2: await startTargets('http2'),
    grpc: await startTargets('grpc'),
  }
  const dir = await mkdtemp(join(tmpdir(), 'troop-balancing-'))
  releases.defer(() => rm(dir, { recursive: true }))
  const files = await writeCertificate(dir)
  const gateways = [
    await startHaproxy(haproxy, join(dir, 'haproxy.cfg'), { names, pools, files, releases }),
    await startTroop({ names, pools, files, releases }),
  ]
  const start = () =>
    Object.keys(pools).map((protocol) =>
      gateways.map((ports): Run => {
        const client = clientOf(protocol as Protocol, ports)
        return { client, target: pools[protocol as Protocol][0] as Target, failedMs: [], backMs: Number.NaN }
      }),
    )
  // The first requests of a thread are slow, and chance gives each client one of two workers.
  for (let i = 0; i < options.warmUps; i++) await send(start().flat(), undefined, 0)
  const rounds = options.faults.map((): Run[][][] => [])
  let sent = 0
  for (let round = 0; round < options.rounds; round++)
    for (const [i, fault] of options.faults.entries()) {
      // Both have to find out that all servers are fine. Chance decides when they probe next.
      await systemClock.sleep(1500 + 1000 * systemRandom.fraction())
      const runs = start()
      sent = await send(runs.flat(), fault, options.seconds * 1000)
      rounds[i]?.push(runs)
      const pairs = runs.map((pair) => pair.map((run) => describe([run])).join(' / '))
      options.report(`${fault}: ${pairs.join(' | ')}`)
    }
  const rows = options.faults.map((fault, i) => {
    const cells = Object.keys(protocols).map((_, protocol) =>
      gateways.map((_, gateway) => describe(runsOf(rounds[i] ?? [], protocol, gateway))).join(' / '),
    )
    return [fault, ...cells]
  })
  const head = `failed of ${sent}, out after ms, back after ms: HAProxy / Troop`
  return markdownTable([[head, ...Object.values(protocols)], ...rows])
}

function runsOf(rounds: readonly Run[][][], protocol: number, gateway: number): Run[] {
  return rounds.map((runs) => runs[protocol]?.[gateway] as Run)
}

/** The mean of failures, and the medians of the times. */
function describe(runs: readonly Run[]): string {
  const failed = runs.reduce((sum, { failedMs }) => sum + failedMs.length, 0) / runs.length
  const times = [runs.map(outAfter), runs.map(({ backMs }) => backMs)]
  return [Number(failed.toFixed(1)), ...times.map((all) => Math.round(median(all)))].join(', ')
}

/** When the last request failed before the gateway took the server out for the first time. */
function outAfter({ failedMs }: Run): number {
  const sorted = failedMs.filter((ms) => ms >= 0).sort((a, b) => a - b)
  return sorted.find((ms, i) => (sorted[i + 1] ?? Number.POSITIVE_INFINITY) - ms > outMs) ?? 0
}

function clientOf(protocol: Protocol, { plain, tls }: Ports): Client {
  const path = `/${protocol}/x`
  return protocol === 'http1' ? new Http1Client(plain, path) : new Http2Client(tls, path, protocol === 'grpc')
}

/**
 * Sends the same requests on all runs, a fifth of them POST: from a second before the fault until three after
 * it. Returns the number of requests of each run.
 */
async function send(runs: readonly Run[], fault: Fault | undefined, ms: number): Promise<number> {
  const targets = [...new Set(runs.map(({ target }) => target))]
  const pending: Promise<unknown>[] = []
  const start = systemClock.monotonic() + 1000
  let isFailing = false
  /** Starting a server takes time. */
  let endedMs = Number.POSITIVE_INFINITY
  let count = 0
  for (; systemClock.monotonic() < start + Math.min(endedMs, ms + endMsMax) + 3000; count++) {
    const sentMs = systemClock.monotonic() - start
    if (isFailing !== (sentMs >= 0 && sentMs < ms)) {
      isFailing = !isFailing
      const changed = Promise.all(
        targets.map((target) => fault && (isFailing ? target.begin(fault) : target.end(fault))),
      )
      if (!isFailing)
        void changed.then(() => {
          endedMs = systemClock.monotonic() - start
        })
      pending.push(changed)
    }
    for (const run of runs)
      pending.push(
        run.client.send(count % 5 === 0 ? 'POST' : 'GET').then((server) => {
          if (!server) run.failedMs.push(sentMs)
          const isBack = sentMs >= endedMs && server === run.target.address
          if (isBack && !(run.backMs < sentMs - endedMs)) run.backMs = sentMs - endedMs
        }),
      )
    const nextMs = start - 1000 + ((count + 1) * 1000) / requestsPerSecond
    await systemClock.sleep(Math.max(0, nextMs - systemClock.monotonic()))
  }
  await Promise.all(pending)
  for (const { client } of runs) client.close()
  return count
}

async function startTroop({ names, pools, files, releases }: Stage): Promise<Ports> {
  const database = await testDatabase()
  releases.defer(() => database.drop())
  const settings = { workers: 2, ssl_cert_path: files.certificate, ssl_key_path: files.key }
  const preload = join(import.meta.dirname, 'name-server.ts')
  const env = { NODE_OPTIONS: `--import ${preload}`, NAME_SERVER: names.address }
  const node = await NodeProcess.prepare(database, settings, { env })
  releases.defer(() => node.remove())
  await node.launch()
  const write = async (path: string, body: Parameters<typeof node.askGateway>[2]) => {
    const { status, text } = await node.askGateway('POST', path, body)
    if (status !== 201) throw new Error(`POST ${path}: ${status} ${text}`)
  }
  const healthy = { successes: 2, http_statuses: [200] }
  const unhealthy = { http_statuses: [500, 503], tcp_failures: 2, timeouts: 2, http_failures: 2 }
  const passive = { healthy, unhealthy: { ...unhealthy, tcp_failures: 3, timeouts: 3, http_failures: 3 } }
  const times = { connect_timeout: 500, read_timeout: 500, write_timeout: 500 }
  for (const [name, targets] of Object.entries(pools)) {
    const isGrpc = name === 'grpc'
    const active = {
      type: isGrpc ? 'grpc' : 'http',
      http_path: probePath,
      timeout: 0.4,
      healthy: { ...healthy, interval: 0.5 },
      unhealthy: { ...unhealthy, interval: 0.5 },
    }
    await write('/upstreams', { name, healthchecks: { active, passive } })
    for (const target of targets) await write(`/upstreams/${name}/targets`, { target: target.name })
    await write('/services', { name, host: name, protocol: isGrpc ? 'grpc' : 'http', retries: 3, ...times })
    const route = { paths: [`/${name}`], strip_path: false }
    await write(`/services/${name}/routes`, isGrpc ? { ...route, protocols: ['grpc', 'grpcs'] } : route)
  }
  return { plain: Number(new URL(node.proxy).port), tls: node.tlsPort }
}

async function startHaproxy(
  program: string,
  path: string,
  { names, pools, files, releases }: Stage,
): Promise<Ports> {
  const [plain, tls] = [await freePort(), await freePort()]
  const backends = Object.entries(pools).map(([name, targets]) => {
    const isGrpc = name === 'grpc'
    const servers = targets.map((target, i) => `  server s${i} ${target.name}${isGrpc ? ' proto h2' : ''}\n`)
    return `backend ${name}
  balance roundrobin
  option httpchk
${isGrpc ? '  http-check connect proto h2\n' : ''}  http-check send meth GET uri ${probePath} ver HTTP/${isGrpc ? 2 : 1.1} hdr host x
  http-check expect status 200
  default-server check inter 500ms fall 2 rise 2 observe layer7 error-limit 3 on-error mark-down init-addr none resolvers dns resolve-prefer ipv4
${servers.join('')}`
  })
  await writeFile(
    path,
    `resolvers dns
  nameserver test ${names.address}
  timeout resolve ${ttlSeconds}s
  hold valid ${ttlSeconds}s
defaults
  mode http
  timeout connect 500ms
  timeout client 5s
  timeout server 500ms
  retries 3
  option redispatch 1
  retry-on conn-failure empty-response response-timeout
frontend all
  bind 127.0.0.1:${plain}
  bind 127.0.0.1:${tls} ssl crt ${files.both} alpn h2
  http-request disable-l7-retry if METH_POST
  use_backend %[path,field(2,/)]
${backends.join('')}`,
  )
  const child = await startProgram(program, ['-db', '-f', path], plain)
  releases.defer(() => void child.kill())
  return { plain, tls }
}
