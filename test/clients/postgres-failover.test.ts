// Real nodes on a primary and a standby of Debian's Postgres, with no proxy that would choose between them.
import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.ts'
import { Upstream } from '../../src/testing/upstream.ts'
import { TcpProxy } from '../support/network/tcp-proxy.ts'
import { NodeProcess, patientCluster } from '../support/node/node-process.ts'
import { untilAllNodesCounted } from '../support/node/recovery.ts'
import { DebianPostgres, requirePostgres } from '../support/programs/debian-postgres.ts'
import { eventually, until } from '../support/wait.ts'

const unused = { host: '', port: 0, user: '', password: '', database: '' }

/** Enough for 25 seconds of traffic. */
const keysMade = 2000

describe('nodes on a primary and a standby', () => {
  let first: DebianPostgres
  let second: DebianPostgres
  /** A relay in front of `first`, which can make it hang. */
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
    await untilAllNodesCounted(nodes)
    for (const node of nodes) {
      const { status, headers, text } = await node.askGateway('POST', '/consumers', {
        username: `user-${++writes}`,
      })
      expect([status, headers.get('x-troop-applied')], text).to.deep.equal([201, '2/2'])
    }
    const listeners = `select from pg_stat_activity where application_name = 'troop listener'`
    await eventually(async () => expect((await primary.query(listeners)).length).to.equal(nodes.length))
  }

  /** Returns keys that no node has looked up. */
  async function guardRoute(count: number): Promise<string[]> {
    const keys = Array.from({ length: count }, (_, i) => `key-${i}`)
    await Promise.all(nodes.map((node) => node.logged(/local copy is complete/)))
    const { status, headers } = await (nodes[0] as NodeProcess).askGateway('POST', '/config', {
      _format_version: '3.0',
      services: [
        {
          name: 'guarded',
          url: upstream.url,
          routes: [{ name: 'guarded', paths: ['/guarded'] }],
          plugins: [{ name: 'key-auth' }],
        },
      ],
      consumers: [{ username: 'ann', keyauth_credentials: keys.map((key) => ({ key })) }],
    })
    expect([status, headers.get('x-troop-applied')]).to.deep.equal([201, '2/2'])
    return keys
  }

  it('refuse to start on a standby, and report the reason', async () => {
    await recovered(first)
    await until(async () => (await second.query(`select from gateway.nodes`).catch(() => [])).length === 2)
    const error = await start([second.port]).then(
      (node) => node.remove(),
      (thrown) => thrown,
    )
    expect(String(error)).to.include('postgres.host is a standby')
  })

  it('fail no request with an uncached key during a switchover, and write again by themselves', async () => {
    const keys = await guardRoute(keysMade)
    const statuses = new Set<number>()
    const callEach = async () => {
      for (const node of nodes) statuses.add((await node.call(`/guarded?apikey=${keys.pop()}`)).status)
    }
    const stopping = new AbortController()
    const traffic = (async () => {
      while (!stopping.signal.aborted && keys.length > 100)
        await Promise.all([callEach(), systemClock.sleep(25)])
    })()
    try {
      // The previous primary returns as a standby. Each state gets calls, however short it is.
      for (const step of [() => first.stop(), () => second.promote(), () => first.follow(second)]) {
        await step()
        await callEach()
      }
      await recovered(second)
    } finally {
      stopping.abort()
      await traffic
    }
    expect([...statuses]).to.deep.equal([200])
  })

  it('write again after the switch back', async () => {
    await second.stop()
    await first.promote()
    await second.follow(first)
    await recovered(first)
  })

  it('fail over from a primary that hangs, also in the child process for large configurations', async () => {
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
