// Test suite for transactions of every store.

import { expect } from 'chai'
import { codeOf } from '../../../src/base/errors.ts'
import type { Row } from '../../../src/base/json.ts'
import type { IdPage, RowChange, Store, StoreTransaction } from '../../../src/datastore/rows/store.ts'
import type { Table } from '../../../src/model/tables/define.ts'
import { commonFields } from '../../../src/model/tables/define.ts'
import { storedEntities } from '../../../src/plugins/shipped/plugins.ts'
import { consumer, credential } from '../model/tables.ts'

export interface OpenStore {
  readonly store: Store
  /** Lets time pass until `promise` settles. Default: time passes by itself. */
  outcome?<T>(promise: Promise<T>): Promise<T>
  stop?(): Promise<void>
}

export function storeSuite(form: string, open: () => Promise<OpenStore>): void {
  describe(`transactions of the ${form} store`, () => {
    let opened: OpenStore
    let store: Store
    beforeEach(async () => {
      opened = await open()
      store = opened.store
    })
    afterEach(() => opened.stop?.())

    const done = <T>(promise: Promise<T>): Promise<T> => opened.outcome?.(promise) ?? promise
    const write = (work: (rows: StoreTransaction) => Promise<unknown>) => done(store.write('suite', work))
    const failure = (work: (rows: StoreTransaction) => Promise<unknown>) =>
      write(work).then(
        () => expect.fail('it did not fail'),
        (error) => error,
      )
    const names = async () =>
      (await done(store.list(consumer, {}, { size: 100, page: 1 }))).rows
        .map(({ username }) => username)
        .sort()
    const unknownId = '00000000-0000-4000-8000-000000000000'

    it('writes rows of several entities and returns them in order, with the newest position', async () => {
      const before = await write((rows) => rows.insert(consumer, { username: 'old' }))
      const { rows: written, stamp } = await write(async (rows) => {
        const { id } = await rows.insert(consumer, { username: 'bob' })
        await rows.insert(credential, { consumer: id as string, key: 'k' })
        await rows.update(consumer, { username: 'bob' }, (row) => ({ ...row, custom_id: '1' }))
        await rows.remove(consumer, { username: 'old' })
      })
      expect(written.map(({ entity, operation }) => `${operation} ${entity}`)).deep.equal([
        'create gateway_consumers',
        'create gateway_keyauth_credentials',
        'update gateway_consumers',
        'delete gateway_consumers',
      ])
      expect(written[2]?.row).include({ id: written[0]?.row.id, username: 'bob', custom_id: '1' })
      expect(written[3]).deep.equal({ ...before.rows[0], operation: 'delete' })
      expect(stamp.position).equal(before.stamp.position + 4)
      expect(await done(store.read(consumer, { username: 'bob' }))).deep.equal(written[2]?.row)
      expect(await names()).deep.equal(['bob'])
    })

    it('reads its own writes, which others see after the commit', async () => {
      await write(async (rows) => {
        const made = await rows.insert(consumer, { username: 'bob' })
        expect(await rows.read(consumer, { username: 'bob' })).deep.equal(made)
        expect(await rows.list(consumer, {}, { size: 9, page: 1 })).deep.equal({ rows: [made], total: 1 })
        expect([await rows.count(consumer), await rows.distinct(consumer, 'username')]).deep.equal([
          1,
          ['bob'],
        ])
        expect(await store.read(consumer, { username: 'bob' })).equal(null)
      })
      expect(await names()).deep.equal(['bob'])
    })

    it('undoes all rows if one violates a constraint, even if the caller catches the error', async () => {
      const { stamp } = await write((rows) => rows.insert(consumer, { username: 'taken' }))
      const insertTaken = async (rows: StoreTransaction) => {
        await rows.insert(consumer, { username: 'bob' })
        await rows.remove(consumer, { username: 'none' })
        await rows.insert(consumer, { username: 'taken' })
      }
      const taken = { code: 'already-exists', attribute: 'username', value: 'taken' }
      expect(await failure(insertTaken)).include(taken)
      expect(await failure((rows) => insertTaken(rows).catch(() => undefined))).include(taken)
      const goOn = (rows: StoreTransaction) =>
        insertTaken(rows).catch(() => rows.insert(consumer, { username: 'eve' }))
      expect(await failure(goOn)).include(taken)
      const orphan = (rows: StoreTransaction) =>
        Promise.all([
          rows.insert(consumer, { username: 'bob' }),
          rows.insert(credential, { consumer: unknownId, key: 'k' }),
        ])
      expect(await failure(orphan)).include({ code: 'does-not-exist', attribute: 'consumer' })
      expect(await names()).deep.equal(['taken'])
      const next = await write((rows) => rows.insert(consumer, { username: 'bob' }))
      expect(next.stamp.position).equal(stamp.position + 1)
    })

    it('undoes all rows if a callback throws', async () => {
      await write((rows) => rows.insert(consumer, { username: 'old' }))
      const refuse = (): never => {
        throw Object.assign(new Error('no'), { code: 'changed-my-mind' })
      }
      const calls: ((rows: StoreTransaction) => Promise<unknown>)[] = [
        (rows) => rows.update(consumer, { username: 'old' }, refuse),
        (rows) => rows.remove(consumer, { username: 'old' }, refuse),
        async () => refuse(),
      ]
      for (const call of calls) {
        const work = async (rows: StoreTransaction) => {
          await rows.insert(consumer, { username: 'new' })
          await call(rows)
        }
        expect(codeOf(await failure(work))).equal('changed-my-mind')
      }
      expect(await names()).deep.equal(['old'])
    })

    it('returns the log head and no rows if nothing matches', async () => {
      const { stamp } = await write((rows) => rows.insert(consumer, { username: 'bob' }))
      const unmatched = await write(async (rows) => {
        const none = { username: 'none' }
        expect(await rows.update(consumer, none, (row) => row)).equal(null)
        expect([await rows.remove(consumer, none), await rows.take(consumer, none)]).deep.equal([null, null])
      })
      expect(unmatched).deep.include({ rows: [], stamp })
    })

    it('replaces all columns but id and a read-only created_at', async () => {
      const { rows: made } = await write((rows) => rows.insert(consumer, { username: 'bob', custom_id: '1' }))
      const changed = { id: unknownId, created_at: 1, updated_at: 2, username: 'eve' }
      // The tables of custom plugins have such a column.
      const table = { ...consumer, fields: { ...consumer.fields, created_at: commonFields.created_at } }
      const { rows: written } = await write((rows) => rows.update(table, { username: 'bob' }, () => changed))
      expect(written[0]?.row).deep.equal({ ...made[0]?.row, updated_at: 2, username: 'eve', custom_id: null })
    })

    it('inserts rows at once, and reports the row that violates a constraint', async () => {
      const made = (names: readonly string[]) =>
        names.map((username) => ({ username, custom_id: `id of ${username}` }))
      const { rows: written, stamp } = await write((rows) => rows.insertMany(consumer, made(['a', 'b', 'c'])))
      expect(written.map(({ row }) => row.username)).deep.equal(['a', 'b', 'c'])
      expect(await failure((rows) => rows.insertMany(consumer, made(['d', 'b', 'e'])))).deep.include({
        values: { username: 'b' },
      })
      expect(await names()).deep.equal(['a', 'b', 'c'])
      expect((await write((rows) => rows.insertMany(consumer, []))).stamp).deep.equal(stamp)
    })

    it('gives a row to one of several concurrent transactions', async () => {
      await write((rows) => rows.insert(consumer, { username: 'ticket' }))
      const take = (i: number) =>
        store.write(null, async (rows) => {
          if (await rows.take(consumer, { username: 'ticket' }))
            await rows.insert(consumer, { username: `${i}` })
        })
      const taken = await done(Promise.all([1, 2, 3, 4].map(take)))
      expect(taken.map(({ rows }) => rows.length).sort()).deep.equal([0, 0, 0, 2])
      expect(await names()).length(1)
    })

    it('keeps the changes of concurrent transactions', async () => {
      await write((rows) => rows.insert(consumer, { username: '0' }))
      const add = () =>
        store.write(null, (rows) =>
          rows.update(consumer, {}, ({ username }) => ({ username: `${Number(username) + 1}` })),
        )
      await done(Promise.all([add(), add(), add(), add()]))
      expect(await names()).deep.equal(['4'])
    })
  })
}

