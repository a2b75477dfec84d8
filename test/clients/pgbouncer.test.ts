// PgBouncer between the nodes and Postgres. In transaction mode, each transaction may run in another session.
import { expect } from 'chai'
import { sql } from 'kysely'
import pg from 'pg'
import { gatewayMigrations, retiredMigrations } from '../../migrations/migrations.ts'
import { systemClock } from '../../src/base/clock.ts'
import type { Database } from '../../src/datastore/postgres/database.ts'
import { LoginRefused } from '../../src/datastore/postgres/errors.ts'
import { buildLogIndexes } from '../../src/datastore/postgres/log-indexes.ts'
import {
  migrateUp,
  ownModules,
  requirePostgres15,
  resetDatabase,
} from '../../src/datastore/postgres/migrate.ts'
import { probeSharing } from '../../src/datastore/postgres/shared-sessions.ts'
import { Upstream } from '../../src/testing/upstream.ts'
import { type TestDatabase, testDatabase } from '../support/datastore/postgres.ts'
import { openDatabase } from '../support/event-log/log.ts'
import { NodeProcess, patientCluster, type TestResponse } from '../support/node/node-process.ts'
import { untilAllNodesCounted } from '../support/node/recovery.ts'
import { PgBouncer } from '../support/programs/pgbouncer.ts'
import { requireProgram } from '../support/programs/program.ts'
import { Traffic } from '../support/proxy/traffic.ts'
import { eventually } from '../support/wait.ts'

