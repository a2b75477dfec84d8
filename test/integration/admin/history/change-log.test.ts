// The log as changes, one for each transaction.
import { expect } from 'chai'
import { sql } from 'kysely'
import { ChangeLog } from '../../../../src/admin/history/change-log.ts'
import type { Database } from '../../../../src/datastore/postgres/database.ts'
import { patientDatabase } from '../../../support/admin/gateway-admin.ts'
import { type TestDatabase, testDatabase } from '../../../support/datastore/postgres.ts'
import { openDatabase } from '../../../support/event-log/log.ts'

describe('change log entries grouped by transaction', () => {
  let test: TestDatabase
  let database: Database
  let log: ChangeLog
  /** The head of the log (its newest position) before the writes. */
  let base: number

  const write = (actor: string, names: readonly string[], message?: string) =>
    database.transaction(
      (trx) => sql`insert into consumers (username) select unnest(${names}::text[])`.execute(trx),
      { actor, message },
    )

  const eventsAfter = async (after: number) =>
    (await log.read(after, base + 5)).flatMap(({ events }) => events)

  before(async () => {
    test = await testDatabase()
    database = openDatabase(test, { ...patientDatabase, poolSize: 1 })
    log = new ChangeLog(database)
    base = (await log.ends()).head
    await write('ann', ['a1'])
    await write('bob', ['b1', 'b2', 'b3'], `it's "needed"`)
    await write('cem', ['c1'])
  })
  after(async () => {
    await database.stop()
    await test.drop()
  })

  it('groups events by transaction, each with the message of its own writer', async () => {
    const changes = await log.read(base, base + 5)
    expect(
      changes.map(({ position, actor, message, events }) => [position - base, actor, message, events.length]),
    ).to.deep.equal([
      [1, 'ann', null, 1],
      [4, 'bob', `it's "needed"`, 3],
      [5, 'cem', null, 1],
    ])
  })

  it('stores the message of a change only once', async () => {
    const events = await eventsAfter(base)
    expect(events.filter(({ message }) => message).map(({ position }) => position - base)).to.deep.equal([2])
  })

  it('finds a change by any of its positions', async () => {
    for (const position of [2, 3, 4])
      expect(await log.changeAt(base + position)).to.include({ first: base + 2, position: base + 4 })
    expect(await log.changeAt(base + 5)).to.include({ first: base + 5, position: base + 5 })
    expect(await log.changeAt(base + 6)).to.equal(undefined)
  })

  it('finds the last event up to a time', async () => {
    const events = await eventsAfter(-1)
    for (const atMs of events.flatMap(({ at }) => [at - 1, at, at + 1]))
      expect(await log.positionAt(atMs)).to.equal(events.findLast(({ at }) => at <= atMs)?.position)
  })

  it('begins after a change that was pruned in part', async () => {
    expect(await log.ends()).to.include({ oldest: 0, head: base + 5 })
    await test.query('delete from events where position <= $1', [base + 1])
    expect(await log.ends()).to.include({ oldest: base + 1 })
    await test.query('delete from events where position <= $1', [base + 2])
    expect(await log.ends()).to.include({ oldest: base + 4 })
    expect(await log.changeAt(base + 3)).to.equal(undefined)
  })
})
