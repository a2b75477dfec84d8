// Real nodes on a primary and a standby of Debian's Postgres, with no proxy that would choose between them.
import { expect } from 'chai'
import { Upstream } from '../../src/testing/upstream.ts'
import { DebianPostgres, requirePostgres } from '../support/debian-postgres.ts'
import { until } from '../support/log.ts'
import { NodeProcess, patientCluster } from '../support/node-process.ts'
import { TcpProxy } from '../support/tcp-proxy.ts'

const unused = { host: '', port: 0, user: '', password: '', database: '' }

describe('nodes on a primary and a standby', () => {
  let first: DebianPostgres
  let second: DebianPostgres
  /** In front of `first`, to make it hang. */
  let wire: TcpProxy
  let upstream: Upstream
  const nodes: NodeProcess[] = []

  before(async function () {
    first = await DebianPostgres.primary(requirePostgres(this))
    second = await first.makeStandby()
    wire = await TcpProxy.to('127.0.0.1', first.port)
    upstream = await new Upstream().start()
    for (const _ of [1, 2]) nodes.push(await start([wire.port, second.port]))
  })
  after(async () => {
    await Promise.all(nodes.map((node) => node.remove()))
    await Promise.all([wire?.stop(), upstream?.stop(), first?.remove(), second?.remove()])
  })

  function start(ports: readonly number[]): Promise<NodeProcess> {
    const url = `postgres://troop:secret@${ports.map((port) => `127.0.0.1:${port}`)}/postgres?sslmode=require`
    return NodeProcess.start(unused, { postgres: { url, schema: 'gateway' }, cluster: patientCluster })
  }

  let writes = 0
  /** Waits until each node can write, both apply its change, and both listen on `primary`. */
  async function recovered(primary: DebianPostgres): Promise<void> {
    for (const node of nodes) {
      await until(async () => {
        const { status, headers } = await node.askGateway('POST', '/consumers', {
          username: `user-${++writes}`,
        })
        expect(status).to.be.oneOf([201, 503])
        return headers.get('x-troop-applied') === '2/2'
      })
    }
    const listeners = `select from pg_stat_activity where application_name = 'troop listener'`
    await until(async () => (await primary.query(listeners)).length === nodes.length)
  }

  it('refuse to start on a standby, and say so', async () => {
    await recovered(first)
    await until(async () => (await second.query(`select from gateway.nodes`).catch(() => [])).length === 2)
    const error = await start([second.port]).then(
      (node) => node.remove(),
      (thrown) => thrown,
    )
    expect(String(error)).to.include('postgres.host is a standby')
  })

  it('write again after a switchover, while the former primary returns as a standby', async () => {
    await first.stop()
    await second.promote()
    await first.follow(second)
    await recovered(second)
  })

  it('write again after the switch back', async () => {
    await second.stop()
    await first.promote()
    await second.follow(first)
    await recovered(first)
  })

  it('leave a primary that hangs, in the process for large configurations too', async () => {
    wire.isolate()
    await first.stop()
    await second.promote()
    await recovered(second)
    const [node] = nodes as [NodeProcess]
    const consumers = Array.from({ length: 3000 }, (_, i) => ({
      username: `many-${i}`,
      tags: ['x'.repeat(100)],
    }))
    const { status, text } = await node.askGateway('POST', '/config', { _format_version: '3.0', consumers })
    expect(status, text.slice(0, 300)).to.equal(201)
  })
})