/** For stores with the tables of the gateway model. */
export function gatewayStoreSuite(form: string, open: () => Promise<OpenStore>): void {
  describe(`rows of the gateway model in the ${form} store`, () => {
    const table = (name: string) =>
      storedEntities.find((entity) => entity.name === `gateway_${name}`) as Table
    const [services, routes, plugins, consumers] = ['services', 'routes', 'plugins', 'consumers'].map(
      table,
    ) as [Table, Table, Table, Table]
    const id = (n: number) => `00000000-0000-4000-8000-${String(n).padStart(12, '0')}`
    const service = { id: id(1), name: 'a', protocol: 'http', host: 'a.test', port: 80 }
    const route = { id: id(2), name: 'r', protocols: ['http'], service: id(1) }
    const plugin = { name: 'cors', protocols: ['http'], route: id(2) }

    let opened: OpenStore
    let store: Store
    beforeEach(async () => {
      opened = await open()
      store = opened.store
      await store.write(null, async (rows) => {
        await rows.insert(services, service)
        await rows.insert(routes, route)
        await rows.insert(plugins, plugin)
      })
    })
    afterEach(() => opened.stop?.())

    const failure = (work: (rows: StoreTransaction) => Promise<unknown>) =>
      store.write(null, work).then(
        () => expect.fail('it did not fail'),
        (error) => error,
      )

    it('report all values of a violated multi-column unique constraint', async () => {
      expect(await failure((rows) => rows.insert(plugins, plugin))).deep.include({
        code: 'already-exists',
        values: { name: 'cors', route: id(2), service: null, consumer: null, consumer_group: null },
        attribute: undefined,
      })
      expect(await failure((rows) => rows.insert(services, { ...service, name: 'b' }))).deep.include({
        values: { id: id(1) },
      })
      const missing = { ...plugin, route: null, consumer: id(9) }
      expect(await failure((rows) => rows.insert(plugins, missing))).include({
        code: 'does-not-exist',
        attribute: 'consumer',
        value: id(9),
      })
    })

    it('cannot be deleted while routes refer to them, and cascade their deletion to their plugins', async () => {
      const remove = (rows: StoreTransaction) => rows.remove(services, { name: 'a' })
      expect(await failure(remove)).include({ code: 'still-referenced', table: 'gateway_routes' })
      await store.write(null, async (rows) => {
        await rows.remove(routes, { name: 'r' })
        await remove(rows)
      })
      expect(await store.count(plugins)).equal(0)
    })

    it('can have their creation time changed', async () => {
      const { rows: written } = await store.write(null, (rows) =>
        rows.update(services, { name: 'a' }, (row) => ({ ...row, id: id(7), created_at: 5 })),
      )
      expect(written[0]?.row).include({ id: id(1), created_at: 5 })
    })

    it('are listed by id, also when filtered by tags', async () => {
      const tags = [['x'], ['x', 'y'], null, ['y'], ['z', 'x', 'y']]
      await store.write(null, (rows) =>
        rows.insertMany(consumers, tags.map((tags, n) => ({ id: id(n), username: `${n}`, tags })).reverse()),
      )
      const list = async (page: Partial<IdPage>) => {
        const found = await store.listById(consumers, { after: null, size: 9, ...page })
        return found.map(({ username }) => Number(username))
      }
      expect(await list({})).deep.equal([0, 1, 2, 3, 4])
      expect(await list({ size: 2, after: id(1) })).deep.equal([2, 3])
      expect(await list({ tags: { every: ['x', 'y'] } })).deep.equal([1, 4])
      expect(await list({ tags: { some: ['y', 'z', 'none'] }, after: id(1) })).deep.equal([3, 4])
      expect(await list({ tags: { some: ['y', '\0'] }, where: { username: '3' } })).deep.equal([3])
      expect(await list({ tags: { every: ['y', '\0'] } })).deep.equal([])
    })

    it('creates, changes and deletes rows of several tables at once', async () => {
      const before = await store.read(services, { id: id(1) })
      const { stamp } = await store.write(null, async () => undefined)
      const other = { ...(before as Row), id: id(9), name: 'b' }
      const changed = { ...((await store.read(routes, { id: id(2) })) as Row), service: id(9) }
      const changes: readonly RowChange[] = [
        { entity: services, after: other },
        { entity: routes, before: changed, after: changed },
        { entity: services, before: before as Row },
      ]
      await store.write(null, (rows) => rows.writeAll(changes, stamp.position))
      expect(await store.read(services, {})).deep.equal(other)
      expect(await store.count(services)).equal(1)
      expect(await store.read(routes, {})).deep.equal(changed)
    })
  })
}