describe('a connection through PgBouncer', () => {
  let program: string
  let test: TestDatabase
  let pooler: PgBouncer
  let database: Database

  before(async function () {
    program = requireProgram(this, 'pgbouncer')
    test = await testDatabase()
  })
  after(() => test?.drop())
  afterEach(async () => {
    await database.stop()
    await pooler.stop()
  })

  async function open(settings: Record<string, string | number>): Promise<void> {
    pooler = await PgBouncer.start(program, test, settings)
    database = openDatabase(test, { port: pooler.address.port, queryTimeoutMs: 2000 })
  }

  const settings = `current_setting('statement_timeout') as timeout, current_setting('timezone') as timezone`

  it('applies its session settings to each kind of statement, and leaves the session as it was', async () => {
    await open({ default_pool_size: 1 })
    await pooler.query(`set statement_timeout = '1h'`)
    const before = await pooler.query(`select ${settings}`)
    const plain = sql`select ${sql.raw(settings)}`
    const bound = sql`${plain} where ${1}::int = 1`
    const found = [
      (await plain.execute(database.primary)).rows,
      (await bound.execute(database.primary)).rows,
      (await database.transaction((trx) => bound.execute(trx), { actor: null })).value.rows,
      ...(await database.readTransaction((read) => read([plain]))),
    ]
    expect(found).to.deep.equal(Array(4).fill([{ timeout: '2s', timezone: 'UTC' }]))
    expect(await pooler.query(`select ${settings}`)).to.deep.equal(before)
  })

  it('builds an index on the change log in a schema of its own, also with a single server session', async () => {
    await open({ default_pool_size: 1 })
    await test.query('create schema "Indexed"')
    const there = openDatabase(test, { port: pooler.address.port, schema: 'Indexed' })
    try {
      await migrateUp(there.primary, ownModules, systemClock)
      await test.query('drop index "Indexed".events_subjects')
      expect(await buildLogIndexes(there, { clock: systemClock })).to.equal('complete')
      expect(await test.query(`select from pg_indexes where indexname = 'events_subjects'`)).to.have.length(2)
    } finally {
      await there.stop()
      await test.query('drop schema "Indexed" cascade')
    }
  })

  for (const path of ['', 'information_schema']) {
    it(`finds its tables in a session whose search path another program has set to "${path}"`, async () => {
      await open({ default_pool_size: 1 })
      await pooler.query(`select set_config('search_path', '${path}', false)`)
      const genesis = sql`select from events where position = ${0}`
      expect((await genesis.execute(database.primary)).rows).to.have.length(1)
      const { value } = await database.transaction((trx) => genesis.execute(trx), { actor: null })
      expect(value.rows).to.have.length(1)
    })
  }

  it('deletes a consumer group in a session where pg_dump has forbidden views', async () => {
    await open({ default_pool_size: 1 })
    await test.query(`insert into gateway_consumer_groups (name) values ('gold')`)
    await pooler.query(`set restrict_nonsystem_relation_kind = 'view, foreign-table'`)
    const deletion = sql`delete from gateway_consumer_groups`
    const { value } = await database.transaction((trx) => deletion.execute(trx), { actor: null })
    expect(value.numAffectedRows).to.equal(1n)
  })

  const plainWrite = sql`delete from nodes where false`
  const writes = [
    () => plainWrite.execute(database.primary),
    () => sql`delete from nodes where name = ${'absent'}`.execute(database.urgent),
    () => database.transaction((trx) => plainWrite.execute(trx), { actor: null }),
  ]
  const outcomeOf = (work: Promise<unknown>) =>
    work.then(
      () => 'written',
      (error) => error.sqlState,
    )

  it('writes in a session that another program has left read-only, and leaves it so', async () => {
    await open({ default_pool_size: 1 })
    await pooler.query('set default_transaction_read_only = on')
    const { user, password, host, port, database: name } = pooler.address
    const url = `postgres://${user}:${password}@${host}:${port}/${name}?target_session_attrs=read-write`
    for (const write of writes) {
      await database.stop()
      database = openDatabase(test, { url })
      expect([await outcomeOf(write()), await outcomeOf(write())]).to.deep.equal(['written', 'written'])
      const readOnly = [{ transaction_read_only: 'on' }]
      const [ofRead] = await database.readTransaction((read) => read([sql`show transaction_read_only`]))
      expect([ofRead, await pooler.query('show transaction_read_only')]).to.deep.equal([readOnly, readOnly])
    }
  })

  it('does not write to a database that is configured as read-only, whatever a session was left with', async () => {
    await open({ default_pool_size: 1 })
    await pooler.query('set default_transaction_read_only = on')
    await plainWrite.execute(database.primary)
    await test.query(`alter database "${test.database}" set default_transaction_read_only = on`)
    try {
      await pooler.command('reconnect')
      for (const left of ['on', 'off']) {
        await pooler.query(`set default_transaction_read_only = ${left}`)
        for (const write of writes) expect(await outcomeOf(write()), left).to.equal('25006')
      }
    } finally {
      await test.query(
        `begin read write; alter database "${test.database}" reset default_transaction_read_only; commit`,
      )
    }
  })

  it('counts concurrently, also without the pooler, if sessions have a stricter isolation level', async () => {
    await open({})
    await test.query('create table hits as select 0 as count')
    await test.query(`alter database "${test.database}" set default_transaction_isolation = serializable`)
    const direct = openDatabase(test)
    try {
      const hit = sql`update hits set count = count + ${1} returning pg_sleep(0.1)`
      const hits = [database, direct, database, direct].map(({ urgent }) => outcomeOf(hit.execute(urgent)))
      expect(await Promise.all(hits)).to.deep.equal(Array(4).fill('written'))
    } finally {
      await direct.stop()
      await test.query(`alter database "${test.database}" reset default_transaction_isolation`)
    }
  })

  it("keeps using a gateway schema that only the pooler's search path points to", async () => {
    await open({ default_pool_size: 1 })
    await test.query('alter schema public rename to moved')
    try {
      await pooler.query('set search_path = moved')
      expect(await database.placement()).to.deep.equal({ schema: 'moved' })
    } finally {
      await test.query('alter schema moved rename to public')
    }
  })

  it('keeps two schemas apart in one session of the server', async () => {
    await open({ default_pool_size: 1 })
    await test.query('create schema one; create schema "Two"')
    const both = ['one', 'Two'].map((schema) => openDatabase(test, { port: pooler.address.port, schema }))
    const names: unknown[] = []
    for (const { primary } of [...both, database, ...both])
      names.push(
        (await sql<{ name: string }>`select current_schema() as name`.execute(primary)).rows[0]?.name,
      )
    await Promise.all(both.map((one) => one.stop()))
    expect(names).to.deep.equal(['one', 'Two', 'public', 'one', 'Two'])
  })

  it("does not use a schema with Kong's tables", async () => {
    await open({ default_pool_size: 1 })
    await test.query('create schema kong; create table kong.schema_meta (last_executed text)')
    const beside = openDatabase(test, { port: pooler.address.port, schema: 'kong' })
    const { rows } = await sql`show search_path`.execute(beside.primary).finally(() => beside.stop())
    expect(rows).to.deep.equal([{ search_path: '"troop_beside_kong"' }])
  })

  it('lets the server cancel a slow statement, and goes on after errors', async () => {
    await open({ default_pool_size: 1 })
    const stateOf = (work: Promise<unknown>) => work.catch((error) => error.sqlState)
    expect(await stateOf(sql`select pg_sleep(${60})`.execute(database.primary))).to.equal('57014')
    expect(await stateOf(database.readTransaction((read) => read([sql`select 1 / 0`])))).to.equal('22012')
    const changed = await sql`insert into consumers (username) values (${'ann'})`.execute(database.primary)
    expect(changed.numAffectedRows).to.equal(1n)
  })

  it('reports a wrong password or user as a rejected login, also to concurrent callers', async () => {
    await open({})
    for (const login of [{ password: 'wrong' }, { user: 'unknown' }]) {
      const refused = openDatabase(test, { port: pooler.address.port, ...login })
      const errors = await Promise.all(
        [1, 2].map(() => requirePostgres15(refused.primary).catch((error) => error)),
      )
      await refused.stop()
      for (const error of errors)
        expect(error).to.be.instanceOf(LoginRefused).with.property('hint').that.includes('postgres.password')
    }
  })

  for (const [mode, roundRobin, shares] of [
    ['transaction', 0, true],
    ['transaction', 1, true],
    ['session', 0, false],
  ] as const) {
    it(`recognizes ${mode} mode with server_round_robin = ${roundRobin}`, async () => {
      await open({ pool_mode: mode, server_round_robin: roundRobin })
      await Promise.all([1, 2, 3].map(() => pooler.query('select pg_sleep(0.2)')))
      expect(await database.sharesSessions()).to.equal(shares)
    })
  }

  it('recognizes transaction mode if two sessions alternate, and another client uses one of them in between', async () => {
    await open({ default_pool_size: 2, server_round_robin: 1 })
    await Promise.all([1, 2].map(() => pooler.query('select pg_sleep(0.2)')))
    await sql`select`.execute(database.ungated)
    const client = new pg.Client({ ...pooler.address })
    let statements = 0
    const probe = {
      connect: () => client.connect(),
      close: () => client.end(),
      async query(text: string) {
        if (++statements === 2) await pooler.query('select')
        return client.query(text)
      },
    }
    expect(await probeSharing(probe as never, database.ungated)).to.equal(true)
  })
})

