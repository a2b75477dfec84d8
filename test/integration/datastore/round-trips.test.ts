// Far from Postgres, the cost of a task is its number of round trips. `npm run bench -- far` counts them on
// real nodes.

import { expect } from 'chai'
import { stringify } from 'yaml'
import { createRunner } from '../../../src/admin/declarative/configuration-service.ts'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject, Row } from '../../../src/base/json.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { AgentCatalog } from '../../../src/catalog/agent-catalog.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { migrateUp } from '../../../src/datastore/postgres/migrate.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import { relatedRowsMax } from '../../../src/datastore/rows/related-rows.ts'
import { PostgresEventLog } from '../../../src/event-log/postgres-event-log.ts'
import { createCredentialTable, credentialFields, defineEntity, definePlugin } from '../../../src/index.ts'
import { GatewayModel } from '../../../src/model/model.ts'
import { uncheckedCapabilities as capabilities } from '../../../src/model/row-needs.ts'
import { gatewayTables } from '../../../src/model/stored.ts'
import { migrationModules } from '../../../src/node/host/datastore.ts'
import { entitiesOf, pluginTypes } from '../../../src/node/host/plugins.ts'
import { configurationRequest } from '../../../src/reports/configuration-change.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { noKeys } from '../../support/permissive-options.ts'

const badges = definePlugin({
  name: 'badges',
  priority: 1000,
  config: {},
  entities: [
    defineEntity({
      name: 'badges',
      fields: { ...credentialFields, code: { type: 'string', unique: true } },
      lookups: [{ prefix: 'badges', by: ['code'] }],
    }),
  ],
  migrations: {
    '0001_badges': createCredentialTable('badges', { columns: { code: 'text' }, unique: ['code'] }),
  },
  phases: {},
})

