// Clients write through one node, and at once read through another. TEST_READS sets the number of reads.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect } from 'chai'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { Exposition } from '../../support/node/exposition.ts'
import { applyToAll, untilCurrent } from '../../support/node/far-planes.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { linkAddress, Planes } from '../../support/node/planes.ts'
import { eventually } from '../../support/wait.ts'

const readsWanted = Number(process.env.TEST_READS ?? 1000)
const clients = 8

/** A write that takes this long may have given up on a node, which then does not count as keeping up. */
const slowWriteMs = 700
const catchUpMs = 3000

describe('proxy-cache with invalidation: cluster, on three nodes and two data planes @slow', () => {
  const resources = new AsyncDisposableStack()
  /** The version of each order, by path. */
  const versions = new Map<string, number>()
  /** By path, each takes the function that sends a response which the service holds back. */
  const slowFills = new Map<string, (answer: () => void) => void>()
  let nodes: [NodeProcess, NodeProcess, NodeProcess, NodeProcess, NodeProcess]
  /** Carries the link of the last data plane. */
  let wire: TcpProxy

  before(async () => {
    const service = createServer((request, response) => {
      const path = request.url as string
      if (request.method === 'PUT') versions.set(path, (versions.get(path) ?? 0) + 1)
      const body = String(versions.get(path) ?? 0)
      const answer = () => response.writeHead(200, { 'Content-Type': 'application/json' }).end(body)
      if (request.headers['x-slow']) slowFills.get(path)?.(answer)
      else answer()
    }).listen(0, '127.0.0.1')
    await once(service, 'listening')
    service.keepAliveTimeout = 0
    resources.defer(() => void service.close().closeAllConnections())

    const planes = resources.adopt(await Planes.make(), (made) => made.remove())
    const withProxy = { proxy_listen: '127.0.0.1:0' }
    const [one, two] = [await planes.startControlPlane(withProxy), await planes.startControlPlane(withProxy)]
    wire = await TcpProxy.to('127.0.0.1', Number(linkAddress(two).split(':')[1]))
    resources.defer(() => wire.stop())
    nodes = [
      one,
      two,
      await planes.group.start(),
      await planes.startDataPlane([one]),
      await planes.startDataPlane([`127.0.0.1:${wire.port}`]),
    ]
    await untilCurrent(one, nodes.length)
    const plugins = [{ name: 'proxy-cache', config: { strategy: 'memory', invalidation: 'cluster' } }]
    const url = `http://127.0.0.1:${(service.address() as AddressInfo).port}`
    await applyToAll(one, { services: [{ name: 'shop', url, routes: [{ paths: ['/'] }], plugins }] })
  })
  after(() => resources.disposeAsync())

  async function ask(node: NodeProcess, path: string, init: RequestInit = {}) {
    const response = await fetch(`${node.proxy}${path}`, init)
    const version = Number(await response.text())
    expect(response.status).to.equal(200)
    return { version, isHit: response.headers.get('x-cache-status') === 'Hit' }
  }

  const write = async (node: NodeProcess, path: string) => (await ask(node, path, { method: 'PUT' })).version

  async function fillAll(path: string): Promise<void> {
    for (const node of nodes)
      await eventually(async () => expect((await ask(node, path)).isHit).to.equal(true))
  }

  const untilRead = (node: NodeProcess, path: string, version: number) =>
    eventually(async () => expect((await ask(node, path)).version).to.equal(version))

  it('gives no client a response that is older than its write, with slow fills in flight', async () => {
    const counts = { reads: 0, hits: 0 }
    const staleAtMs: number[] = []
    const slowWrites: { fromMs: number; untilMs: number }[] = []

    async function timedWrite(node: NodeProcess, path: string): Promise<number> {
      const fromMs = performance.now()
      const version = await write(node, path)
      if (performance.now() - fromMs >= slowWriteMs)
        slowWrites.push({ fromMs, untilMs: performance.now() + catchUpMs })
      return version
    }

    async function runRound(path: string, round: number): Promise<void> {
      const writer = nodes[round % nodes.length] as NodeProcess
      const others = nodes.filter((node) => node !== writer)
      const filler = others[round % others.length] as NodeProcess
      // The first write empties the filler's cache, so that its read reaches the service.
      await timedWrite(writer, path)
      const held = new Promise<() => void>((resolve) => slowFills.set(path, resolve))
      const filled = ask(filler, path, { headers: { 'x-slow': '1' } })
      const finishFill = await Promise.race([held, filled.then(() => undefined)])
      await Promise.all(others.map((node) => node !== filler && ask(node, path)))
      const written = await timedWrite(writer, path)
      const writtenAtMs = performance.now()
      finishFill?.()
      const read = async (node: NodeProcess) => {
        if (node === filler) await filled
        for (const { version, isHit } of [await ask(node, path), await ask(node, path)]) {
          counts.reads++
          counts.hits += Number(isHit)
          if (version < written) staleAtMs.push(writtenAtMs)
        }
      }
      await Promise.all(others.map(read))
    }

    const run = async (client: number) => {
      for (let round = client; counts.reads < readsWanted; round++) await runRound(`/orders/${client}`, round)
    }
    await Promise.all(Array.from({ length: clients }, (_, client) => run(client)))
    console.log(
      `      ${JSON.stringify({ ...counts, stale: staleAtMs.length, slowWrites: slowWrites.length })}`,
    )
    const isExcused = (atMs: number) =>
      slowWrites.some(({ fromMs, untilMs }) => fromMs <= atMs && atMs <= untilMs)
    expect(staleAtMs.filter((atMs) => !isExcused(atMs))).to.deep.equal([])
    expect(counts.hits).to.be.above(counts.reads / 5)
  })

  it('answers writes beside a paused node, counts the wait, and updates that node when it goes on', async () => {
    const [writer, , paused] = nodes
    await fillAll('/paused')
    paused.signal('SIGSTOP')
    const version = await write(writer, '/paused').finally(() => paused.signal('SIGCONT'))
    await untilRead(paused, '/paused', version)
    const metrics = new Exposition((await writer.askGateway('GET', '/metrics')).text)
    expect(metrics.samples('troop_cache_invalidations_incomplete_total')[0]?.value).to.be.at.least(1)
  })

  it('makes up for the writes on both sides of a cut link', async () => {
    const [one, , three, , far] = nodes
    for (const path of ['/near', '/far']) await fillAll(path)
    wire.isolate()
    wire.cut()
    const [ofNear, ofFar] = [await write(one, '/near'), await write(far, '/far')]
    expect((await ask(far, '/near')).version).to.equal(0)
    wire.mend()
    await untilRead(far, '/near', ofNear)
    await untilRead(three, '/far', ofFar)
  })

  it('makes up for a write that a data plane has missed before its control plane restarted', async () => {
    const [one, two, three, near, far] = nodes
    await fillAll('/restart')
    wire.isolate()
    wire.cut()
    const version = await write(near, '/restart')
    // No node of the mesh remembers the invalidation.
    for (const node of [one, two, three]) node.signal('SIGKILL')
    for (const node of [one, two, three]) await node.revive()
    wire.mend()
    await untilRead(far, '/restart', version)
    await untilCurrent(one, nodes.length)
  })

  it('answers writes after a node was killed, and invalidates its cache again after its restart', async () => {
    const [, , killed, writer] = nodes
    killed.signal('SIGKILL')
    await write(writer, '/killed')
    await killed.revive()
    await untilCurrent(nodes[0], nodes.length)
    await fillAll('/killed')
    await untilRead(killed, '/killed', await write(writer, '/killed'))
  })
})
