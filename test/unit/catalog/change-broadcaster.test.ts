import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import type { Row } from '../../../src/base/json.ts'
import { type Logger, silentLogger } from '../../../src/base/logs/logger.ts'
import type { Projection } from '../../../src/catalog/catalog.ts'
import type {
  CatalogSnapshot,
  ChangeListener,
  ChangeMessage,
} from '../../../src/catalog/change-broadcaster.ts'
import { unpackRows } from '../../../src/catalog/packed-rows.ts'
import { WorkerCatalog } from '../../../src/catalog/worker-catalog.ts'
import { AgentLink, openLink } from '../../../src/catalog/worker-link.ts'
import { RouteTables } from '../../../src/proxy/routing/plans/route-tables.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { anyVariable } from '../../support/permissive-options.ts'
import { requestOf } from '../../support/proxy/routing.ts'
import { create, makeWorld, plugin, remove, route, rowOf, settle, uuid } from './world.ts'

const routeRow = (n: number, host = `host-${n}.com`): Row => rowOf(n, { name: `route ${n}`, hosts: [host] })

/** Receives rows as a worker does. */
class RowReceiver implements ChangeListener {
  readonly calls: string[] = []
  /** Listeners without a thread get no rows. */
  readonly thread = { page: () => undefined, inspect: () => undefined }
  table = new Map<string, Row | null>()
  #parts: Row[] = []

  receive(message: ChangeMessage): void {
    switch (message.kind) {
      case 'begin':
        this.calls.push('begin')
        this.#parts = []
        break
      case 'rows':
        this.calls.push(`part of ${unpackRows(message).length}`)
        this.#parts.push(...unpackRows(message))
        break
      case 'snapshot':
        this.calls.push(`seed ${message.position}`)
        this.table = new Map(this.#parts.map((row) => [String(row.id), row]))
        this.#patch(message.patches)
        break
      case 'changes':
        this.calls.push(`change ${message.position}`)
        this.#patch(message.patches)
        break
      default:
        this.calls.push(message.kind)
    }
  }

  get names(): unknown[] {
    return [...this.table.values()].flatMap((row) => row?.name ?? []).sort()
  }

  #patch(patches: CatalogSnapshot['patches']): void {
    for (const { id, row } of patches) this.table.set(id, row)
  }
}

/** An agent that has loaded some routes, and hands out two of them at a time. */
async function loaded(count: number) {
  const clock = new ManualClock()
  const world = makeWorld({ clock })
  for (let n = 1; n <= count; n++) world.datastore.commit(create(route, routeRow(n)))
  await world.follower.load('start')
  /** Lets one more chunk be sent. */
  const next = async () => {
    clock.advance(0)
    await settle()
  }
  return { ...world, next }
}

