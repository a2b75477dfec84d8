// A worker that reads the local copy by itself, beside the real agent.
import { expect } from 'chai'
import { Keyring } from '../../../src/base/keyring.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { DatastoreMarkedDown } from '../../../src/catalog/errors.ts'
import { LocalCopy } from '../../../src/catalog/local-copy/local-copy.ts'
import { WorkerCatalog } from '../../../src/catalog/worker-catalog.ts'
import { AgentLink, openLink } from '../../../src/catalog/worker-link.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { type Batch, logOf, SteppedCopy } from './stepped-copy.ts'
import {
  byId,
  byKey,
  byRoute,
  consumer,
  create,
  credential,
  Datastore,
  makeWorld,
  plugin,
  remove,
  rowOf,
  settle,
  uuid,
  type Write,
} from './world.ts'

const key = (n: number, more = {}) => rowOf(n, { key: `k${n}`, consumer_id: null, ...more })
const hourMs = 3_600_000

function emptyDisk() {
  const datastore = new Datastore()
  datastore.commit(
    create(consumer, rowOf(50, {})),
    ...[1, 2, 3, 4, 5, 6].map((n) => create(credential, key(n))),
  )
  return { disk: new SteppedCopy(), datastore }
}

describe('a worker with a large local copy', () => {
  let node: Awaited<ReturnType<typeof startNode>>
  let releases: DisposableStack

  /** Six credentials are a large table, and one consumer is a small one. */
  async function startNode({
    smallRowsMax = 3,
    maxBytes = 1_000_000,
    filterKeysMax = 0,
    from: { disk, datastore } = emptyDisk(),
  } = {}) {
    const clock = new ManualClock()
    const services = { clock, random: systemRandom, logger: silentLogger, keyring: new Keyring([]) }
    const copy = new LocalCopy({ storage: disk, pageRows: 2, smallRowsMax, ...logOf(datastore), ...services })
    const { catalog, follower } = makeWorld({ datastore, copy, clock, filterKeysMax })
    const ends = openLink()
    const link = new AgentLink({ end: ends.agent, catalog, logger: silentLogger, onLost() {} })
    const worker = new WorkerCatalog({ end: ends.worker, projections: {}, clock, maxBytes })
    releases.defer(() => {
      link.close()
      disk.closeReaders()
    })
    const turns = async () => {
      for (let n = 0; n < 10; n++) await settle()
    }
    await (disk.commits.length > 0 ? follower.loadFromCopy() : follower.load('start'))
    await turns()
    const find = async (n: number) => worker.view().one(credential, byKey, `k${n}`)
    // The first miss requests a reader thread.
    void find(6)
    await turns()
    const reads = { lookups: 0, pages: [] as string[] }
    const [findRows, page] = [datastore.find.bind(datastore), datastore.page.bind(datastore)]
    datastore.find = (...query) => {
      reads.lookups++
      return findRows(...query)
    }
    datastore.page = (entity, range) => {
      if (!range.columns) reads.pages.push(entity.name)
      return page(entity, range)
    }
    return {
      disk,
      datastore,
      copy,
      catalog,
      follower,
      worker,
      reads,
      find,
      turns,
      write(...writes: readonly Write[]) {
        datastore.commit(...writes)
        follower.apply()
      },
      /** Changes Postgres without an event in the log. */
      tamper(write: Write) {
        datastore.hide(datastore.commit(write))
        follower.apply()
      },
      async nextBatch(): Promise<Batch> {
        await turns()
        expect(disk.batches).to.have.length(1)
        return disk.batches.shift() as Batch
      },
      async pass(ms: number, times = 1) {
        for (let n = 0; n < times; n++) {
          await turns()
          clock.advance(ms)
        }
        await turns()
      },
    }
  }

  beforeEach(async () => {
    releases = new DisposableStack()
    node = await startNode()
  })
  afterEach(() => releases.dispose())

  it('reads the misses of one event loop iteration in one batch, without the agent or Postgres', async () => {
    const { disk, catalog, find, nextBatch, reads } = node
    disk.isAutomatic = false
    const found = Promise.all([1, 2, 9].map(find))
    await (await nextBatch()).reply()
    expect(await found).to.deep.equal([key(1), key(2), null])
    expect([reads.lookups, catalog.read('keyauth_credentials:k1')]).to.deep.equal([0, undefined])
    disk.resume()
    expect(await catalog.readInWorkers('keyauth_credentials:k1')).to.deep.equal(key(1))
    expect(await catalog.readInWorkers('keyauth_credentials:k3')).to.equal(undefined)
  })

  it('sorts a list, and adds the global rows', async () => {
    const pluginOf = (n: number, route_id: string | null) => rowOf(n, { route_id, consumer_id: null })
    const rows = [pluginOf(11, uuid(1)), pluginOf(10, null), pluginOf(12, uuid(1))]
    node.write(...rows.map((row) => create(plugin, row)), create(plugin, pluginOf(13, uuid(2))))
    await node.turns()
    expect(await node.worker.view().many(plugin, byRoute, uuid(1), null)).to.deep.equal(rows.toReversed())
    expect(node.disk.asked).to.equal(1)
  })

  it('starts no reader for small tables, which the agent reads from the copy', async () => {
    const { disk, find, reads } = await startNode({ smallRowsMax: 6 })
    expect([await find(1), disk.asked, reads.lookups]).to.deep.equal([key(1), 0, 0])
  })

  it('uses a copy that lags for unchanged keys only', async () => {
    const { disk, find, write, nextBatch, reads } = node
    disk.isAutomatic = false
    write(remove(credential, key(1)), create(credential, key(7)))
    const [revoked, unchanged, created] = [find(1), find(2), find(7)]
    await (await nextBatch()).reply()
    expect(await unchanged).to.deep.equal(key(2))
    disk.resume()
    expect([await revoked, await created, reads.lookups]).to.deep.equal([null, key(7), 0])
  })

  it('discards a read from before a bulk change that is too large to remember', async () => {
    const { disk, find, write, nextBatch } = node
    disk.isAutomatic = false
    write(
      remove(credential, key(1)),
      ...Array.from({ length: 2000 }, (_, n) => create(credential, key(n + 100))),
    )
    const revoked = find(1)
    await (await nextBatch()).reply()
    disk.resume()
    expect(await revoked).to.equal(null)
  })

  it('discards a read with the same position in another history', async () => {
    const { disk, datastore, follower, find, write, nextBatch, turns } = node
    const { position } = datastore.head
    write(create(credential, key(7)))
    await turns()
    const lost = disk.commits.at(-1)
    datastore.rewind(position, 'second')
    datastore.commit(create(credential, key(8)))
    await follower.load('other-history')
    await turns()
    disk.isAutomatic = false
    const found = find(7)
    await (await nextBatch()).reply(lost)
    disk.resume()
    expect(await found).to.equal(null)
  })

  it('falls back to the agent if the reader thread fails or exits, and later requests another reader', async () => {
    const { disk, find, nextBatch, pass } = node
    disk.isAutomatic = false
    const damaged = find(1)
    await (await nextBatch()).reply(null)
    const ended = find(2)
    await nextBatch()
    disk.closeReaders()
    disk.resume()
    expect([await damaged, await ended, await find(3)]).to.deep.equal([key(1), key(2), key(3)])
    await pass(1000)
    const { asked } = disk
    expect([await find(4), disk.asked - asked]).to.deep.equal([key(4), 1])
  })

  it('queries Postgres while the disk stalls, and delays only the first lookups', async () => {
    const { disk, find, pass, reads } = node
    disk.isAutomatic = false
    const first = find(1)
    await pass(200, 2)
    expect([await first, await find(2), reads.lookups]).to.deep.equal([key(1), key(2), 2])
  })

  it('discards a read that was in flight during a purge', async () => {
    const { disk, catalog, find, tamper, nextBatch, turns } = node
    tamper(create(credential, key(1, { note: 'edited' })))
    await turns()
    disk.isAutomatic = false
    const found = find(1)
    const batch = await nextBatch()
    catalog.purgeAll()
    await batch.reply()
    expect(await found).to.include({ note: 'edited' })
  })

  it('queries Postgres only for the key that was purged', async () => {
    const { catalog, find, tamper, reads, pass, copy } = node
    tamper(create(credential, key(5, { note: 'edited' })))
    catalog.dropKey('keyauth_credentials:k5')
    expect([(await find(5))?.note, await find(4), reads.lookups]).to.deep.equal(['edited', key(4), 1])
    await pass(200, 4)
    expect([copy.status.differences, copy.readable?.purgedKeys.size]).to.deep.equal([1, 0])
  })

  it('keeps a view valid after its entries were evicted, until one of them changes', async () => {
    const { worker, find, write } = await startNode({ maxBytes: 100 })
    const view = worker.view()
    await view.one(credential, byKey, 'k1')
    write(remove(credential, key(2)))
    expect([await find(2), view.holds()]).to.deep.equal([null, true])
    write(remove(credential, key(1)))
    expect(view.holds()).to.equal(false)
  })

  describe('after a restart', () => {
    async function restart(meanwhile = () => {}) {
      const { disk, datastore, copy, catalog } = node
      catalog.stop()
      await copy.stop()
      meanwhile()
      node = await startNode({ from: { disk, datastore } })
    }

    const purges = {
      'a purge': () => node.catalog.purgeAll(),
      'the purge of a key': () => node.catalog.dropKey('keyauth_credentials:k5'),
    }
    for (const [name, purge] of Object.entries(purges)) {
      it(`completes ${name} that the stop has interrupted`, async () => {
        node.tamper(remove(credential, key(5)))
        purge()
        await restart()
        expect(await node.find(5)).to.equal(null)
      })

      it(`does not repeat ${name} that was complete`, async () => {
        purge()
        await node.pass(200, 5)
        const { reads } = node
        await restart(() => reads.pages.splice(0))
        expect(reads.pages).to.deep.equal([])
      })
    }

    it('admits no key that a check has found missing before the stop', async () => {
      const { catalog, copy, tamper, disk, pass } = node
      tamper(remove(credential, key(5)))
      disk.promote = () => new Promise(() => {})
      catalog.revalidate()
      await pass(200, 5)
      expect(copy.status.state).to.equal('filling')
      await restart(() => disk.dropSuccessor())
      expect(await node.find(5)).to.equal(null)
    })

    it('lets workers read the copy only once the whole file is checked', async () => {
      const { disk } = node
      const { readState } = disk
      const checked = Promise.withResolvers<void>()
      disk.readState = (only) => (only ? readState(only) : checked.promise.then(() => readState()))
      await restart()
      await node.find(1)
      expect(disk.asked).to.equal(0)
      checked.resolve()
      for (const n of [2, 3]) await node.turns().then(() => node.find(n))
      expect(disk.asked).to.equal(1)
    })
  })

  describe('after a join', () => {
    it('looks up a small table in Postgres until it is checked, and a large one in the local copy', async () => {
      const { datastore, catalog, worker, find, turns } = node
      datastore.answers = undefined
      catalog.revalidate()
      void worker.view().one(consumer, byId, uuid(50))
      expect(await find(1)).to.deep.equal(key(1))
      await turns()
      expect(datastore.questions.map(({ key }) => key)).to.include(`consumers:${uuid(50)}`)
    })

    it('checks a large table with pauses, and at most once an hour', async () => {
      const { catalog, reads, pass } = node
      const pages = () => reads.pages.filter((name) => name === credential.name).length
      catalog.revalidate()
      await pass(199)
      expect(pages()).to.equal(1)
      await pass(200, 10)
      expect(pages()).to.equal(4)
      catalog.revalidate()
      await pass(1000, 10)
      expect([pages(), reads.pages.filter((name) => name === consumer.name).length]).to.deep.equal([4, 2])
      await pass(hourMs, 10)
      expect(pages()).to.equal(8)
    })

    it('checks every large table, even if the check of one outlasts the hour', async () => {
      const { catalog, find, write, tamper, pass } = node
      write(...Array.from({ length: 9 }, (_, n) => create(consumer, rowOf(51 + n, {}))))
      tamper(create(credential, key(5, { note: 'edited' })))
      for (let hour = 0; hour < 12; hour++) {
        catalog.revalidate()
        await pass(hourMs)
      }
      expect(await find(5)).to.include({ note: 'edited' })
    })

    it('repairs a difference in the copy, the caches and the key filter', async () => {
      const { catalog, copy, find, tamper, pass } = await startNode({ filterKeysMax: 100 })
      tamper(create(credential, key(5, { note: 'edited' })))
      tamper(create(credential, key(7)))
      catalog.revalidate()
      expect([await find(5), await find(7)]).to.deep.equal([key(5), null])
      await pass(200, 5)
      expect([(await find(5))?.note, await find(7)]).to.deep.equal(['edited', key(7)])
      expect([copy.status.differences, catalog.filter.inUse]).to.deep.equal([2, true])
    })

    it('reads no row from the copy between its repair and the commit', async () => {
      const { catalog, disk, copy, find, tamper, pass } = node
      tamper(create(credential, key(3, { note: 'edited' })))
      catalog.revalidate()
      await pass(0)
      disk.isAutomatic = false
      await pass(200)
      while (copy.status.differences === 0) await disk.step()
      expect(await find(3)).to.include({ note: 'edited' })
    })

    it('drops a cached row that Postgres has lost without an event', async () => {
      const { catalog, find, tamper, pass } = node
      tamper(remove(credential, key(5)))
      catalog.revalidate()
      expect(await find(5)).to.deep.equal(key(5))
      await pass(200, 5)
      expect(await find(5)).to.equal(null)
    })

    it('serves from a purged copy while Postgres is unreachable', async () => {
      const { datastore, catalog, find } = node
      datastore.isUnreachable = true
      datastore.answers = () => new DatastoreMarkedDown()
      catalog.purgeAll()
      expect(await find(1)).to.deep.equal(key(1))
    })
  })
})
