// Tests the store while another process activates keys of the keyring. To seal a value is to encrypt it with
// the keyring.
import { hash } from 'node:crypto'
import { expect } from 'chai'
import pg from 'pg'
import { systemClock } from '../../../src/base/clock.ts'
import { keyIdOf } from '../../../src/base/keyring.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { rejectIfSealed } from '../../../src/base/sealed-row.ts'
import { checkedDecrypted } from '../../../src/catalog/decrypted-rows.ts'
import { PostgresRegistry } from '../../../src/cluster/membership/postgres-registry.ts'
import {
  type ActivationProgress,
  activateKey,
  countSealedRows,
  prepareKeyring,
  readKeyring,
} from '../../../src/datastore/keyring/keyring.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { migrateUp } from '../../../src/datastore/postgres/migrate.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import { PostgresRowSearch } from '../../../src/datastore/rows/row-search.ts'
import { PostgresEventLog } from '../../../src/event-log/postgres-event-log.ts'
import { gatewayTables } from '../../../src/model/stored.ts'
import { lookupBy, type Table } from '../../../src/model/tables/define.ts'
import { migrateDatastore, migrationModules } from '../../../src/node/host/datastore.ts'
import { sealedColumnsOf } from '../../../src/node/host/sealed-columns.ts'
import { storedEntities } from '../../../src/plugins/shipped/plugins.ts'
import { patientDatabase } from '../../support/admin/gateway-admin.ts'
import { openWithKeys } from '../../support/datastore/keyring-variants.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'
import { testKey } from '../../support/node/keyring.ts'
import { toArray } from '../../support/to-array.ts'
import { retryUntil } from '../../support/wait.ts'

const [first, second] = [testKey('first'), testKey('second')]
const keys = storedEntities.find(({ name }) => name === 'gateway_keyauth_credentials') as Table
const byKey = lookupBy(keys, 'key')
const consumer = '00000000-0000-4000-8000-000000000001'

