// Tests that a node follows a real change log through faults, with its follower, pull and listener together.
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import {
  type TestDatabase,
  type TestServer,
  testDatabase,
  testServer,
} from '../../support/datastore/postgres.ts'
import { atHead, type LogNode, startNode } from '../../support/event-log/log-node.ts'
import { eventually, until } from '../../support/wait.ts'

const insert = (test: TestDatabase, ...names: string[]) =>
  test.query('insert into gateway_consumers (username) select unnest($1::text[])', [names])

describe('log follower on Postgres', () => {
  let test: TestDatabase
  let node: LogNode

  beforeEach(async () => {
    test = await testDatabase()
  })

  afterEach(async () => {
    await node.stop()
    await test.drop()
  })

  it('applies every event once and in order under concurrent writes', async () => {
    node = await startNode(test)
    const before = node.follower.applied().position
    await Promise.all(Array.from({ length: 100 }, (_, i) => insert(test, `a${i}`, `b${i}`)))
    await atHead(node, test)
    const expected = Array.from({ length: 200 }, (_, i) => before + 1 + i)
    expect(node.subscriber.positions()).to.deep.equal(expected)
    expect(node.subscriber.loads).to.deep.equal(['start'])
  })

  it('applies a transaction of 10,000 rows as one step @slow', async () => {
    node = await startNode(test)
    await test.query(
      `insert into gateway_consumers (username) select 'n' || n from generate_series(1, 10000) n`,
    )
    await atHead(node, test)
    expect(node.subscriber.transactions.map((events) => events.length)).to.deep.equal([10_000])
  })

  it('detects a change by any client from a notification, long before the next heartbeat', async () => {
    node = await startNode(test, { listening: true, heartbeatIntervalMs: 3_600_000 })
    await insert(test, 'by-psql')
    await atHead(node, test)
    expect(node.subscriber.changes()).to.deep.equal(['create gateway_consumers'])
  })

  it('reads its own write after applying it @slow', async () => {
    node = await startNode(test, { heartbeatIntervalMs: 3_600_000 })
    const { stamp } = await node.database.transaction(
      (trx) =>
        trx
          .insertInto('gateway_consumers' as never)
          .values({ username: 'own' } as never)
          .execute(),
      { actor: null },
    )
    await node.follower.waitForPosition(stamp.position, 5000)
    expect(node.follower.applied()).to.deep.equal(stamp)
  })

  it('reloads if the end of the log was lost @slow', async () => {
    node = await startNode(test)
    await insert(test, 'kept')
    await insert(test, 'lost')
    await atHead(node, test)
    await test.query(`begin; alter table events disable trigger refuse_hole;
      delete from events where position = (select max(position) from events);
      alter table events enable always trigger refuse_hole; commit`)
    await eventually(() => expect(node.follower.counts().loads['other-history']).to.equal(1))
    await atHead(node, test)
    expect(node.subscriber.loads).to.deep.equal(['start', 'other-history'])
  })

  it('reloads if the log has another event at the same position @slow', async () => {
    node = await startNode(test)
    await insert(test, 'one')
    await atHead(node, test)
    await test.query(`begin; alter table events disable trigger refuse_hole;
      delete from events where position = (select max(position) from events);
      alter table events enable always trigger refuse_hole;
      insert into gateway_consumers (username) values ('another'); commit`)
    await eventually(() => expect(node.follower.counts().loads['other-history']).to.equal(1))
    await atHead(node, test)
    expect(node.subscriber.loads).to.deep.equal(['start', 'other-history'])
  })

  it('reloads after a reset event, at its position or later @slow', async () => {
    node = await startNode(test)
    await test.query(`select append_event('log', 'reset', null, null, 1)`)
    await atHead(node, test)
    await insert(test, 'after')
    await atHead(node, test)
    expect(node.subscriber.loads).to.deep.equal(['start', 'reset'])
    expect(node.subscriber.changes()).to.deep.equal(['create gateway_consumers'])
  })

  it('reloads if the events that it needs were pruned', async () => {
    node = await startNode(test, { heartbeatIntervalMs: 3_600_000 })
    await insert(test, 'one')
    await insert(test, 'two')
    await test.query('delete from events where position < (select max(position) from events)')
    node.follower.requestPull()
    await atHead(node, test)
    expect(node.subscriber.loads).to.deep.equal(['start', 'pruned'])
  })
})

describe('log follower during a datastore failure', () => {
  let server: TestServer
  let test: TestDatabase

  before(async () => {
    server = await testServer()
    test = await server.database()
  })

  after(() => server.remove())

  let node: LogNode

  beforeEach(async () => {
    node = await startNode(test, { listening: true })
    await until(() => node.pull.reachability().reachable)
  })

  afterEach(() => node.stop())

  it('continues when the server is back after a stop or crash @slow', async () => {
    for (const [i, end] of (['stop', 'kill'] as const).entries()) {
      await server[end]()
      await until(() => !node.pull.reachability().reachable)
      const applied = node.follower.applied()
      node.follower.requestPull()
      await server.start()
      // The test server commits asynchronously, and so would lose this one in the crash that comes next.
      const write = `begin; set local synchronous_commit = on; insert into gateway_consumers (username) values ('${end}'); commit`
      await until(() => succeeds(test.query('select 1')))
      await test.query(write)
      await atHead(node, test)
      expect(node.follower.applied().position).to.equal(applied.position + 1)
      expect(node.subscriber.transactions).to.have.length(i + 1)
      await until(() => node.pull.reachability().reachable)
    }
    expect(node.subscriber.loads).to.deep.equal(['start'])
  })

  it('opens no connection for a node that has stopped meanwhile @slow', async () => {
    await server.stop()
    await until(() => !node.pull.reachability().reachable)
    await node.stop()
    await server.start()
    await until(() => succeeds(test.query('select 1')))
    // Longer than the first retries would take.
    await systemClock.sleep(700)
    const left = await test.query(`select from pg_stat_activity where application_name like 'troop%'`)
    expect(left).to.deep.equal([])
  })
})

function succeeds(promise: Promise<unknown>): Promise<boolean> {
  return promise.then(
    () => true,
    () => false,
  )
}
