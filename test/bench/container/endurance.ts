// Runs the container image's command in 256 MB, with its default settings, under every kind of load at once.
import { Agent, createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { systemClock } from '../../../src/base/clock.ts'
import { insertWithoutEvents } from '../../support/datastore/insert-without-events.ts'
import type { TestDatabase } from '../../support/datastore/postgres.ts'
import { markdownTable } from '../../support/measure.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { memoryOf } from '../../support/usage.ts'
import { nextEvent } from '../../support/wait.ts'
import { callers } from '../everyday/callers.ts'
import { Client } from '../everyday/client.ts'
import type { SplitStage } from '../everyday/stage.ts'
import { type Traffic, trafficOf } from '../everyday/traffic.ts'
import { addRoutes, create, databaseFor, portOf } from '../everyday/troop.ts'
import { install } from './installation.ts'

const limitMb = 256

/** The requests of each kind that are open at once. Each of the WebSockets sends a message a second. */
const atOnce = { plugins: 20, jwt: 10, upload: 2, post: 4, websocket: 1000 }

/** With TLS, the WebSockets would take 40 MB more, which do not fit beside the rest. */
const traffics = Object.keys(atOnce)
  .map(trafficOf)
  .map((one): Traffic => (one.id === 'websocket' ? { ...one, isPlain: true } : one))

/** Together, these responses are six times as large as the limit. */
const cached = { count: 15_000, body: Buffer.alloc(100_000, 'x') }

/** The variables of the Dockerfile that affect memory. */
const imageEnv = { TROOP_KONG_ENV: 'true', TROOP_WORKERS_WITHOUT_CPU_LIMIT: '4', KONG_NGINX_DAEMON: 'off' }

/** @throws {Error} at the first request that fails, as all requests do once the node is killed */
export async function endure(stage: SplitStage, bundle: string, durationMs: number): Promise<string> {
  await using releases = new AsyncDisposableStack()
  const node = await startAsImage(stage, bundle, releases)
  const agent = releases.adopt(new Agent({ keepAlive: true }), (made) => made.destroy())
  const get = (path: string, headers = {}) => expectOk(agent, node.proxy + path, headers)
  const clients = new Map<Traffic, Client>()
  for (const traffic of traffics) {
    const client = await Client.connect(
      portOf(node, traffic),
      traffic,
      atOnce[traffic.id as keyof typeof atOnce],
    )
    clients.set(
      traffic,
      releases.adopt(client, () => client.close()),
    )
  }
  const endMs = systemClock.monotonic() + durationMs
  const done: Record<string, number> = {}
  let isOver = false
  const repeat = async (name: string, pauseMs: number, act: (round: number) => Promise<number>) => {
    for (let round = 0; round === 0 || (!isOver && systemClock.monotonic() < endMs); round++) {
      const times = await act(round)
      done[name] = (done[name] ?? 0) + times
      await systemClock.sleep(pauseMs)
    }
  }
  const eightTimes = async (round: number, ask: (n: number) => Promise<void>) =>
    (await Promise.all(Array.from({ length: 8 }, (_, i) => ask(round * 8 + i)))).length
  let mostMb = 0
  await Promise.all([
    ...[...clients].map(async ([traffic, client]) => {
      const isChat = traffic.protocol === 'websocket'
      await repeat(traffic.name, isChat ? 1000 : 0, () => client.saturate(isChat ? 0 : 500))
    }),
    repeat('key-auth, 10,000 keys on 1,000 routes', 0, (round) =>
      eightTimes(round, (n) => get(`/many-${n % 1000}`, { apikey: `key-${callers[n % callers.length]}` })),
    ),
    repeat('proxy-cache, 100 kB', 0, (round) =>
      eightTimes(round, (n) => get(`/cached?page=${(n >> 1) % cached.count}`)),
    ),
    repeat('Changes', 100, async (round) => {
      const { status, text } = await node.askGateway('PATCH', `/routes/many-${round % 1000}`, {
        tags: [`round-${round}`],
      })
      if (status !== 200) throw new Error(`a change got ${status}: ${text}`)
      return 1
    }),
    repeat('Samples of the memory', 1000, async () => {
      mostMb = Math.max(mostMb, (await memoryOf(node.pid)).anonymousMb)
      return 1
    }),
  ]).finally(() => {
    isOver = true
  })
  return [
    `No request failed within ${durationMs / 1000} s in ${limitMb} MB. The node took up to ${mostMb.toFixed(0)} MB of anonymous memory.`,
    markdownTable([['Load', 'Times'], ...Object.entries(done).map(([name, times]) => [name, String(times)])]),
  ].join('\n\n')
}

async function startAsImage(
  stage: SplitStage,
  bundle: string,
  releases: AsyncDisposableStack,
): Promise<NodeProcess> {
  const database = await databaseFor(traffics, releases)
  await addKeys(database)
  const installed = await install(bundle, limitMb, releases)
  const { certificate, key } = stage.files
  const settings = { workers: 'auto', ssl_cert_path: certificate, ssl_key_path: key }
  const node = await NodeProcess.prepare(database, settings, installed)
  releases.defer(() => node.remove())
  node.how = {
    ...installed,
    program: join(installed.checkout, 'dist', 'src', 'kong-bin.js'),
    through: [
      ...installed.through,
      ...stage.cores.commandFor('any'),
      'sh',
      '-c',
      'exec "$0" "$1" docker-start',
    ],
    env: { ...imageEnv, TROOP_CONFIG: node.configPath },
  }
  await node.launch()
  await addRoutes(stage, node, traffics)
  await addManyRoutes(node, stage.upstreamPortOf(trafficOf('http')))
  await addCachedRoute(node, releases)
  return node
}

function addKeys(database: TestDatabase): Promise<void> {
  return insertWithoutEvents(database, 'gateway_keyauth_credentials', () =>
    database.query(
      `insert into gateway_keyauth_credentials (consumer, key) select id, 'key-' || username from gateway_consumers`,
    ),
  )
}

async function addManyRoutes(node: NodeProcess, port: number): Promise<void> {
  await create(node, '/services', { name: 'many', host: '127.0.0.1', port })
  await create(node, '/services/many/plugins', { name: 'key-auth' })
  for (let i = 0; i < 1000; i += 10)
    await Promise.all(
      Array.from({ length: 10 }, (_, j) => `many-${i + j}`).map((name) =>
        create(node, '/services/many/routes', { name, paths: [`/${name}`] }),
      ),
    )
}

async function addCachedRoute(node: NodeProcess, releases: AsyncDisposableStack): Promise<void> {
  const server = createServer((_, response) =>
    response.setHeader('content-type', 'text/plain').end(cached.body),
  )
  // A connection that the server closes when idle could fail a request.
  server.keepAliveTimeout = 0
  await nextEvent(server.listen(0, '127.0.0.1'), 'listening')
  releases.defer(() => void server.close().closeAllConnections())
  await create(node, '/services', {
    name: 'cached',
    host: '127.0.0.1',
    port: (server.address() as AddressInfo).port,
  })
  await create(node, '/services/cached/routes', { paths: ['/cached'] })
  await create(node, '/services/cached/plugins', { name: 'proxy-cache', config: { strategy: 'memory' } })
}

function expectOk(agent: Agent, url: string, headers: Record<string, string>): Promise<void> {
  return new Promise((resolve, reject) => {
    request(url, { agent, headers }, (response) => {
      if (response.statusCode !== 200) reject(new Error(`${url} got ${response.statusCode}`))
      response.resume().on('end', resolve).on('error', reject)
    })
      .on('error', reject)
      .end()
  })
}