describe('a store with a keyring', () => {
  let test: TestDatabase
  let database: Database
  let store: PostgresStore

  const activate = (keyId: string | null) =>
    activateKey(database.options, { keyId, columns: sealedColumnsOf([]), actor: 'test' })
  const insert = (key: string) => store.write('test', (rows) => rows.insert(keys, { consumer, key }))
  const addConsumer = (username: string) =>
    store.write('test', (rows) => rows.insert(gatewayTables.consumers, { username }))
  const activeKey = async () => (await readKeyring(database)).active
  const untilWaiting = (count: number, event = 'advisory') =>
    retryUntil(
      () =>
        test.query(
          `select from pg_stat_activity where datname = current_database() and wait_event = '${event}'`,
        ),
      ({ length }) => length === count,
    )

  beforeEach(async () => {
    test = await testDatabase()
    database = openDatabase(test, { ...patientDatabase, keyringKeys: [first.text, second.text] })
    await migrateUp(database.primary, migrationModules([]), systemClock)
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

  it('finds a row by its secret in each kind of read during which a key is activated @slow', async () => {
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
      search: async () =>
        (await toArray((await new PostgresRowSearch(database).search(keys, search)).batches)).flat(),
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

  it('encrypts an in-progress write along with the other rows, and gives the new key to waiting writes', async () => {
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

  it('reports the progress of an activation, from no row to all @slow', async () => {
    await insert('other')
    const columns = sealedColumnsOf([])
    const rows = await countSealedRows(database, columns)
    const reports: ActivationProgress[] = []
    const request = { keyId: first.id, columns, actor: 'test' }
    const { value } = await activateKey(database.options, request, (progress) => reports.push(progress))
    expect(rows).to.be.at.least(2)
    expect([reports[0], reports.at(-1), value]).to.deep.equal([{ done: 0, rows }, { done: rows, rows }, rows])
  })

  it('reports the active key to a command, and none before the migrations have created its table @slow', async () => {
    expect(await database.sealing.requireKey()).to.equal(null)
    await activate(first.id)
    expect(await database.sealing.requireKey()).to.equal(first.id)
    await test.query('alter table datastore_keyring rename to other')
    expect(await database.sealing.requireKey()).to.equal(null)
  })

  it('rejects a column whose type has a length limit, and ignores one that does not exist @slow', async () => {
    await test.query('create table badges (pin varchar(8), code varchar)')
    const seal = (badges: Record<string, 'value'>) =>
      activateKey(database.options, { keyId: first.id, columns: { badges }, actor: 'test' })
    expect(await seal({ pin: 'value' }).catch((error) => error)).to.include({ code: 'activation-refused' })
    expect(await activeKey()).to.equal(null)
    await seal({ dropped: 'value' })
    await seal({ code: 'value' })
    expect((await database.sealing.read()).activation.columns).to.deep.equal({ badges: { code: 'value' } })
  })

  it('encrypts more rows than fit in one batch, and treats an indexed text column as a lookup key @slow', async () => {
    await test.query(`create table badges (code text unique, token text, note text);
      insert into badges select i, i, i from generate_series(1, 1001) i`)
    const badges = { code: 'value', token: 'key', note: 'value' } as const
    await activateKey(database.options, { keyId: first.id, columns: { badges }, actor: 'test' })
    expect(await test.query(`select from badges where note not like '$troop$%'`)).to.deep.equal([])
    for (const column of ['code', 'token'])
      expect(
        await test.query(`insert into badges (${column}) values ('clear')`).catch((error) => error),
        column,
      ).to.be.an('error')
    await test.query(`insert into badges (note) values ('clear')`)
  })

  it('changes nothing if a row blocks the activation, and reports that row @slow', async () => {
    const { id } = (await insert('x'.repeat(2000))).rows[0]?.row ?? {}
    expect(await activate(first.id).catch(String)).to.contain(
      `key of the entity ${id} in ${keys.name} is too long`,
    )
    await store.write('test', (rows) => rows.take(keys, { id: id as string }))
    await activate(first.id)
    await test.query(`update gateway_keyauth_credentials set key = key || 'A'`)
    expect(await activate(second.id).catch(String)).to.contain(
      `is corrupted: it cannot be decrypted with the key ${first.id}`,
    )
    expect(await activeKey()).to.equal(first.id)
    const logged = (await insert('later')).stamp.position
    expect((await test.query('select body from events where position = $1', [logged]))[0].body).to.contain(
      keys.name,
    )
  })

  it('replaces an active key that was removed from the settings @slow', async () => {
    await activate(first.id)
    database.keyring.assumeActive(first.id)
    database.changeKeys([second.text])
    await activate(second.id)
    expect(await store.read(keys, { key: 'secret' })).to.include({ consumer })
  })

  it('rejects a string in the encrypted format even without keys, since it would break exports @slow', async () => {
    database.changeKeys([])
    for (const write of [() => insert('$troop$1$x'), () => addConsumer(`$troop$1$${first.id}$x`)])
      expect(await write().catch((error) => error)).to.include({ code: 'sealed-input' })
  })

  it('stores, exports and serves a name that only begins like an encrypted value @slow', async () => {
    const username = '$troop$1$x'
    await addConsumer(username)
    await activate(first.id)
    const row = await store.read(gatewayTables.consumers, { username })
    expect(checkedDecrypted(database.keyring, 'consumers', row)).to.include({ username })
    expect(() => rejectIfSealed('consumers', row ?? {})).not.to.throw()
  })

  it('logs once which of several keys a new datastore has activated @slow', async () => {
    await using releases = new AsyncDisposableStack()
    const empty = releases.adopt(await testDatabase(), (made) => made.drop())
    const options = { ...patientDatabase, keyringKeys: [first.text, second.text] }
    const fresh = releases.adopt(openDatabase(empty, options), (made) => made.stop())
    const services = { clock: systemClock, random: systemRandom, logger: silentLogger }
    const lines: string[] = []
    for (const target of [fresh, fresh, database])
      await migrateDatastore(target, [], services, (line) => lines.push(line))
    expect(lines.filter((line) => line.includes(first.id))).to.have.length(1)
  })

  it("activates an import's key instead of the first key, unless the datastore has entities or a chosen key @slow", async () => {
    await using releases = new AsyncDisposableStack()
    const empty = releases.adopt(await testDatabase(), (made) => made.drop())
    const fresh = releases.adopt(await openWithKeys(empty, [first.text, second.text]), (made) => made.stop())
    const keyAfterImport = async (target: Database) => {
      await prepareKeyring(target, sealedColumnsOf([]), second.id)
      return (await readKeyring(target)).active
    }
    expect(await keyAfterImport(fresh)).to.equal(second.id)
    await activateKey(fresh.options, { keyId: first.id, columns: {}, actor: 'mira' })
    expect(await keyAfterImport(fresh)).to.equal(first.id)
    await activateKey(database.options, { keyId: first.id, columns: {}, actor: 'keyring' })
    expect(await keyAfterImport(database)).to.equal(first.id)
  })

  it('re-encrypts the longest credential key that it has accepted @slow', async () => {
    await activate(first.id)
    // Postgres cannot compress this text.
    const text = Array.from({ length: 50 }, (_, i) => hash('sha256', `${i}`, 'base64')).join('')
    await insert(text.slice(0, 1970))
    await activate(second.id)
    expect(await store.read(keys, { key: text.slice(0, 1970) })).to.include({ consumer })
  })

  it('rejects the strings that Postgres rejects unencrypted, so that encryption can be switched off @slow', async () => {
    await activate(first.id)
    for (const text of ['a\0', 'a\ud800']) {
      const plugin = { name: 'request-termination', protocols: [], config: { deep: [{ text }] } }
      const written = [
        insert(text),
        store.write('test', (rows) => rows.insert(gatewayTables.plugins, plugin)),
      ]
      const outcomes = await Promise.allSettled(written)
      expect(outcomes.map((one) => 'reason' in one && one.reason.sqlState.slice(0, 2))).to.deep.equal([
        '22',
        '22',
      ])
    }
    await activate(null)
  })

  it('leaves no plaintext key in the statistics of Postgres @slow', async () => {
    await insert('secret too')
    await test.query('analyze')
    const statistics = async () =>
      JSON.stringify(
        await test.query(`select histogram_bounds::text from pg_stats where tablename = $1`, [keys.name]),
      )
    expect(await statistics()).to.contain('secret too')
    await activate(first.id)
    expect(await statistics()).not.to.contain('secret')
  })

  it('detects a different active key at the same log position, as after a restore @slow', async () => {
    await activate(first.id)
    await store.read(keys, { key: 'secret' })
    await activate(second.id)
    await test.query(`delete from datastore_keyring where key_id = '${first.id}'`)
    await test.query('update datastore_keyring set id = id - 1')
    expect(await store.read(keys, { key: 'secret' })).to.include({ consumer })
  })

  it('reads from the replica after an activation while the primary is unreachable @slow', async () => {
    await activate(first.id)
    const { host, port, user, password, database: name } = test
    const readUrl = `postgres://${user}:${password}@${host}:${port}/${name}`
    const alone = openDatabase(test, { ...patientDatabase, keyringKeys: [first.text], readUrl })
    try {
      alone.sealing.read = () => Promise.reject(new Error('the primary is away'))
      const found = await new PostgresStore(alone).find(keys, byKey, [['secret']], 'replica-only')
      expect(found.value.map(({ key }) => key)).to.deep.equal(['secret'])
    } finally {
      await alone.stop()
    }
  })

  it('replaces a cluster secret that was set with SQL @slow', async () => {
    const registry = new PostgresRegistry(database)
    await activate(first.id)
    await registry.credentials('offered')
    await test.query(`update cluster set secret = 'by SQL'`)
    expect((await registry.replaceSecret('by SQL', 'new')).secret).to.equal('new')
  })

  it("does not hold the log's lock while it waits for a writer's table @slow", async () => {
    // Sealing this row lifts a minimum version requirement, which locks the log.
    const plugin = {
      name: 'request-transformer',
      protocols: [],
      config: { add: { headers: ['a:$(1 + 1)'] } },
    }
    await store.write('test', (rows) => rows.insert(gatewayTables.plugins, plugin))
    const writer = new pg.Client({ ...test })
    await writer.connect()
    await writer.query('begin; delete from gateway_sessions')
    const activated = activate(first.id)
    await untilWaiting(1, 'relation')
    const { rows } = await writer.query(
      `select pg_try_advisory_xact_lock(hashtextextended('troop:public', 0)) as got`,
    )
    await Promise.all([writer.end(), activated])
    expect(rows).to.deep.equal([{ got: true }])
  })

  it('rotates the table of a plugin that the activating node lacks, and forgets a dropped one @slow', async () => {
    await test.query(`create table badges (code text unique); insert into badges values ('gold'), (null)`)
    const codes = async () =>
      (await test.query('select code from badges order by code')).map(({ code }) => code)
    await activateKey(database.options, {
      keyId: first.id,
      columns: { badges: { code: 'value' } },
      actor: 'test',
    })
    await activate(second.id)
    expect((await codes())[0]).to.contain(second.id)
    await activate(null)
    expect(await codes()).to.deep.equal(['gold', null])
    await activateKey(database.options, {
      keyId: first.id,
      columns: { badges: { code: 'key' } },
      actor: 'test',
    })
    await test.query('drop table badges')
    await activate(second.id)
  })

  it("encrypts a new plugin's columns after the migrations, and rewrites nothing a second time @slow", async () => {
    await test.query(`create table badges (code text, pin text); insert into badges values ('gold', '1234')`)
    await activateKey(database.options, {
      keyId: first.id,
      columns: { badges: { code: 'key' } },
      actor: 'test',
    })
    const columns = { badges: { code: 'value', pin: 'value' }, [keys.name]: { key: 'key' } } as const
    expect(await prepareKeyring(database, columns)).to.equal(undefined)
    const stored = await test.query(`select code, pin, key from badges, ${keys.name}`)
    expect(Object.values(stored[0]).map((text) => keyIdOf(String(text)))).to.deep.equal([
      first.id,
      first.id,
      first.id,
    ])
    const { position } = await readKeyring(database)
    await prepareKeyring(database, columns)
    expect(await readKeyring(database)).to.include({ position })
  })

  it('logs the previous and the new key of each activation, and lists only previous keys as needed @slow', async () => {
    for (const keyId of [first.id, second.id, first.id])
      await activateKey(database.options, { keyId, columns: {}, actor: 'test' })
    const { position, neededUntil } = await readKeyring(database)
    expect([...neededUntil]).to.deep.equal([[second.id, position - 1]])
    const [{ body }] = await test.query('select body from events where position = $1', [position])
    expect(JSON.parse(body)).to.deep.include({ old: { key: second.id }, new: { key: first.id } })
  })

  it('needs a key until the log has no event that it has encrypted @slow', async () => {
    const prune = (keepEvents: number) =>
      new PostgresEventLog(database).prune({ keepDays: 1, keepEvents }, 1000)
    await activate(first.id)
    const { position } = (await insert('sealed')).stamp
    await activate(null)
    await prune(2)
    expect([...(await readKeyring(database)).neededUntil]).to.deep.equal([[first.id, position]])
    await prune(1)
    expect((await readKeyring(database)).neededUntil.size).to.equal(0)
  })
})
