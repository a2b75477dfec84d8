// A database that Kong has used: Troop uses only its own schema.

import { expect } from 'chai'
import { CompiledQuery } from 'kysely'
import { systemClock } from '../../../src/base/clock.ts'
import { describeError } from '../../../src/base/errors.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { Database } from '../../../src/datastore/postgres/database.ts'
import { resetDatabase } from '../../../src/datastore/postgres/migrate.ts'
import { reportKongTables } from '../../../src/features/kong-import/kong-tables.ts'
import { KongWatcher } from '../../../src/features/kong-import/kong-watcher.ts'
import { migrateDatastore } from '../../../src/node/host/datastore.ts'
import type { Config } from '../../../src/settings/config.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { testKey } from '../../support/node/keyring.ts'
import { plainDatabase } from '../../support/permissive-options.ts'
import { eventually } from '../../support/wait.ts'

const services = { clock: systemClock, random: systemRandom, logger: silentLogger }

const recordTables = {
  'Kong 3': 'schema_meta (key text, subsystem text, last_executed text, executed text[], pending text[])',
  'Kong 0.8': 'schema_migrations (id text, migrations varchar(100)[])',
}

/**
 * Kong has these tables under the same names as Troop. The function and the type stand for all other objects.
 */
const sharedTables = ['consumers', 'plugins', 'apis', 'nodes', 'acls', 'keyauth_credentials', 'oauth2_tokens']

describe("a database with Kong's tables", () => {
  let test: TestDatabase
  beforeEach(async () => {
    test = await testDatabase()
    await test.query('drop schema public cascade; create schema public')
  })
  afterEach(() => test.drop())

  async function installKong(schema: string, records = recordTables['Kong 3']): Promise<void> {
    const tables = sharedTables.map((name) => `create table ${schema}.${name} as select 'of kong' as id`)
    await test.query(`create schema if not exists ${schema}; create table ${schema}.${records}; ${tables.join('; ')};
      create function ${schema}.created_now() returns int return 1; create type ${schema}.events as enum ('a')`)
  }

  /** A changed row, of a table or of the catalog, has another `xmin`. */
  function snapshot(schema: string): Promise<unknown> {
    const space = `'${schema}'::regnamespace`
    return test.query(`${sharedTables.map((name) => `select id, xmin::text from ${schema}.${name}`).join(' union all ')}
      union all select relname, xmin::text from pg_class where relnamespace = ${space}
      union all select proname, xmin::text from pg_proc where pronamespace = ${space}
      union all select typname, xmin::text from pg_type where typnamespace = ${space} order by 1, 2`)
  }

  /** Each call simulates a separate process. */
  async function withDatabase<T>(schema: string | undefined, use: (database: Database) => Promise<T>) {
    const { host, port, user, password, database: name } = test
    const options = { host, port, user, password, database: name, schema, queryTimeoutMs: 60_000 }
    const database = new Database({ ...plainDatabase, ...options }, services)
    return use(database).finally(() => database.stop())
  }

  /** Returns the log lines about Kong. */
  async function migrate(schema?: string): Promise<string[]> {
    const lines: string[] = []
    const report = (line: string) => lines.push(line)
    await withDatabase(schema, async (database) => {
      await migrateDatastore(database, [], services, report)
      await reportKongTables(database, { services, report })
    })
    return lines.filter((line) => line.includes('Kong'))
  }

  async function run(text: string, schema?: string): Promise<unknown[]> {
    return withDatabase(
      schema,
      async ({ primary }) => (await primary.executeQuery(CompiledQuery.raw(text))).rows,
    )
  }

  const addConsumer = `insert into consumers (id, username) values (gen_random_uuid(), 'of troop')`
  const readConsumers = 'select username, current_schema() as schema from consumers'

  for (const [version, records] of Object.entries(recordTables)) {
    it(`keeps the tables of ${version} unchanged through migrations, writes and a reset @slow`, async () => {
      await installKong('public', records)
      const before = await snapshot('public')
      await migrate()
      await run(addConsumer)
      expect(await run(readConsumers)).to.deep.equal([
        { username: 'of troop', schema: 'troop_beside_public' },
      ])
      await withDatabase(undefined, ({ primary }) => resetDatabase(primary, systemClock))
      expect(await run('delete from consumers').catch(describeError)).to.include('does not exist')
      expect(await snapshot('public')).to.deep.equal(before)
    })
  }

  it("is reported as a problem while a keyring key is active, until Kong's tables are dropped @slow", async () => {
    await installKong('public')
    await withDatabase(undefined, async (database) => {
      const clock = Object.assign(Object.create(systemClock), { sleep: () => systemClock.sleep(10) })
      const config = { kong_import: false } as Config
      const watcher = new KongWatcher({
        database,
        config,
        plugins: () => [],
        services: { ...services, clock },
      })
      using _stopping = { [Symbol.dispose]: () => watcher.loop.stop() }
      const { id, text } = testKey('beside Kong')
      database.changeKeys([text])
      database.keyring.assumeActive(id)
      watcher.loop.start()
      await eventually(async () => expect(JSON.stringify(watcher.problems)).to.include('plaintext secrets'))
      await test.query('drop schema public cascade')
      await eventually(async () => expect(watcher.problems).to.deep.equal([]))
    })
  })

  it('gets a hint on importing the configuration, until the gateway has an API or a route @slow', async () => {
    await installKong('public')
    expect((await migrate()).join()).to.include('troop config import-kong')
    expect(await migrate()).to.have.length(1)
    await run(
      `insert into apis (id, name, request_host, upstream_url) values (gen_random_uuid(), 'a', 'a.test', 'http://a.test')`,
    )
    expect(await migrate()).to.deep.equal([])
  })

  it("keeps Troop's data after Kong's schema has been dropped @slow", async () => {
    await installKong('public')
    await migrate()
    await run(addConsumer)
    await test.query('drop schema public cascade')
    expect(await migrate()).to.deep.equal([])
    expect(await run(readConsumers)).to.have.length(1)
  })

  it("keeps Troop in the public schema if its tables were there before Kong's bootstrap @slow", async () => {
    await migrate()
    await run(addConsumer)
    await test.query(`create table ${recordTables['Kong 3']}`)
    expect(await migrate()).to.deep.equal([])
    expect(await run(readConsumers)).to.deep.equal([{ username: 'of troop', schema: 'public' }])
  })

  it("leaves Kong's schema out of a search path that has it in second place", async () => {
    await installKong('public')
    await test.query(`create schema own; alter database ${test.database} set search_path = own, public`)
    expect(await run('delete from consumers').catch(describeError)).to.include('does not exist')
  })

  it("lets the operator choose if the configured schema is Kong's, and Troop's tables are in the public schema @slow", async () => {
    await migrate()
    await run(addConsumer)
    await installKong('kong')
    const before = await snapshot('kong')
    const refusal = await migrate('kong').catch((error) => error)
    expect(refusal.hint).to.match(/postgres.schema to public .* or to troop_beside_kong /)
    expect(await run(readConsumers)).to.deep.equal([{ username: 'of troop', schema: 'public' }])
    await migrate('troop_beside_kong')
    expect(await migrate('kong')).to.have.length(1)
    expect(await run(readConsumers, 'kong')).to.deep.equal([])
    expect(await snapshot('kong')).to.deep.equal(before)
  })
})
