// Writes, purges, health overrides and reports count the same nodes, and wait equally long for them.
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess, type TestResponse } from '../../support/node/node-process.ts'
import { eventually } from '../../support/wait.ts'

describe('requests that concern all nodes', () => {
  const cluster = { 'auto-join': false, suspicion_timeout: '30s' }
  let group: NodeGroup
  /** Proxies the connections of `one` to Postgres. */
  let wire: TcpProxy
  let one: NodeProcess
  let two: NodeProcess
  let nameOfTwo: string
  let target: string

  before(async () => {
    group = await NodeGroup.make()
    wire = await TcpProxy.to(group.database.host, group.database.port)
    const { host, user, password, database } = group.database
    // With the default timeouts, so that the start without Postgres is quick.
    const postgres = { host, port: wire.port, user, password, database }
    one = await NodeProcess.prepare(postgres, { postgres, cluster: { ...cluster, ack_timeout: '3s' } })
    group.nodes.push(one)
    await one.launch()
    target = new URL(group.upstream.url).host
    await one.askGateway('POST', '/upstreams', { name: 'pool' })
    await one.askGateway('POST', '/upstreams/pool/targets', { target })
    two = await group.start({ cluster })
    nameOfTwo = (await two.askGateway('GET', '/cluster')).body.node
  })
  after(async () => {
    await group?.remove()
    await wire?.stop()
  })

  const countOf = ({ headers }: TestResponse) => [
    headers.get('x-troop-applied'),
    headers.get('x-troop-lagging'),
  ]
  const write = (username: string) => one.askGateway('POST', '/consumers', { username }).then(countOf)
  const purge = () => one.askGateway('DELETE', '/proxy-cache').then(countOf)
  const mark = () => one.askGateway('PUT', `/upstreams/pool/targets/${target}/unhealthy`).then(countOf)
  const unanswered = async () => (await one.askGateway('GET', '/cluster/traffic')).body.unanswered

  it('reports a registered node that has not joined as missing', async () => {
    for (const count of await Promise.all([write('apart'), purge(), mark()]))
      expect(count).to.deep.equal(['1/2', nameOfTwo])
    expect(await unanswered()).to.deep.equal([nameOfTwo])
  })

  it('reports a node that has not joined even while Postgres hangs, and after a start without Postgres', async () => {
    await eventually(async () =>
      expect((await one.askGateway('GET', '/cluster')).body.data[0].copy).to.equal('complete'),
    )
    await write('recorded')
    wire.isolate()
    try {
      expect(await purge()).to.deep.equal(['1/2', nameOfTwo])
      one.signal('SIGKILL')
      await one.revive()
      for (const count of await Promise.all([purge(), mark()]))
        expect(count).to.deep.equal(['1/2', nameOfTwo])
      expect(await unanswered()).to.deep.equal([nameOfTwo])
    } finally {
      wire.reconnect()
    }
    await one.logged(/the start from the local copy is completed/)
  })

  it('waits for a paused node for the reloaded value of cluster.ack_timeout', async () => {
    await one.configure({ cluster: { ...cluster, ack_timeout: '30s' } })
    one.signal('SIGHUP')
    await one.logged(/"msg":"reloaded"/)
    expect((await one.ask('POST', '/cluster', { address: two.clusterAddress })).status).to.equal(200)
    two.signal('SIGSTOP')
    const answers = Promise.all([unanswered(), write('patient'), purge(), mark()])
    await systemClock.sleep(3500)
    two.signal('SIGCONT')
    const [missing, ...counts] = await answers
    expect(missing).to.deep.equal([])
    for (const count of counts) expect(count).to.deep.equal(['2/2', null])
  })
})