describe('a listener of the ChangeBroadcaster', () => {
  it('gets a small table in the same tick', async () => {
    const { catalog } = await loaded(2)
    const taker = new RowReceiver()
    catalog.attach(taker)
    expect(taker.calls).to.deep.equal(['begin', 'part of 2', 'seed 2'])
  })

  it('gets a large table in chunks, and changes made meanwhile at the end', async () => {
    const { catalog, datastore, follower, next } = await loaded(5)
    const taker = new RowReceiver()
    catalog.attach(taker)
    await next()
    expect(taker.calls).to.deep.equal(['begin', 'part of 2', 'part of 2'])
    // Changes a row that the listener has, a row that is still to come, and adds a new row.
    datastore.commit(
      remove(route, routeRow(1)),
      create(route, { ...routeRow(5), name: 'changed' }),
      create(route, routeRow(6)),
    )
    follower.apply()
    expect(taker.calls).to.have.length(3)
    while (!taker.calls.includes('seed 8')) await next()
    expect(taker.names).to.deep.equal(['changed', 'route 2', 'route 3', 'route 4', 'route 6'])
    datastore.commit(create(route, routeRow(7)))
    follower.apply()
    expect(taker.calls.at(-1)).to.equal('change 9')
  })

  it('gets the rows of several tables in chunks of one table, and changes made meanwhile at the end', async () => {
    const clock = new ManualClock()
    const { catalog, datastore, follower } = makeWorld({ clock, projected: [route, plugin] })
    const plug = (n: number, name: string) => rowOf(n, { name, route_id: uuid(1), consumer_id: null })
    datastore.commit(...[1, 2, 3].map((n) => create(route, routeRow(n))), create(plugin, plug(1, 'acl')))
    await follower.load('start')
    const messages: ChangeMessage[] = []
    catalog.attach({ receive: (message) => messages.push(message), thread: new RowReceiver().thread })
    datastore.commit(create(plugin, plug(1, 'cors')), remove(route, routeRow(1)))
    follower.apply()
    while (messages.length < 5) {
      clock.advance(0)
      await settle()
    }
    const patches = [
      { entity: 'plugins', id: uuid(1), row: plug(1, 'cors') },
      { entity: 'routes', id: uuid(1), row: null },
    ]
    const parts = messages.flatMap((message) =>
      message.kind === 'rows' ? `${unpackRows(message).length} ${message.entity}` : [],
    )
    expect(parts).to.deep.equal(['2 routes', '1 routes', '1 plugins'])
    expect(messages.at(-1)).to.deep.equal({ kind: 'snapshot', position: 6, digest: 'first 6', patches })
  })

  it('gets nothing but chunks before its snapshot', async () => {
    const { catalog, next } = await loaded(5)
    const taker = new RowReceiver()
    catalog.attach(taker)
    catalog.purgeAll()
    catalog.dropKey('keyauth_credentials:k')
    await next()
    await next()
    expect(taker.calls).to.deep.equal(['begin', 'part of 2', 'part of 2', 'part of 1', 'seed 5'])
  })

  it('gets the rows of a new history as they are read, and no more of the old one', async () => {
    const { catalog, datastore, follower, next } = await loaded(5)
    const taker = new RowReceiver()
    catalog.attach(taker)
    datastore.rewind(3, 'another history')
    const loading = follower.load('other-history')
    await next()
    await loading
    await next()
    expect(taker.calls).to.deep.equal([
      'begin',
      'part of 2',
      'begin',
      ...Array(3).fill('part of 1'),
      'seed 3',
    ])
    expect(taker.names).to.deep.equal(['route 1', 'route 2', 'route 3'])
  })

  it('gets all rows after the load if it was added during the load', async () => {
    const { catalog, datastore, follower, next } = await loaded(5)
    const scan = datastore.scan.bind(datastore)
    const taker = new RowReceiver()
    datastore.scan = (tables, take) => {
      let taken = 0
      return scan(tables, (...part) => {
        if (taken++ === 2) catalog.attach(taker)
        take(...part)
      })
    }
    await follower.load('reset')
    while (!taker.calls.includes('seed 5')) await next()
    expect(taker.names).to.have.length(5)
  })

  it('delays the end of a load only once it has a snapshot', async () => {
    const { catalog, follower } = makeWorld()
    let waits = 0
    const build = async () => waits++
    catalog.attach({ receive: () => undefined, build, thread: new RowReceiver().thread })
    await follower.load('start')
    expect(waits).to.equal(0)
    await follower.load('too-big')
    expect(waits).to.equal(1)
  })

  it('delays the end of a load for some seconds at most if it hangs', async () => {
    const clock = new ManualClock()
    const { catalog, follower } = makeWorld({ clock })
    const asked = Promise.withResolvers<void>()
    const build = () => {
      asked.resolve()
      return new Promise(() => undefined)
    }
    catalog.attach({ receive: () => undefined, build, thread: new RowReceiver().thread })
    await follower.load('start')
    const loading = follower.load('too-big')
    await asked.promise
    clock.advance(5000)
    await loading
  })

  it('starts again after a load that failed halfway', async () => {
    const { catalog, datastore, follower } = await loaded(3)
    const taker = new RowReceiver()
    const scan = datastore.scan.bind(datastore)
    datastore.scan = async (_tables, take) => {
      datastore.scan = scan
      take(route, [routeRow(9)])
      throw new Error('the connection broke')
    }
    const failed = follower.load('reset').catch((error) => error.message)
    catalog.attach(taker)
    expect(await failed).to.equal('the connection broke')
    await follower.load('reset')
    expect(taker.names).to.deep.equal(['route 1', 'route 2', 'route 3'])
  })

  it('gets the rows of a large change in advance, and only the deleted rows with the change itself', async () => {
    const { catalog, datastore, follower, next } = await loaded(2)
    const messages: ChangeMessage[] = []
    catalog.attach({ receive: (message) => messages.push(message), thread: new RowReceiver().thread })
    const position = datastore.commit(
      ...[3, 4, 5].map((n) => create(route, routeRow(n))),
      create(route, { ...routeRow(1), name: 'changed' }),
      remove(route, routeRow(2)),
    )
    messages.length = 0
    let isPrepared = false
    const preparing = catalog.prepare(datastore.transaction(3), 5).then(() => {
      isPrepared = true
    })
    while (!isPrepared) await next()
    await preparing
    const rows = messages.flatMap((message) => (message.kind === 'rows' ? unpackRows(message) : []))
    expect(rows.map(({ name }) => name)).to.deep.equal(['route 3', 'route 4', 'route 5', 'changed'])
    follower.apply()
    const patches = [{ entity: 'routes', id: uuid(2), row: null }]
    expect(messages.at(-1)).to.deep.include({ kind: 'changes', position, patches, isAhead: true })
  })

  it('gets nothing after it was removed', async () => {
    const { catalog, next } = await loaded(5)
    const taker = new RowReceiver()
    const leave = catalog.attach(taker)
    leave()
    await next()
    expect(taker.calls).to.deep.equal(['begin', 'part of 2'])
  })
})

