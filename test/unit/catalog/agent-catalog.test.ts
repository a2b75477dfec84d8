import { expect } from 'chai'
import { codeOf, TroopError } from '../../../src/base/errors.ts'
import type { Row } from '../../../src/base/json.ts'
import { AgentCatalog } from '../../../src/catalog/agent-catalog.ts'
import { commonFields, defineEntity } from '../../../src/model/tables/define.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { until } from '../../support/wait.ts'
import {
  byId,
  byKey,
  byRoute,
  consumer,
  create,
  credential,
  makeWorld,
  type PendingRead,
  plugin,
  remove,
  route,
  rowOf,
  settle,
  uuid,
  type Write,
} from './world.ts'

const away = () => new TroopError('datastore-away', 'gone')
const cred = (n: number, key: string): Row => rowOf(n, { key, consumer_id: uuid(100) })
const plug = (n: number, name: string, routeId = uuid(1)): Row =>
  rowOf(n, { name, route_id: routeId, consumer_id: null, config: {}, enabled: true })

async function loaded(options = {}) {
  const world = makeWorld(options)
  await world.follower.load('start')
  const findKey = (key: string) => world.catalog.find(credential, byKey, [key])
  const findPlugins = (id = uuid(1)) => world.catalog.find(plugin, byRoute, [id, null])
  const ask = () => {
    world.datastore.answers = undefined
    return world.datastore.questions
  }
  const next = () => world.datastore.questions.shift() as PendingRead
  return { ...world, findKey, findPlugins, ask, next }
}

const failure = (promise: Promise<unknown>) =>
  promise.then(
    () => 'no error',
    (error) => `${codeOf(error)} ${codeOf(error.cause)}`,
  )

