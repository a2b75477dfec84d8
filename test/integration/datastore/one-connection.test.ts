// The pool of a node, which listens and runs statements on one connection.
import { expect } from 'chai'
import { sql } from 'kysely'
import { PostgresRegistry } from '../../../src/cluster/membership/postgres-registry.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import type { Subscription } from '../../../src/event-log/notification-listener.ts'
import { PostgresEventLog } from '../../../src/event-log/postgres-event-log.ts'
import { postgresSubscription } from '../../../src/event-log/postgres-subscription.ts'
import { patientDatabase } from '../../support/admin/gateway-admin.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { eventually, until } from '../../support/wait.ts'

describe("a node's connection pool with a single connection", () => {
  let test: TestDatabase
  let user: string
  let database: Database
  let subscription: Subscription
  let heard: unknown[]
  let delays: number

  before(async () => {
    test = await testDatabase()
    user = `${test.database}_node`
    await test.query(
      `create role "${user}" login password 'node'; grant all on all tables in schema public to "${user}"`,
    )
  })

  after(async () => {
    await test.query(`drop owned by "${user}"; drop role "${user}"`)
    await test.drop()
  })

  afterEach(async () => {
    await subscription?.close()
    await database.stop()
    await eventually(async () => expect((await backends()).length).to.equal(0))
  })

  async function listen(connectionsMax: number, connectTimeoutMs = 60_000): Promise<void> {
    await test.query(`alter role "${user}" connection limit ${connectionsMax}`)
    database = openDatabase(test, {
      user,
      password: 'node',
      poolSize: 4,
      connectTimeoutMs,
      queryTimeoutMs: 60_000,
    })
    database.keepOne()
    heard = []
    delays = 0
    subscription = postgresSubscription(
      database,
      (payload) => heard.push(payload),
      () => delays++,
    )
    await subscription.listening
  }

  const backends = () =>
    test.query('select pid, application_name from pg_stat_activity where usename = $1', [user])
  const notify = (payload: string) => test.query(`select pg_notify('troop_public', $1)`, [payload])
  const readPid = async () =>
    (await sql<{ pid: number }>`select pg_backend_pid() as pid`.execute(database.primary)).rows[0]?.pid

  /** Opens a transaction, and returns the call that ends it. */
  async function hold(): Promise<() => Promise<unknown>> {
    const [begun, done] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const work = async (trx: Database['primary']) => {
      await sql`select 1`.execute(trx)
      begun.resolve()
      return done.promise
    }
    const committed = database.transaction(work, { actor: null })
    await begun.promise
    return () => {
      done.resolve()
      return committed
    }
  }

  it('listens and runs concurrent statements although the server allows no second connection', async () => {
    await listen(1)
    const pids = await Promise.all(Array.from({ length: 20 }, readPid))
    await notify('7')
    await until(() => heard.length > 0)
    expect(heard).to.deep.equal(['7'])
    expect(await backends()).to.deep.equal(
      [...new Set(pids)].map((pid) => ({ pid, application_name: 'troop listener' })),
    )
  })

  it('does not immediately open another connection for callers that find the connection busy', async () => {
    await listen(4)
    await until(() => database.pools().primary?.idle === 1 && database.pools().primary?.inUse === 0)
    const calls = [readPid(), readPid(), readPid()]
    // No timer and no response can come between microtasks.
    for (let turn = 0; turn < 100; turn++) await Promise.resolve()
    expect(database.pools().primary).to.deep.equal({ inUse: 1, idle: 0, waiting: 2 })
    await Promise.all(calls)
  })

  it('sends a heartbeat and a read of the log head ahead of a full queue of statements @slow', async () => {
    await listen(1)
    const commit = await hold()
    let answered = 0
    const reads = Array.from({ length: 300 }, () => readPid().then(() => answered++))
    await Promise.any(reads.map((read) => read.then(() => Promise.reject(), String)))
    const heartbeat = new PostgresRegistry(database).heartbeat('one', 1, 1).then(() => answered)
    const head = new PostgresEventLog(database).head().then(() => answered)
    const answeredBefore = Promise.all([heartbeat, head]).catch(String)
    await commit()
    expect(await answeredBefore).to.deep.equal([0, 0])
    await Promise.allSettled(reads)
  })

  for (const [connectionsMax, writesMax] of [
    [2, 1],
    [-1, 3],
  ] as const) {
    it(`reserves the last of ${writesMax + 1} connections for reads while writes wait`, async () => {
      await listen(connectionsMax)
      const commits: (() => Promise<unknown>)[] = []
      const writes = Array.from({ length: 6 }, async () => commits.push(await hold()))
      await eventually(() => expect(commits.length).to.be.at.least(writesMax))
      expect(await readPid()).to.be.a('number')
      expect(commits).to.have.length(writesMax)
      for (const i of writes.keys()) {
        await eventually(() => expect(commits.length).to.be.above(i))
        await commits[i]?.()
      }
    })
  }

  it('keeps its connection, under the same name, if the server rejects LISTEN', async () => {
    database = openDatabase(test, { user, password: 'node', poolSize: 1, ...patientDatabase })
    const pid = await readPid()
    const client = await database.listeningClient()
    expect(await client.query('LISTEN ""').catch((error) => error.sqlState)).to.equal('42601')
    await client.end()
    client.share()
    expect(await readPid()).to.equal(pid)
    expect(await backends()).to.deep.equal([{ pid, application_name: 'troop' }])
  })

  for (const state of ['idle', 'in use']) {
    it(`closes the listening connection that is ${state} when another one finds the server read-only @slow`, async () => {
      await listen(4)
      const commit = await hold()
      const write = async (trx: Database['primary']) => {
        if (state === 'idle') await commit()
        await sql`set transaction read only; delete from nodes`.execute(trx)
      }
      const error = await database.transaction(write, { actor: null }).catch((error) => error)
      expect(error.sqlState).to.equal('25006')
      await commit()
      await subscription.ended
    })
  }

  it('opens a second connection during a long transaction, and closes it although single statements continue @slow', async () => {
    await listen(4)
    const commit = await hold()
    const further = await readPid()
    await commit()
    await until(async () => (await readPid()) !== further && (await backends()).length === 1)
    expect((await backends())[0].application_name).to.equal('troop listener')
  })

  it('reports that a long transaction delays notifications, and delivers them afterwards @slow', async () => {
    await listen(1)
    const commit = await hold()
    await notify('8')
    const before = delays
    await until(() => delays > before)
    expect(heard).to.deep.equal([])
    await commit()
    await until(() => heard.includes('8'))
  })

  it('lets callers wait beyond the connect timeout while the server rejects a further connection @slow', async () => {
    await listen(1, 3000)
    const commit = await hold()
    const waiting = Promise.all([readPid(), readPid()])
    const before = delays
    await until(() => delays > before + 3)
    await commit()
    const [{ pid }] = await backends()
    expect(await waiting).to.deep.equal([pid, pid])
  })

  it('lets a caller wait for the open connection if a further login fails for any reason @slow', async () => {
    await listen(4)
    await test.query(`alter role "${user}" nologin`)
    const commit = await hold()
    const waiting = readPid().catch((error) => error)
    await until(() => database.pools().primary?.inUse === 1 && delays > 0)
    await commit()
    const answer = await waiting
    await test.query(`alter role "${user}" login`)
    expect(answer).to.equal((await backends())[0].pid)
  })

  it('keeps the open connection while a further login hangs, as at a full pooler @slow', async () => {
    const proxy = await TcpProxy.to(test.host, test.port)
    let isTested = false
    proxy.onRequest = (data, wire) => {
      if (proxy.connections > 1 && data.includes('application_name')) wire.dropAll()
      isTested ||= data.includes('select\0')
    }
    database = openDatabase(test, { user, password: 'node', port: proxy.port, ...patientDatabase })
    database.keepOne()
    const [pid, commit] = [await readPid(), await hold()]
    const waiting = readPid()
    await eventually(() => expect(proxy.connections).to.be.above(1))
    await commit()
    await waiting
    await until(async () => isTested || (await backends()).length === 0)
    const left = await backends()
    await Promise.all([database.stop(), proxy.stop()])
    expect(left).to.deep.equal([{ pid, application_name: 'troop' }])
  })

  it('keeps the listening connection when another one breaks @slow', async () => {
    await listen(4)
    const commit = await hold()
    const rollback = await hold()
    await commit()
    await test.query(
      `select pg_terminate_backend(pid, 60000) from pg_stat_activity where usename = $1 and application_name = 'troop'`,
      [user],
    )
    expect(await rollback().catch((error) => error.code)).to.be.oneOf(['datastore-away', 'outcome-unknown'])
    await notify('9')
    await until(() => heard.includes('9'))
  })
})
