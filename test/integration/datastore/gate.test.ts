// The gate checks before statements that the datastore is intact and belongs to this cluster. These tests use
// a real Postgres.

import { expect } from 'chai'
import { sql } from 'kysely'
import pg from 'pg'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { Database } from '../../../src/datastore/postgres/database.ts'
import { neededMigrations, ownModules } from '../../../src/datastore/postgres/migrate.ts'
import { approveDatastore, migrateDatastore } from '../../../src/node/host/datastore.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { parts } from '../../support/event-log/log.ts'
import { plainDatabase } from '../../support/permissive-options.ts'
import { until } from '../../support/wait.ts'

describe("the datastore's integrity check (gate)", () => {
  let owned: TestDatabase
  let database: Database
  let held: string | undefined
  let mended: number
  let missedKeys: number

  beforeEach(async () => {
    owned = await testDatabase()
    const { host, port, user, password, database: name } = owned
    database = new Database(
      { ...plainDatabase, host, port, user, password, database: name, queryTimeoutMs: 10_000 },
      { logger: silentLogger, needed: () => neededMigrations(ownModules) },
    )
    held = undefined
    mended = 0
    missedKeys = 0
    database.gate.attach({
      heldCluster: async () => held,
      onRestored: () => void mended++,
      onKeyMissing: async () => void missedKeys++,
    })
  })
  afterEach(async () => {
    await database.stop()
    await owned.drop()
  })

  const describeOutcome = (work: Promise<unknown>) =>
    work.then(
      () => 'done',
      ({ code, condition, message }) => `${code} ${condition}: ${message}`,
    )
  const read = () =>
    describeOutcome(sql`select from gateway_routes where name = ${'a'}`.execute(database.primary))
  const insert = sql`insert into gateway_consumers (username) values ('ann')`
  const write = () => describeOutcome(database.transaction((trx) => insert.execute(trx), { actor: null }))
  const migrate = () => describeOutcome(migrateDatastore(database, [], parts, () => undefined))

  const damages = {
    'drop trigger log_change on gateway_consumers': 'it lacks the trigger log_change of gateway_consumers',
    'alter table nodes disable trigger log_change_life': 'it lacks the trigger log_change_life of nodes',
    'alter table gateway_plugins drop constraint gateway_plugins_route_fkey':
      'it lacks the foreign key gateway_plugins_route_fkey of gateway_plugins',
    'drop table gateway_acls': 'it lacks the table gateway_acls',
    'alter table events rename to former': 'it lacks the table events',
  }

  for (const [statement, detail] of Object.entries(damages)) {
    it(`rejects the next write, and all reads from then on, after: ${statement}`, async () => {
      expect(await read()).to.equal('done')
      await owned.query(statement)
      const refusal = `datastore-away incomplete: the database is half restored: ${detail}`
      expect([await write(), await read()]).to.deep.equal([refusal, refusal])
      expect(await owned.query('select from gateway_consumers')).to.deep.equal([])
    })
  }

  it('reads no table that a restore has just replaced @slow', async () => {
    expect(await read()).to.equal('done')
    await owned.query('alter table events rename to former; create table events as select * from former')
    expect(await read()).to.include('datastore-away incomplete')
  })

  it('notices a missing trigger without any write @slow', async () => {
    expect(await read()).to.equal('done')
    await owned.query('drop trigger log_change on gateway_consumers')
    await until(async () => (await read()).includes('incomplete'))
  })

  it('rejects a commit if the trigger was disabled after the transaction began @slow', async () => {
    const writing = database.transaction(
      async (trx) => {
        await sql`select`.execute(trx)
        await owned.query('alter table gateway_consumers disable trigger log_change')
        await insert.execute(trx)
      },
      { actor: null },
    )
    expect(await describeOutcome(writing)).to.include('datastore-away incomplete')
    expect(await owned.query('select from gateway_consumers')).to.deep.equal([])
  })

  describe('concurrently with a session that locks one table after another, as a restore does', () => {
    const isWaiting = async (mode: string) =>
      (
        await owned.query(`select from pg_locks join pg_database on oid = database
        where datname = current_database() and mode = '${mode}' and not granted`)
      ).length > 0
    let restore: pg.Client

    beforeEach(async () => {
      expect(await read()).to.equal('done')
      const { host, port, user, password, database } = owned
      restore = new pg.Client({ host, port, user, password, database })
      await restore.connect()
    })
    afterEach(() => restore.end())

    for (const [name, act] of Object.entries({ read, write })) {
      it(`lets a ${name} yield its locks, and succeed afterwards @slow`, async () => {
        await restore.query('begin; lock table gateway_routes, gateway_consumers')
        const outcome = act()
        // Postgres looks for a deadlock once, after a second of waiting. So only the restore would find this
        // one.
        await restore.query('select pg_sleep(1.5); lock table events; commit')
        expect(await outcome).to.equal('done')
      })
    }

    it('lets a write that has begun finish first', async () => {
      let restored: Promise<unknown> | undefined
      // The integrity check must take its locks also when it is prepared already.
      await database.transaction(async () => {}, { actor: null })
      await database.transaction(
        async (trx) => {
          await sql`select ${'first'}::text`.execute(trx)
          restored = restore.query('begin; lock table gateway_consumers, events; commit')
          await until(() => isWaiting('AccessExclusiveLock'))
          await insert.execute(trx)
        },
        { actor: null },
      )
      await restored
      expect(await owned.query('select from gateway_consumers')).to.have.length(1)
    })
  })

  it('admits statements again when the missing part is restored, and requests one reload @slow', async () => {
    await owned.query('alter table gateway_consumers disable trigger log_change')
    expect(await write()).to.include('incomplete')
    await owned.query('alter table gateway_consumers enable trigger log_change')
    expect([await write(), await read(), mended]).to.deep.equal(['done', 'done', 1])
  })

  it('lets statements pass while users add and drop objects of their own @slow', async () => {
    expect(await read()).to.equal('done')
    await owned.query(`
      create function audit() returns trigger language plpgsql as 'begin return null; end';
      create trigger audit after insert on gateway_consumers execute function audit()`)
    expect(await write()).to.equal('done')
    await owned.query('drop function audit cascade; drop table keyauth_credentials')
    expect([await read(), mended]).to.deep.equal(['done', 0])
  })

  it('passes on the error of a statement that is wrong by itself @slow', async () => {
    const outcome = await describeOutcome(sql`select from absent`.execute(database.primary))
    expect(outcome).to.include('datastore-error').and.include('"absent" does not exist')
    expect(await read()).to.equal('done')
  })

  for (const [kind, setting, told] of [
    ['that takes writes', 'off', 1],
    ['that is read-only', 'on', 0],
  ] as const) {
    it(`notifies its caller ${told ? 'of a' : 'of no'} missing key of a datastore ${kind} @slow`, async () => {
      await owned.query(`insert into datastore_keyring values (1, '0123456789abcdef', '{}')`)
      await owned.query(`alter database ${owned.database} set default_transaction_read_only = ${setting}`)
      expect(await read()).to.include('datastore-away key-missing')
      expect(missedKeys).to.equal(told)
    })
  }

  it('reports a locked table @slow', async () => {
    const sleeper = `from pg_stat_activity where wait_event = 'PgSleep' and datname = current_database()`
    const locking = owned.query('lock table gateway_acls; select pg_sleep(600)').catch(() => undefined)
    await until(async () => (await owned.query(`select ${sleeper}`)).length > 0)
    expect(await read())
      .to.include('locked')
      .and.include('gateway_acls')
    await owned.query(`select pg_terminate_backend(pid) ${sleeper}`)
    await locking
    await until(async () => (await read()) === 'done')
  })

  it('waits for pg_restore, but not for the session that it leaves in a pooler @slow', async () => {
    const { host, port, user, password, database: name } = owned
    const session = new pg.Client({
      host,
      port,
      user,
      password,
      database: name,
      application_name: 'pg_restore',
    })
    await session.connect()
    try {
      expect(await read()).to.include('pg_restore is connected to it')
      await until(async () => (await read()) === 'done')
    } finally {
      await session.end()
    }
  })

  it('migrates an intact datastore of 0.3.0, but no half-restored one @slow', async () => {
    await owned.query(
      `drop table datastore_parts; delete from migrations_core_datastore where name like '0004%'`,
    )
    expect(await read()).to.include('outdated: the database lacks the migration 0004_datastore_parts')
    await owned.query('alter table datastore_identity drop constraint datastore_identity_pkey')
    expect(await migrate())
      .to.include('incomplete')
      .and.include('the unique index of datastore_identity')
    await owned.query('alter table datastore_identity add primary key (one)')
    expect([await migrate(), await read()]).to.deep.equal(['done', 'done'])
  })

  describe('for a node that holds a configuration', () => {
    beforeEach(async () => {
      held = 'ours'
      await owned.query(`insert into cluster (id, secret) values ('other', '')`)
    })

    it("accepts its own cluster's datastore even without routes", async () => {
      held = 'other'
      expect(await read()).to.equal('done')
    })

    it("accepts another cluster's datastore only once that has a route @slow", async () => {
      await owned.query(`insert into gateway_consumers (username) values ('bob')`)
      expect(await read()).to.include('datastore-away other-cluster')
      await owned.query(`insert into gateway_routes (name, protocols) values ('a', '["http"]')`)
      expect(await read()).to.equal('done')
    })

    it('creates neither schema nor tables until an operator confirms @slow', async () => {
      await owned.query('drop schema public cascade; create schema public')
      expect(await migrate()).to.include('datastore-away no-tables')
      expect(await owned.query(`select from pg_tables where schemaname = 'public'`)).to.deep.equal([])
      held = undefined
      await approveDatastore(database)
      held = 'ours'
      expect([await migrate(), await read()]).to.deep.equal(['done', 'done'])
    })
  })
})
