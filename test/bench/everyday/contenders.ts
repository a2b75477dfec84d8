// Starts the proxies for one kind of traffic on their core, and makes sure that they do the work.
import { once } from 'node:events'
import { connect, type IncomingHttpHeaders } from 'node:http2'
import { get } from 'node:https'
import { basename } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { root } from '../../support/sources.ts'
import { callers, tokenOf } from './callers.ts'
import { Client } from './client.ts'
import { type InstalledPeer, type Listening, peers, startPeer } from './peers.ts'
import type { SplitStage } from './stage.ts'
import { exchangeOf, origin, type Traffic } from './traffic.ts'
import { type NodeOptions, portOf, startTroop } from './troop.ts'

export interface Lineup {
  readonly peers: readonly InstalledPeer[]
  readonly nodes: readonly Entrant[]
}

/** One way to run Troop. */
export interface Entrant {
  readonly name: string
  /** Returns how to start its next node. */
  prepare(releases: AsyncDisposableStack): NodeOptions | Promise<NodeOptions>
}

export interface Contender {
  readonly name: string
  readonly pid: number
  readonly client: Client
  /** The share of a node's warm-up that this proxy gets. */
  readonly warmUpShare: number
}

type Started = Listening & Omit<Contender, 'client'>

export const ownName = 'Troop'

/** Traefik listens before it has read its routes. */
const routesReadMs = 1000

export async function startContenders(
  stage: SplitStage,
  field: Lineup,
  traffic: Traffic,
  releases: AsyncDisposableStack,
): Promise<Contender[]> {
  const started: Started[] = []
  for (const peer of field.peers) {
    const { name, takes, warmUpShare } = peers[peer.name]
    if (!takes(traffic)) continue
    started.push({ name, warmUpShare, ...(await startPeer(stage, peer, traffic, releases)) })
  }
  const routesRead = sleep(routesReadMs)
  started.push(...(await startNodes(stage, field.nodes, traffic, releases)))
  await routesRead
  const contenders: Contender[] = []
  for (const { name, pid, port, warmUpShare } of started) {
    await stage.cores.pin(pid, 'proxy')
    await checkWork(name, port, traffic)
    if (traffic.hasTokens && name !== peers.nginx.name) await checkTokens(name, port, traffic)
    const client = await Client.connect(port, traffic)
    releases.defer(() => client.close())
    contenders.push({ name, pid, client, warmUpShare })
  }
  return contenders
}

/** The nodes start at the same time, and every other one on the idle core of the proxies. */
async function startNodes(
  stage: SplitStage,
  entrants: readonly Entrant[],
  traffic: Traffic,
  releases: AsyncDisposableStack,
): Promise<Started[]> {
  const starts = entrants.map(async ({ name, prepare }, i) => {
    const options = await prepare(releases)
    const through = [...(options.through ?? []), ...stage.cores.commandFor(i % 2 === 0 ? 'proxy' : 'others')]
    const node = await startTroop(stage, { ...options, traffics: [traffic], through }, releases)
    return { name, warmUpShare: 1, pid: node.pid, port: portOf(node, traffic) }
  })
  // If one start fails, the others must still register their cleanup functions.
  await Promise.allSettled(starts)
  return Promise.all(starts)
}

export function nameOf(checkout: string): string {
  return checkout === root ? ownName : `${ownName} in ${basename(checkout)}`
}

/** The load does not decode headers and trailers of HTTP/2, so a complete client checks them once. */
async function checkWork(name: string, port: number, traffic: Traffic): Promise<void> {
  if (traffic.protocol === 'grpc' && (await fieldsOf(port, traffic))['grpc-status'] !== '0')
    throw new Error(`${name} does not pass on the status of a gRPC call`)
  if (!traffic.hasPlugins) return
  if ((await fieldsOf(port, traffic))['access-control-allow-origin'] !== origin)
    throw new Error(`${name} adds no CORS header`)
  if (Number((await fieldsOf(port, traffic, { apikey: 'unknown' }))[':status']) === 200)
    throw new Error(`${name} accepts an unknown key`)
}

async function checkTokens(name: string, port: number, traffic: Traffic): Promise<void> {
  const [first, second] = callers.slice(0, 2).map((caller) => tokenOf(caller).split('.')) as [
    string[],
    string[],
  ]
  const invalid = {
    'a wrong signature': first.with(2, second[2] as string).join('.'),
    'an unknown caller': tokenOf('unknown'),
  }
  for (const [fault, token] of Object.entries(invalid)) {
    const headers = { authorization: `Bearer ${token}` }
    const path = exchangeOf(traffic).target
    const request = get({ host: '127.0.0.1', port, path, headers, agent: false, rejectUnauthorized: false })
    const [response] = await once(request, 'response')
    if (response.resume().statusCode !== 401) throw new Error(`${name} does not refuse a token with ${fault}`)
  }
}

/** Returns the headers and trailers of a response. */
export async function fieldsOf(port: number, traffic: Traffic, changed = {}): Promise<IncomingHttpHeaders> {
  const { method, target, headers, body } = exchangeOf(traffic)
  const session = connect(`https://127.0.0.1:${port}`, { servername: 'localhost', rejectUnauthorized: false })
  const request = { ':method': method, ':path': target, ':authority': 'localhost', ...headers, ...changed }
  const stream = session.request(request)
  const fields: IncomingHttpHeaders = {}
  for (const event of ['response', 'trailers']) stream.on(event, (more) => Object.assign(fields, more))
  await once(stream.end(body).resume(), 'close').finally(() => session.destroy())
  return fields
}
