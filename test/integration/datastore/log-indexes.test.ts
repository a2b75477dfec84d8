import { expect } from 'chai'
import { sql } from 'kysely'
import pg from 'pg'
import * as history from '../../../migrations/datastore/0003_history.ts'
import { ChangeLog } from '../../../src/admin/history/change-log.ts'
import { systemClock as clock } from '../../../src/base/clock.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { buildLogIndexes, lacksLogIndex } from '../../../src/datastore/postgres/log-indexes.ts'
import { migrateUp, ownModules, resetDatabase } from '../../../src/datastore/postgres/migrate.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'
import { eventually, until } from '../../support/wait.ts'

describe('the indexes of the log', () => {
  let test: TestDatabase
  let database: Database
  let dump: pg.Client | undefined

  beforeEach(async () => {
    test = await testDatabase()
    database = openDatabase(test)
  })
  afterEach(async () => {
    await endDump()
    await database.stop()
    await test.drop()
  })

  const definitions = () =>
    test.query(`select pg_get_indexdef(indexrelid), indisvalid from pg_index
      where indrelid = 'events'::regclass order by 1`)
  const write = () => test.query(`insert into consumers (id, username) values (gen_random_uuid(), random())`)
  const builders = `from pg_stat_activity where datname = current_database() and wait_event = 'virtualxid'`
  const buildWaits = () => until(async () => (await test.query(`select ${builders}`)).length > 0)

  /** A build waits for an older snapshot, so it lasts until `endDump`. */
  async function beginDump(): Promise<void> {
    const { host, port, user, password, database } = test
    dump = new pg.Client({ host, port, user, password, database })
    await dump.connect()
    await dump.query('begin isolation level repeatable read; select 1')
  }

  async function endDump(): Promise<void> {
    await dump?.end()
    dump = undefined
  }

  it('are built after the migrations if the log is long, and give the same schema as the released migration @slow', async () => {
    await resetDatabase(database.primary, clock)
    await migrateUp(
      database.primary,
      [{ name: 'core', migrations: { ...ownModules[0]?.migrations, z: history } }],
      clock,
    )
    const released = await definitions()
    await resetDatabase(database.primary, clock)
    await migrateUp(database.primary, ownModules.slice(0, 1), clock)
    await test.query(
      `insert into consumers (id, username) select gen_random_uuid(), generate_series(1, 1500)`,
    )

    expect(await buildLogIndexes(database, { clock })).to.equal('busy')
    const executed = await migrateUp(database.primary, ownModules, clock)
    expect(executed).to.deep.include({ module: 'core-datastore', migration: '0003_history' })
    expect(await lacksLogIndex(database.primary)).to.equal(true)
    expect(await buildLogIndexes(database, { clock })).to.equal('complete')
    expect(await definitions()).to.deep.equal(released)
  })

  it('are built with the migrations of a new database', async () => {
    expect(await lacksLogIndex(database.primary)).to.equal(false)
  })

  it('are built by one of several nodes, while writes go on @slow', async () => {
    await test.query('drop index events_subjects')
    await beginDump()
    const built: string[] = []
    const outcomes: string[] = []
    const builds = [1, 2, 3, 4].map(async () => {
      outcomes.push(await buildLogIndexes(database, { clock, onBuilding: (name) => built.push(name) }))
    })
    await eventually(() => expect(outcomes.length).to.equal(3))
    await buildWaits()
    expect(await buildLogIndexes(database, { clock })).to.equal('busy')
    await write()
    await endDump()
    await Promise.all(builds)
    expect([built, outcomes]).to.deep.equal([['events_subjects'], ['busy', 'busy', 'busy', 'complete']])
  })

  it('yield to a migration that needs the log, and are repaired afterwards @slow', async () => {
    const before = await definitions()
    await test.query('drop index events_subjects')
    await beginDump()
    const build = buildLogIndexes(database, { clock }).catch((error) => error.sqlState)
    await buildWaits()
    const locking = { up: async (db: Database['primary']) => void (await sql`lock table events`.execute(db)) }
    await migrateUp(database.primary, [{ name: 'later', migrations: { '0001': locking } }], clock)
    expect(await build).to.equal('57014')
    expect((await definitions()).map(({ indisvalid }) => indisvalid)).to.include(false)
    await endDump()
    expect(await buildLogIndexes(database, { clock })).to.equal('complete')
    expect(await definitions()).to.deep.equal(before)
  })

  it('do not delay the shutdown of a node @slow', async () => {
    await test.query('drop index events_subjects')
    await beginDump()
    const stopping = new AbortController()
    const build = buildLogIndexes(database, { clock, signal: stopping.signal }).catch(() => 'stopped')
    await buildWaits()
    stopping.abort()
    expect(await build).to.equal('stopped')
  })

  it('are reported as the reason if a search takes too long without them @slow', async () => {
    const hasty = openDatabase(test, { queryTimeoutMs: 300 })
    const search = () => new ChangeLog(hasty).select(sql`select pg_sleep(60)`).catch(({ code }) => code)
    const withIndex = await search()
    await test.query('drop index events_subjects')
    const without = await search()
    await hasty.stop()
    expect([withIndex, without]).to.deep.equal(['datastore-error', 'log-not-indexed'])
  })
})
