// The store across activations of the keyring, which another process makes.
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { activateKey, readKeyring } from '../../../src/datastore/keyring/keyring.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { migrateUp } from '../../../src/datastore/postgres/migrate.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import { PostgresRowSearch } from '../../../src/datastore/rows/row-search.ts'
import { PostgresEventLog } from '../../../src/event-log/postgres-event-log.ts'
import { kong08Plugins } from '../../../src/kong08/plugins/plugins.ts'
import { gatewayTables } from '../../../src/model/stored.ts'
import { lookupBy, type Table } from '../../../src/model/tables/define.ts'
import { migrationModules } from '../../../src/node/host/datastore.ts'
import { sealedColumnsOf } from '../../../src/node/host/sealed-columns.ts'
import { storedEntities } from '../../../src/plugins/shipped/plugins.ts'
import { patientDatabase } from '../../support/admin/gateway-admin.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'
import { testKey } from '../../support/node/keyring.ts'
import { askUntil } from '../../support/wait.ts'

const [first, second] = [testKey('first'), testKey('second')]
const keys = storedEntities.find(({ name }) => name === 'gateway_keyauth_credentials') as Table
const byKey = lookupBy(keys, 'key')
const consumer = '00000000-0000-4000-8000-000000000001'

describe('a store with a keyring', () => {
  let test: TestDatabase
  let database: Database
  let store: PostgresStore

  const activate = (keyId: string | null) =>
    activateKey(database.options, { keyId, columns: sealedColumnsOf(kong08Plugins), actor: 'test' })
  const insert = (key: string) => store.write('test', (rows) => rows.insert(keys, { consumer, key }))
  const activeKey = async () => (await readKeyring(database)).active
  const untilWaiting = (count: number) =>
    askUntil(
      () =>
        test.query(
          `select from pg_stat_activity where datname = current_database() and wait_event = 'advisory'`,
        ),
      ({ length }) => length === count,
    )

  beforeEach(async () => {
    test = await testDatabase()
    database = openDatabase(test, { ...patientDatabase, keyringKeys: [first.text, second.text] })
    await migrateUp(database.primary, migrationModules(kong08Plugins), systemClock)
    store = new PostgresStore(database)
    await store.write('test', (rows) =>
      rows.insert(gatewayTables.consumers, { id: consumer, username: 'mira' }),
    )
    await insert('secret')
  })
  afterEach(async () => {
    await database.stop()
    await test.drop()
  })

  it('finds a row by its secret in each kind of read that an activation has overtaken @slow', async () => {
    const where = { key: 'secret' }
    const owner = {
      column: 'consumer',
      entity: gatewayTables.consumers,
      lookup: lookupBy(gatewayTables.consumers, 'id'),
      next: [],
    }
    const sort = { column: 'id', isDescending: false }
    const search = {
      where: {},
      oneOf: {},
      words: ['secret'],
      columns: ['key'],
      related: [],
      sort,
      skipped: 0,
      size: 9,
    }
    const reads = {
      read: async () => [await store.read(keys, where)],
      list: async () => (await store.list(keys, where, { size: 9, page: 1 })).rows,
      listById: () => store.listById(keys, { where, after: null, size: 9 }),
      find: async () => (await store.find(keys, byKey, [['secret']], 'primary')).value,
      related: async () => (await store.find(keys, byKey, [['secret']], 'replica', [owner])).value,
      search: async () => (await new PostgresRowSearch(database).search(keys, search)).rows,
    }
    await reads.read()
    for (const [name, read] of Object.entries(reads)) {
      for (const keyId of [first.id, second.id, null]) {
        await activate(keyId)
        expect(
          (await read()).map((row) => row?.key),
          `${name} under ${keyId}`,
        ).to.deep.equal(['secret'])
      }
    }
  })

  it('seals an open write with the rest, and gives the new key to writes that wait', async () => {
    const [inserted, mayCommit] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const open = store.write('test', async (rows) => {
      await rows.insert(keys, { consumer, key: 'early' })
      inserted.resolve()
      await mayCommit.promise
    })
    await inserted.promise
    const activated = activate(first.id)
    await untilWaiting(1)
    const duplicate = insert('early').catch((error) => error)
    const revoked = store.write('test', (rows) => rows.take(keys, { key: 'secret' }))
    await untilWaiting(3)
    mayCommit.resolve()
    await Promise.all([open, activated])

    expect(await duplicate).to.deep.include({ code: 'already-exists', values: { key: 'early' } })
    expect((await revoked).rows.map(({ row }) => row.key)).to.deep.equal(['secret'])
    const stored = await test.query('select key from gateway_keyauth_credentials')
    expect(stored.map(({ key }) => key.split('$')[3])).to.deep.equal([first.id])
  })

  it('changes nothing if a row is in the way, and names it @slow', async () => {
    const { id } = (await insert('x'.repeat(2000))).rows[0]?.row ?? {}
    expect(await activate(first.id).catch(String)).to.contain(
      `key of the row ${id} in ${keys.name} is too long`,
    )
    await store.write('test', (rows) => rows.take(keys, { id: id as string }))
    await activate(first.id)
    await test.query(`update gateway_keyauth_credentials set key = key || 'A'`)
    expect(await activate(second.id).catch(String)).to.contain(
      `is damaged: the key ${first.id} does not open it`,
    )
    expect(await activeKey()).to.equal(first.id)
    const logged = (await insert('later')).stamp.position
    expect((await test.query('select body from events where position = $1', [logged]))[0].body).to.contain(
      keys.name,
    )
  })

  it('keeps older nodes away until the log has no sealed event @slow', async () => {
    const isRequired = async () =>
      (await test.query(`select from migrations_core where name = 'requires-0.5.0'`)).length > 0
    const prune = (keepEvents: number) =>
      new PostgresEventLog(database).prune({ keepDays: 1, keepEvents }, 1000)
    await activate(first.id)
    const { position } = (await insert('sealed')).stamp
    await activate(null)
    await prune(2)
    expect([await isRequired(), [...(await readKeyring(database)).neededUntil]]).to.deep.equal([
      true,
      [[first.id, position]],
    ])
    await prune(1)
    expect([await isRequired(), (await readKeyring(database)).neededUntil.size]).to.deep.equal([false, 0])
  })
})
