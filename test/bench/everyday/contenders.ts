// Starts the proxies for one kind of traffic on their core, and makes sure that they do the work.
import { once } from 'node:events'
import { connect, type IncomingHttpHeaders } from 'node:http2'
import { basename } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { root } from '../../support/sources.ts'
import { Client } from './client.ts'
import { type InstalledPeer, type Listening, peers, startPeer } from './peers.ts'
import type { SplitStage } from './stage.ts'
import { exchangeOf, origin, type Traffic } from './traffic.ts'
import { portOf, startTroop } from './troop.ts'

export interface Field {
  readonly peers: readonly InstalledPeer[]
  readonly checkouts: readonly string[]
}

export interface Contender {
  readonly name: string
  readonly pid: number
  readonly client: Client
  /** True if the program is compiled ahead of time, and so needs little warming up. */
  readonly isCompiled: boolean
}

/** Traefik listens before it has read its routes. */
const routesReadMs = 1000

export async function startContenders(
  stage: SplitStage,
  field: Field,
  traffic: Traffic,
  releases: AsyncDisposableStack,
): Promise<Contender[]> {
  const started: (Listening & { readonly name: string })[] = []
  for (const peer of field.peers)
    started.push({ name: peer.name, ...(await startPeer(stage, peer, traffic, releases)) })
  const routesRead = sleep(routesReadMs)
  for (const checkout of field.checkouts) {
    const node = await startTroop(stage, { traffics: [traffic], checkout }, releases)
    started.push({ name: nameOf(checkout), pid: node.pid, port: portOf(node, traffic) })
  }
  await routesRead
  const contenders: Contender[] = []
  for (const { name, pid, port } of started) {
    await stage.cores.pin(pid, 'proxy')
    await checkWork(name, port, traffic)
    const client = await Client.connect(port, traffic)
    releases.defer(() => client.close())
    contenders.push({ name, pid, client, isCompiled: name in peers })
  }
  return contenders
}

export function nameOf(checkout: string): string {
  return checkout === root ? 'Troop' : `Troop in ${basename(checkout)}`
}

/** The load does not decode headers and trailers of HTTP/2, so a complete client looks at them once. */
async function checkWork(name: string, port: number, traffic: Traffic): Promise<void> {
  if (traffic.protocol === 'grpc' && (await fieldsOf(port, traffic))['grpc-status'] !== '0')
    throw new Error(`${name} does not pass on the status of a gRPC call`)
  if (!traffic.hasPlugins) return
  if ((await fieldsOf(port, traffic))['access-control-allow-origin'] !== origin)
    throw new Error(`${name} adds no CORS header`)
  if (Number((await fieldsOf(port, traffic, { apikey: 'unknown' }))[':status']) === 200)
    throw new Error(`${name} accepts an unknown key`)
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
