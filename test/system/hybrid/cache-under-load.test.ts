// The strict checks of `invalidation: cluster`: no stale read is tolerated here. TEST_READS sets the number
// of reads.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { blocksOf } from '../../support/manual/code-blocks.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { nameOf, untilCurrent, writeToAll } from '../../support/node/remote-planes.ts'
import { requireProgram } from '../../support/programs/program.ts'
import { ServerProcess } from '../../support/programs/server-process.ts'
import { eventually, until } from '../../support/wait.ts'
import {
  type CachingCluster,
  fill,
  type NodeName,
  read,
  startCachingCluster,
  untilRead,
  write,
} from './caching-cluster.ts'
import { OrderClients } from './order-clients.ts'

const readsWanted = Number(process.env.TEST_READS ?? 20_000)

interface Fault {
  readonly kind: 'SIGKILL' | 'SIGSTOP' | 'cut'
  /** The fault targets the first node, and the second thereby loses its control plane. */
  readonly victims: readonly [NodeName, ...NodeName[]]
  /** True if the fault lasts until the other nodes have marked the targeted node as failed. */
  readonly isLong?: boolean
}

const faults: Readonly<Record<string, Fault>> = {
  'a node is killed': { kind: 'SIGKILL', victims: ['three'] },
  'a control plane is killed': { kind: 'SIGKILL', victims: ['two', 'far'] },
  'a data plane is killed': { kind: 'SIGKILL', victims: ['near'] },
  'a node is paused': { kind: 'SIGSTOP', victims: ['three'] },
  'a node is paused until it counts as failed': { kind: 'SIGSTOP', victims: ['three'], isLong: true },
  'a control plane is paused until it counts as failed': {
    kind: 'SIGSTOP',
    victims: ['two', 'far'],
    isLong: true,
  },
  'a data plane is paused': { kind: 'SIGSTOP', victims: ['near'] },
  'the link of a data plane is cut': { kind: 'cut', victims: ['far'] },
}

describe('proxy-cache with invalidation: cluster, under load', function () {
  this.timeout(1_200_000)
  const resources = new AsyncDisposableStack()
  let cluster: CachingCluster

  before(async () => {
    cluster = await startCachingCluster(resources)
  })
  after(() => resources.disposeAsync())

  it(`gives none of ${readsWanted} reads a response that is older than the client's write`, async () => {
    const clients = new OrderClients(cluster.service, cluster.all)
    await clients.runWhile(() => clients.counts.reads < readsWanted)
    console.log(`      ${JSON.stringify({ ...clients.counts, stale: clients.staleAtMs.length })}`)
    expect(clients.staleAtMs).to.have.length(0)
    expect(clients.counts.hits).to.be.above(readsWanted / 5)
  })

  it('invalidates and purges behind the load balancer of the guide', async function () {
    const program = requireProgram(this, 'haproxy')
    const { one, three, far } = cluster.nodes
    const haproxy = await ServerProcess.start(program, (port) => {
      const addresses = { 8080: `127.0.0.1:${port}`, 8000: one.proxy, 8010: three.proxy, 8020: far.proxy }
      let config = blocksOf('docs/guides/caching.md')('haproxy.cfg')
      for (const [shown, real] of Object.entries(addresses))
        config = config.replace(`127.0.0.1:${shown}\n`, `${real.replace('http://', '')}\n`)
      writeFileSync(join(one.dir, 'haproxy.cfg'), config)
      return ['-db', '-f', join(one.dir, 'haproxy.cfg')]
    })
    resources.defer(() => haproxy.stop())
    const balancer = { proxy: `http://127.0.0.1:${haproxy.port}` }
    async function expectOnAllThree(version: number): Promise<void> {
      for (const isHit of [false, false, false, true, true, true])
        expect(await read(balancer, '/stock/7')).to.deep.equal({ version, isHit })
    }
    await expectOnAllThree(0)
    for (let turn = 0; turn < 3; turn++) await expectOnAllThree(await write(balancer, '/stock/7'))
    cluster.service.versions.set('/stock/7', 100)
    await writeToAll(one, `DELETE /proxy-cache?url=${balancer.proxy}/stock/7`)
    await expectOnAllThree(100)
  })

  for (const [i, [title, fault]] of Object.entries(faults).entries())
    it(`fails no write and serves nothing stale afterwards when ${title}`, async () => {
      const victims = fault.victims.map((name) => cluster.nodes[name])
      const healthy = cluster.all.filter((node) => !victims.includes(node))
      // Each is written once, during the fault, so no later invalidation hides the loss of this one.
      const missed = healthy.map((writer, n) => ({ writer, path: `/missed/${i}/${n}` }))
      for (const { path } of missed) await fill(cluster.all, path)

      const clients = new OrderClients(cluster.service, healthy)
      let isOver = false
      const traffic = clients.runWhile(() => !isOver)
      const untilMoreReads = () => {
        const enough = clients.counts.reads + 500
        return until(() => clients.counts.reads > enough)
      }
      async function disturb(): Promise<void> {
        await untilMoreReads()
        const end = begin(fault)
        await Promise.all(missed.map(({ writer, path }) => write(writer, path)))
        await untilMoreReads()
        if (fault.isLong) await untilFailed(cluster.nodes[fault.victims[0]])
        await end()
        await untilRejoined(victims, healthy)
      }
      const disturbance = disturb().finally(() => {
        isOver = true
      })
      await Promise.all([traffic, disturbance])

      expect(clients.staleAtMs).to.have.length(0)
      for (const { path } of missed)
        for (const node of cluster.all) expect((await read(node, path)).version, path).to.equal(1)
    })

  /** Returns the function that ends the fault. */
  function begin({ kind, victims: [name] }: Fault): () => Promise<void> {
    const { nodes, wire } = cluster
    if (kind !== 'cut') {
      nodes[name].signal(kind)
      return () => nodes[name].revive()
    }
    wire.isolate()
    wire.cut()
    return async () => wire.reconnect()
  }

  async function untilFailed(node: NodeProcess): Promise<void> {
    const name = await nameOf(node)
    await eventually(async () =>
      expect((await cluster.nodes.one.askGateway('GET', '/cluster?status=failed')).text).to.include(name),
    )
  }

  /** A targeted node has rejoined once the invalidations of each healthy node reach it again. */
  async function untilRejoined(victims: readonly NodeProcess[], healthy: readonly NodeProcess[]) {
    await untilCurrent(cluster.nodes.one, cluster.all.length)
    for (const writer of healthy) {
      await fill(victims, '/marker')
      const version = await write(writer, '/marker')
      for (const victim of victims) await untilRead(victim, '/marker', version)
    }
  }
})
