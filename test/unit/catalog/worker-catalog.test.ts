import { expect } from 'chai'
import { type Clock, systemClock } from '../../../src/base/clock.ts'
import { codeOf, TroopError } from '../../../src/base/errors.ts'
import type { Row } from '../../../src/base/json.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { WorkerCatalog } from '../../../src/catalog/worker-catalog.ts'
import { AgentLink, openLink } from '../../../src/catalog/worker-link.ts'
import { RecordingProjection } from '../../support/catalog/projection.ts'
import { until } from '../../support/wait.ts'
import {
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
  type World,
} from './world.ts'

const away = () => new TroopError('datastore-away', 'gone')
const cred = (n: number, key: string): Row => rowOf(n, { key, consumer_id: uuid(100) })
const routeRow = (n: number): Row => rowOf(n, { name: `route ${n}` })
const plug = (n: number, name: string, routeId = uuid(1)): Row =>
  rowOf(n, { name, route_id: routeId, consumer_id: null })

function connect(world: World, clock: Clock = systemClock) {
  const ends = openLink()
  const lost: string[] = []
  const link = new AgentLink({
    end: ends.agent,
    catalog: world.catalog,
    logger: silentLogger,
    onLost: (reason) => lost.push(reason),
  })
  const router = new RecordingProjection()
  const worker = new WorkerCatalog({
    end: ends.worker,
    projections: { routes: router },
    clock,
    maxBytes: 1_000_000,
  })
  const findKey = (key: string) => worker.view().one(credential, byKey, key)
  const findPlugins = (id = uuid(1)) => worker.view().many(plugin, byRoute, id, null)
  return { link, router, worker, lost, ends, findKey, findPlugins }
}

const failure = (call: () => unknown) =>
  Promise.resolve()
    .then(call)
    .then(
      () => 'no error',
      (error) => `${codeOf(error)} ${codeOf(error.cause)}`,
    )

