// Nodes that stop serving once they cannot be sure that they have all changes. With `on_stale: refuse` on all
// nodes, nothing that a complete write has revoked is served anywhere, even by unreachable nodes.
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { retryUntil, until } from '../../support/wait.ts'

const maxStalenessMs = 5000

describe('node with cluster.max_staleness', () => {
  let group: NodeGroup
  let wire: TcpProxy
  /** This node reaches the datastore directly. */
  let one: NodeProcess
  /** This node reaches the datastore through a TCP proxy. */
  let cut: NodeProcess

  const settings = {
    cluster: { max_staleness: `${maxStalenessMs}ms`, on_stale: 'refuse', heartbeat_interval: '500ms' },
  }
  const start = async (autoJoin: boolean) => {
    group = await NodeGroup.make()
    wire = await TcpProxy.to(group.database.host, group.database.port)
    const limits = autoJoin ? patientCluster : { ack_timeout: '1s' }
    const cluster = { ...settings.cluster, ...limits, 'auto-join': autoJoin }
    one = await group.start({ ...settings, cluster })
    cut = await NodeProcess.start({ ...group.database, port: wire.port }, { ...settings, cluster })
    group.nodes.push(cut)
    await one.askGateway('POST', '/services', { name: 'a', url: `${group.upstream.url}/v0` })
    await one.askGateway('POST', '/services/a/routes', { paths: ['/a'], strip_path: false })
    await until(async () => (await cut.call('/a')).status === 200)
  }
  const stop = async () => {
    await group?.remove()
    await wire?.stop()
  }

  let version = 0
  const change = () => one.askGateway('PATCH', '/services/a', { path: `/v${++version}` })
  const nameOf = async (node: NodeProcess) =>
    (await group.database.query('select name from nodes order by life')).map(({ name }) => name as string)[
      node === one ? 0 : 1
    ] as string

  describe('and connected members', () => {
    before(() => start(true))
    after(stop)

    it('continues without the datastore while another node confirms that no change is missing', async () => {
      await until(async () => (await one.ask('GET', '/cluster?status=alive')).body.total === 2)
      wire.isolate()
      const cutAt = systemClock.monotonic()
      while (systemClock.monotonic() - cutAt < 1.5 * maxStalenessMs) {
        expect((await change()).headers.get('x-troop-applied')).to.equal('2/2')
        const { status, body } = await cut.call('/a')
        expect(status).to.equal(200)
        expect(body.url).to.equal(`/v${version}/a`)
      }
    })
  })

  /** The nodes are not connected to each other, and share only the datastore. */
  describe('and no connected member', () => {
    before(() => start(false))
    after(stop)
    beforeEach(async () => {
      wire.reconnect()
      await until(async () => (await cut.call('/a')).status === 200)
    })

    /**
     * A freshness check counts from the start of its read. So the first one after an outage can expire before
     * the second arrives.
     */
    async function firstServedUrl(): Promise<string | undefined> {
      const { body } = await retryUntil(
        () => cut.call('/a'),
        ({ status }) => status === 200,
      )
      return body.url
    }

    it('stops serving when it is isolated, and counts as lagging until then', async () => {
      wire.isolate()
      const cutAt = systemClock.monotonic()
      let servedAt = cutAt
      for (let isServing = true; isServing; ) {
        const askedAt = systemClock.monotonic()
        isServing = (await cut.call('/a')).status === 200
        if (isServing) servedAt = askedAt
      }
      expect(servedAt - cutAt).to.be.below(maxStalenessMs)
      const refused = await cut.call('/a')
      expect(refused.status).to.equal(503)
      expect(refused.headers.get('retry-after')).to.equal('1')
      const ready = await cut.ask('GET', '/ready')
      expect(ready.status).to.equal(503)
      expect(ready.body.reason).to.include('cluster.max_staleness')
      expect((await change()).headers.get('x-troop-applied')).to.equal('1/2')
      wire.reconnect()
      expect(await firstServedUrl()).to.equal(`/v${version}/a`)
      await until(async () => (await cut.ask('GET', '/ready')).status === 200)
    })

    it('counts as lagging after it was force-removed, as long as it may serve', async () => {
      const { length } = cut.output
      wire.isolate()
      await one.ask('DELETE', `/cluster?name=${encodeURIComponent(await nameOf(cut))}`)
      const first = await change()
      expect(first.headers.get('x-troop-applied')).to.equal('1/2')
      expect(first.headers.get('x-troop-lagging')).to.equal(await nameOf(cut))
      await until(async () => (await change()).headers.get('x-troop-applied') === '1/1')
      // From here on, writes count as complete without this node, so it must not serve older state.
      expect((await cut.call('/a')).status).to.equal(503)
      wire.reconnect()
      await cut.logged(/it has registered anew/, length)
      expect(await firstServedUrl()).to.equal(`/v${version}/a`)
    })
  })
})
