// Three nodes and two data planes that cache the orders of one service, with `invalidation: cluster`.
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect } from 'chai'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { linkAddress, Planes } from '../../support/node/planes.ts'
import { applyToAll, untilCurrent } from '../../support/node/remote-planes.ts'
import { eventually } from '../../support/wait.ts'

/** `one` and `two` are the control planes of `near` and `far`. */
export type NodeName = 'one' | 'two' | 'three' | 'near' | 'far'

/** A write that takes this long may have given up on a node, which then does not count as keeping up. */
export const slowWriteMs = 500

/** A node or a load balancer. */
type Entrance = Pick<NodeProcess, 'proxy'>

export class OrderService {
  /** The version of each order, by path. */
  readonly versions = new Map<string, number>()
  readonly #slowFills = new Map<string, (answer: () => void) => void>()

  /** Resolves when a request with `X-Slow` has arrived, with the function that sends its response. */
  holdFill(path: string): Promise<() => void> {
    return new Promise((resolve) => this.#slowFills.set(path, resolve))
  }

  handle(request: IncomingMessage, response: ServerResponse): void {
    const path = (request.url as string).replace(/\/cancel$/, '')
    if (request.method !== 'GET') this.versions.set(path, (this.versions.get(path) ?? 0) + 1)
    if (request.method === 'POST') {
      response.writeHead(303, { Location: path }).end()
      return
    }
    const body = String(this.versions.get(path) ?? 0)
    const answer = () => response.writeHead(200, { 'Content-Type': 'application/json' }).end(body)
    if (request.headers['x-slow']) this.#slowFills.get(path)?.(answer)
    else answer()
  }
}

export interface CachingCluster {
  readonly service: OrderService
  readonly nodes: Readonly<Record<NodeName, NodeProcess>>
  readonly all: readonly NodeProcess[]
  /** Proxies the link of the data plane `far`. */
  readonly wire: TcpProxy
}

export async function startCachingCluster(resources: AsyncDisposableStack): Promise<CachingCluster> {
  const service = new OrderService()
  const server = createServer({ keepAliveTimeout: 0 }, service.handle.bind(service))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  resources.defer(() => void server.close().closeAllConnections())

  const planes = resources.adopt(await Planes.make(), (made) => made.remove())
  const withProxy = { proxy_listen: '127.0.0.1:0' }
  const [one, two] = [await planes.startControlPlane(withProxy), await planes.startControlPlane(withProxy)]
  const wire = await TcpProxy.to('127.0.0.1', Number(linkAddress(two).split(':')[1]))
  resources.defer(() => wire.stop())
  const nodes = {
    one,
    two,
    three: await planes.group.start(),
    near: await planes.startDataPlane([one]),
    far: await planes.startDataPlane([`127.0.0.1:${wire.port}`]),
  }
  const all = Object.values(nodes)
  await untilCurrent(one, all.length)
  const plugins = [{ name: 'proxy-cache', config: { strategy: 'memory', invalidation: 'cluster' } }]
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  await applyToAll(one, { services: [{ name: 'shop', url, routes: [{ paths: ['/'] }], plugins }] })
  return { service, nodes, all, wire }
}

export async function read({ proxy }: Entrance, path: string, init: RequestInit = {}) {
  const response = await fetch(`${proxy}${path}`, init)
  const text = await response.text()
  expect(response.status, text).to.equal(200)
  return { version: Number(text), isHit: response.headers.get('x-cache-status') === 'Hit' }
}

/** Cancels an order through each node, and follows the redirect at once through each of `readers`. */
export async function expectFreshRedirects(writers: readonly NodeProcess[], readers: readonly NodeProcess[]) {
  let mayLag = false
  for (const [version, { proxy }] of writers.entries()) {
    await fill(readers, '/orders/7')
    const startMs = performance.now()
    const { headers } = await fetch(`${proxy}/orders/7/cancel`, { method: 'POST', redirect: 'manual' })
    mayLag ||= performance.now() - startMs >= slowWriteMs
    const path = String(headers.get('location'))
    if (mayLag) for (const node of readers) await untilRead(node, path, version + 1)
    const orders = await Promise.all(readers.map((node) => read(node, path)))
    expect(orders.map((order) => order.version)).to.deep.equal(readers.map(() => version + 1))
  }
}

/** Returns the new version. */
export async function write(entrance: Entrance, path: string): Promise<number> {
  return (await read(entrance, path, { method: 'PUT' })).version
}

export async function fill(nodes: readonly NodeProcess[], path: string): Promise<void> {
  for (const node of nodes)
    await eventually(async () => expect((await read(node, path)).isHit).to.equal(true))
}

export function untilRead(node: NodeProcess, path: string, version: number): Promise<void> {
  return eventually(async () => expect((await read(node, path)).version).to.equal(version))
}