describe('LoadProgressLogger', () => {
  it('logs the number of rows every two seconds', async () => {
    const clock = new ManualClock()
    const lines: unknown[] = []
    const logger: Logger = {
      ...silentLogger,
      info: (sentence, fields) => lines.push([sentence, fields]),
      scope: () => logger,
    }
    const { datastore, follower } = makeWorld({ clock, logger })
    for (let n = 1; n <= 5; n++) datastore.commit(create(route, routeRow(n)))
    const scan = datastore.scan.bind(datastore)
    datastore.scan = (tables, take) =>
      scan(tables, (...part) => {
        clock.advance(999)
        take(...part)
      })
    await follower.load('start')
    expect(lines).to.deep.equal([
      ['catalog loads', { reason: 'start' }],
      ['routes are loading', { loaded: 3 }],
    ])
  })
})

describe('a worker with many routes', () => {
  const open: { close(): void }[] = []
  afterEach(() => {
    for (const thing of open.splice(0)) thing.close()
  })

  it('serves the previous snapshot until the next one is complete', async () => {
    const { catalog, datastore, follower, next } = await loaded(5)
    const ends = openLink()
    const tables = new RouteTables(anyVariable)
    const routeFor = (host: string) => tables.routes.match(requestOf({ host }))?.route
    const link = new AgentLink({ end: ends.agent, catalog, logger: silentLogger, onLost: expect.fail })
    const worker = new WorkerCatalog({
      end: ends.worker,
      projections: { routes: tables.projections.gateway_routes as Projection },
      clock: systemClock,
      maxBytes: 1_000_000,
    })
    open.push(link, worker)
    await next()
    catalog.purgeAll()
    expect(() => worker.view()).to.throw('catalog is not available')
    expect(routeFor('host-1.com')).to.equal(undefined)
    await next()
    await worker.ready
    expect(worker.position()).to.equal(5)
    const held = routeFor('host-1.com')

    datastore.rewind(2, 'another history')
    datastore.commit(create(route, routeRow(8)))
    const scan = datastore.scan.bind(datastore)
    const seen: unknown[] = []
    datastore.scan = (tables, take) =>
      scan(tables, (...part) => {
        take(...part)
        seen.push(worker.position(), routeFor('host-5.com')?.id)
      })
    await follower.load('other-history')
    expect(seen).to.deep.equal([5, uuid(5), 5, uuid(5), 5, uuid(5)])
    expect(worker.position()).to.equal(3)
    expect(routeFor('host-5.com')).to.equal(undefined)
    expect(routeFor('host-8.com')?.id).to.equal(uuid(8))
    expect(routeFor('host-1.com'), 'what is the same stays the same').to.equal(held)
  })

  it('builds a reloaded snapshot between requests, not during a request', async () => {
    const { catalog, datastore, follower } = await loaded(2)
    const ends = openLink()
    const link = new AgentLink({ end: ends.agent, catalog, logger: silentLogger, onLost: expect.fail })
    let added = 0
    const add = (row: Row) => {
      added++
      return row
    }
    const worker = new WorkerCatalog({
      end: ends.worker,
      projections: { routes: { rebuild: () => ({ add, commit: () => undefined }), patch: expect.fail } },
      clock: systemClock,
      maxBytes: 1_000_000,
    })
    open.push(link, worker)
    await worker.ready
    const inRequests: number[] = []
    const request = () => {
      const before = added
      worker.position()
      inRequests.push(added - before)
    }
    added = 0
    const scan = datastore.scan.bind(datastore)
    datastore.scan = (tables, take) =>
      scan(tables, (...rows) => {
        take(...rows)
        request()
      })
    await follower.load('too-big')
    request()
    expect(inRequests).to.deep.equal([0, 0, 0])
    expect(added).to.equal(2)
  })
})