describe('nodes behind PgBouncer in transaction mode', () => {
  const poolSize = 3
  let test: TestDatabase
  let pooler: PgBouncer
  let upstream: Upstream
  let first: NodeProcess
  let second: NodeProcess

  before(async function () {
    const program = requireProgram(this, 'pgbouncer')
    test = await testDatabase()
    const direct = openDatabase(test)
    await resetDatabase(direct.primary, systemClock).finally(() => direct.stop())
    upstream = await new Upstream().start()
    pooler = await PgBouncer.start(program, test, { default_pool_size: poolSize, server_round_robin: 1 })
    const postgres = { ...pooler.address, connect_timeout: '10s', query_timeout: '4s' }
    first = await NodeProcess.prepare(pooler.address, { cluster: patientCluster, postgres })
    second = await NodeProcess.prepare(pooler.address, { cluster: patientCluster, postgres })
  })
  after(async () => {
    await Promise.all([first?.remove(), second?.remove()])
    await pooler?.stop()
    await upstream?.stop()
    await test?.drop()
  })

  /** Takes the lock for migrations as versions 0.1.0 and 0.2.0 do. */
  async function lockMigrations(): Promise<pg.Client> {
    const client = new pg.Client({ ...test })
    await client.connect()
    await client.query(`select pg_advisory_lock(hashtextextended('troop:migrations:public', 0))`)
    return client
  }

  const appliedBy = ({ headers }: TestResponse) => headers.get('x-troop-applied')
  const enter = async (node: NodeProcess, key: string) => (await node.call(`/guarded?apikey=${key}`)).status

  it('start together on an empty database, after they have logged that they wait for the migration lock', async () => {
    const old = await lockMigrations()
    const launched = Promise.all([first.launch(), second.launch()])
    await Promise.all(
      [first, second].map((node) => node.logged(/Waiting for session \d+, which holds the migration lock/)),
    )
    await old.end()
    await launched
    // The lock is free between two modules, so either node or both may have migrated.
    expect(first.output + second.output).to.include('Migrating the database')
    const recorded = await test.query('select name from migrations_core_gateway order by name')
    expect(recorded.map(({ name }) => name)).to.have.members(
      Object.keys({ ...gatewayMigrations, ...retiredMigrations }),
    )
  })

  it('apply a file', async () => {
    const text = JSON.stringify({
      _format_version: '3.0',
      services: [{ name: 'one', url: upstream.url, routes: [{ name: 'open', paths: ['/open'] }] }],
      routes: [{ name: 'guarded', service: 'one', paths: ['/guarded'], plugins: [{ name: 'key-auth' }] }],
      consumers: [{ username: 'ann', keyauth_credentials: [{ key: 'kept' }] }],
    })
    const { body } = await first.askGateway('POST', '/config/apply', { files: [{ name: 'kong.json', text }] })
    expect(body).to.include({ outcome: 'saved', applied: 2 })
    expect([await enter(second, 'kept'), await enter(second, 'wrong')]).to.deep.equal([200, 401])
  })

  it('acknowledge each write, and serve it at once', async () => {
    for (let i = 0; i < 10; i++) {
      const created = await first.askGateway('POST', '/consumers/ann/key-auth', { key: `key-${i}` })
      expect([appliedBy(created), await enter(second, `key-${i}`)]).to.deep.equal(['2/2', 200])
      const deleted = await second.askGateway('DELETE', `/consumers/ann/key-auth/${created.body.id}`)
      expect([appliedBy(deleted), await enter(first, `key-${i}`)]).to.deep.equal(['2/2', 401])
    }
  })

  it('detect a change made with psql without notifications', async () => {
    await test.query(`update gateway_routes set paths = '["/moved"]' where name = 'open'`)
    for (const node of [first, second])
      await eventually(async () => expect((await node.call('/moved')).status).to.equal(200))
  })

  it('restart without taking the migration lock', async () => {
    const old = await lockMigrations()
    second.signal('SIGTERM')
    await second.ended()
    await second.launch().finally(() => old.end())
    expect(await enter(second, 'kept')).to.equal(200)
  })

  it('log no errors, and leave no setting, lock, cursor or LISTEN in the shared sessions', async () => {
    expect(first.output + second.output).not.to.match(/"level":50|not listening/)
    expect(first.output).to.include('pooler in transaction mode')
    // Postgres sets transaction_isolation anew for each transaction, whatever source it shows.
    const leftovers = `
      select name from pg_settings where source = 'session'
        and name not in ('application_name', 'client_encoding', 'transaction_isolation')
      union all select name from pg_cursors
      union all select pg_listening_channels()
      union all select 'lock' from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()`
    for (let i = 0; i < poolSize * 3; i++) expect(await pooler.query(leftovers)).to.deep.equal([])
  })

  it('serve while PgBouncer is paused, and write again when it resumes', async () => {
    for (const node of [first, second]) await enter(node, 'kept')
    const traffic = [first, second].map((node) => new Traffic(node, ['/moved', '/guarded?apikey=kept']))
    await pooler.command('pause')
    const refused = await first.askGateway('POST', '/consumers', { username: 'paused' })
    await pooler.command('resume')
    expect(refused.status).to.equal(503)
    await untilAllNodesCounted([first, second])
    expect(appliedBy(await first.askGateway('PUT', '/consumers/resumed', {}))).to.equal('2/2')
    const counts = (await Promise.all(traffic.map((one) => one.stop()))).flatMap((one) => [...one.values()])
    expect(counts.flatMap(Object.keys)).to.deep.equal(Array(4).fill('200'))
    expect(await test.query(`select from consumers where username = 'paused'`)).to.deep.equal([])
  })

  it('write and count after another program has left all sessions read-only', async () => {
    const clients = Array.from({ length: poolSize }, () => new pg.Client({ ...pooler.address }))
    for (const client of clients) {
      await client.connect()
      await client.query('begin; set default_transaction_read_only = on')
    }
    await Promise.all(clients.map((client) => client.query('commit').finally(() => client.end())))
    const limit = { name: 'rate-limiting', config: { year: 1, policy: 'cluster' } }
    expect(appliedBy(await first.askGateway('POST', '/routes/open/plugins', limit))).to.equal('2/2')
    expect((await first.call('/moved')).status).to.equal(200)
    expect((await second.call('/moved')).status).to.equal(429)
  })
})
