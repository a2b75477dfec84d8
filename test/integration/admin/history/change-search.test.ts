// The search cuts members out of the text of events. It must find the same changes as a reader that parses
// them.
import { randomUUID } from 'node:crypto'
import { expect } from 'chai'
import fc from 'fast-check'
import { sql } from 'kysely'
import { ChangeLog } from '../../../../src/admin/history/change-log.ts'
import { listActors, searchChanges } from '../../../../src/admin/history/change-search.ts'
import type { Database } from '../../../../src/datastore/postgres/database.ts'
import { PostgresStore } from '../../../../src/datastore/rows/postgres-store.ts'
import { gatewayTables } from '../../../../src/model/stored.ts'
import { runs } from '../../../fuzz/runs.ts'
import { describeWithKeyring, openWithKeys } from '../../../support/datastore/keyring-variants.ts'
import { type TestDatabase, testDatabase } from '../../../support/datastore/postgres.ts'

const piece = fc.constantFrom(
  'Doe',
  'jane',
  ', ',
  '"',
  '\\',
  'ä',
  '\t',
  '}',
  '"actor": "x"',
  '"entity": "log"',
  'null',
)
const text = fc.array(piece, { minLength: 1, maxLength: 4 }).map((pieces) => pieces.join(''))

describeWithKeyring('the search of the history', (keys) => {
  let test: TestDatabase
  let database: Database
  before(async () => {
    test = await testDatabase()
    database = await openWithKeys(test, keys)
  })
  after(async () => {
    await database.stop()
    await test.drop()
  })

  it('finds the changes whose parsed events have the author, for any names @slow', async () => {
    const [store, log] = [new PostgresStore(database), new ChangeLog(database)]
    const table = gatewayTables.consumers.name
    for (const [actor, name] of fc.sample(fc.tuple(fc.option(text), text), runs(40))) {
      const row = { id: randomUUID(), username: name + randomUUID(), created_at: 1, updated_at: 1 }
      await store.write(actor, (transaction) => transaction.insert(gatewayTables.consumers, row))
    }
    const rows = await log.select<{ position: number; body: string }>(
      sql`select position, body from events order by position desc`,
    )
    const events = rows
      .map(({ position, body }) => ({ ...JSON.parse(body), position }))
      .filter(({ entity }) => entity === table)
    const search = {
      after: 0,
      until: events[0].position,
      size: 1000,
      slice: { skipped: 0, size: 1 },
      tables: [table],
      ids: undefined,
      hiddenActors: [],
      tags: [],
    }
    for (const actor of ['Doe, ', ...fc.sample(text, runs(30))]) {
      const expected = events.filter((event) => event.actor?.toLowerCase().includes(actor.toLowerCase()))
      const { changes } = await searchChanges(log, { ...search, actor })
      expect(
        changes.map(({ position }) => position),
        actor,
      ).deep.equal(expected.map(({ position }) => position))
      expect(await listActors(log, actor), actor).members([...new Set(expected.map((event) => event.actor))])
    }
  })
})
