import { expect } from 'chai'
import pg from 'pg'
import { codeOf } from '../../../src/base/errors.ts'
import type { Row } from '../../../src/base/json.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import { PostgresEventLog } from '../../../src/event-log/postgres-event-log.ts'
import { describeWithKeyring, openWithKeys, variantKeys } from '../../support/datastore/keyring-variants.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { readAll } from '../../support/datastore/read-all.ts'
import {
  exchangeRow,
  insertRow,
  removeRow,
  type SingleWrite,
  updateRow,
} from '../../support/datastore/single-writes.ts'
import { gatewayStoreSuite, storeSuite } from '../../support/datastore/store-suite.ts'
import { openDatabase } from '../../support/event-log/log.ts'
import { byId, consumer, plugin as projectedPlugin, service } from '../../support/model/tables.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { until } from '../../support/wait.ts'

for (const suite of [storeSuite, gatewayStoreSuite])
  suite('Postgres', async () => {
    const test = await testDatabase()
    const database = openDatabase(test)
    const stop = async () => {
      await database.stop()
      await test.drop()
    }
    return { store: new PostgresStore(database), stop }
  })

for (const suite of [storeSuite, gatewayStoreSuite])
  suite('@slow sealed Postgres', async () => {
    const test = await testDatabase()
    const database = await openWithKeys(test, variantKeys)
    return { store: new PostgresStore(database), stop: () => database.stop().then(() => test.drop()) }
  })

/** A scan of this table reads all its rows, also those of consumers. */
const plugin = { ...projectedPlugin, whole: true } as const