describe('WorkerCatalog', () => {
  const open: { close(): void }[] = []
  afterEach(() => {
    for (const thing of open.splice(0)) thing.close()
  })

  async function loaded() {
    const world = makeWorld()
    world.datastore.commit(create(route, routeRow(1)), create(plugin, plug(1, 'key-auth')))
    await world.follower.load('start')
    const connected = connect(world)
    open.push(connected.link, connected.worker)
    await connected.worker.ready
    const next = async (): Promise<PendingRead> => {
      await until(() => world.datastore.questions.length > 0, { pause: settle })
      return world.datastore.questions.shift() as PendingRead
    }
    const ask = () => {
      world.datastore.answers = undefined
    }
    return { ...world, ...connected, next, ask }
  }

  it('fails lookups before its first snapshot', async () => {
    const world = makeWorld()
    const { link, worker, router } = connect(world)
    open.push(link, worker)
    expect(() => worker.view()).to.throw('catalog is not available')
    world.datastore.commit(create(route, routeRow(1)))
    await world.follower.load('start')
    await worker.ready
    expect(worker.position()).to.equal(1)
    expect(router.byId.size).to.equal(1)
  })

  it('returns cached rows synchronously, and the same list until it changes', async () => {
    const { datastore, follower, findPlugins } = await loaded()
    const first = await findPlugins()
    expect(findPlugins()).to.equal(first)
    datastore.commit(create(credential, cred(1, 'k')))
    follower.apply()
    expect(findPlugins()).to.equal(first)
    datastore.commit(create(plugin, plug(2, 'acl')))
    follower.apply()
    expect(findPlugins()).to.have.length(2)
  })

  it("applies the agent's changes before the next lookup", async () => {
    const { datastore, follower, worker, router, findKey } = await loaded()
    expect(await findKey('k')).to.equal(null)
    for (let n = 0; n < 50; n++) {
      const position = datastore.commit(
        create(credential, { ...cred(1, 'k'), n }),
        create(route, routeRow(2 + n)),
      )
      follower.apply()
      expect(findKey('k')).to.include({ n })
      expect(worker.position()).to.equal(position)
      expect(router.byId.has(uuid(2 + n))).to.equal(true)
    }
  })

  it("applies the agent's changes before it opens a view", async () => {
    const { datastore, follower, worker } = await loaded()
    const position = datastore.commit(create(route, routeRow(2)))
    follower.apply()
    expect(worker.view().position).to.equal(position)
  })

  it("applies the agent's changes before a later lookup of an open view", async () => {
    const { datastore, follower, worker, findKey } = await loaded()
    datastore.commit(create(credential, cred(1, 'k')))
    follower.apply()
    await findKey('k')
    const view = worker.view()
    expect(view.one(credential, byKey, 'k')).to.include({ key: 'k' })
    datastore.commit(remove(credential, cred(1, 'k')))
    follower.apply()
    expect(await view.one(credential, byKey, 'k')).to.equal(null)
  })

  it('passes old rows to the projection as the same objects', async () => {
    const { datastore, follower, worker, router } = await loaded()
    const given = router.byId.get(uuid(1))
    datastore.commit(create(route, { ...routeRow(1), name: 'new' }))
    follower.apply()
    worker.position()
    expect(router.told[0]?.[0]).to.equal(given)
    datastore.commit(remove(route, routeRow(1)))
    follower.apply()
    worker.position()
    expect(router.told[1]).to.deep.equal([router.told[0]?.[1], null])
  })

  it('patches only the projection of the changed table, and needs none for a table', async () => {
    const world = makeWorld({ projected: [route, plugin, consumer] })
    const { datastore, follower, catalog } = world
    datastore.commit(
      create(route, routeRow(1)),
      create(plugin, plug(1, 'acl')),
      create(consumer, rowOf(1, {})),
    )
    await follower.load('start')
    const ends = openLink()
    const link = new AgentLink({ end: ends.agent, catalog, logger: silentLogger, onLost: expect.fail })
    const [routes, plugins] = [new RecordingProjection(), new RecordingProjection()]
    const options = { end: ends.worker, clock: systemClock, maxBytes: 1_000_000 }
    const worker = new WorkerCatalog({ ...options, projections: { routes, plugins } })
    open.push(link, worker)
    await worker.ready
    expect([...routes.byId.values(), ...plugins.byId.values()]).to.deep.equal([routeRow(1), plug(1, 'acl')])
    datastore.commit(create(plugin, plug(1, 'cors')), create(consumer, rowOf(1, { username: 'bob' })))
    follower.apply()
    worker.position()
    expect(plugins.told).to.deep.equal([[plug(1, 'acl'), plug(1, 'cors')]])
    expect(routes.told).to.deep.equal([])
    expect((await catalog.verify(10_000)).wrong).to.deep.equal([])
  })

  it('rejects a read that was sent before an event, in both threads', async () => {
    const { datastore, follower, catalog, worker, findKey, ask, next } = await loaded()
    datastore.commit(create(credential, cred(1, 'k')))
    follower.apply()
    ask()
    const found = findKey('k')
    const question = await next()
    datastore.commit(remove(credential, cred(1, 'k')))
    follower.apply()
    worker.position()
    await question.answer(3)
    await (await next()).answer()
    expect(await found).to.equal(null)
    expect(findKey('k')).to.equal(null)
    expect(catalog.counters.refusedByFloor + worker.counters.refusedByFloor).to.be.above(0)
  })

  it('rejects a reply of the agent that is older than a received event', async () => {
    const { datastore, follower, worker, findKey } = await loaded()
    datastore.commit(create(credential, cred(1, 'k')))
    follower.apply()
    // The agent takes the value out in one tick, and hands it over in a later one.
    const found = findKey('k')
    const { find } = Object.getPrototypeOf(follower.catalog)
    follower.catalog.find = async function (...args) {
      const taken = await find.apply(this, args)
      if (datastore.head.position === 3) {
        datastore.commit(remove(credential, cred(1, 'k')))
        follower.apply()
      }
      return taken
    }
    expect(await found).to.equal(null)
    expect(worker.counters.refusedByFloor).to.equal(1)
  })

  it('serves nothing from above the new position after a reset to a lower one', async () => {
    const { datastore, follower, worker, router, findKey, findPlugins } = await loaded()
    for (let n = 2; n < 9; n++)
      datastore.commit(create(credential, cred(n, `k${n}`)), create(route, routeRow(n)))
    follower.apply()
    for (let n = 2; n < 9; n++) await findKey(`k${n}`)
    await findPlugins()
    const view = worker.view()
    expect(view.one(credential, byKey, 'k2')).to.include({ key: 'k2' })
    datastore.rewind(4, 'second')
    await follower.load('other-history')
    expect(worker.position()).to.equal(4)
    expect(view.holds()).to.equal(false)
    expect(router.byId.size).to.equal(2)
    expect(await findKey('k8')).to.equal(null)
    expect(await findKey('k2')).to.include({ key: 'k2' })
    datastore.commit(create(credential, cred(9, 'k8')))
    follower.apply()
    expect(findKey('k8')).to.include({ id: uuid(9) })
  })

  it('resolves lookups that wait during a reset from the new history', async () => {
    const { datastore, follower, findKey, ask, next } = await loaded()
    datastore.commit(create(credential, cred(1, 'k')))
    follower.apply()
    ask()
    const found = findKey('k')
    const before = await next()
    datastore.rewind(2, 'second')
    await follower.load('other-history')
    await before.answer(2)
    await (await next()).answer()
    expect(await found).to.equal(null)
  })

  it('keeps a view valid until a value that it returned changes', async () => {
    const { datastore, follower, worker, findKey } = await loaded()
    await findKey('k')
    await findKey('other')
    const view = worker.view()
    expect(view.holds()).to.equal(true)
    expect(view.one(credential, byKey, 'k')).to.equal(null)
    datastore.commit(create(credential, cred(1, 'other')))
    follower.apply()
    expect(view.holds()).to.equal(true)
    datastore.commit(create(credential, cred(2, 'k')))
    follower.apply()
    expect(view.holds()).to.equal(false)
  })

  it('invalidates a view whose values were purged', async () => {
    const { datastore, follower, catalog, worker, findKey } = await loaded()
    for (const disturb of [
      () => catalog.purgeAll(),
      () => {
        catalog.dropKey('keyauth_credentials:k')
        datastore.commit(create(credential, cred(5, 'x')))
        follower.apply()
      },
    ]) {
      await findKey('k')
      const view = worker.view()
      view.one(credential, byKey, 'k')
      disturb()
      expect(view.holds()).to.equal(false)
    }
  })

  it('invalidates the view of a request whose route and key-auth are deleted while it loads plugins', async () => {
    const { datastore, follower, worker, router, ask, next } = await loaded()
    ask()
    const view = worker.view()
    const matched = router.byId.get(uuid(1))
    const waiting = view.many(plugin, byRoute, uuid(1), null)
    const question = await next()
    datastore.commit(remove(plugin, plug(1, 'key-auth')), remove(route, routeRow(1)))
    follower.apply()
    await question.answer(2)
    await (await next()).answer()
    expect(await waiting, 'no plugins: this alone would let it through').to.deep.equal([])
    expect(view.holds() && router.byId.get(uuid(1)) === matched).to.equal(false)
  })

  it('invalidates the view of a request whose plugins are deleted with their route', async () => {
    const { datastore, follower, worker, findPlugins, ask, next } = await loaded()
    await findPlugins()
    ask()
    const view = worker.view()
    expect(view.many(plugin, byRoute, uuid(1), null)).to.have.length(1)
    const waiting = view.one(credential, byKey, 'k')
    const question = await next()
    datastore.commit(remove(plugin, plug(1, 'key-auth')), remove(route, routeRow(1)))
    follower.apply()
    await question.answer()
    expect(await waiting).to.equal(null)
    expect(view.holds()).to.equal(false)
  })

  it('returns stale entries while the datastore is unreachable and current ones after it', async () => {
    const { datastore, follower, catalog, worker, findKey } = await loaded()
    datastore.commit(create(credential, cred(1, 'k')))
    follower.apply()
    await findKey('k')
    catalog.purgeAll()
    datastore.answers = away
    for (let n = 0; n < 2; n++) {
      const view = worker.view()
      const found = view.one(credential, byKey, 'k')
      expect(found).to.be.a('promise')
      expect(await found).to.include({ key: 'k' })
      expect(view.holds()).to.equal(true)
    }
    expect(await failure(() => findKey('never asked'))).to.equal('unknown datastore-away')
    datastore.answers = () => undefined
    await findKey('k')
    expect(findKey('k'), 'proven again').to.include({ key: 'k' })
  })

  it('fails a lookup with the cause if the datastore returns an error, and caches nothing', async () => {
    const { datastore, findKey } = await loaded()
    datastore.answers = () => new TroopError('datastore-error', 'no such table')
    expect(await failure(() => findKey('k'))).to.equal('unknown datastore-error')
    datastore.answers = () => undefined
    expect(await findKey('k')).to.equal(null)
  })

  describe('waitForPosition', () => {
    const patient = new AbortController().signal

    it('resolves at once if the position is applied or among unread messages', async () => {
      const { datastore, follower, worker } = await loaded()
      follower.waitForPosition = () => expect.fail()
      await worker.waitForPosition(2, patient)
      const position = datastore.commit(create(route, routeRow(2)))
      follower.apply()
      await worker.waitForPosition(position, patient)
    })

    it('requests a pull and resolves when the changes are applied', async () => {
      const { datastore, worker, router } = await loaded()
      const position = datastore.commit(create(route, routeRow(2)))
      expect(worker.position()).to.be.below(position)
      await worker.waitForPosition(position, patient)
      expect(worker.position()).to.equal(position)
      expect(router.byId.has(uuid(2))).to.equal(true)
    })

    it('resolves with a reload that reaches the position', async () => {
      const { datastore, follower, worker } = await loaded()
      follower.pulls = false
      const done: number[] = []
      for (const position of [3, 4])
        void worker.waitForPosition(position, patient).then(() => done.push(position))
      datastore.commit(create(credential, cred(1, 'k')))
      await follower.load('other-history')
      await until(() => worker.position() >= 3, { pause: settle })
      await settle()
      expect(done).to.deep.equal([3])
    })

    it('stops waiting when its signal aborts or the agent is lost', async () => {
      const { link, worker } = await loaded()
      const impatient = new AbortController()
      const waits = [worker.waitForPosition(99, impatient.signal), worker.waitForPosition(99, patient)]
      impatient.abort()
      await waits[0]
      await worker.waitForPosition(99, impatient.signal)
      link.close()
      await waits[1]
      expect(await failure(() => worker.waitForPosition(99, patient))).to.equal('unknown link-lost')
    })
  })

  it('serves nothing after the agent disconnected it', async () => {
    const { link, worker, findKey, ask } = await loaded()
    await findKey('k')
    ask()
    const waiting = failure(() => findKey('other'))
    const view = worker.view()
    link.close()
    expect(await failure(() => findKey('k'))).to.equal('unknown link-lost')
    expect(view.holds()).to.equal(false)
    expect(await waiting).to.equal('unknown link-lost')
  })

  it('is disconnected when it reads no messages @slow', async () => {
    const { catalog, lost } = await loaded()
    for (let n = 0; n <= 100_001; n++) catalog.dropKey('x')
    expect(lost).to.deep.equal(['more than 100000 unread messages'])
  })

  it('fails lookups of an entity that the agent lacks', async () => {
    const { findPlugins, follower, worker } = await loaded()
    await findPlugins()
    follower.catalog.findLookup = () => undefined
    expect(await failure(() => worker.view().one(credential, byKey, 'k'))).to.equal('unknown lookup-failed')
  })
})
