// A running node prunes its event log to the configured length.
import { expect } from 'chai'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { until } from '../../support/wait.ts'

describe('node with a long log', () => {
  let database: TestDatabase
  let node: NodeProcess

  beforeEach(async () => {
    database = await testDatabase()
    for (let i = 0; i < 30; i++)
      await database.query(
        'insert into consumers (custom_id) select gen_random_uuid() from generate_series(1, 50)',
      )
    node = await NodeProcess.start(database)
  })

  afterEach(async () => {
    await node.remove()
    await database.drop()
  })

  const log = async () =>
    (await database.query('select min(position)::int as oldest, max(position)::int as newest from events'))[0]

  it('prunes the log after a reload with a lower limit', async () => {
    await until(async () => (await database.query('select from nodes where applied is not null')).length > 0)
    expect((await log()).oldest).to.equal(0)
    await node.configure({ log: { keep_events: 1000 } })
    node.signal('SIGHUP')
    await until(async () => (await log()).oldest > 0)
    const { oldest, newest } = await log()
    expect(newest - oldest + 1).to.be.within(1000, 1049)
  })
})