describeWithKeyring('Postgres store', (keys) => {
  let test: TestDatabase
  let database: Database
  let store: PostgresStore

  before(async () => {
    test = await testDatabase()
    database = await openWithKeys(test, keys)
    store = new PostgresStore(database)
  })

  afterEach(async () => {
    await test.query('delete from gateway_services')
    await test.query('delete from gateway_consumers')
  })

  after(async () => {
    await database.stop()
    await test.drop()
  })

  const unknownId = '00000000-0000-4000-8000-000000000000'
  const byService = { prefix: 'plugins', by: ['service', 'consumer'], many: true, everywhere: true }

  const addService = (fields: Row = {}) =>
    insertRow(store, service, { name: 'a', protocol: 'http', host: 'up', port: 80, ...fields })
  const addPlugin = (fields: Row) => insertRow(store, plugin, { protocols: [], ...fields })
  const addConsumer = (fields: Row) => insertRow(store, consumer, fields)

  async function failure(
    promise: Promise<unknown>,
  ): Promise<Error & { attribute?: string; value?: unknown }> {
    return promise.then(
      () => expect.fail('it did not fail'),
      (error) => error,
    )
  }

  it('fills in the table’s defaults, and reads back the row that it returned', async () => {
    const { row, operation } = await addService()
    expect(operation).to.equal('create')
    expect(row).to.include({ name: 'a', path: null, enabled: true })
    expect(row.id).to.match(/^[0-9a-f-]{36}$/)
    expect(row.created_at).to.be.closeTo(Date.now() / 1000, 600)
    expect(await store.read(service, { id: row.id as string })).to.deep.equal(row)
  })

  it('preserves lists, tables, numbers and strings of a configuration', async () => {
    const { row: owner } = await addService()
    const config = {
      list: ['a', 'b,"c"', ''],
      empty: [],
      nested: { deep: [{ n: 1.5 }, null, true] },
      text: '{"not":"parsed"} \\ \u00e9 \u2028 𝄞',
      big: 9007199254740991,
    }
    const { row } = await addPlugin({ service: owner.id as string, name: 'p', config })
    expect(row.config).to.deep.equal(config)
    const found = await store.find(plugin, byService, [[owner.id as string, null]], 'primary')
    expect(found.value).to.deep.equal([row])
  })

  it("returns the position of a write's event, under concurrent writers @slow", async () => {
    const written = await Promise.all(
      Array.from({ length: 40 }, (_, i) => insertRow(store, consumer, { username: `w${i}` }, `actor-${i}`)),
    )
    for (const [i, { row, stamp }] of written.entries()) {
      const [event] = await test.query(
        `select encode(digest, 'hex') as digest, body::jsonb as body from events where position = $1`,
        [stamp.position],
      )
      expect(event.digest).to.equal(stamp.digest)
      expect(event.body).to.deep.include({ operation: 'create', new: row, actor: `actor-${i}` })
    }
  })

  it('passes the locked row to the caller, whose error prevents its removal', async () => {
    const { row } = await addService()
    const seen: unknown[] = []
    const refuse = (current: Row) => {
      seen.push(current)
      throw new Error('not this one')
    }
    await store
      .write(null, (rows) => rows.remove(service, { name: 'a' }, refuse))
      .then(
        () => expect.fail('expected a refusal'),
        (error) => expect(error.message).to.equal('not this one'),
      )
    expect(seen).to.deep.equal([row])
    expect(await store.count(service)).to.equal(1)
  })

  it('returns the position of the last cascaded event when a service is deleted', async () => {
    const { row } = await addService()
    for (const name of ['p', 'q']) await addPlugin({ service: row.id as string, name })
    const removed = await removeRow(store, service, { name: 'a' })
    expect(removed).to.deep.include({ row, operation: 'delete' })
    expect(removed?.stamp).to.deep.equal(await new PostgresEventLog(database).head())
    expect(await store.count(plugin)).to.equal(0)
    expect(await removeRow(store, service, { name: 'a' })).to.equal(null)
  })

  it('sends two messages to insert a row, and three to change, delete or replace one', async () => {
    await addConsumer({ username: 'a' })
    const { query } = pg.Client.prototype
    let sent = 0
    pg.Client.prototype.query = function (this: pg.Client, ...args: unknown[]) {
      sent++
      return Reflect.apply(query, this, args)
    } as typeof query
    const statementsOf = async (write: () => Promise<unknown>) => {
      sent = 0
      await write()
      return sent
    }
    try {
      const b = { username: 'b' }
      expect([
        await statementsOf(() => addConsumer({ username: 'c' })),
        await statementsOf(() => updateRow(store, consumer, { username: 'a' }, () => b)),
        await statementsOf(() => exchangeRow(store, consumer, b, consumer, () => b)),
        await statementsOf(() => removeRow(store, consumer, b)),
      ]).to.deep.equal([2, 3, 3, 3])
    } finally {
      pg.Client.prototype.query = query
    }
  })

  describe('store update', () => {
    it('replaces all columns but id, and resets missing ones to their defaults', async () => {
      const { row } = await addService({ path: '/a', enabled: false })
      const given = { created_at: 1, updated_at: 2, name: null, protocol: 'https', host: 'b', port: 443 }
      const updated = await updateRow(store, service, { id: row.id as string }, () => ({
        id: unknownId,
        ...given,
      }))
      expect(updated?.row).to.deep.equal({ ...row, ...given, path: null, enabled: true })
      expect(updated?.operation).to.equal('update')
    })

    it('writes a row without changes, and its event', async () => {
      const created = await addService()
      const updated = await updateRow(store, service, { name: 'a' }, (current) => current)
      expect(updated?.row).to.deep.equal(created.row)
      expect(updated?.stamp.position).to.equal(created.stamp.position + 1)
    })

    it('returns null for an unknown row, and rolls back if the callback throws', async () => {
      expect(await updateRow(store, service, { name: 'nobody' }, (current) => current)).to.equal(null)
      await addService()
      const refuse = () => {
        throw new Error('not like this')
      }
      expect((await failure(updateRow(store, service, { name: 'a' }, refuse))).message).to.equal(
        'not like this',
      )
    })

    it('applies concurrent updates one after the other @slow', async () => {
      await addService({ path: '/' })
      const append = (current: Row) => ({ ...current, path: `${current.path}x` })
      await Promise.all(Array.from({ length: 20 }, () => updateRow(store, service, { name: 'a' }, append)))
      expect((await store.read(service, { name: 'a' }))?.path).to.equal(`/${'x'.repeat(20)}`)
    })
  })

  describe('store constraints', () => {
    it('reports attribute and value of a duplicate', async () => {
      await addService()
      const { row: other } = await addService({ name: 'b' })
      for (const [attribute, value] of [
        ['name', 'a'],
        ['id', other.id],
      ] as const) {
        const fields = { name: 'n', [attribute]: value as string }
        const error = await failure(addService(fields))
        expect(codeOf(error)).to.equal('already-exists')
        expect(error).to.deep.include({ attribute, value, message: `already exists with value '${value}'` })
      }
      const change = updateRow(store, service, { name: 'b' }, (current) => ({ ...current, name: 'a' }))
      expect(await failure(change)).to.deep.include({ attribute: 'name', value: 'a' })
      await addConsumer({ username: 'bob', custom_id: '1' })
      expect(await failure(addConsumer({ username: 'al', custom_id: '1' }))).to.include({
        attribute: 'custom_id',
      })
    })

    it('reports the attribute of a missing reference', async () => {
      const { row } = await addService()
      const add = (fields: Row) => addPlugin({ name: 'p', ...fields })
      const noService = await failure(add({ service: unknownId }))
      expect(codeOf(noService)).to.equal('does-not-exist')
      expect(noService).to.include({ attribute: 'service', value: unknownId })
      expect(noService.message).to.equal(`does not exist with value '${unknownId}'`)
      const noConsumer = await failure(add({ service: row.id as string, consumer: unknownId }))
      expect(noConsumer).to.include({ attribute: 'consumer' })
    })

    it('rejects the same plugin twice for one service and consumer, also without a consumer and concurrently', async () => {
      const { row } = await addService()
      const add = () => addPlugin({ service: row.id as string, name: 'p' })
      const results = await Promise.allSettled([add(), add(), add()])
      const errors = results.flatMap((result) => (result.status === 'rejected' ? [result.reason] : []))
      expect(errors).to.have.length(2)
      for (const error of errors) {
        expect(codeOf(error)).to.equal('already-exists')
        expect(error).to.include({ attribute: undefined, message: 'already exists' })
      }
    })

    it("reports Postgres' own message for an error without an attribute", async () => {
      const hostless = await failure(addService({ host: null }))
      expect(hostless).to.include({ code: 'datastore-error', sqlState: '23502' })
      const malformed = await failure(store.read(service, { id: 'nonsense' }))
      expect(malformed).to.include({ code: 'datastore-error', sqlState: '22P02' })
      expect(malformed.message).to.match(
        /^the database refused: invalid input syntax for type uuid: "nonsense"/,
      )
    })
  })

  describe('store lists', () => {
    it('lists rows in pages by creation time and id, with the total number', async () => {
      for (let i = 0; i < 7; i++) await addConsumer({ username: `u${i}`, custom_id: i % 2 ? null : `c${i}` })
      const pages = []
      for (const page of [1, 2, 3, 4]) pages.push(await store.list(consumer, {}, { size: 3, page }))
      expect(pages.map(({ rows, total }) => [rows.length, total])).to.deep.equal([
        [3, 7],
        [3, 7],
        [1, 7],
        [0, 7],
      ])
      const ids = pages.flatMap(({ rows }) => rows.map(({ id }) => id))
      expect(new Set(ids).size).to.equal(7)
      const unset = await store.list(consumer, { custom_id: null }, { size: 10, page: 1 })
      expect(unset.rows.map(({ username }) => username)).to.have.members(['u1', 'u3', 'u5'])
      expect(unset.total).to.equal(3)
      expect(await store.list(consumer, {}, { size: 100, page: 1e15 })).to.deep.equal({ rows: [], total: 7 })
    })

    it('filters lists by any value, also with quotes and zero bytes', async () => {
      await addConsumer({ username: `o'neil "x" \\ %` })
      const filter = (username: string) => store.list(consumer, { username }, { size: 10, page: 1 })
      expect((await filter(`o'neil "x" \\ %`)).total).to.equal(1)
      expect((await filter(`' or true --`)).total).to.equal(0)
      expect((await filter('a\0b')).total).to.equal(0)
      const created = await store.read(consumer, { username: `o'neil "x" \\ %` })
      const byTime = { created_at: created?.created_at as number }
      expect((await store.list(consumer, byTime, { size: 10, page: 1 })).total).to.equal(1)
    })

    it('counts rows and distinct values', async () => {
      const { row } = await addService()
      const { row: someone } = await addConsumer({ username: 'someone' })
      for (const name of ['b', 'a', 'B']) await addPlugin({ service: row.id as string, name })
      await addPlugin({
        service: row.id as string,
        name: 'a',
        consumer: someone.id as string,
      })
      expect(await store.count(plugin)).to.equal(4)
      expect(await store.distinct(plugin, 'name')).to.deep.equal(['B', 'a', 'b'])
    })
  })

  describe('store reads with a stamp (log position and digest)', () => {
    it('returns a stamp also without a row', async () => {
      const { stamp } = await addConsumer({ username: 'a' })
      const nobody = await store.find(consumer, byId, [[unknownId]], 'primary')
      expect(nobody).to.deep.equal({ value: [], stamp })
      expect(await readAll(store, service)).to.deep.equal({ value: [], stamp })
    })

    it('reads a whole table from one snapshot, however many pages it has @slow', async () => {
      await test.query(`insert into gateway_services (name, protocol, host, port)
        select 'service ' || n, 'http', 'up', 80 from generate_series(1, 1000) n`)
      const { row, stamp } = await addService()
      const pages: (readonly Row[])[] = []
      const changes: Promise<unknown>[] = []
      const read = await store.scan([service], (_, rows) => {
        pages.push(rows)
        const path = `/${pages.length}`
        changes.push(updateRow(store, service, { id: row.id as string }, (old) => ({ ...old, path })))
        changes.push(addService({ name: `new ${pages.length}` }))
      })
      await Promise.all(changes)
      expect(read).to.deep.equal({ value: 1001, stamp })
      expect(pages.map(({ length }) => length)).to.deep.equal([200, 200, 200, 200, 200, 1])
      const rows = pages.flat()
      expect(new Set(rows.map(({ id }) => id)).size).to.equal(1001)
      expect(rows.find(({ id }) => id === row.id)).to.deep.equal(row)
      expect((await readAll(store, service)).value).to.have.length(1007)
    })

    it('scans large rows a megabyte at a time, also after thousands of small ones @slow', async () => {
      const { row } = await addService()
      await test.query(`insert into gateway_plugins (service, name, protocols, config)
        select '${row.id}', 'p' || n, '[]', jsonb_build_object('body', (
          select string_agg(md5(n % 20 || ' ' || i), '')
          from generate_series(1, case when n > 3980 and n % 2 = 0 then 3000 else 1 end) i))
        from generate_series(1, 4060) n`)
      const pages: (readonly Row[])[] = []
      await store.scan(
        [service, plugin, consumer],
        ({ name }, rows) => name === plugin.name && pages.push(rows),
      )
      const rows = pages.flat().sort((a, b) => (String(a.id) < String(b.id) ? -1 : 1))
      const { value: uncut } = await store.page(plugin, { after: null, size: 5000 })
      // Later tests count the round trips for a table without large values.
      await test.query('delete from gateway_plugins')
      await test.query('vacuum full gateway_plugins')
      expect(JSON.stringify(rows) === JSON.stringify(uncut), 'the same rows').to.equal(true)
      expect(Math.max(...pages.map((page) => JSON.stringify(page).length))).to.be.below(1.2 * 2 ** 20)
      expect(new Set(rows.map(({ config }) => config)).size, 'shared values').to.equal(30)
    })

    it('reads several tables and their stamp from one snapshot', async () => {
      await addService()
      const { row, stamp } = await addConsumer({ username: 'before' })
      const { host, port, user, password, database: name } = test
      const other = new pg.Client({ host, port, user, password, database: name })
      await other.connect()
      try {
        // The lock delays the read of the second table until this transaction is committed.
        await other.query('begin; lock table gateway_consumers in access exclusive mode')
        await other.query("insert into gateway_consumers (username) values ('after')")
        const read: (readonly [string, readonly Row[]])[] = []
        const scanned = store.scan([service, consumer, plugin], (entity, rows) =>
          read.push([entity.name, rows]),
        )
        const waiting = `select from pg_locks where not granted and relation = 'gateway_consumers'::regclass`
        await until(async () => (await test.query(waiting)).length > 0)
        await other.query('commit')
        expect(await scanned).to.deep.equal({ value: 2, stamp })
        expect(read.map(([entity]) => entity)).to.deep.equal(['gateway_services', 'gateway_consumers'])
        expect(read[1]?.[1]).to.deep.equal([row])
        expect((await readAll(store, consumer)).value).to.have.length(2)
      } finally {
        await other.end()
      }
    })

    it('reads small tables in three round trips, and thousands of rows in each further one @slow', async () => {
      const proxy = await TcpProxy.to(test.host, test.port)
      const far = openDatabase(test, { port: proxy.port })
      const pages: string[] = []
      const scan = () =>
        new PostgresStore(far).scan([service, consumer, plugin], ({ name }, rows) =>
          pages.push(`${name} ${rows.length}`),
        )
      try {
        await scan()
        await test.query(`insert into gateway_consumers (username) values ('one')`)
        expect(await proxy.countRoundTrips(scan)).to.equal(3)
        await test.query(`insert into gateway_services (name, protocol, host, port)
          select 'service ' || n, 'http', 'up', 80 from generate_series(1, 1500) n`)
        pages.length = 0
        expect(await proxy.countRoundTrips(scan)).to.equal(4)
        expect(pages).to.deep.equal([
          ...Array(7).fill('gateway_services 200'),
          'gateway_services 100',
          'gateway_consumers 1',
        ])
      } finally {
        await far.stop()
        await proxy.stop()
      }
    })

    it('reads the pages that are requested together on one connection, each with its own rows', async () => {
      await test.query(`insert into gateway_consumers (username) values ('a'), ('b'), ('c')`)
      const { row, stamp } = await addService()
      const [first, ...later] = await test.query('select id from gateway_consumers order by id')
      const fresh = openDatabase(test, { keyringKeys: keys })
      const paged = new PostgresStore(fresh)
      const pages = await Promise.all([
        paged.page(consumer, { columns: ['id'], after: null, size: 1 }),
        paged.page(plugin, { after: null, size: 5 }),
        paged.page(service, { after: null, size: 5 }),
        paged.page(consumer, { columns: ['id'], after: first.id, size: 5 }),
      ])
      const { primary } = fresh.pools()
      await fresh.stop()
      expect(pages).to.deep.equal([[first], [], [row], later].map((value) => ({ value, stamp })))
      expect(primary).to.deep.equal({ inUse: 0, idle: 1, waiting: 0 })
    })

    it('reads the same row images from full tables as events contain, whatever the columns', async () => {
      await test.query(`create table images (
        name text, id uuid primary key default gen_random_uuid(), created_at bigint default 1700000000000, tags jsonb, large bigint default 9007199254740993,
        small smallint, share double precision, price numeric, at timestamptz default now(), uris text[], on_off boolean)`)
      await test.query(`insert into images (name, tags, small, share, price, uris, on_off) values
        ('', '{"b": [1, null], "a": "ü"}', 1, 0.1, 10.50, '{a,"b,"}', true), ('"', '"text"', -1, 1e30, 0, '{}', false),
        (null, 'null', null, null, null, null, null), ('"', '"text"', -1, 1e30, 0, '{}', false)`)
      const { value } = await readAll(store, { name: 'images', fields: {}, lookups: [] })
      const images = await test.query<{ text: string }>('select to_jsonb(images)::text as text from images')
      expect(value.map((row) => JSON.stringify(row))).to.deep.equal(
        images.map(({ text }) => JSON.stringify(JSON.parse(text))),
      )
      await test.query('drop table images')
    })

    it('reads only the rows of a table that every worker preloads', async () => {
      const { row } = await addConsumer({ username: 'a' })
      const { row: general } = await addPlugin({ name: 'p' })
      await addPlugin({ name: 'p', consumer: row.id as string })
      const found = await readAll(store, projectedPlugin)
      expect(found.value).to.deep.equal([general])
      await test.query('delete from gateway_plugins')
    })

    it('fails a table read completely if one page fails, and frees its connection', async () => {
      await test.query(`insert into gateway_services (name, protocol, host, port)
        select 'service ' || n, 'http', 'up', 80 from generate_series(1, 300) n`)
      const broken = store.scan([service], () => {
        throw new Error('no room')
      })
      expect((await failure(broken)).message).to.equal('no room')
      expect(database.pools().primary?.inUse).to.equal(0)
      expect((await readAll(store, service)).value).to.have.length(300)
    })

    it('finds unset columns by null', async () => {
      const { row } = await addService()
      const { row: someone } = await addConsumer({ username: 'someone' })
      const add = (owner: string | null) =>
        addPlugin({ service: row.id as string, name: 'p', consumer: owner })
      const general = await add(null)
      const special = await add(someone.id as string)
      const find = (id: string | null) => store.find(plugin, byService, [[row.id as string, id]], 'replica')
      expect((await find(null)).value).to.deep.equal([general.row])
      expect((await find(someone.id as string)).value).to.deep.equal([special.row])
    })

    it('reads rows that are exactly as new as their stamp, under concurrent writes @slow', async () => {
      const { row, stamp: created } = await addService({ path: '/0' })
      const written = new Map<number, string>([[created.position, '/0']])
      let writing = true
      const writer = (async () => {
        for (let i = 1; i <= 150; i++) {
          const path = `/${i}`
          const change = (current: Row) => ({ ...current, path })
          const { stamp } = (await updateRow(store, service, { name: 'a' }, change)) as {
            stamp: { position: number }
          }
          written.set(stamp.position, path)
        }
        writing = false
      })()
      const read: [number, string][] = []
      const readers = Array.from({ length: 4 }, async () => {
        while (writing) {
          const { value, stamp } = await readAll(store, service)
          expect(value).to.have.length(1)
          read.push([stamp.position, value[0]?.path as string])
        }
      })
      await Promise.all([writer, ...readers])
      expect(read.length).to.be.above(10)
      for (const [position, url] of read) expect(url, `at ${position}`).to.equal(written.get(position))
      await removeRow(store, service, { id: row.id as string })
    })

    it('finds the rows of many keys, and no others, with one stamp @slow', async () => {
      const [a, b, c] = await Promise.all(['a', 'b', 'c'].map((name) => addService({ name })))
      const [u, v] = await Promise.all(['u', 'v'].map((username) => addConsumer({ username })))
      const ids = [a, b, c, u, v].map((written) => (written as SingleWrite).row.id as string)
      const [idA, idB, idC, idU, idV] = ids as [string, string, string, string, string]
      const owners: [string, string | null][] = [idA, idB, idC].flatMap((id) => [
        [id, null],
        [id, idU],
        [id, idV],
      ])
      for (const [serviceId, consumerId] of owners)
        for (const name of ['p', 'q']) await addPlugin({ service: serviceId, consumer: consumerId, name })
      const keys = [
        [idA, null],
        [idB, idU],
        [idC, idV],
        [unknownId, null],
      ]
      const { value, stamp } = await store.find(plugin, byService, keys, 'primary')
      const found = await Promise.all(keys.map((key) => store.find(plugin, byService, [key], 'primary')))
      expect(value)
        .to.have.length(6)
        .and.have.deep.members(found.flatMap(({ value: rows }) => rows))
      expect(stamp).to.deep.equal(await new PostgresEventLog(database).head())
    })

    it('returns a stamp for many keys without rows, and for impossible keys', async () => {
      await addConsumer({ username: 'u' })
      const nothing = { value: [], stamp: await new PostgresEventLog(database).head() }
      expect(await store.find(consumer, byId, [[unknownId]], 'primary')).to.deep.equal(nothing)
      expect(await store.find(consumer, byId, [], 'primary')).to.deep.equal(nothing)
      const byName = { prefix: 'names', by: ['username'] }
      expect(await store.find(consumer, byName, [['u\0'], ['v']], 'primary')).to.deep.equal(nothing)
    })

    it('finds rows of many keys exactly as new as their stamp, while the keys change @slow', async () => {
      const { row, stamp } = (await addService({ name: 'n0' })) as SingleWrite
      const names = Array.from({ length: 40 }, (_, i) => `n${i}`)
      const byName = { prefix: 'names', by: ['name'] }
      const written = new Map([[stamp.position, 'n0']])
      let writing = true
      const write = async () => {
        for (const name of names.slice(1)) {
          const renamed = await updateRow(store, service, { id: row.id as string }, (now) => ({
            ...now,
            name,
          }))
          written.set((renamed as SingleWrite).stamp.position, name)
        }
        writing = false
      }
      const read: [number, unknown][] = []
      const look = async () => {
        while (writing) {
          const { value, stamp } = await store.find(
            service,
            byName,
            names.map((name) => [name]),
            'primary',
          )
          expect(value).to.have.length(1)
          read.push([stamp.position, value[0]?.name])
        }
      }
      await Promise.all([write(), look(), look()])
      expect(read.length).to.be.above(5)
      for (const [position, name] of read) expect(name, `at ${position}`).to.equal(written.get(position))
    })

    it('reads from the primary if the replica is unreachable, and fails if both are', async () => {
      const proxy = await TcpProxy.to(test.host, test.port)
      const { user, password, database: name } = test
      const readUrl = `postgres://${user}:${password}@127.0.0.1:${proxy.port}/${name}`
      const both = openDatabase(test, { readUrl, connectTimeoutMs: 1000 })
      let asked = 0
      proxy.onRequest = () => asked++
      const reading = new PostgresStore(both)
      const find = () => reading.find(consumer, byId, [[unknownId]], 'replica')
      const { stamp } = await find()
      await until(async () => {
        const before = asked
        await find()
        return asked > before
      })
      await proxy.stop()
      expect(await find()).to.deep.equal({ value: [], stamp })
      await both.stop()
      const neither = openDatabase(test, { port: proxy.port, connectTimeoutMs: 1000 })
      const error = await failure(new PostgresStore(neither).find(consumer, byId, [[unknownId]], 'primary'))
      expect(codeOf(error)).to.equal('datastore-away')
      await neither.stop()
    })
  })
})
