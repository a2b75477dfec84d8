// Tests the notes table, in which nodes leave markers for other nodes and clusters, and the migration that
// creates it.
import { expect } from 'chai'
import { up } from '../../../migrations/gateway/0022_datastore_notes.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import {
  noteExpectation,
  postgresNotes,
  readExpectations,
  waitForOtherCluster,
} from '../../../src/datastore/postgres/notes.ts'
import { ExpectedConfiguration } from '../../../src/features/problems/expected-configuration.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'
import { until } from '../../support/wait.ts'

describe("the datastore's notes table", () => {
  let test: TestDatabase
  let database: Database

  beforeEach(async () => {
    test = await testDatabase()
    database = openDatabase(test)
  })
  afterEach(async () => {
    await database.stop()
    await test.drop()
  })

  it('delays a start on new tables until another cluster has written its note', async () => {
    const { primary } = database
    const renew = () => test.query('update migrations_core_gateway set timestamp = now()')
    let pauses = 0
    const clock = Object.create(systemClock, {
      sleep: { value: () => (++pauses < 3 ? renew() : noteExpectation(primary, 'other-cluster')) },
    })
    await renew()
    await waitForOtherCluster(primary, clock)
    expect([pauses, await readExpectations(primary)]).to.deep.equal([3, ['other-cluster']])

    const events = await test.query('select position from events')
    await noteExpectation(primary, 'other-cluster')
    expect(await test.query('select position from events'), 'a repeated note').to.deep.equal(events)
  })

  it('keeps a node without routes from being ready until it has read the notes @slow', async () => {
    let hasRoutes = false
    const expected = new ExpectedConfiguration({
      notes: postgresNotes(database),
      log: { watch: () => ({ end() {} }) as never },
      isConfigured: () => hasRoutes,
      waived: [],
      clock: systemClock,
      logger: silentLogger,
    })
    await test.query('alter table datastore_notes rename to away')
    try {
      await expected.start()
      expect(expected.notReadyReason).to.include('the database has not yet confirmed')
      expect(expected.problems[0]?.reason).to.include('check the connection to Postgres')
      hasRoutes = true
      expect(expected.notReadyReason).to.equal(undefined)
      hasRoutes = false
      await test.query('alter table away rename to datastore_notes')
      await until(() => expected.notReadyReason === undefined)
    } finally {
      expected.stop()
    }
  })

  it('replaces the table that a restore has left, and gives it the same grants as the other tables @slow', async () => {
    await noteExpectation(database.primary, 'import-refused')
    await test.query('grant select, insert on nodes to pg_monitor')
    await up(database.primary as never)
    expect(await readExpectations(database.primary)).to.deep.equal([])
    const rights = await test.query(`select name from unnest('{select,insert,delete}'::text[]) name
      where has_table_privilege('pg_monitor', 'datastore_notes', name)`)
    expect(rights).to.deep.equal([{ name: 'select' }, { name: 'insert' }])
  })
})
