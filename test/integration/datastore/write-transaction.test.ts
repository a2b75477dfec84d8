// Writes on one session that keeps its statements prepared, while the database changes under it.
import { expect } from 'chai'
import { sql } from 'kysely'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { Database } from '../../../src/datastore/postgres/database.ts'
import { neededMigrations, ownModules } from '../../../src/datastore/postgres/migrate.ts'
import {
  PreparedStatements,
  prepared,
  preparedMax,
} from '../../../src/datastore/postgres/prepared-statements.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import { gatewayTables } from '../../../src/model/stored.ts'
import { patientDatabase } from '../../support/admin/gateway-admin.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'
import { plainDatabase } from '../../support/permissive-options.ts'
import { until } from '../../support/wait.ts'

describe('a write transaction @slow', () => {
  let test: TestDatabase
  let database: Database
  let store: PostgresStore

  before(async () => {
    test = await testDatabase()
  })
  beforeEach(() => {
    const { host, port, user, password, database: name } = test
    database = new Database(
      { ...plainDatabase, ...patientDatabase, host, port, user, password, database: name, poolSize: 1 },
      { logger: silentLogger, needed: () => neededMigrations(ownModules) },
    )
    store = new PostgresStore(database)
  })
  afterEach(async () => {
    await database.stop()
    await test.query('delete from gateway_consumers')
  })
  after(() => test.drop())

  const add = (...names: string[]) =>
    store.write('test', (rows) =>
      rows.insertMany(
        gatewayTables.consumers,
        names.map((username) => ({ username })),
      ),
    )
  const inSession = async (text: string) =>
    (await sql.raw<Record<string, number>>(text).execute(database.ungated)).rows
  const stored = async () =>
    (await test.query('select username from gateway_consumers order by 1')).map(({ username }) => username)

  it('never scans the log, although its query plans were made for a short log', async () => {
    const countScans = async () => {
      await inSession('select pg_stat_force_next_flush()')
      return inSession(`select pg_stat_get_numscans('events'::regclass)`)
    }
    await inSession('analyze events')
    await add('ann')
    const before = await countScans()
    await add('bob')
    expect(await countScans()).to.deep.equal(before)
  })

  it('returns its events as the log has them, unless they are many or large', async () => {
    const { events, stamp } = await add(...'abcdefgh')
    const logged = `select position::int, first::int, encode(digest, 'hex') as digest, body from events
      where position > $1 order by position`
    expect(events).to.deep.equal(await test.query(logged, [stamp.position - 8]))
    const [many, large] = [await add(...'123456789'), await add('x'.repeat(9000), 'y')]
    expect([many.events, large.events]).to.deep.equal([undefined, undefined])
    expect([many.stamp.position, large.stamp.position]).to.deep.equal([
      stamp.position + 9,
      stamp.position + 11,
    ])
  })

  it('runs nothing after its first statement has failed, even if the caller continues', async () => {
    const writing = database.transaction(
      async (trx) => {
        await sql`select 1 / ${0}`.execute(trx).catch(String)
        await sql`insert into gateway_consumers (username) values ('ann')`.execute(trx).catch(String)
      },
      { actor: null },
    )
    expect(await writing.catch(String)).to.include('division by zero')
    await add('bob')
    expect(await stored()).to.deep.equal(['bob'])
  })

  it('prepares its insert once, and keeps working after `discard all`', async () => {
    await add('ann')
    await add('bob')
    const uses = `select generic_plans + custom_plans as uses from pg_prepared_statements where statement ~ 'insert'`
    expect(await inSession(uses)).to.deep.equal([{ uses: 2 }])
    await inSession('discard all')
    await add('cy')
    expect(await stored()).to.deep.equal(['ann', 'bob', 'cy'])
  })

  it('fails at most once after a column that its commit reads has got another type', async () => {
    await add('ann')
    await test.query('alter table events alter column first type integer')
    await add('bob').catch(() => add('bob'))
    expect(await stored()).to.deep.equal(['ann', 'bob'])
  })

  it('fails at most once after its session has lost a statement of the commit', async () => {
    await add('ann')
    const [lost] = await inSession(`select name from pg_prepared_statements where statement ~ 'lapsesMs'`)
    await inSession(`deallocate ${lost?.name}`)
    await add('bob').catch(() => add('bob'))
    expect(await stored()).to.deep.equal(['ann', 'bob'])
  })

  it('succeeds in a session in which another node has prepared the same statements', async () => {
    const text = prepared('select 1 as one')
    await inSession(`prepare ${new PreparedStatements().nameOf(text)?.name} as ${text}`)
    expect(await inSession(text)).to.deep.equal([{ one: 1 }])
    expect((await add('ann')).events).to.have.length(1)
  })

  it('locks the logged tables also when its integrity check is already planned', async () => {
    await add('ann')
    const locks = sql`select from pg_locks where pid = pg_backend_pid() and relation = ${gatewayTables.routes.name}::regclass`
    const { value } = await database.transaction((trx) => locks.execute(trx), { actor: null })
    expect(value.rows).to.have.length(1)
  })

  it("reports a lock wait, not an outage, if it waits for its entity's lock and then for a row", async () => {
    await add('ann')
    const writers = openDatabase(test, { ...patientDatabase, queryTimeoutMs: 2500 })
    const lockRow = sql`select from gateway_consumers where username = ${'ann'} for update`
    const write = () =>
      writers
        .transaction((trx) => lockRow.execute(trx), { actor: null, subjects: ['ann'] })
        .catch((error) => error.sqlState ?? String(error))
    const waiting = `select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`
    const holding = database.transaction(
      async (trx) => {
        await lockRow.execute(trx)
        const first = write()
        await until(async () => (await test.query(waiting)).length > 0)
        return Promise.all([first, write()])
      },
      { actor: null },
    )
    expect((await holding.finally(() => writers.stop())).value).to.deep.equal(['55P03', '55P03'])
  })

  it('keeps a limited number of prepared statements, also of failing ones', async () => {
    for (let i = 0; i < preparedMax + 20; i++)
      await sql`${sql.raw(prepared(`select ${i}`))} / ${String(i % 2)}`
        .execute(database.primary)
        .catch(String)
    expect(await inSession('select from pg_prepared_statements')).to.have.length.within(1, preparedMax - 1)
    expect((await add('ann')).events).to.have.length(1)
  })

  it('notices a disabled trigger with a prepared integrity check', async () => {
    await add('ann')
    await test.query('alter table gateway_consumers disable trigger log_change')
    const outcome = await add('bob').catch(String)
    await test.query('alter table gateway_consumers enable always trigger log_change')
    expect(outcome).to.include('it lacks the trigger log_change')
    await add('cy')
    expect(await stored()).to.deep.equal(['ann', 'cy'])
  })

  it('sees a column that another session has added since its plan became generic', async () => {
    for (const name of 'abcdefg') await add(name)
    await test.query(`alter table gateway_consumers add column colour text default 'red'`)
    expect((await add('ann')).rows[0]?.row).to.include({ username: 'ann', colour: 'red' })
  })
})
