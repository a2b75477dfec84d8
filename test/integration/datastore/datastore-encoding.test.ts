// A database whose encoding lacks characters.

import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import type { Row } from '../../../src/base/json.ts'
import type { LogFields } from '../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../src/base/random.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import { migrateDatastore } from '../../../src/node/host/datastore.ts'
import { startAdmin, type TestAdmin } from '../../support/admin/test-admin.ts'
import { dropDatabase, type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'
import { consumer } from '../../support/model/tables.ts'
import { collect } from '../../support/proxy/gateway.ts'

describe('a database in LATIN1', () => {
  let utf8: TestDatabase
  let latin1: TestDatabase
  let database: Database
  let admin: TestAdmin

  before(async () => {
    utf8 = await testDatabase()
    latin1 = { ...utf8, database: `${utf8.database}_latin1` }
    await utf8.query(`create database ${latin1.database} template template0 encoding 'LATIN1' locale 'C'`)
    await migrate(latin1)
    database = openDatabase(latin1)
    admin = await startAdmin(new PostgresStore(database))
  })
  after(async () => {
    await admin.stop()
    await database.stop()
    await dropDatabase(utf8, latin1.database)
    await utf8.drop()
  })

  /** Migrates as the start of a node does, and returns the encodings that the log reports. */
  async function migrate(test: TestDatabase): Promise<unknown[]> {
    const lines: { sentence: string; fields: LogFields }[] = []
    const services = { clock: systemClock, random: systemRandom, logger: collect(lines) }
    const migrated = openDatabase(test)
    await migrateDatastore(migrated, [], services, () => undefined).finally(() => migrated.stop())
    return lines.flatMap(({ fields }) => fields.encoding ?? [])
  }

  it('causes a warning at startup, unlike a UTF8 database', async () => {
    expect(await migrate(latin1)).to.deep.equal(['LATIN1'])
    expect(await migrate(utf8)).to.deep.equal([])
  })

  it('finds names in any letter case, although the encoding lacks some capital letters', async () => {
    const { id } = (await admin.json('POST', '/consumers', { username: 'Ämÿ' })).body
    const among = { column: 'username', values: ['ämÿ', 'µ'], match: 'any-case' } as const
    const owners = { entity: consumer, owner: 'id' }
    const selection = { owned: [owners], searches: [{ ...owners, among }] }
    const ids: unknown[] = []
    const take = (_: unknown, rows: readonly Row[]) => ids.push(...rows.map((row) => row.id))
    await new PostgresStore(database).scan([consumer], take, selection)
    expect(ids).to.deep.equal([id])
  })

  it("finds no row for a client's key that the encoding cannot store, and still finds rows for other keys", async () => {
    const { id } = (await admin.json('POST', '/consumers', { username: 'René' })).body
    const byName = { prefix: 'names', by: ['username'] }
    const find = async (...names: string[]) => {
      const keys = names.map((name) => [name])
      const { value } = await new PostgresStore(database).find(consumer, byName, keys, 'primary')
      return value.map((row) => row.id)
    }
    expect(await find('東京')).to.deep.equal([])
    expect(await find('東京', 'René')).to.deep.equal([id])
  })

  it('stores the characters of its encoding, and rejects others with an error that mentions the encoding', async () => {
    expect((await admin.json('POST', '/consumers', { username: 'Zoë' })).body.username).to.equal('Zoë')
    const refused = [
      await admin.json('POST', '/consumers', { username: '東京' }),
      await admin.get('/consumers/東京'),
    ]
    for (const { status, body } of refused) {
      expect(status).to.equal(400)
      expect(body.message).to.include('LATIN1')
    }
  })
})
