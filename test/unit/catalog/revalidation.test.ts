import { expect } from 'chai'
import type { Changes } from '../../../src/catalog/change-broadcaster.ts'
import type { Table } from '../../../src/model/tables/define.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { byKey, create, credential, makeWorld, plugin, remove, route, rowOf, settle } from './world.ts'

describe('AgentCatalog.revalidate', () => {
  const loaded = async () => {
    const clock = new ManualClock()
    const world = makeWorld({ clock })
    world.datastore.commit(create(route, rowOf(1, { name: 'a' })), create(route, rowOf(2, { name: 'b' })))
    world.datastore.commit(create(credential, rowOf(3, { key: 'k', consumer_id: null })))
    await world.follower.load('start')
    const purges: number[] = []
    const changes: Changes[] = []
    world.catalog.attach({
      receive: (message) => {
        if (message.kind === 'changes') changes.push(message)
        if (message.kind === 'purge') purges.push(message.position)
      },
    })
    return { ...world, clock, purges, changes }
  }

  it('hides its entries at once and reads each of them once more', async () => {
    const { catalog, datastore } = await loaded()
    await catalog.find(credential, byKey, ['k'])
    catalog.revalidate()
    expect(catalog.read('keyauth_credentials:k')).to.equal(undefined)
    datastore.answers = undefined
    const [one, two] = [catalog.find(credential, byKey, ['k']), catalog.find(credential, byKey, ['k'])]
    await settle()
    expect(datastore.questions).to.have.length(1)
    await datastore.questions[0]?.answer()
    expect((await one).value)
      .to.include({ key: 'k' })
      .and.to.equal((await two).value)
  })

  it('returns stale entries without a read while the datastore is unreachable', async () => {
    const { catalog, datastore } = await loaded()
    await catalog.find(credential, byKey, ['k'])
    catalog.revalidate()
    datastore.isUnreachable = true
    datastore.answers = undefined
    const found = await catalog.find(credential, byKey, ['k'])
    expect(found).to.deep.include({ isStale: true }).and.to.have.nested.property('value.key', 'k')
    const unknown = await catalog.find(credential, byKey, ['other']).catch((error) => error.code)
    expect(unknown).to.equal('unknown')
    expect(datastore.questions).to.have.length(0)
  })

  it('returns a stale entry if a read takes too long', async () => {
    const { catalog, datastore, clock } = await loaded()
    await catalog.find(credential, byKey, ['k'])
    catalog.revalidate()
    datastore.answers = undefined
    const found = catalog.find(credential, byKey, ['k'])
    await settle()
    clock.advance(5000)
    expect((await found).isStale).to.equal(true)
  })

  it('purges only once more, after a second, for all joins that follow a purge', async () => {
    const { catalog, clock, purges, datastore, follower } = await loaded()
    catalog.revalidate()
    expect(purges).to.deep.equal([3])
    clock.advance(400)
    catalog.revalidate()
    clock.advance(400)
    datastore.commit(create(credential, rowOf(4, { key: 'l', consumer_id: null })))
    follower.apply()
    catalog.revalidate()
    expect(purges).to.have.length(1)
    clock.advance(200)
    expect(purges).to.deep.equal([3, 4])
    clock.advance(1000)
    catalog.revalidate()
    expect(purges).to.deep.equal([3, 4, 4])
  })

  it('cancels a pending purge at a full reload', async () => {
    const { catalog, clock, purges } = await loaded()
    catalog.revalidate()
    clock.advance(400)
    catalog.revalidate()
    await catalog.load('reset')
    clock.advance(1000)
    expect(purges).to.deep.equal([3])
    catalog.revalidate()
    expect(purges).to.deep.equal([3, 3])
  })

  it('keeps correct rows while events are applied during the scan', async () => {
    const { catalog, datastore, follower, changes } = await loaded()
    const [row] = catalog.rows(route)
    catalog.revalidate()
    datastore.commit(remove(route, rowOf(2, { name: 'b' })), create(route, rowOf(5, { name: 'c' })))
    follower.apply()
    await settle()
    await settle()
    expect(changes).to.have.length(1)
    expect(catalog.rows(route).map(({ name }) => name)).to.deep.equal(['a', 'c'])
    expect(catalog.rows(route)[0]).to.equal(row)
  })

  it('reloads instead of correcting rows if the datastore has another history', async () => {
    const { catalog, datastore, follower, changes } = await loaded()
    datastore.commit(create(route, rowOf(6, { name: 'lost' })))
    follower.apply()
    changes.length = 0
    datastore.rewind(3, 'another history')
    catalog.revalidate()
    await settle()
    await settle()
    await follower.loaded()
    expect(follower.resets).to.deep.equal(['other-history'])
    expect(changes).to.deep.equal([])
    expect(catalog.rows(route).map(({ name }) => name)).to.deep.equal(['a', 'b'])
  })

  it('ignores a scan that is older than a full reload', async () => {
    const { catalog, datastore, follower, changes } = await loaded()
    const scan = datastore.scan.bind(datastore)
    const [asked, told] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    // The load's query reaches the datastore late, and the result of the other query returns late.
    datastore.scan = async (tables, take) => {
      datastore.scan = async (tables, take) => {
        const found = await scan(tables, take)
        await told.promise
        return found
      }
      await asked.promise
      return scan(tables, take)
    }
    const loading = follower.load('other-history')
    await settle()
    catalog.revalidate()
    await settle()
    await settle()
    datastore.commit(create(route, rowOf(7, { name: 'newer' })))
    asked.resolve()
    await loading
    told.resolve()
    await settle()
    await settle()
    expect(changes).to.deep.equal([])
    expect(catalog.rows(route).map(({ name }) => name)).to.include('newer')
  })

  it('corrects a row that differs from the datastore, in all threads', async () => {
    const { catalog, datastore, follower, clock, changes } = await loaded()
    datastore.hide(datastore.commit(create(route, rowOf(1, { name: 'mended' }))))
    follower.apply()
    changes.length = 0
    catalog.revalidate()
    await elapse(clock)
    expect(catalog.rows(route).map(({ name }) => name)).to.deep.equal(['mended', 'b'])
    expect(changes.flatMap(({ patches }) => patches)).to.have.length(1)
  })

  it('reads no single rows if none differs', async () => {
    const { catalog, datastore, clock } = await loaded()
    datastore.answers = undefined
    catalog.revalidate()
    await elapse(clock)
    expect(datastore.questions).to.deep.equal([])
  })

  it('corrects each table by its own rows if several have the same ids', async () => {
    const clock = new ManualClock()
    const { catalog, datastore, follower } = makeWorld({ clock, projected: [route, plugin] })
    const namesOf = (entity: Table) => catalog.rows(entity).map(({ name }) => name)
    const row = (n: number, name: string) => rowOf(n, { name, route_id: null, consumer_id: null })
    datastore.commit(
      ...[route, plugin].flatMap((entity) => [1, 2].map((n) => create(entity, row(n, `${n}`)))),
    )
    await follower.load('start')
    datastore.hide(datastore.commit(create(plugin, row(1, 'unheard'))))
    datastore.hide(datastore.commit(remove(route, row(2, ''))))
    follower.apply()
    catalog.revalidate()
    datastore.commit(create(route, row(3, 'new')))
    follower.apply()
    await elapse(clock)
    expect(namesOf(route)).to.deep.equal(['1', 'new'])
    expect(namesOf(plugin)).to.deep.equal(['unheard', '2'])
  })

  it('deletes a row that the datastore lacks and keeps one created during the scan', async () => {
    const { catalog, datastore, follower, clock, changes } = await loaded()
    datastore.hide(datastore.commit(remove(route, rowOf(2, {}))))
    follower.apply()
    catalog.revalidate()
    datastore.commit(create(route, rowOf(8, { name: 'new' })))
    follower.apply()
    await elapse(clock)
    expect(catalog.rows(route).map(({ name }) => name)).to.deep.equal(['a', 'new'])
    expect(changes.at(-1)?.patches).to.deep.equal([{ entity: 'routes', id: rowOf(2, {}).id, row: null }])
  })
})

/** Advances the clock until a check that pauses between its reads has finished. */
async function elapse(clock: ManualClock): Promise<void> {
  for (let n = 0; n < 20; n++) {
    clock.advance(1)
    await settle()
  }
}
