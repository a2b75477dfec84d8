import { expect } from 'chai'
import type { Row } from '../../../src/base/json.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { AgentCatalog } from '../../../src/catalog/agent-catalog.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import type { StampedReader } from '../../../src/datastore/rows/store.ts'
import { Follower } from '../../../src/event-log/follower.ts'
import { PostgresEventLog } from '../../../src/event-log/postgres-event-log.ts'
import { tableOf } from '../../../src/model/stored.ts'
import { jwtSecrets } from '../../../src/plugins/shipped/jwt/jwt-secrets.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { insertRow } from '../../support/datastore/single-writes.ts'
import { openDatabase, parts } from '../../support/event-log/log.ts'
import { byKey, consumer, credential, route } from '../../support/model/tables.ts'
import { noKeys } from '../../support/permissive-options.ts'
import { until } from '../../support/wait.ts'

/** Values that Postgres could store under another spelling, and strings with unusual spellings. */
const oddKeys = ['Case', 'a:b%', 'é', 'e\u0301', '🙂', ' blank ', '', "'", '\\', 'ﬀ', 'x'.repeat(2000)]

describe('key filter on Postgres', () => {
  let test: TestDatabase
  let database: Database
  let store: PostgresStore
  let follower: Follower
  let catalog: AgentCatalog
  let finds: number
  /** Entity and size of each page that was requested. */
  let pages: string[]
  let consumerId: string

  beforeEach(async () => {
    test = await testDatabase()
    database = openDatabase(test)
    store = new PostgresStore(database)
    finds = 0
    pages = []
    const counted: StampedReader = {
      find: (...query) => {
        finds++
        return store.find(...query)
      },
      scan: (...query) => store.scan(...query),
      page: (entity, page) => {
        pages.push(`${entity.name} ${page.size}`)
        return store.page(entity, page)
      },
    }
    catalog = new AgentCatalog({
      // Without their lookups, consumers add no keys to the filter.
      entities: [route, { ...consumer, lookups: [] }, credential, tableOf(jwtSecrets)],
      projected: [route],
      keyring: noKeys(),
      store: counted,
      follower: {
        waitForPosition: (position) => follower.waitForPosition(position, 10_000),
        checkHead: (sent, answered) => follower.checkHead(sent, answered),
        reset: (reason) => follower.reset(reason),
      },
      isUnreachable: () => false,
      filter: { keysMax: 1_000_000, pageRows: 100, random: parts.random },
      clock: parts.clock,
      logger: silentLogger,
      maxBytes: 1_000_000,
    })
    follower = new Follower({ log: new PostgresEventLog(database), subscriber: catalog, ...parts })
    consumerId = String((await insertRow(store, consumer, { username: 'bob' })).row.id)
  })

  afterEach(async () => {
    catalog.stop()
    follower.stop()
    await database.stop()
    await test.drop()
  })

  const insertMany = (prefix: string, count: number) =>
    test.query(
      `insert into gateway_keyauth_credentials (consumer, key) select $1, $2 || i from generate_series(1, ${count}) i`,
      [consumerId, prefix],
    )
  const find = async (key: string) => (await catalog.find(credential, byKey, [key])).value as Row | null
  const inUse = () => until(() => catalog.filter.inUse)
  const caughtUp = async () => {
    const { position } = await new PostgresEventLog(database).head()
    await follower.waitForPosition(position, 10_000)
  }

  it('rejects a flood of unknown keys without a query, and finds every stored key', async () => {
    await insertMany('before ', 1050)
    for (const key of oddKeys) await insertRow(store, credential, { consumer: consumerId, key })
    await follower.start()
    await inUse()
    expect(catalog.filter.keys).to.equal(1050 + oddKeys.length)
    const made = [...oddKeys.map((key) => `${key}x`), 'case', 'CASE', ' Case', 'E\u0301', 'ff', 'blank']
    for (let n = 0; n < 5000; n++) made.push(parts.random.hex(16))
    for (const key of made) expect(await find(key), key).to.equal(null)
    expect(finds).to.equal(0)
    for (const key of [...oddKeys, 'before 1', 'before 1050']) expect(await find(key)).to.include({ key })
    expect(finds).to.equal(oddKeys.length + 2)
  })

  it('requests the pages of all tables at once, and divides the row limit of a read between them @slow', async () => {
    await insertMany('k ', 120)
    await test.query(`insert into gateway_jwt_secrets (consumer, key, secret) values ($1, 'issuer', 's')`, [
      consumerId,
    ])
    await follower.start()
    await inUse()
    expect(pages).to.deep.equal([
      'gateway_keyauth_credentials 50',
      'gateway_jwt_secrets 50',
      'gateway_keyauth_credentials 100',
    ])
    expect(catalog.filter.keys).to.equal(121)
  })

  it('contains all keys although rows change while it reads its pages @slow', async () => {
    await insertMany('before ', 1000)
    let writing = true
    const writes = async () => {
      for (let n = 0; writing; n++) {
        await insertMany(`among ${n} `, 3)
        await test.query(
          `update gateway_keyauth_credentials set key = 'renamed ' || key where key like '%0' and random() < 0.01`,
        )
        await test.query(`delete from gateway_keyauth_credentials where random() < 0.001`)
        await test.query(
          `update gateway_keyauth_credentials set id = gen_random_uuid() where random() < 0.001`,
        )
      }
    }
    const done = writes()
    await follower.start()
    for (let n = 0; n < 3; n++) {
      await inUse()
      catalog.purgeAll()
    }
    await inUse()
    writing = false
    await done
    await caughtUp()
    const rows = await test.query('select key from gateway_keyauth_credentials')
    expect(catalog.filter).to.include({ inUse: true, keys: rows.length })
    for (const { key } of rows) expect(await find(String(key)), String(key)).to.include({ key })
    expect(finds).to.equal(rows.length)
    expect(await find('before')).to.equal(null)
    expect(finds).to.equal(rows.length)
  })

  it('removes the keys of a cascading delete, and adds the keys of a restore @slow', async () => {
    await insertMany('k ', 250)
    await follower.start()
    await inUse()
    await test.query('delete from gateway_consumers')
    await caughtUp()
    expect(catalog.filter.keys).to.equal(0)
    expect(await find('k 7')).to.equal(null)
    expect(finds).to.equal(0)
    // As pg_restore does: no trigger fires, and the last step makes every node clear its caches.
    consumerId = String((await insertRow(store, consumer, { username: 'eve' })).row.id)
    await test.query('alter table gateway_keyauth_credentials disable trigger user')
    await insertMany('restored ', 5)
    await test.query(`select append_event('log', 'reset', null, null, 1)`)
    await caughtUp()
    await inUse()
    expect(await find('restored 5')).to.include({ key: 'restored 5' })
    expect(catalog.filter.keys).to.equal(5)
  })
})
