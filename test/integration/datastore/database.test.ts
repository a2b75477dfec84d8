import { once } from 'node:events'
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { sql } from 'kysely'
import pg from 'pg'
import { codeOf, describeError, type TroopError } from '../../../src/base/errors.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { LoginRefused, UserRevoked } from '../../../src/datastore/postgres/errors.ts'
import { requirePostgres15 } from '../../../src/datastore/postgres/migrate.ts'
import { PostgresSession } from '../../../src/datastore/postgres/session.ts'
import { SessionPool } from '../../../src/datastore/postgres/session-pool.ts'
import { postgresSubscription } from '../../../src/event-log/postgres-subscription.ts'
import { patientDatabase } from '../../support/admin/gateway-admin.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'
import { freePort } from '../../support/network/free-port.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { eventually, until } from '../../support/wait.ts'

describe('Postgres database', () => {
  let test: TestDatabase
  let proxy: TcpProxy
  const opened: Database[] = []

  before(async () => {
    test = await testDatabase()
  })

  beforeEach(async () => {
    proxy = await TcpProxy.to(test.host, test.port)
  })

  afterEach(async () => {
    await proxy.stop()
    await Promise.all(opened.splice(0).map((database) => database.stop()))
    await test.query('delete from gateway_consumers')
  })

  after(() => test.drop())

  function open(options: Parameters<typeof openDatabase>[1] = {}): Database {
    const database = openDatabase(test, { ...patientDatabase, ...options })
    opened.push(database)
    return database
  }

  function insert(database: Database, username: string) {
    return database.transaction(
      (trx) => sql`insert into gateway_consumers (username) values (${username})`.execute(trx),
      { actor: null },
    )
  }

  async function exists(username: string): Promise<boolean> {
    return (await test.query('select from gateway_consumers where username = $1', [username])).length > 0
  }

  async function failure(promise: Promise<unknown>): Promise<Error & { sqlState?: string }> {
    return promise.then(
      () => expect.fail('it did not fail'),
      (error) => error,
    )
  }

  const ping = (database: Database) => sql<{ one: number }>`select 1::bigint as one`.execute(database.primary)

  it('reports a lock if its trial write waits behind another waiting session @slow', async () => {
    const database = open({ queryTimeoutMs: 2000 })
    await test.query(`insert into datastore_identity (server, database) values ('one', 'one')`)
    await database.requireWritable()
    const touch = 'update datastore_identity set server = server'
    const holder = new pg.Client(test)
    await holder.connect()
    try {
      await holder.query(`begin; ${touch}`)
      const waiter = failure(test.query(`set local lock_timeout = 1200; ${touch}`))
      const waiting = `select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`
      await Promise.race([waiter, until(async () => (await test.query(waiting)).length > 0)])
      const error = await failure(database.requireWritable())
      expect(error).to.include({ condition: 'locked' })
      expect(error.message).to.include('Postgres takes no changes')
      await waiter
    } finally {
      await holder.end()
      await test.query('delete from datastore_identity')
    }
  })

  it('commits the write of a user only if the user still has its roles', async () => {
    const database = open()
    const [{ id }] = await test.query(
      `insert into gateway_rbac_users (name, token_hash, roles) values ('ann', 'hash', '["admin"]') returning id`,
    )
    const insertAsUser = (username: string, meanwhile: string) =>
      database.transaction(
        async (trx) => {
          await test.query(meanwhile)
          await sql`insert into gateway_consumers (username) values (${username})`.execute(trx)
        },
        { actor: { name: 'ann', userId: id, roles: ['admin'] } },
      )
    await insertAsUser('in time', `update gateway_rbac_users set comment = 'stays'`)
    const error = await failure(
      insertAsUser('too late', `update gateway_rbac_users set roles = '["read-only"]'`),
    )
    expect(error).to.be.instanceOf(UserRevoked)
    expect([await exists('in time'), await exists('too late')]).to.deep.equal([true, false])
  })

  it('gives each of many concurrent transactions its own position in the log', async () => {
    const database = open()
    const committed = await Promise.all(
      Array.from({ length: 60 }, async (_, i) => ({ i, ...(await insert(database, `u${i}`)) })),
    )
    const events = await test.query(
      `select position::int, encode(digest, 'hex') as digest, body::jsonb -> 'new' ->> 'username' as username
       from events where position > 1`,
    )
    const expected = new Map(events.map(({ username, ...stamp }) => [username, stamp]))
    for (const { i, stamp } of committed) expect(stamp).to.deep.equal(expected.get(`u${i}`))
  })

  it("returns the position of a transaction's last event, and records the actor in all of them", async () => {
    const { stamp } = await open().transaction(
      async (trx) => {
        for (const name of ['x', 'y', 'z'])
          await sql`insert into gateway_consumers (username) values (${name})`.execute(trx)
      },
      { actor: `o'neil \\ "x"` },
    )
    const events = await test.query(
      `select position::int, first::int, body::jsonb ->> 'actor' as actor from events order by position desc limit 3`,
    )
    expect(events[0].position).to.equal(stamp.position)
    expect(events[2].first).to.equal(stamp.position - 2)
    for (const event of events) expect(event.actor).to.equal(`o'neil \\ "x"`)
  })

  it("clears the actor before the connection's next transaction", async () => {
    const database = open({ poolSize: 1 })
    await database.transaction(async () => {}, { actor: 'alice' })
    const { rows } = await sql<{ actor: string }>`
      select current_setting('troop.actor', true) as actor`.execute(database.primary)
    expect(rows[0]?.actor || null).to.equal(null)
  })

  it('rolls back a transaction whose callback throws', async () => {
    const database = open({ poolSize: 1 })
    const work = database.transaction(
      async (trx) => {
        await sql`insert into gateway_consumers (username) values ('never')`.execute(trx)
        throw new Error('changed my mind')
      },
      { actor: null },
    )
    expect((await failure(work)).message).to.equal('changed my mind')
    expect(await exists('never')).to.equal(false)
    await ping(database)
  })

  it('rejects a statement that arrives after the end of its transaction', async () => {
    const database = open({ poolSize: 1 })
    let late: Promise<unknown> = Promise.resolve()
    const work = database.transaction(
      async (trx) => {
        const first = sql`select pg_sleep(0.05)`.execute(trx)
        late = failure(sql`insert into gateway_consumers (username) values ('late')`.execute(trx))
        await Promise.race([first, Promise.reject(new Error('gave up'))])
      },
      { actor: null },
    )
    expect((await failure(work)).message).to.equal('gave up')
    expect(await late).to.have.property('message', 'a statement was sent after the end of its transaction')
    await insert(database, 'next')
    expect(await exists('late')).to.equal(false)
  })

  it('reads 8-byte integers as numbers, and rejects those beyond the safe range', async () => {
    const database = open()
    expect((await ping(database)).rows[0]?.one).to.equal(1)
    const error = await failure(sql`select 9007199254740993::bigint`.execute(database.primary))
    expect(error.message).to.match(/query failed|safe range/)
  })

  it('reports an unknown outcome if the response to COMMIT is lost', async () => {
    const database = open({ port: proxy.port, poolSize: 2 })
    proxy.onRequest = (data, wire) => data.includes('set constraints') && wire.dropNextResponse()
    const error = await failure(insert(database, 'committed'))
    expect(codeOf(error)).to.equal('outcome-unknown')
    await until(() => exists('committed'))
    proxy.onRequest = () => {}
    await insert(database, 'after')
  })

  it('reports an unknown outcome if the server shuts down during COMMIT, whatever its reason', async () => {
    for (const [severity, state] of [
      ['PANIC', '58030'],
      ['FATAL', '53100'],
      ['PANIK', '58030'],
    ] as const) {
      const database = open({ port: proxy.port })
      proxy.onRequest = (data, wire) => {
        if (!data.includes('set constraints')) return
        wire.dropNextResponse()
        wire.answer(errorResponse(severity, state))
      }
      const error = await failure(insert(database, `during ${severity} ${state}`))
      expect(codeOf(error), `${severity} ${state}`).to.equal('outcome-unknown')
      proxy.onRequest = () => {}
    }
  })

  it('reports that nothing was changed if the server rejects COMMIT', async () => {
    await test.query(`
      create function refuse() returns trigger language plpgsql as $$ begin
        raise exception 'no' using errcode = '53100'; end $$;
      create constraint trigger refuse after insert on gateway_consumers
        deferrable initially deferred for each row execute function refuse()`)
    const error = await failure(insert(open(), 'refused'))
    await test.query('drop function refuse cascade')
    expect(error).to.include({ code: 'datastore-error', sqlState: '53100' })
    expect(await exists('refused')).to.equal(false)
  })

  it('reports that nothing was changed if the connection was lost before COMMIT', async () => {
    const database = open({ port: proxy.port })
    const work = database.transaction(
      async (trx) => {
        await sql`insert into gateway_consumers (username) values ('lost')`.execute(trx)
        proxy.cut()
        await until(() => false || true)
        await new Promise((resolve) => setImmediate(resolve))
      },
      { actor: null },
    )
    expect(codeOf(await failure(work))).to.be.oneOf(['datastore-away', 'outcome-unknown'])
    expect(await exists('lost')).to.equal(false)
  })

  it('reports an unreachable datastore if connections are refused, closed or silent @slow', async () => {
    const database = open({ port: proxy.port, poolSize: 1, queryTimeoutMs: 2000 })
    await ping(database)
    proxy.onRequest = (_, wire) => wire.cut()
    expect(codeOf(await failure(ping(database)))).to.equal('datastore-away')
    proxy.onRequest = () => {}
    await ping(database)
    proxy.blackHole()
    expect(codeOf(await failure(ping(database)))).to.equal('datastore-away')
    await ping(database)
    await proxy.stop()
    expect(codeOf(await failure(ping(database)))).to.equal('datastore-away')
    proxy = await TcpProxy.to(test.host, test.port)
  })

  it('replaces idle connections that the server has terminated @slow', async () => {
    const database = open()
    await openConnections(database, 5)
    expect(database.pools().primary).to.deep.equal({ inUse: 0, idle: 5, waiting: 0 })
    await test.query(
      `select pg_terminate_backend(pid, 60000) from pg_stat_activity
       where datname = current_database() and application_name = 'troop'`,
    )
    const answers = await Promise.allSettled(Array.from({ length: 5 }, () => ping(database)))
    for (const answer of answers) {
      if (answer.status === 'rejected') expect(codeOf(answer.reason)).to.equal('datastore-away')
    }
    await ping(database)
  })

  it('gives a caller the first free connection, although a new one is opening for it', async () => {
    const database = open({ port: proxy.port })
    await ping(database)
    proxy.onRequest = (data, wire) => {
      if (data.includes('application_name')) wire.dropAll()
    }
    await Promise.all([ping(database), ping(database), ping(database)])
    expect(database.pools().primary).to.deep.equal({ inUse: 2, idle: 1, waiting: 0 })
  })

  it('opens connections to the primary and the replica in the background, and replaces lost ones @slow', async () => {
    const database = open({ port: proxy.port, readUrl: `postgres://127.0.0.1:${proxy.port}` })
    const areWarm = () => Object.values(database.pools()).every(({ idle }) => idle > 0)
    database.keepWarm()
    await until(areWarm)
    const { connections } = proxy
    proxy.cut()
    await until(() => proxy.connections > connections && areWarm())
  })

  it('checks the idle connections that it keeps open, and closes silent and surplus ones', async () => {
    const sessions: PostgresSession[] = []
    const create = () => {
      const session = new PostgresSession({ ...test, port: proxy.port })
      sessions.push(session)
      return session
    }
    const options = { create, max: 5, waitMs: 5000, idleMs: 20 }
    const pool = new SessionPool({ ...options, onIdleLost: () => {} })
    let tests = 0
    proxy.onRequest = (data) => {
      if (data.includes('select')) tests++
    }
    pool.keepWarm(3)
    pool.keepWarm(2)
    await until(() => tests > 4 && pool.size === 2 && pool.use.idle === 2)
    expect(proxy.connections).to.equal(3)
    // The limit begins only now, since a busy server could exceed it. pg reads it for each statement.
    for (const session of sessions) Reflect.get(session, 'connectionParameters').query_timeout = 500
    proxy.blackHole()
    await eventually(() => expect(pool.size).to.equal(0))
    await pool.end()
  })

  it('closes the sockets to a silent server, which would keep the process alive', async () => {
    const { user, password, database } = test
    const session = new PostgresSession({ host: '127.0.0.1', port: proxy.port, user, password, database })
    const pool = new SessionPool({
      create: () => session,
      max: 1,
      waitMs: 10_000,
      idleMs: 10_000,
      onIdleLost: () => {},
    })
    pool.release(await pool.take(), false)
    proxy.blackHole()
    await pool.end()
    await until(() => session.connection.stream.destroyed)
  })

  it('survives a session that the server ends while it becomes ready', async () => {
    const message = (type: string, body: string) => {
      const length = Buffer.alloc(4)
      length.writeInt32BE(body.length + 4)
      return Buffer.concat([Buffer.from(type), length, Buffer.from(body, 'latin1')])
    }
    const ended = 'SFATAL\0VFATAL\0C57P01\0Mterminating connection due to administrator command\0\0'
    // Sent in one piece, as a server does if the session was terminated meanwhile.
    const pieces = [message('R', '\0\0\0\0'), message('Z', 'I'), message('E', ended)]
    proxy.onRequest = (_, wire) => {
      wire.dropNextResponse()
      wire.answer(Buffer.concat(pieces))
    }
    const database = open({ port: proxy.port })
    for (let i = 0; i < 3; i++) expect(codeOf(await failure(ping(database)))).to.equal('datastore-away')
    proxy.onRequest = () => {}
    expect((await ping(database)).rows).to.deep.equal([{ one: 1 }])
  })

  it('reports an invalid statement with its SQLSTATE', async () => {
    const error = await failure(sql`select * from nothing`.execute(open().primary))
    expect(codeOf(error)).to.equal('datastore-error')
    expect(error).to.have.property('sqlState', '42P01')
    expect(error.message).to.equal('the database refused: relation "nothing" does not exist')
  })

  it('reports the setting that is wrong if the first connection fails', async () => {
    const faults = {
      'postgres.password': { password: 'wrong' },
      'postgres.database': { database: 'nothere' },
      'postgres.port': { port: await freePort() },
      'postgres.host': { host: 'nowhere.invalid' },
      'postgres.ssl.enabled': { ssl: true },
    }
    for (const [setting, options] of Object.entries(faults)) {
      const error = await failure(requirePostgres15(open(options).primary))
      expect((error as TroopError).hint, setting).to.include(setting)
    }
  })

  it('queues at most 64 callers for a connection, and rejects others with an error', async () => {
    const database = open({ poolSize: 1, connectTimeoutMs: 60_000 })
    await ping(database)
    const calls = Array.from({ length: 100 }, () => sql`select pg_sleep(0.001)`.execute(database.primary))
    const results = await Promise.allSettled(calls)
    const refused = results.flatMap((result) => (result.status === 'rejected' ? [result.reason] : []))
    expect(results.length - refused.length).to.be.within(64, 65)
    for (const error of refused) {
      expect(codeOf(error)).to.equal('datastore-error')
      expect(error.message).to.equal('the queue for database connections is full (64 waiting)')
    }
  })

  it('shares existing connections while the server allows no more, and opens more later @slow', async () => {
    await test.query(`create role few login password 'few' connection limit 1`)
    const database = open({ user: 'few', password: 'few', poolSize: 4 })
    const sleep = () => sql`select pg_sleep(0.01)`.execute(database.primary)
    const many = () => Promise.all(Array.from({ length: 8 }, sleep))
    // Postgres may reject all of several logins that compete for the last connection.
    await sleep()
    await many()
    // A connection counts as used until the server has rejected it.
    await until(() => database.pools().primary?.inUse === 0)
    expect(database.pools().primary).to.deep.equal({ inUse: 0, idle: 1, waiting: 0 })
    await test.query('alter role few connection limit 4')
    await until(async () => {
      await many()
      return database.pools().primary?.idle === 4
    })
    await database.stop()
    await test.query('drop role few')
  })

  it('fails concurrent callers if the server has no connection for any of them', async () => {
    await test.query(`create role excluded login password 'excluded' connection limit 0`)
    const database = open({ user: 'excluded', password: 'excluded', poolSize: 2 })
    const errors = await Promise.all([1, 2, 3].map(() => failure(ping(database))))
    expect(errors.map(codeOf)).to.deep.equal(Array(3).fill('datastore-away'))
    await test.query('drop role excluded')
  })

  it('counts used, idle and awaited connections, separately for a replica', async () => {
    const database = open({ poolSize: 2 })
    const done = Promise.withResolvers<void>()
    const work = Array.from({ length: 3 }, () => database.transaction(() => done.promise, { actor: null }))
    await until(() => database.pools().primary?.inUse === 2)
    expect(database.pools()).to.deep.equal({ primary: { inUse: 2, idle: 0, waiting: 1 } })
    done.resolve()
    await Promise.all(work)
    // The first connection can do all the work while the second still opens, and counts as used.
    await until(() => database.pools().primary?.inUse === 0)
    expect(database.pools()).to.deep.equal({ primary: { inUse: 0, idle: 2, waiting: 0 } })
    const { user, password, host, port, database: name } = test
    const replicated = open({ readUrl: `postgres://${user}:${password}@${host}:${port}/${name}` })
    await sql`select 1`.execute(replicated.replica)
    const { primary, replica } = replicated.pools()
    expect([primary?.idle, replica?.idle]).to.deep.equal([0, 1])
  })

  it('lets the server cancel statements and lock waits before the client times out @slow', async () => {
    const database = open({ queryTimeoutMs: 1000 })
    const slow = await failure(sql`select pg_sleep(5)`.execute(database.primary))
    expect(slow).to.have.property('sqlState', '57014')
    await test.query(`insert into gateway_consumers (username) values ('locked')`)
    const locked = open().transaction(
      async (trx) => {
        await sql`update gateway_consumers set custom_id = '1' where username = 'locked'`.execute(trx)
        const other = open({ queryTimeoutMs: 1000 })
        // The lock timeout comes first only if the wait begins within 200 ms. A new session loads its
        // catalogs before that.
        await sql`update gateway_consumers set custom_id = '2' where username = 'missing'`.execute(
          other.primary,
        )
        return failure(
          sql`update gateway_consumers set custom_id = '2' where username = 'locked'`.execute(other.primary),
        )
      },
      { actor: null },
    )
    expect((await locked).value).to.have.property('sqlState', '55P03')
  })

  it('sends no startup parameter that PgBouncer rejects, and still applies the session limits', async () => {
    const names: string[][] = []
    proxy.onRequest = (data) => {
      // Protocol 3.0: length and version, then names and values, each ended by a zero byte.
      if (data.length < 8 || data.readInt32BE(4) !== 196_608) return
      const fields = data.toString('utf8', 8).split('\0')
      names.push(fields.filter((field, i) => i % 2 === 0 && field !== ''))
    }
    const database = open({ port: proxy.port, queryTimeoutMs: 2000 })
    await listenOnce(database)
    const settings = `select current_setting('statement_timeout') as statement, current_setting('lock_timeout') as lock,
      current_setting('idle_in_transaction_session_timeout') as idle, current_setting('timezone') as timezone,
      current_setting('tcp_keepalives_idle') as keepalive`
    const expected = { statement: '2s', lock: '200ms', idle: '2s', timezone: 'UTC', keepalive: '10' }
    expect((await sql.raw(settings).execute(database.primary)).rows).to.deep.equal([expected])
    const allowed = ['user', 'database', 'application_name', 'client_encoding']
    expect(new Set(names.map(String))).to.deep.equal(new Set([String(allowed)]))
  })

  it('waits neither for a silent first host nor for the statements that hang on the previous server @slow', async () => {
    const next = await TcpProxy.to(test.host, test.port)
    try {
      const url = `host=127.0.0.1,127.0.0.1,${test.host} port=${proxy.port},${next.port},${test.port}`
      const database = open({ url, connectTimeoutMs: 600_000, queryTimeoutMs: 600_000 })
      proxy.isolate()
      await Promise.all([ping(database), ping(database), ping(database)])
      const subscription = postgresSubscription(database, () => {})
      await subscription.listening
      // Only the check of the listener makes the node look for another server.
      next.isolate()
      const hanging = failure(ping(database))
      await failure(subscription.ended)
      await subscription.close()
      expect(codeOf(await hanging)).to.equal('datastore-away')
      await ping(database)
    } finally {
      await next.stop()
    }
  })

  it('does not give up TLS for sslmode=prefer because the server is unreachable', async () => {
    const requests: string[] = []
    const away = createServer((socket) =>
      socket.once('data', (message) => {
        requests.push(message.includes('user') ? 'login' : 'TLS')
        socket.destroy()
      }),
    )
    await once(away.listen(0, '127.0.0.1'), 'listening')
    const { port } = away.address() as AddressInfo
    await failure(ping(open({ url: `postgres://127.0.0.1:${port}?sslmode=prefer` })))
    away.close()
    expect(requests).to.deep.equal(['TLS', 'TLS'])
  })

  it('counts a rejected login as an outage, and reports the reason', async () => {
    for (const [options, reason] of [
      [{ password: 'wrong' }, 'password authentication failed'],
      [{ database: 'renamed' }, 'database "renamed" does not exist'],
      [{ database: 'template0' }, 'not currently accepting connections'],
    ] as const) {
      const error = await failure(sql`select 1`.execute(open(options).primary))
      expect(error).to.be.instanceOf(LoginRefused).and.include({ code: 'datastore-away' })
      expect(describeError(error)).to.include(reason)
    }
  })

  it('ignores environment variables of libpq, except for a password that the settings lack @slow', async () => {
    const { host, port, user, password, database } = test
    const variables = {
      PGSSLMODE: 'require',
      PGSSLNEGOTIATION: 'direct',
      PGOPTIONS: '-c search_path=elsewhere',
    }
    Object.assign(process.env, variables)
    try {
      const whole = open({ readUrl: `postgres://${user}:${password}@${host}:${port}/${database}` })
      const short = open({ readUrl: `postgres://${host}:${port}` })
      const withoutHost = open({ readUrl: `postgres:///${database}?host=${host}&port=${port}` })
      for (const kysely of [whole.primary, whole.replica, short.replica, withoutHost.replica]) {
        const { rows } =
          await sql`select current_setting('search_path') as path, current_database() as name`.execute(kysely)
        expect(rows).to.deep.equal([{ path: '"$user", public', name: database }])
      }
      await listenOnce(whole)
      for (const readUrl of [undefined, `postgres://${host}:${port}`]) {
        const { replica } = open({ password: undefined, readUrl })
        const error = await failure(sql`select 1`.execute(replica))
        expect(error.message).to.equal('the database requires a password, but postgres.password is not set')
        process.env.PGPASSWORD = password
        await sql`select 1`.execute(replica)
        delete process.env.PGPASSWORD
      }
      expect(process.env).to.include(variables)
    } finally {
      for (const name of [...Object.keys(variables), 'PGPASSWORD']) delete process.env[name]
    }
  })

  it('takes a password that the settings lack from ~/.pgpass, if only its owner has access', async () => {
    const { host, port, user, password } = test
    const { HOME } = process.env
    const home = await mkdtemp(join(tmpdir(), 'troop-home-'))
    const lines = [
      '#*:*:*:*:wrong',
      `${host}:1:*:*:wrong`,
      `${host}:${port}:*:${user}:${password}`,
      '*:*:*:*:wrong',
    ]
    await writeFile(join(home, '.pgpass'), lines.join('\r\n'), { mode: 0o600 })
    process.env.HOME = home
    try {
      const database = open({ password: undefined })
      await sql`select 1`.execute(database.primary)
      await listenOnce(database)
      await chmod(join(home, '.pgpass'), 0o644)
      const error = await failure(sql`select 1`.execute(open({ password: undefined }).primary))
      expect(error.message).to.include('other users can access the file')
    } finally {
      process.env.HOME = HOME
      await rm(home, { recursive: true })
    }
  })

  it('runs one statement at a time per connection', async () => {
    const warnings: Error[] = []
    const onWarning = (warning: Error) => warnings.push(warning)
    process.on('warning', onWarning)
    await open().transaction(
      async (trx) => {
        await Promise.all([1, 2, 3].map((n) => sql`select ${n}::int`.execute(trx)))
      },
      { actor: null },
    )
    await new Promise((resolve) => setImmediate(resolve))
    process.off('warning', onWarning)
    expect(warnings).to.deep.equal([])
  })
})

/** Postgres' message of an error (protocol 3.0, ErrorResponse). */
function errorResponse(severity: string, sqlState: string): Buffer {
  const fields = Buffer.from(`S${severity}\0C${sqlState}\0Mcould not write to file\0\0`)
  const head = Buffer.alloc(5)
  head.write('E')
  head.writeInt32BE(4 + fields.length, 1)
  return Buffer.concat([head, fields])
}

/**
 * Opens exactly `count` connections, one after the other. Concurrent callers can open more: if a later login
 * ends first, its connection goes to the first caller, and the pool opens another for the later one.
 */
async function openConnections(database: Database, count: number): Promise<void> {
  if (count > 0) await database.primary.connection().execute(() => openConnections(database, count - 1))
}

async function listenOnce(database: Database): Promise<void> {
  const subscription = postgresSubscription(database, () => {})
  await subscription.listening
  await subscription.close()
}
