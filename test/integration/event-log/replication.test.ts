// Logical replication between two databases of one server. test/clients/postgres-upgrade.test.ts has real
// upgrades.
import { expect } from 'chai'
import { Kysely, PostgresDialect } from 'kysely'
import pg from 'pg'
import { systemClock } from '../../../src/base/clock.ts'
import { migrateUp, ownModules, resetDatabase } from '../../../src/datastore/postgres/migrate.ts'
import { type TestDatabase, type TestServer, testServer } from '../../support/datastore/postgres.ts'
import { eventually } from '../../support/wait.ts'

const logQuery = 'select position, digest from events order by position'

/** Tables of custom plugins, with each way to log one. */
const pluginTables = (prefix: string) => `
  create table ${prefix}_single (id text primary key, note text);
  select log_changes('${prefix}_single', 2, '{note}');
  create table ${prefix}_bulk (id text primary key, note text);
  select log_bulk_changes('${prefix}_bulk')`

describe('logical replication @slow', () => {
  let server: TestServer
  let blue: TestDatabase
  let green: TestDatabase

  before(async () => {
    server = await testServer({
      wal_level: 'logical',
      max_logical_replication_workers: '4',
      wal_retrieve_retry_interval: '50ms',
    })
  })
  after(() => server.remove())

  beforeEach(async () => {
    ;[blue, green] = [await server.database(), await server.database()]
    await green.query('create role gateway')
  })

  afterEach(async () => {
    await green.query('drop subscription if exists troop')
    await green.query('drop owned by gateway cascade; drop role gateway')
    await Promise.all([blue.drop(), green.drop()])
  })

  /** Migrates anew. The tables `older_*` are created before the migration for replicated rows. */
  async function migrate(database: TestDatabase): Promise<void> {
    const db = new Kysely<unknown>({ dialect: new PostgresDialect({ pool: new pg.Pool(database) }) })
    const older = ownModules.map(({ name, migrations }) => ({
      name,
      migrations: Object.fromEntries(Object.entries(migrations).filter(([key]) => key < '0033')),
    }))
    await resetDatabase(db, systemClock)
    await migrateUp(db, older, systemClock)
    await database.query(pluginTables('older'))
    await migrateUp(db, ownModules, systemClock)
    await database.query(pluginTables('newer'))
    await db.destroy()
  }

  function forEachGreenTable(statement: string): Promise<unknown> {
    return green.query(`do $$ declare name text; begin
      for name in select tablename from pg_tables where schemaname = 'public' order by tablename = 'events' loop
        execute format('${statement}', name);
      end loop;
    end $$`)
  }

  /** Leaves what `pg_dump --schema-only` would create. */
  async function emptyGreen(): Promise<void> {
    await green.query('alter table events disable trigger refuse_hole')
    await forEachGreenTable('delete from %I')
    await green.query('alter table events enable always trigger refuse_hole')
  }

  /** A subscription cannot create its slot on its own server. */
  async function subscribe(tables: string, runsAsOwner = false): Promise<void> {
    const { host, port, user, password, database } = blue
    // Postgres restricts the replication worker only if the tables belong to no superuser.
    await forEachGreenTable('alter table %I owner to gateway')
    await blue.query(`create publication troop for ${tables}`)
    await blue.query(`select pg_create_logical_replication_slot('troop', 'pgoutput')`)
    await green.query(`
      create subscription troop connection 'host=${host} port=${port} user=${user} password=${password} dbname=${database}'
      publication troop with (create_slot = false, run_as_owner = ${runsAsOwner})`)
    await eventually(async () =>
      expect(await green.query(`select from pg_subscription_rel where srsubstate <> 'r'`)).to.have.length(0),
    )
  }

  async function writeEverywhere(id: string): Promise<void> {
    for (const table of ['older_single', 'older_bulk', 'newer_single', 'newer_bulk'])
      await blue.query(`insert into ${table} values ('${id}'), ('gone'); update ${table} set note = '${id}';
        delete from ${table} where id = 'gone'`)
    await blue.query(`insert into consumers (username) values ('${id}')`)
    await blue.query(`set local troop.bulk = on; insert into gateway_consumers (username) values ('${id}')`)
    await blue.query(`insert into nodes (name, cluster_listening_address, status, ttl_on_failure, version)
      values ('${id}', '10.0.0.1:7946', 'alive', 60, '99.0.0')`)
    await blue.query('update nodes set last_seen = now()')
  }

  async function expectSame(query: string): Promise<void> {
    const expected = await blue.query(query)
    await eventually(async () => expect(await green.query(query)).to.deep.equal(expected))
  }

  it('gives a subscriber the same log, in the first copy and afterwards, with tables of plugins', async () => {
    await Promise.all([migrate(blue), migrate(green)])
    await emptyGreen()
    await writeEverywhere('copied')
    await subscribe('all tables')
    await writeEverywhere('streamed')
    await blue.query('delete from events where position < 3')
    await expectSame(logQuery)
    await expectSame('select * from nodes order by name')
    await expectSame('select * from older_bulk, newer_single order by 1, 3')

    const [{ head }] = await green.query('select max(position) as head from events')
    await green.query(`set local session_replication_role = replica;
      insert into older_single values ('sql'); update older_single set id = 'unwatched' where id = 'sql';
      insert into newer_bulk values ('sql')`)
    const added = await green.query(
      `select body::jsonb ->> 'entity' as entity, body::jsonb -> 'schema' as schema from events
       where position > ${head} order by position`,
    )
    expect(added, 'changes by SQL on the subscriber').to.deep.equal([
      { entity: 'older_single', schema: 2 },
      { entity: 'newer_bulk', schema: 1 },
    ])
  })

  it('logs replicated rows if the events table is not replicated with them', async () => {
    await blue.query(`insert into gateway_consumers (username) values ('copied')`)
    await subscribe('table gateway_consumers', true)
    await blue.query(`insert into gateway_consumers (username) values ('streamed')`)
    await blue.query(`delete from gateway_consumers where username = 'copied'`)
    await expectSame(`
      select body::jsonb -> 'old' as old, body::jsonb -> 'new' as new from events
      where body::jsonb ->> 'entity' = 'gateway_consumers' order by position`)
  })

  it('finds a primary key in each table, without which a publication rejects updates', async () => {
    const lacking = await blue.query(`
      select relname from pg_class c where relnamespace = 'public'::regnamespace and relkind = 'r'
        and not exists (select from pg_index where indrelid = c.oid and indisprimary)`)
    expect(lacking).to.deep.equal([])
  })
})
