import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import type { Query } from '../../../src/catalog/keys.ts'
import { LookupBatcher } from '../../../src/catalog/lookup-batcher.ts'
import { Relations } from '../../../src/catalog/relations.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import { consumers } from '../../../src/model/entities/consumers.ts'
import { tableOf } from '../../../src/model/stored.ts'
import { lookupBy, type Table } from '../../../src/model/tables/define.ts'
import { aclGroups } from '../../../src/plugins/kit/auth/acl-groups.ts'
import { keyauthCredentials } from '../../../src/plugins/shipped/key-auth/keyauth-credentials.ts'
import { patientDatabase } from '../../support/admin/gateway-admin.ts'
import { idIn, insertNumbered } from '../../support/datastore/numbered-rows.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'
import { plugin, route } from '../../support/model/tables.ts'

const [owners, keys, acls] = [tableOf(consumers), tableOf(keyauthCredentials), tableOf(aclGroups)]
const relations = new Relations([owners, keys, acls])

describe('batched lookups in Postgres', () => {
  let test: TestDatabase
  let database: Database
  let store: PostgresStore
  let batcher: LookupBatcher
  let statements: number

  before(async () => {
    test = await testDatabase()
    database = openDatabase(test, patientDatabase)
    store = new PostgresStore(database)
    const consumer = idIn('consumers')
    await test.query(insertNumbered(owners.name, { id: consumer, username: `'user-' || i` }, 9))
    for (const [name, where] of [
      ['a', 'i > 2'],
      ['b', 'i > 6'],
    ]) {
      await test.query(insertNumbered(keys.name, { consumer, key: `'${name}' || i` }, 9))
      await test.query(insertNumbered(acls.name, { consumer, group: `'${name}'` }, 9, where))
    }
  })
  beforeEach(() => {
    statements = 0
    const find: PostgresStore['find'] = (...query) => {
      statements++
      return store.find(...query)
    }
    batcher = new LookupBatcher({ find }, systemClock)
  })
  after(async () => {
    await database?.stop()
    await test?.drop()
  })

  const queriesOf = (entity: Table, column: string, values: readonly string[]): Query[] =>
    values.map((value) => ({ entity, lookup: lookupBy(entity, column), values: [value] }))
  const findBatched = (query: Query) => batcher.find(query, 'primary', relations.of(query.lookup))
  const ids = async (table: string) => (await test.query(`select id from ${table}`)).map(({ id }) => id)

  async function expectSameAsAlone(queries: readonly Query[]): Promise<void> {
    statements = 0
    const batched = await Promise.all(queries.map(findBatched))
    expect(statements).to.equal(3)
    for (const [i, { entity, lookup, values }] of queries.entries()) {
      const alone = await store.find(entity, lookup, [values], 'primary', relations.of(lookup))
      expect({ related: [], ...batched[i] }, String(values)).to.deep.equal({ related: [], ...alone })
    }
  }

  it('return the rows and related rows that each lookup finds alone', async () => {
    await expectSameAsAlone(queriesOf(keys, 'key', ['a1', 'a2', 'a7', 'none', 'b7', 'b1', 'a4']))
    await expectSameAsAlone(queriesOf(acls, 'consumer', await ids(owners.name)))
  })

  it('give each lookup the rows that belong to all lists', async () => {
    const protocols = `'[]'`
    await test.query(insertNumbered(route.name, { id: idIn('routes'), protocols }, 5))
    const scope = `nullif(${idIn('routes')}, md5('routes1')::uuid)`
    await test.query(insertNumbered(plugin.name, { name: `'cors'`, protocols, route: scope }, 4))
    const lookup = { prefix: 'plugins', by: ['route', 'consumer'], many: true, everywhere: true }
    const entity = { ...plugin, lookups: [lookup] }
    await expectSameAsAlone((await ids(route.name)).map((id) => ({ entity, lookup, values: [id] })))
  })

  it('fail only for the key that Postgres rejects', async () => {
    const values = (await ids(owners.name)).toSpliced(5, 0, 'not a UUID')
    const outcomes = await Promise.allSettled(queriesOf(owners, 'id', values).map(findBatched))
    const found = outcomes.map((one) =>
      one.status === 'fulfilled' ? one.value.value[0]?.id : one.reason.sqlState,
    )
    expect(found).to.deep.equal(values.with(5, '22P02'))
  })
})
