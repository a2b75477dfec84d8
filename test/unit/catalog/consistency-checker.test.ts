import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { codeOf, TroopError } from '../../../src/base/errors.ts'
import type { Row } from '../../../src/base/json.ts'
import { type LogFields, type Logger, silentLogger } from '../../../src/base/logs/logger.ts'
import type { AgentCatalog } from '../../../src/catalog/agent-catalog.ts'
import { WorkerCatalog } from '../../../src/catalog/worker-catalog.ts'
import { AgentLink, openLink } from '../../../src/catalog/worker-link.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { RecordingProjection } from '../../support/catalog/projection.ts'
import { until } from '../../support/wait.ts'
import {
  byKey,
  byRoute,
  create,
  credential,
  makeWorld,
  type PendingRead,
  plugin,
  route,
  rowOf,
  settle,
  uuid,
} from './world.ts'

const limitMs = 10_000
const cred = (n: number, more: Row = {}): Row => rowOf(n, { key: `k${n}`, ...more })
const away = () => new TroopError('datastore-away', 'gone')
const codeFrom = (promise: Promise<unknown>) => promise.then(() => 'no error', codeOf)

/** A clock whose pauses between batches end at the next step. */
const steppedClock = { ...systemClock, sleep: settle }

async function loaded({ clock = steppedClock } = {}) {
  const errors: { sentence: string; fields: LogFields | undefined }[] = []
  const logger: Logger = {
    ...silentLogger,
    scope: () => logger,
    error: (sentence, fields) => void errors.push({ sentence, fields }),
  }
  const world = makeWorld({ clock, logger, maxBytes: 10_000_000 })
  const { datastore, follower, catalog } = world
  datastore.commit(
    create(route, rowOf(1, { name: 'a' })),
    create(credential, cred(2)),
    create(credential, cred(3)),
  )
  await follower.load('start')
  const findKey = (key: string) => catalog.find(credential, byKey, [key])
  /** Makes the entry wrong, as a bug would. */
  const spoil = async (key: string, rows: readonly Row[] = []) => {
    datastore.lies.set(`keyauth_credentials:${key}`, rows)
    await findKey(key)
    datastore.lies.clear()
  }
  const next = async (): Promise<PendingRead> => {
    await until(() => datastore.questions.length > 0, { pause: settle })
    return datastore.questions.shift() as PendingRead
  }
  const update = (n: number, more: Row) => datastore.commit(create(credential, cred(n, more)))
  return { ...world, errors, findKey, spoil, next, update }
}