describe('round trips to Postgres', () => {
  const plugins = [badges]
  let test: TestDatabase
  let relay: TcpProxy
  let database: Database
  let store: PostgresStore

  before(async () => {
    test = await testDatabase()
    relay = await TcpProxy.to(test.host, test.port)
    // With one connection, each message is a round trip.
    database = openDatabase(test, { port: relay.port, poolSize: 1 })
    await migrateUp(database.primary, migrationModules(plugins), systemClock)
    store = new PostgresStore(database)
  })

  after(async () => {
    await database.stop()
    await relay.stop()
    await test.drop()
  })

  describe('of a first request', () => {
    let catalog: AgentCatalog
    /** Called once after the next lookup has its rows, before the catalog gets them. */
    let meanwhile: (() => Promise<void>) | undefined

    beforeEach(() => {
      // Like the real follower, it releases all callers of one pull together.
      let pull: Promise<void> | undefined
      catalog = new AgentCatalog({
        entities: entitiesOf(plugins),
        projected: [gatewayTables.consumer_groups],
        keyring: noKeys(),
        store: {
          async find(...query) {
            const found = await store.find(...query)
            await meanwhile?.()
            meanwhile = undefined
            return found
          },
          scan: (...query) => store.scan(...query),
          page: (...query) => store.page(...query),
        },
        follower: { waitForPosition: () => (pull ??= catchUp()), checkHead: () => {}, reset: () => {} },
        isUnreachable: () => false,
        clock: systemClock,
        logger: silentLogger,
        maxBytes: 10_000_000,
      })
    })

    /** Applies the log without the relay. */
    async function catchUp(): Promise<void> {
      const events = await test.query(
        `select position::int, first::int, encode(digest, 'hex') as digest, body from events order by position`,
      )
      catalog.apply(events.filter(({ position }) => position > catalog.applied.position))
    }

    async function insert(table: string, values: Record<string, string>): Promise<string> {
      const row = { id: systemRandom.uuid(), ...values }
      const names = Object.keys(row).map((name) => `"${name}"`)
      const places = names.map((_, i) => `$${i + 1}`)
      await test.query(`insert into ${table} (${names}) values (${places})`, Object.values(row))
      return row.id
    }

    /** Returns the id of a consumer of routes that has the key `name` and is in a group. */
    async function insertCaller(name: string): Promise<string> {
      const consumer = await insert('gateway_consumers', { username: name })
      await insert('gateway_keyauth_credentials', { consumer, key: name })
      await insert('gateway_acls', { consumer, group: 'staff' })
      return consumer
    }

    async function find(prefix: string, value: string): Promise<unknown> {
      const { entity, lookup } = catalog.findLookup(prefix) ?? expect.fail(`no lookup ${prefix}`)
      return (await catalog.find(entity, lookup, [value])).value
    }

    /** Counts the round trips of the lookups, and checks that each has the same result as a separate read. */
    async function countLookups(...lookups: (readonly [prefix: string, value: string])[]): Promise<number> {
      const answers: unknown[] = []
      const count = await relay.countRoundTrips(async () => {
        for (const [prefix, value] of lookups) answers.push(await find(prefix, value))
      })
      for (const [i, [prefix, value]] of lookups.entries()) {
        const { entity, lookup } = catalog.findLookup(prefix) ?? expect.fail()
        const { value: rows } = await store.find(entity, lookup, [[value]], 'primary')
        expect(JSON.stringify(answers[i]), prefix).to.equal(JSON.stringify(lookup.many ? rows : rows[0]))
      }
      return count
    }

    const ofCaller = (id: string) =>
      ['gateway_consumers_id', 'gateway_plugins_consumer', 'gateway_acls_consumer'].map(
        (prefix) => [prefix, id] as const,
      )

    it('total one for a key, its consumer, and the plugins and groups of that consumer', async () => {
      const id = await insertCaller('ann')
      await insert('gateway_acls', { consumer: id, group: 'admins' })
      await catalog.load('test')
      expect(await countLookups(['gateway_keyauth_credentials_key', 'ann'], ...ofCaller(id))).to.equal(1)
    })

    it('total one with memberships too, which are not read before a consumer group exists', async () => {
      const consumer = await insertCaller('member')
      const count = async () => {
        await catalog.load('test')
        const memberships = ['gateway_consumer_group_consumers_consumer', consumer] as const
        return countLookups(['gateway_keyauth_credentials_key', 'member'], ...ofCaller(consumer), memberships)
      }
      expect(await count()).to.equal(2)
      const consumer_group = await insert('gateway_consumer_groups', { name: 'gold' })
      await insert('gateway_consumer_group_consumers', { consumer, consumer_group })
      expect(await count()).to.equal(1)
    })

    it('total one for the credential of a custom plugin', async () => {
      const id = await insertCaller('bob')
      await insert('badges', { consumer: id, code: 'b-1' })
      await catalog.load('test')
      expect(await countLookups(['badges', 'b-1'], ...ofCaller(id))).to.equal(1)
    })

    it("total one for a token, with its application and the application's consumer", async () => {
      const consumer = await insertCaller('cy')
      const application = {
        consumer,
        name: 'app',
        client_id: 'app',
        client_type: 'public',
        hash_secret: 'false',
      }
      const credential = await insert('gateway_oauth2_credentials', application)
      await insert('gateway_oauth2_tokens', { credential, access_token: 't-1', expires_in: '0' })
      await catalog.load('test')
      expect(
        await countLookups(
          ['gateway_oauth2_tokens_access_token', 't-1'],
          ['gateway_oauth2_credentials_id', credential],
          ...ofCaller(consumer),
        ),
      ).to.equal(1)
    })

    it("keeps the rows of a result that is ahead of the node's position, once the node has caught up", async () => {
      await catalog.load('test')
      const id = await insertCaller('dee')
      await find('gateway_keyauth_credentials_key', 'dee')
      expect(await countLookups(...ofCaller(id))).to.equal(0)
    })

    it('does not keep a group that was deleted while the result was in transit', async () => {
      const id = await insertCaller('eve')
      await catalog.load('test')
      meanwhile = async () => {
        await test.query('delete from gateway_acls where consumer = $1', [id])
        await catchUp()
      }
      await find('gateway_keyauth_credentials_key', 'eve')
      expect(await find('gateway_acls_consumer', id)).to.deep.equal([])
    })

    it('fetches a long list in a separate lookup @slow', async () => {
      const id = await insertCaller('fay')
      await test.query(
        `insert into gateway_acls (id, consumer, "group")
         select gen_random_uuid(), $1, 'group-' || i from generate_series(1, ${relatedRowsMax + 10}) i`,
        [id],
      )
      await catalog.load('test')
      expect(await countLookups(['gateway_keyauth_credentials_key', 'fay'], ...ofCaller(id))).to.equal(2)
    })

    it('finds a key although a related table cannot be read', async () => {
      await insertCaller('gil')
      await catalog.load('test')
      await test.query('alter table gateway_acls rename to hidden')
      try {
        expect((await find('gateway_keyauth_credentials_key', 'gil')) as Row).to.include({ key: 'gil' })
      } finally {
        await test.query('alter table hidden rename to gateway_acls')
      }
    })
  })

  describe('of an apply', () => {
    const model = new GatewayModel({ plugins: pluginTypes([]), clock: systemClock, random: systemRandom })
    const fileOf = (retries: number, count: number): JsonObject => ({
      services: Array.from({ length: count }, (_, i) => ({
        name: `shop-${i}`,
        host: 'shop.test',
        retries,
        routes: [{ name: `shop-${i}`, paths: [`/shop/${i}`] }],
        plugins: [{ name: 'key-auth' }],
      })),
    })

    /** Includes the pull with which a node applies its own change. */
    function countApply(file: JsonObject, outcome: string): Promise<number> {
      const runInChildProcess = () => expect.fail('the file is small')
      const { run } = createRunner({
        model,
        capabilities,
        store,
        clock: systemClock,
        random: systemRandom,
        runInChildProcess,
      })
      const text = stringify({ _format_version: '3.0', ...file })
      const request = configurationRequest.parse({ files: [{ name: 'kong.yml', text }], prune: true })
      return relay.countRoundTrips(async () => {
        const { report } = await run(text.length, (service) => service.apply(request, 'test'))
        expect(report.outcome, JSON.stringify(report.errors)).to.equal(outcome)
        await new PostgresEventLog(database).head()
      })
    }

    it('total at most ten for 30 entities that are created, changed, unchanged or deleted @slow', async () => {
      expect(await countApply(fileOf(5, 10), 'saved')).to.be.at.most(10)
      expect(await countApply(fileOf(1, 10), 'saved')).to.be.at.most(10)
      expect(await countApply(fileOf(1, 10), 'unchanged')).to.be.at.most(10)
      expect(await countApply(fileOf(2, 3), 'saved')).to.be.at.most(10)
    })

    it('keeps secrets out of the text of statements, which Postgres logs after an error', async () => {
      const texts: string[] = []
      relay.onRequest = (data) => {
        // A simple query, or the Parse message of a query with parameters.
        if ('QP'.includes(data.toString('latin1', 0, 1)))
          texts.push(data.toString('utf8', 5, 1 + data.readInt32BE(1)))
      }
      await countApply({ consumers: [{ username: 'hal', keyauth_credentials: [{ key: 'hush' }] }] }, 'saved')
      expect(texts.join()).to.include('insert into "gateway_keyauth_credentials"').and.not.include('hush')
    })
  })
})