describe('AgentCatalog', () => {
  it('reads a key once, even if it has no row', async () => {
    const { datastore, follower, catalog, findKey } = await loaded()
    datastore.commit(create(credential, cred(1, 'k')))
    follower.apply()
    expect((await findKey('k')).value).to.include({ key: 'k' })
    expect((await findKey('none')).value).to.equal(null)
    datastore.answers = () => new Error('must not be asked')
    expect((await findKey('k')).value).to.include({ key: 'k' })
    expect(await findKey('none')).to.deep.equal({ value: null, position: 1, isStale: false })
    expect(catalog.counters).to.include({ entries: 2, hits: 2, misses: 2 })
  })

  it('updates cached rows and absences by events alone', async () => {
    const { datastore, follower, findKey } = await loaded()
    expect((await findKey('k')).value).to.equal(null)
    datastore.answers = () => new Error('must not be asked')
    datastore.commit(create(credential, cred(1, 'k')))
    follower.apply()
    expect((await findKey('k')).value).to.include({ id: uuid(1) })
    datastore.commit(create(credential, { ...cred(1, 'k'), consumer_id: uuid(7) }))
    follower.apply()
    expect((await findKey('k')).value).to.include({ consumer_id: uuid(7) })
  })

  it('removes the old key of a renamed or deleted row', async () => {
    const { datastore, follower, findKey } = await loaded()
    datastore.commit(create(credential, cred(1, 'old')))
    follower.apply()
    await findKey('old')
    await findKey('new')
    datastore.commit(create(credential, cred(1, 'new')))
    follower.apply()
    expect((await findKey('old')).value).to.equal(null)
    expect((await findKey('new')).value).to.include({ key: 'new' })
    datastore.commit(remove(credential, cred(1, 'new')))
    follower.apply()
    expect((await findKey('new')).value).to.equal(null)
  })

  describe('while the datastore is unreachable', () => {
    const routeRow = (n: number) => rowOf(n, { name: `api-${n}` })

    async function cutOff() {
      const world = await loaded()
      world.datastore.commit(create(plugin, { ...plug(8, 'cors'), route_id: null }))
      world.follower.apply()
      world.catalog.loadCommonRows()
      await settle()
      world.datastore.answers = away
      const names = async (id: string) =>
        ((await world.findPlugins(id)).value as Row[]).map(({ name }) => name)
      return { ...world, names }
    }

    it('returns the plugins of a route that was created meanwhile, global ones included', async () => {
      const { datastore, follower, names } = await cutOff()
      datastore.commit(create(route, routeRow(1)))
      follower.apply()
      expect(await names(uuid(1))).to.deep.equal(['cors'])
      datastore.commit(
        create(plugin, plug(2, 'key-auth')),
        create(plugin, { ...plug(9, 'jwt'), route_id: null }),
      )
      follower.apply()
      expect(await names(uuid(1))).to.have.members(['key-auth', 'cors', 'jwt'])
      // One transaction, whose events are in another order than the references of its rows.
      datastore.commit(create(plugin, plug(4, 'acl', uuid(3))), create(route, routeRow(3)))
      follower.apply()
      expect(await names(uuid(3))).to.have.members(['acl', 'cors', 'jwt'])
    })

    it('returns credentials and consumers that were created or changed meanwhile', async () => {
      const { datastore, follower, catalog, findKey } = await cutOff()
      datastore.commit(create(consumer, rowOf(100, { username: 'x' })), create(credential, cred(1, 'k')))
      datastore.commit(create(credential, cred(2, 'gone')), remove(credential, cred(2, 'gone')))
      follower.apply()
      expect(await findKey('k')).to.deep.include({ value: cred(1, 'k'), isStale: true })
      expect((await catalog.find(consumer, byId, [uuid(100)])).value).to.include({ username: 'x' })
      expect((await catalog.find(plugin, plugin.lookups[1], [uuid(100)])).value).to.deep.equal([])
      expect(await failure(findKey('gone'))).to.equal('unknown datastore-away')
    })

    it('reads rows that came only by events once the datastore is back', async () => {
      const { datastore, follower, findPlugins, catalog } = await cutOff()
      datastore.commit(create(route, routeRow(1)))
      follower.apply()
      expect(catalog.read(`plugins:${uuid(1)}`), 'shown').to.equal(undefined)
      datastore.answers = () => undefined
      expect((await findPlugins()).isStale).to.equal(false)
    })
  })

  it('replaces a changed list by a new one in the order of the store, without a read', async () => {
    const { datastore, follower, findPlugins } = await loaded()
    datastore.commit(create(plugin, plug(2, 'acl')))
    follower.apply()
    const before = (await findPlugins()).value
    await findPlugins(uuid(9))
    datastore.answers = () => new Error('must not be asked')
    datastore.commit(
      create(plugin, plug(1, 'key-auth')),
      create(plugin, plug(3, 'jwt')),
      create(plugin, plug(4, 'cors')),
    )
    datastore.commit(create(plugin, plug(4, 'cors', uuid(9))), remove(plugin, plug(1, 'key-auth')))
    follower.apply()
    const names = async (id?: string) => ((await findPlugins(id)).value as Row[]).map(({ name }) => name)
    expect(await names()).to.deep.equal(['jwt', 'acl'])
    expect(await names(uuid(9))).to.deep.equal(['cors'])
    expect(before as Row[], 'whoever holds the old list sees what it was').to.have.length(1)
  })

  it('adds and removes a global row in each cached list, without a read', async () => {
    const { datastore, follower, findPlugins } = await loaded()
    const everywhere = (n: number, name: string) => ({ ...plug(n, name), route_id: null })
    datastore.commit(create(plugin, plug(2, 'acl')), create(plugin, everywhere(5, 'cors')))
    follower.apply()
    const names = async (id?: string) => ((await findPlugins(id)).value as Row[]).map(({ name }) => name)
    expect(await names(), 'as it was read').to.have.members(['acl', 'cors'])
    expect(await names(uuid(9))).to.deep.equal(['cors'])
    datastore.answers = () => new Error('must not be asked')
    const step = async (change: Write, here: string[], there: string[]) => {
      datastore.commit(change)
      follower.apply()
      expect(await names()).to.have.members(here)
      expect(await names(uuid(9))).to.have.members(there)
    }
    await step(create(plugin, everywhere(6, 'jwt')), ['acl', 'cors', 'jwt'], ['cors', 'jwt'])
    await step(create(plugin, everywhere(6, 'ssl')), ['acl', 'cors', 'ssl'], ['cors', 'ssl'])
    await step(create(plugin, plug(6, 'ssl')), ['acl', 'cors', 'ssl'], ['cors'])
    await step(create(plugin, everywhere(6, 'ssl')), ['acl', 'cors', 'ssl'], ['cors', 'ssl'])
    await step(remove(plugin, everywhere(6, 'ssl')), ['acl', 'cors'], ['cors'])
    await step(create(plugin, { ...everywhere(5, 'cors'), consumer_id: uuid(7) }), ['acl'], [])
  })

  it('rejects a list that was read before a global row was added', async () => {
    const { datastore, follower, findPlugins, ask, next } = await loaded()
    const questions = ask()
    const found = findPlugins()
    await settle()
    datastore.commit(create(plugin, { ...plug(1, 'key-auth'), route_id: null }))
    follower.apply()
    await next().answer(0)
    expect(questions, 'the answer is not enough').to.have.length(1)
    await next().answer()
    expect((await found).value).to.have.length(1)
  })

  it('rejects a read that was sent before an event for its key', async () => {
    const { datastore, follower, findKey, ask, next } = await loaded()
    datastore.commit(create(credential, cred(1, 'k')))
    follower.apply()
    const questions = ask()
    const found = findKey('k')
    await settle()
    datastore.commit(remove(credential, cred(1, 'k')))
    follower.apply()
    await next().answer(1)
    expect(questions, 'the answer is not enough').to.have.length(1)
    await next().answer()
    expect((await found).value).to.equal(null)
    expect((await findKey('k')).value).to.equal(null)
  })

  it('keeps a loaded row when the events that it contains come late', async () => {
    const { datastore, follower, catalog, findKey } = await loaded()
    follower.pulls = false
    datastore.commit(create(credential, cred(1, 'k')))
    datastore.commit(create(credential, { ...cred(1, 'k'), consumer_id: uuid(7) }))
    const found = findKey('k')
    await settle()
    follower.apply(1)
    expect(catalog.read('keyauth_credentials:k')).to.include({ consumer_id: uuid(7) })
    follower.apply()
    expect((await found).value).to.include({ consumer_id: uuid(7) })
    expect(catalog.counters).to.include({ fills: 1 })
  })

  it('returns a row that is ahead of the log once the log has caught up', async () => {
    const { datastore, follower, findKey } = await loaded()
    follower.pulls = false
    datastore.commit(create(credential, cred(1, 'k')))
    let done = false
    const all = Promise.all([findKey('k'), settle().then(() => findKey('k'))]).then((found) => {
      done = true
      return found
    })
    await settle()
    await settle()
    expect(done).to.equal(false)
    expect(follower.observed.at(-1)?.[1].position).to.equal(1)
    follower.apply()
    for (const { value, position } of await all) {
      expect(value).to.include({ key: 'k' })
      expect(position).to.equal(1)
    }
  })

  it('reads from the primary if the replica lags, is ahead or has another history', async () => {
    const { datastore, follower, findKey, ask, next } = await loaded()
    datastore.commit(create(credential, cred(1, 'k')))
    follower.apply()
    const questions = ask()
    for (const position of [0, 2]) {
      const found = findKey(`k${position}`)
      await settle()
      if (position === 2) datastore.commit(create(credential, cred(2, 'k2')))
      expect(questions[0]?.source).to.equal('replica')
      await next().answer(position)
      expect(questions[0]?.source).to.equal('primary')
      await next().answer()
      await found
    }
  })

  it('resets if the primary returns a head below the position applied before the read', async () => {
    const { datastore, follower, catalog, findKey } = await loaded()
    for (let n = 1; n <= 5; n++) datastore.commit(create(credential, cred(n, `k${n}`)))
    follower.apply()
    await findKey('k4')
    datastore.rewind(2, 'second')
    expect((await findKey('k5')).value).to.equal(null)
    expect(follower.resets).to.have.length(1)
    expect(catalog.applied).to.deep.equal(datastore.head)
    expect((await findKey('k4')).value).to.equal(null)
  })

  it('resets if the primary has another digest at the applied position', async () => {
    const { datastore, follower, catalog, findKey } = await loaded()
    datastore.commit(create(credential, cred(1, 'k')))
    follower.apply()
    datastore.rewind(0, 'second')
    datastore.commit(create(credential, cred(2, 'other')))
    expect((await findKey('other')).value).to.include({ id: uuid(2) })
    expect(follower.resets).to.have.length(1)
    expect(catalog.applied).to.deep.equal(datastore.head)
  })

  it('discards reads that were sent before a reset', async () => {
    const { datastore, follower, findKey, ask, next } = await loaded()
    for (let n = 1; n <= 3; n++) datastore.commit(create(credential, cred(n, `k${n}`)))
    follower.apply()
    ask()
    const found = findKey('k3')
    await settle()
    const before = next()
    datastore.rewind(1, 'second')
    await follower.load('other-history')
    await settle()
    await before.answer(1)
    await next().answer()
    expect(await found).to.include({ value: null, position: 1 })
  })

  it('discards a result that waits for a position of the previous history', async () => {
    const { datastore, follower, findKey } = await loaded()
    follower.pulls = false
    datastore.commit(create(credential, cred(1, 'k')))
    const found = findKey('k')
    await settle()
    datastore.rewind(0, 'second')
    for (let n = 2; n < 5; n++) datastore.commit(create(credential, cred(n, `k${n}`)))
    await follower.load('other-history')
    expect((await found).value).to.equal(null)
  })

  it('resolves waiting lookups from the new history after a reset', async () => {
    const { datastore, follower, findKey } = await loaded({ clock: new ManualClock() })
    follower.pulls = false
    datastore.commit(create(credential, cred(1, 'k')))
    const found = findKey('k')
    await until(() => follower.observed.length > 0, { pause: settle })
    await settle()
    datastore.rewind(0, 'second')
    await follower.load('other-history')
    expect((await found).value).to.equal(null)
  })

  it("fails lookups with the cause while the catalog can't be loaded", async () => {
    const { datastore, follower, catalog, findKey } = await loaded()
    datastore.commit(create(credential, cred(1, 'k')))
    follower.apply()
    await findKey('k')
    datastore.scanFails = away()
    await follower.load('reset').catch(() => undefined)
    expect(await failure(findKey('k'))).to.equal('unknown datastore-away')
    datastore.scanFails = undefined
    await follower.load('reset')
    expect((await findKey('k')).value).to.include({ key: 'k' })
    expect(catalog.applied.position).to.equal(1)
  })

  it('returns a stale entry after any failure of the datastore', async () => {
    const { datastore, follower, catalog, findKey } = await loaded()
    datastore.commit(create(credential, cred(1, 'k')), create(credential, cred(2, 'gone')))
    follower.apply()
    await findKey('k')
    await findKey('gone')
    datastore.commit(remove(credential, cred(2, 'gone')))
    catalog.purgeAll()
    follower.apply()
    expect(catalog.read('keyauth_credentials:k')).to.equal(undefined)
    datastore.answers = away
    expect(await findKey('k')).to.deep.include({ value: cred(1, 'k'), isStale: true })
    expect(await failure(findKey('gone'))).to.equal('unknown datastore-away')
    expect(await failure(findKey('never asked'))).to.equal('unknown datastore-away')
    datastore.answers = () => new TroopError('datastore-error', 'full')
    expect(await findKey('k')).to.deep.include({ value: cred(1, 'k'), isStale: true })
    expect(await failure(findKey('gone'))).to.equal('unknown datastore-error')
    datastore.answers = () => undefined
    expect((await findKey('k')).isStale).to.equal(false)
    expect((await findKey('never asked')).value).to.equal(null)
  })

  it('shows no secret in error messages', async () => {
    const { datastore, findKey } = await loaded()
    datastore.answers = away
    const error = await findKey('s3cret').catch((e) => e)
    expect(error.message).to.equal('lookup in keyauth_credentials failed')
  })

  it('fails a lookup that exceeds its time limit', async () => {
    const { findKey, ask } = await loaded({ lookupMs: 20 })
    ask()
    expect(await failure(findKey('k'))).to.equal('unknown lookup-timeout')
  })

  it("returns nothing for values that Postgres can't store, without a read", async () => {
    const { findKey, findPlugins, ask } = await loaded()
    const questions = ask()
    expect((await findKey('a\0b')).value).to.equal(null)
    expect((await findPlugins('\udc00')).value).to.deep.equal([])
    expect(questions).to.have.length(0)
  })

  it('removes entries for row images of a newer schema', async () => {
    const { datastore, follower, catalog, findKey } = await loaded()
    datastore.commit(create(credential, cred(1, 'a')), create(credential, cred(2, 'b')))
    follower.apply()
    await findKey('a')
    await findKey('b')
    datastore.commit({ entity: credential, id: uuid(1), row: { ...cred(1, 'a'), extra: 1 }, schema: 2 })
    follower.apply()
    expect(catalog.read('keyauth_credentials:a')).to.equal(undefined)
    expect(catalog.read('keyauth_credentials:b')).to.include({ key: 'b' })
    datastore.commit({
      entity: credential,
      id: uuid(3),
      row: { id: uuid(3), created_at: 1, secret: 'x' },
      schema: 3,
    })
    follower.apply()
    expect(catalog.read('keyauth_credentials:b')).to.equal(undefined)
  })

  it('updates projected rows and keeps unchanged ones as the same objects', async () => {
    const { datastore, follower, catalog } = await loaded()
    const routeRow = (n: number, name: string) => rowOf(n, { name })
    datastore.commit(create(route, routeRow(1, 'a')), create(route, routeRow(2, 'b')))
    follower.apply()
    const [, second] = catalog.rows(route)
    datastore.commit(create(route, routeRow(1, 'c')))
    follower.apply()
    expect(catalog.rows(route).map(({ name }) => name)).to.deep.equal(['c', 'b'])
    expect(catalog.rows(route)[1]).to.equal(second)
    datastore.commit(remove(route, routeRow(1, 'c')))
    follower.apply()
    expect(catalog.rows(route)).to.have.length(1)
  })

  it('shows and deletes entries by key', async () => {
    const { datastore, follower, catalog, findPlugins } = await loaded()
    datastore.commit(create(plugin, plug(1, 'key-auth')), create(consumer, rowOf(5, { username: 'bob' })))
    follower.apply()
    expect(catalog.read(`plugins:${uuid(1)}`)).to.equal(undefined)
    await findPlugins()
    await catalog.find(consumer, byId, [uuid(5)])
    await catalog.find(consumer, byId, [uuid(6)])
    expect(catalog.read(`plugins:${uuid(1)}`)).to.have.length(1)
    expect(catalog.read(`consumers:${uuid(5)}`)).to.include({ username: 'bob' })
    expect(catalog.read(`consumers:${uuid(6)}`), 'absences are not shown').to.equal(undefined)
    catalog.dropKey(`plugins:${uuid(1)}`)
    expect(catalog.read(`plugins:${uuid(1)}`)).to.equal(undefined)
  })

  it('raises the size limit for applying a transaction instead of reloading as it caches more entries', async () => {
    const { catalog } = await loaded()
    expect(catalog.eventsMax()).to.equal(3000)
    for (let n = 0; n < 400; n++) await catalog.find(consumer, byId, [uuid(n)])
    expect(catalog.eventsMax()).to.be.within(4000, 4001)
  })

  it('rejects two lookups with the same prefix', () => {
    const twin = defineEntity({
      name: 'twins',
      fields: commonFields,
      lookups: [{ prefix: 'consumers', by: ['id'] }],
    })
    const make = () =>
      new AgentCatalog({ entities: [consumer, twin], projected: [route], maxBytes: 1 } as never)
    expect(make).to.throw('cache key prefix "consumers" is used by consumers and twins')
  })

  it('rejects a prefix that contains a colon', () => {
    const odd = defineEntity({
      name: 'odd',
      fields: commonFields,
      lookups: [{ prefix: 'odd:ones', by: ['id'] }],
    })
    const make = () => new AgentCatalog({ entities: [odd], projected: [route], maxBytes: 1 } as never)
    expect(make).to.throw('cache key prefix "odd:ones" contains a colon')
  })
})