describe('ConsistencyChecker', () => {
  const open: { close(): void }[] = []
  afterEach(() => {
    for (const thing of open.splice(0)) thing.close()
  })

  it('compares large values a megabyte at a time, and finds a difference in the last part', async () => {
    const { catalog, datastore, follower, findKey, spoil } = await loaded()
    const numbers = Array.from({ length: 20 }, (_, i) => 10 + i)
    const note = (n: number) => 'x'.repeat(n % 2 === 0 ? 300_000 : 1)
    datastore.commit(...numbers.map((n) => create(credential, cred(n, { note: note(n) }))))
    follower.apply()
    await catalog.purgeAll()
    for (const n of numbers) await findKey(`k${n}`)
    await spoil('k2')
    const find = datastore.find.bind(datastore)
    const sizes: number[] = []
    datastore.find = async (...query) => {
      const found = await find(...query)
      sizes.push(JSON.stringify(found.value).length)
      return found
    }
    const { checked, repaired, unsettled } = await catalog.verify(limitMs)
    expect([checked.entries, repaired, unsettled]).to.deep.equal([21, 1, 0])
    expect(Math.max(...sizes)).to.be.within(2 ** 20, 1.5 * 2 ** 20)
  })

  function connect(catalog: AgentCatalog) {
    const { agent: end, worker: otherEnd } = openLink()
    const link = new AgentLink({ end, catalog, logger: silentLogger, onLost: expect.fail })
    const projection = new RecordingProjection()
    const worker = new WorkerCatalog({
      end: otherEnd,
      projections: { routes: projection },
      clock: systemClock,
      maxBytes: 1_000_000,
    })
    open.push(link, worker)
    return { link, worker, end }
  }

  async function withWorker() {
    const world = await loaded()
    const connected = connect(world.catalog)
    await connected.worker.ready
    return { ...world, ...connected }
  }

  it('reports the compared entries and the position', async () => {
    const { catalog, datastore, findKey, worker } = await withWorker()
    await findKey('k2')
    await worker.view().one(credential, byKey, 'k3')
    await worker.view().one(credential, byKey, 'none')
    await worker.view().many(plugin, byRoute, uuid(1), null)
    const report = await catalog.verify(limitMs)
    expect(report).to.include({ ...datastore.head, unsettled: 0, repaired: 0 })
    expect(report.checked).to.deep.equal({ entries: 4, workerEntries: 3, rows: 1 })
    expect(report.wrong).to.deep.equal([])
    expect(Object.keys(report.digests)).to.have.members(['routes', 'keyauth_credentials', 'plugins'])
    for (const digest of Object.values(report.digests)) expect(digest).to.match(/^[0-9a-f]{64}$/)
    expect(JSON.parse(JSON.stringify(report))).to.deep.equal(report)
  })

  it('has equal digests on two nodes only if they cache the same data', async () => {
    const [one, two] = [await loaded(), await loaded()]
    for (const key of ['k2', 'k3']) await one.findKey(key)
    for (const key of ['k3', 'k2']) await two.findKey(key)
    const digests = async ({ catalog }: typeof one) => (await catalog.verify(limitMs)).digests
    const before = await digests(one)
    expect(await digests(two)).to.deep.equal(before)
    for (const { update, follower } of [one, two]) {
      update(2, { revision: 1 })
      follower.apply()
    }
    const after = await digests(one)
    expect(after.keyauth_credentials).to.not.equal(before.keyauth_credentials)
    expect(await digests(two)).to.deep.equal(after)
  })

  it('reports and logs differences by thread and family, without keys', async () => {
    const { catalog, spoil, findKey, errors } = await loaded()
    await spoil('k2')
    await spoil('k3')
    const report = await catalog.verify(limitMs)
    const finding = { where: 'node', family: 'keyauth_credentials', count: 2 }
    expect(report.wrong).to.deep.equal([finding])
    expect(report.repaired).to.equal(2)
    expect(errors).to.deep.equal([{ sentence: 'cached data differs from the datastore', fields: finding }])
    expect((await findKey('k2')).value).to.deep.equal(cred(2))
  })

  it('repairs rows with the same id in their own tables', async () => {
    const { catalog, datastore, follower } = makeWorld({ clock: steppedClock, projected: [route, plugin] })
    const row = (name: string) => rowOf(1, { name, route_id: uuid(1), consumer_id: null })
    datastore.commit(create(route, row('a')), create(plugin, row('acl')))
    await follower.load('start')
    for (const entity of [route, plugin]) datastore.hide(datastore.commit(create(entity, row(entity.name))))
    follower.apply()
    const report = await catalog.verify(limitMs)
    expect(report.wrong).to.deep.equal([
      { where: 'node', family: 'routes', count: 1 },
      { where: 'node', family: 'plugins', count: 1 },
    ])
    expect(report).to.deep.include({ repaired: 2, checked: { entries: 0, workerEntries: 0, rows: 2 } })
    for (const entity of [route, plugin]) expect(catalog.rows(entity)).to.deep.equal([row(entity.name)])
  })

  it('does not count a difference that comes back as repaired', async () => {
    const { catalog, datastore, spoil, findKey } = await loaded()
    await spoil('k2')
    datastore.lies.set('keyauth_credentials:k2', [])
    catalog.attach({ receive: ({ kind }) => void (kind === 'delete' && findKey('k2')) })
    const report = await catalog.verify(limitMs)
    expect(report.wrong).to.deep.equal([{ where: 'node', family: 'keyauth_credentials', count: 1 }])
    expect(report.repaired).to.equal(0)
  })

  it('does not count a difference as repaired without a second comparison', async () => {
    const { catalog, datastore, follower, spoil, findKey, errors, update } = await loaded()
    await spoil('k2')
    catalog.attach({ receive: ({ kind }) => void (kind === 'delete' && findKey('k2')) })
    let revision = 0
    datastore.answers = () => {
      if (errors.length > 0) {
        update(2, { revision: ++revision })
        follower.apply()
      }
      return undefined
    }
    expect(await catalog.verify(limitMs)).to.deep.include({
      wrong: [{ where: 'node', family: 'keyauth_credentials', count: 1 }],
      repaired: 0,
      unsettled: 1,
    })
  })

  it('compares a key again if an event changed it during the read', async () => {
    const { catalog, datastore, follower, findKey, next, update } = await loaded()
    await findKey('k2')
    datastore.answers = undefined
    const report = catalog.verify(limitMs)
    await (await next()).answer()
    const asked = await next()
    update(2, { revision: 1 })
    await asked.answer()
    follower.apply()
    await (await next()).answer()
    expect(await report).to.deep.include({
      unsettled: 0,
      wrong: [],
      checked: { entries: 1, workerEntries: 0, rows: 1 },
    })
  })

  it('reports keys that change during every comparison as unsettled', async () => {
    const { catalog, datastore, follower, findKey, update } = await loaded()
    for (const key of ['k2', 'k3']) await findKey(key)
    let revision = 0
    datastore.answers = () => {
      update(2, { revision: ++revision })
      follower.apply()
      return undefined
    }
    const report = await catalog.verify(limitMs)
    expect(report).to.deep.include({
      unsettled: 1,
      wrong: [],
      checked: { entries: 1, workerEntries: 0, rows: 1 },
    })
    expect(revision).to.be.below(30)
  })

  it('waits until the position of the read is applied', async () => {
    const { catalog, datastore, follower, findKey, update } = await loaded()
    await findKey('k2')
    follower.pulls = false
    update(2, { revision: 1 })
    let isDone = false
    const report = catalog.verify(limitMs).finally(() => {
      isDone = true
    })
    for (let n = 0; n < 50; n++) await settle()
    expect(isDone).to.equal(false)
    follower.apply()
    follower.pulls = true
    expect(await report).to.deep.include({ position: datastore.head.position, wrong: [], unsettled: 0 })
  })

  it('skips stale entries', async () => {
    const { catalog, spoil } = await loaded()
    await spoil('k2')
    catalog.purgeAll()
    expect((await catalog.verify(limitMs)).checked.entries).to.equal(0)
  })

  it('reads 200 keys per statement and pauses in between', async () => {
    const { catalog, datastore, findKey } = await loaded()
    for (let n = 0; n < 450; n++) await findKey(`absent ${n}`)
    datastore.answers = undefined
    let ticks = 0
    const between: number[] = []
    const turn = () => {
      ticks++
      tick = setImmediate(turn)
    }
    let tick = setImmediate(turn)
    const answering = (async () => {
      const sizes: number[] = []
      while (sizes.length < 4) {
        if (datastore.questions.length === 0) await settle()
        for (const question of datastore.questions.splice(0)) {
          between.push(ticks)
          sizes.push(question.key.split(',').length)
          await question.answer()
        }
      }
      return sizes
    })()
    const report = await catalog.verify(limitMs)
    clearImmediate(tick)
    expect(await answering).to.deep.equal([1, 200, 200, 50])
    expect(new Set(between).size, 'each in a turn of its own').to.equal(4)
    expect(report.checked.entries).to.equal(450)
  })

  it('returns the same report to concurrent callers', async () => {
    const { catalog, datastore, findKey, next } = await loaded()
    await findKey('k2')
    datastore.answers = undefined
    const first = catalog.verify(limitMs)
    const rows = await next()
    const second = catalog.verify(limitMs)
    await rows.answer()
    await (await next()).answer()
    expect(await first).to.equal(await second)
    expect(datastore.questions).to.have.length(0)
    datastore.answers = () => undefined
    expect(await catalog.verify(limitMs)).to.not.equal(await first)
  })

  describe('in steps', () => {
    const first = (caller: string) => ({ caller, isFirst: true })
    const later = (caller: string) => ({ caller, isFirst: false })

    /** The first steps have ended after the rows were read, and the check waits for a wrong entry's rows. */
    async function afterFirstStep(...callers: string[]) {
      const clock = Object.assign(new ManualClock(), { sleep: settle })
      const world = await loaded({ clock })
      await world.spoil('k2')
      world.datastore.answers = undefined
      const steps = callers.map((caller) => world.catalog.verifyStep(1000, first(caller)))
      await (await world.next()).answer()
      const entries = await world.next()
      clock.advance(1000)
      for (const step of steps) expect(await step).to.equal(null)
      async function finish(): Promise<void> {
        world.datastore.answers = () => undefined
        await entries.answer()
        for (let n = 0; n < 50; n++) await settle()
      }
      return { ...world, clock, finish }
    }

    it('continues beyond its time limit while it makes progress, and gives each caller the findings', async () => {
      const { catalog, finish } = await afterFirstStep('a', 'b')
      const newcomer = catalog.verifyStep(1000, first('c'))
      await finish()
      for (const step of [newcomer, ...['a', 'b'].map((one) => catalog.verifyStep(1000, later(one)))])
        expect((await step)?.wrong).to.have.length(1)
    })

    it('ends after a step without progress', async () => {
      const { catalog, clock } = await afterFirstStep('a')
      const second = catalog.verifyStep(1000, later('a')).catch((error) => error.message)
      clock.advance(1000)
      expect(await second).to.include('no progress for 1000 ms')
    })

    it('gives a new caller no report that was finished before it came', async () => {
      const { catalog, spoil, finish } = await afterFirstStep('a')
      await finish()
      expect((await catalog.verify(1000)).wrong).to.have.length(0)
      await spoil('k3')
      expect((await catalog.verifyStep(1000, first('b')))?.wrong).to.have.length(1)
    })

    it('fails for a caller whose next step comes too late, since its findings are lost', async () => {
      const { catalog, clock, finish } = await afterFirstStep('a')
      await finish()
      clock.advance(30_000)
      expect(await codeFrom(catalog.verifyStep(1000, later('a')))).to.equal('audit-timeout')
    })
  })

  it('ends when its last caller stops waiting', async () => {
    const clock = Object.assign(new ManualClock(), { sleep: settle })
    const { catalog, datastore, findKey, next } = await loaded({ clock })
    await findKey('k2')
    await catalog.find(plugin, byRoute, [uuid(1), null])
    datastore.answers = undefined
    const [impatient, patient] = [codeFrom(catalog.verify(1000)), catalog.verify(2000)]
    const rows = await next()
    clock.advance(1000)
    expect(await impatient).to.equal('audit-timeout')
    await rows.answer()
    const entries = await next()
    clock.advance(1000)
    const error = await patient.catch((thrown) => thrown)
    expect(error.message).to.equal('verification took longer than 2000 ms (keys compared: 1)')
    await entries.answer()
    for (let n = 0; n < 50; n++) await settle()
    expect(datastore.questions).to.have.length(0)
    datastore.answers = () => undefined
    expect((await catalog.verify(1000)).checked.entries).to.equal(2)
  })

  it('fails without a read while the datastore is unreachable, and keeps all entries', async () => {
    const { catalog, datastore, spoil } = await loaded()
    await spoil('k2')
    datastore.isUnreachable = true
    datastore.answers = undefined
    expect(await codeFrom(catalog.verify(limitMs))).to.equal('datastore-away')
    expect(datastore.questions).to.have.length(0)
    expect(catalog.counters.entries).to.equal(1)
  })

  it('keeps entries that it could not compare if the datastore becomes unreachable', async () => {
    const { catalog, datastore, spoil, errors } = await loaded()
    await spoil('k2')
    datastore.answers = away
    expect(await codeFrom(catalog.verify(limitMs))).to.equal('datastore-away')
    expect(catalog.counters.entries).to.equal(1)
    expect(errors).to.deep.equal([])
    datastore.answers = () => undefined
    expect((await catalog.verify(limitMs)).repaired).to.equal(1)
  })

  it('starts again after a reset and reports only the new history', async () => {
    const { catalog, datastore, follower, findKey, next, errors } = await loaded()
    await findKey('k2')
    datastore.answers = undefined
    const report = catalog.verify(limitMs)
    await (await next()).answer()
    const asked = await next()
    datastore.rewind(0, 'second')
    await follower.load('other-history')
    await asked.answer()
    datastore.answers = () => undefined
    expect(await report).to.deep.include({
      ...datastore.head,
      wrong: [],
      digests: {},
      checked: { entries: 0, workerEntries: 0, rows: 0 },
    })
    expect(errors).to.deep.equal([])
  })

  it('detects another history and starts a full reload', async () => {
    const { catalog, datastore, follower } = await loaded()
    datastore.rewind(1, 'second')
    const report = await catalog.verify(limitMs)
    expect(follower.resets).to.deep.equal(['other-history'])
    expect(report).to.include(datastore.head)
  })

  it('waits for the first load and fails with it', async () => {
    const { catalog, datastore, follower } = makeWorld({ clock: steppedClock })
    const scan = datastore.scan.bind(datastore)
    datastore.scan = () => expect.fail('there is nothing to compare yet')
    const report = catalog.verify(limitMs)
    for (let n = 0; n < 10; n++) await settle()
    datastore.scan = scan
    await follower.load('start')
    expect(await report).to.include(datastore.head)
    datastore.scanFails = away()
    await follower.load('again').catch(() => undefined)
    expect(await codeFrom(catalog.verify(limitMs))).to.equal('datastore-away')
  })

  it('ignores a worker that ends during the check', async () => {
    for (const message of ['list', 'inspect']) {
      const { catalog, end, link, worker } = await withWorker()
      await worker.view().one(credential, byKey, 'k2')
      const asked = Promise.withResolvers<void>()
      // A worker that does not reply any more.
      const post = end.port.postMessage.bind(end.port)
      end.port.postMessage = (sent) => (sent.kind === message ? asked.resolve() : post(sent))
      const report = catalog.verify(limitMs)
      await asked.promise
      link.close()
      expect(await report).to.deep.include({ wrong: [], unsettled: 0 })
    }
  })

  it('distinguishes a worker from its replacement', async () => {
    const { catalog, datastore, follower, findKey, link, next } = await withWorker()
    await findKey('k2')
    datastore.answers = undefined
    const report = catalog.verify(limitMs)
    const rows = await next()
    link.close()
    const { end, worker } = connect(catalog)
    await worker.ready
    await worker.view().one(credential, byKey, 'k2')
    const position = datastore.commit(create(credential, cred(4)))
    follower.apply()
    const spoiling = {
      kind: 'put',
      key: 'keyauth_credentials:k2',
      position,
      row: cred(2, { revision: 'false' }),
    }
    end.port.postMessage({ kind: 'changes', position, operations: [spoiling], patches: [] })
    await rows.answer()
    await (await next()).answer()
    expect((await report).wrong).to.deep.equal([
      { where: 'worker 2', family: 'keyauth_credentials', count: 1 },
    ])
  })
})
