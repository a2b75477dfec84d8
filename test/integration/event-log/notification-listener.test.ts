import { expect } from 'chai'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { atHead, type LogNode, startNode } from '../../support/event-log/log-node.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { eventually, until } from '../../support/wait.ts'

const insert = (test: TestDatabase, ...names: string[]) =>
  test.query('insert into gateway_consumers (username) select unnest($1::text[])', [names])

describe('notification listener', () => {
  let test: TestDatabase
  let node: LogNode
  let proxy: TcpProxy

  beforeEach(async () => {
    test = await testDatabase()
    proxy = await TcpProxy.to(test.host, test.port)
    node = await startNode(test, { listening: true, heartbeatIntervalMs: 3_600_000, port: proxy.port })
  })

  afterEach(async () => {
    await node.stop()
    await proxy.stop()
    await test.drop()
  })

  async function backends(): Promise<number[]> {
    const rows = await test.query(
      `select pid from pg_stat_activity where datname = current_database() and application_name = 'troop listener'`,
    )
    return rows.map(({ pid }) => pid)
  }

  it('misses no change when its Postgres session is killed, and reconnects once', async () => {
    for (let i = 0; i < 3; i++) {
      const [pid] = await backends()
      await test.query('select pg_terminate_backend($1)', [pid])
      await insert(test, `while-away-${i}`)
      await atHead(node, test)
      await until(async () => (await backends()).some((now) => now !== pid))
      await insert(test, `back-${i}`)
      await atHead(node, test)
    }
    expect(await backends()).to.have.length(1)
    expect(node.subscriber.transactions).to.have.length(6)
    expect(node.subscriber.loads).to.deep.equal(['start'])
  })

  it('ignores unrelated and malformed notifications @slow', async () => {
    await test.query(`select pg_notify('troop_public', 'not json {'), pg_notify('troop_public', '-1')`)
    await insert(test, 'after')
    await atHead(node, test)
    expect(await backends()).to.have.length(1)
  })

  it('leaves no Postgres session behind @slow', async () => {
    expect(await backends()).to.have.length(1)
    await node.stop()
    await eventually(async () => expect((await backends()).length).to.equal(0))
  })
  it('detects a silent connection, and misses no change meanwhile @slow', async () => {
    proxy.blackHole()
    await insert(test, 'into-the-void')
    await atHead(node, test)
  })

  it('stops although its connection is silent', async () => {
    await until(() => node.pull.reachability().reachable)
    proxy.blackHole()
    await node.stop()
  })
})
