// Clients write through one node, and at once read through another. cache-under-load.test.ts has the strict
// checks under load.
import { expect } from 'chai'
import { Exposition } from '../../support/node/exposition.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { untilCurrent } from '../../support/node/remote-planes.ts'
import { eventually } from '../../support/wait.ts'
import {
  type CachingCluster,
  expectFreshRedirects,
  fill,
  read,
  slowWriteMs,
  startCachingCluster,
  untilRead,
  write,
} from './caching-cluster.ts'
import { OrderClients } from './order-clients.ts'

const catchUpMs = 3000

describe('proxy-cache with invalidation: cluster, on three nodes and two data planes @slow', () => {
  const resources = new AsyncDisposableStack()
  let cluster: CachingCluster

  before(async () => {
    cluster = await startCachingCluster(resources)
  })
  after(() => resources.disposeAsync())

  async function incompleteOf(node: NodeProcess): Promise<number> {
    const metrics = new Exposition((await node.askGateway('GET', '/metrics')).text)
    return metrics.samples('troop_cache_invalidations_incomplete_total')[0]?.value as number
  }

  /** Waits until the node counts `expected` of three writes as incomplete. */
  function untilIncomplete(node: NodeProcess, expected: number): Promise<void> {
    return eventually(async () => {
      const before = await incompleteOf(node)
      for (let count = 0; count < 3; count++) await write(node, '/counted')
      expect(await incompleteOf(node)).to.equal(before + expected)
    })
  }

  it('gives a client that follows a redirect to another node the new response, and counts no miss', async () => {
    const { all, nodes } = cluster
    await expectFreshRedirects([nodes.three, nodes.near], all)
    await untilIncomplete(nodes.three, 0)
  })

  it('gives no client a response that is older than its write, with slow fills in flight', async () => {
    const clients = new OrderClients(cluster.service, cluster.all)
    const { counts, writes, staleAtMs } = clients
    await clients.runWhile(() => counts.reads < 1000)
    const slowWrites = writes.filter(({ fromMs, untilMs }) => untilMs - fromMs >= slowWriteMs)
    const isExcused = (atMs: number) =>
      slowWrites.some(({ fromMs, untilMs }) => fromMs <= atMs && atMs <= untilMs + catchUpMs)
    expect(staleAtMs.filter((atMs) => !isExcused(atMs))).to.deep.equal([])
    expect(counts.hits).to.be.above(counts.reads / 5)
  })

  it('completes writes while a node is paused, counts the wait, and updates that node when it resumes', async () => {
    const { one: writer, three: paused } = cluster.nodes
    await fill(cluster.all, '/paused')
    paused.signal('SIGSTOP')
    const version = await write(writer, '/paused').finally(() => paused.signal('SIGCONT'))
    await untilRead(paused, '/paused', version)
    expect(await incompleteOf(writer)).to.be.at.least(1)
  })

  it('catches up on the invalidations from both sides of a cut link', async () => {
    const { nodes, all, wire } = cluster
    const { one, three, far } = nodes
    for (const path of ['/near', '/far']) await fill(all, path)
    wire.isolate()
    wire.cut()
    const [ofNear, ofFar] = [await write(one, '/near'), await write(far, '/far')]
    expect((await read(far, '/near')).version).to.equal(0)
    await untilIncomplete(three, 3)
    wire.reconnect()
    await untilRead(far, '/near', ofNear)
    await untilRead(three, '/far', ofFar)
  })

  it('catches up on an invalidation that a data plane has missed before its control plane restarted', async () => {
    const { nodes, all, wire } = cluster
    const { one, two, three, near, far } = nodes
    await fill(all, '/restart')
    wire.isolate()
    wire.cut()
    const version = await write(near, '/restart')
    // No node of the mesh remembers the invalidation.
    for (const node of [one, two, three]) node.signal('SIGKILL')
    for (const node of [one, two, three]) await node.revive()
    wire.reconnect()
    await untilRead(far, '/restart', version)
    await untilCurrent(one, all.length)
  })

  it('completes writes after a node was killed, and invalidates its cache again after its restart', async () => {
    const { one, three: killed, near: writer } = cluster.nodes
    killed.signal('SIGKILL')
    await write(writer, '/killed')
    await untilIncomplete(one, 3)
    await killed.revive()
    await untilCurrent(one, cluster.all.length)
    await fill(cluster.all, '/killed')
    await untilRead(killed, '/killed', await write(writer, '/killed'))
  })
})
