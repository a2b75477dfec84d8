// Reads a real change log page by page, as the Admin API does for users.
import { expect } from 'chai'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { EventPages, type LogRequest, type PageLimits } from '../../../src/event-log/event-pages.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'

describe('log history', () => {
  let test: TestDatabase
  let database: Database
  /** The head of the log (its newest position) before a test has written anything. */
  let base: number

  beforeEach(async () => {
    test = await testDatabase()
    database = openDatabase(test)
    base = (await read({ size: 0 })).head.position
  })

  afterEach(async () => {
    await database.stop()
    await test.drop()
  })

  const read = (request: Partial<LogRequest>, limits?: PageLimits) =>
    new EventPages(database, limits).read({ after: -1, size: 1000, ...request })
  const positions = async (request: Partial<LogRequest>, limits?: PageLimits) =>
    (await read(request, limits)).events.map(({ position }) => position - base)
  const addConsumers = (...names: string[]) =>
    test.query('insert into gateway_consumers (username) select unnest($1::text[])', [names])

  it('contains every event from the first one on, parsed, with its digest', async () => {
    await addConsumers('a', 'b')
    const { events, head, until, firstKept } = await read({})
    expect(events[0]).to.include({ position: 0, operation: 'genesis' })
    expect(events.at(-1)).to.deep.include({
      position: base + 2,
      first: base + 1,
      entity: 'gateway_consumers',
      old: null,
    })
    expect(events.at(-1)?.new).to.include({ username: 'b' })
    const rows = await test.query(`select encode(digest, 'hex') as digest from events order by position`)
    expect(events.map(({ digest }) => ({ digest }))).to.deep.equal(rows)
    expect(head).to.deep.equal({ position: base + 2, digest: rows.at(-1).digest })
    expect({ until, firstKept }).to.deep.equal({ until: base + 2, firstKept: 0 })
  })

  it('continues after a position, and returns the digest at that position @slow', async () => {
    await addConsumers('a', 'b', 'c')
    const all = await read({})
    const page = await read({ after: base + 1, size: 1 })
    expect(page.events.map(({ position }) => position)).to.deep.equal([base + 2])
    expect(page.until).to.equal(base + 2)
    expect(page.digest).to.equal(all.events.at(-3)?.digest)
    const after = await read({ after: base + 9 })
    expect(after).to.deep.include({ events: [], until: base + 9, digest: null })
  })

  it('finds events of a table and operation within a search limit @slow', async () => {
    // Named so that the text of every body has the words that are looked for.
    await addConsumers('gateway_services', 'update')
    await test.query(
      `insert into gateway_services (name, protocol, host, port) values ('gateway_consumers', 'http', 'a.test', 80)`,
    )
    await test.query(`update gateway_consumers set custom_id = username || ' delete'`)
    expect(await positions({ after: base, entity: 'gateway_services' })).to.deep.equal([3])
    expect(await positions({ after: base, operation: 'update' })).to.deep.equal([4, 5])
    expect(await positions({ after: base, entity: 'gateway_services', operation: 'update' })).to.deep.equal(
      [],
    )
    const limits = { searchedMax: 2, pageBytes: 2 ** 20 }
    const short = await read({ after: base, entity: 'gateway_services' }, limits)
    expect(short).to.deep.include({ events: [], until: base + 2 })
    expect(await positions({ after: short.until, entity: 'gateway_services' }, limits)).to.deep.equal([3])
    expect((await read({ after: base + 4, entity: 'gateway_services' }, limits)).until).to.equal(base + 5)
  })

  it('returns pages of bounded size with at least one event @slow', async () => {
    await addConsumers('a'.repeat(1000), 'b'.repeat(1000), 'c'.repeat(10_000), 'd')
    const limits = { searchedMax: 1000, pageBytes: 3000 }
    const page = await read({ after: base }, limits)
    expect(page.until).to.equal(base + 2)
    expect(await positions({ after: base }, limits)).to.deep.equal([1, 2])
    expect(await positions({ after: base + 2 }, limits)).to.deep.equal([3])
    expect(await positions({ after: base + 3 }, limits)).to.deep.equal([4])
  })

  it('starts with the oldest event that was not pruned @slow', async () => {
    await addConsumers('a', 'b', 'c')
    await test.query('delete from events where position < $1', [base + 2])
    const page = await read({ size: 1 })
    expect(page).to.include({ firstKept: base + 2, until: base + 2, digest: null })
    expect((await read({ after: base, size: 0 })).until).to.equal(base + 1)
    const limits = { searchedMax: 1, pageBytes: 2 ** 20 }
    expect(await positions({ after: 0, entity: 'gateway_consumers' }, limits)).to.deep.equal([2])
  })
})
