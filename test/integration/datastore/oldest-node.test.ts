// The migration of each release's database, and its refusal beside nodes that are too old.
import { expect } from 'chai'
import { Kysely, PostgresDialect } from 'kysely'
import pg from 'pg'
import { systemClock } from '../../../src/base/clock.ts'
import {
  listMigrations,
  migrateUp,
  ownModules,
  resetDatabase,
} from '../../../src/datastore/postgres/migrate.ts'
import { releasedVersions, restoreDump } from '../../support/compatibility/released-dump.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'

describe("a release's database", () => {
  let owned: TestDatabase
  let db: Kysely<unknown>

  beforeEach(async () => {
    owned = await testDatabase()
    db = new Kysely({ dialect: new PostgresDialect({ pool: new pg.Pool({ ...owned, max: 1 }) }) })
  })
  afterEach(async () => {
    await db.destroy()
    await owned.drop()
  })

  const migrate = () => migrateUp(db, ownModules, systemClock)
  const messageOf = (work: Promise<unknown>) => work.then(() => '', String)
  const registration = (name: string, version: string) =>
    `insert into nodes (name, cluster_listening_address, status, ttl_on_failure, version)
     values ('${name}', '10.0.0.1:7946', 'alive', 60, '${version}')`

  /** Leaves out the custom plugin's table, and the triggers that an active keyring adds. */
  async function readSchema(): Promise<string[]> {
    const rows = await owned.query(`
      select oid::regprocedure::text as name from pg_proc where pronamespace = 'public'::regnamespace
      union all select viewname from pg_views where schemaname = 'public'
      union all select tgname || ' on ' || tgrelid::regclass from pg_trigger
        where not tgisinternal and tgfoid is distinct from to_regproc('refuse_unsealed')
      union all select name || ' ' || version from required_versions
      union all select name from migrations_core union all select name from migrations_core_gateway order by 1`)
    return rows.map(({ name }) => name).filter((name) => !name.includes('badges'))
  }

  for (const version of releasedVersions)
    it(`gets the functions, views and triggers of a new one, from ${version} @slow`, async () => {
      const fresh = await readSchema()
      expect(fresh.filter((name) => /^require\w* on /.test(name))).to.deep.equal([])
      await restoreDump(version, owned)
      await migrate()
      expect(await readSchema()).to.deep.equal(fresh)
    })

  for (const version of ['0.1.0', '0.9.0'])
    it(`is not migrated while a node on ${version} is registered, until it has left or expired @slow`, async () => {
      await restoreDump(version, owned)
      for (const name of ['leaving', 'expiring']) await owned.query(registration(name, version))
      await owned.query(registration('upgraded', '0.10.0'))
      const readState = async () => [
        await listMigrations(db, ownModules),
        await owned.query('select max(position) from events'),
      ]
      const before = await readState()
      expect(await messageOf(migrate())).to.match(
        new RegExp(`older than 0.10.0 are registered: expiring \\(${version}\\), leaving \\(${version}\\)$`),
      )
      expect(await readState()).to.deep.equal(before)

      await owned.query(`update nodes set status = 'left' where name = 'leaving'`)
      await owned.query(`update nodes set last_seen = now() - interval '61 s' where name = 'expiring'`)
      await migrate()
      expect(await messageOf(owned.query(registration('late', version)))).to.include('requires troop 0.10.0')
      await owned.query(registration('rolled-back', '0.10.0'))
    })

  it('is not migrated past an older node whose registration is not committed yet @slow', async () => {
    await restoreDump('0.9.0', owned)
    const client = new pg.Client(owned)
    await client.connect()
    await client.query(`begin; ${registration('late', '0.9.0')}`)
    const { promise: isBlocked, resolve: blocked } = Promise.withResolvers<string>()
    const migrating = messageOf(migrateUp(db, ownModules, systemClock, { blocked }))
    await isBlocked
    await client.query('commit').finally(() => client.end())
    expect(await migrating).to.include('late')
  })

  it('keeps the privileges of roles on the tables that it gains @slow', async () => {
    await restoreDump('0.4.0', owned)
    await owned.query(`
      grant all on all tables in schema public to pg_signal_backend;
      grant select on all tables in schema public to pg_read_all_settings;
      grant all on nodes, gateway_consumers to pg_read_all_stats`)
    await migrate()
    const rights = await owned.query(`
      select has_table_privilege(role, 'gateway_rbac_users', 'select') as reads,
        has_table_privilege(role, 'gateway_rbac_users', 'insert') as writes
      from unnest('{pg_signal_backend,pg_read_all_settings,pg_read_all_stats}'::text[]) role`)
    expect(rights.map(Object.values)).to.deep.equal([
      [true, true],
      [true, false],
      [false, false],
    ])
  })

  it('does not list its oldest version as a migration, and can be reset @slow', async () => {
    await restoreDump('0.10.0', owned)
    await migrate()
    expect(JSON.stringify(await listMigrations(db, ownModules))).not.to.include('requires')
    await resetDatabase(db, systemClock)
    expect(await owned.query(`select from pg_tables where schemaname = 'public'`)).to.have.length(0)
  })
})
