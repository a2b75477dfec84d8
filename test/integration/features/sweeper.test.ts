// Tests rows that expire: tokens, which nodes cache, and authorization codes, which no node caches.

import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import type { Row } from '../../../src/base/json.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import { Sweeper } from '../../../src/features/maintenance/sweeper.ts'
import { tableOf } from '../../../src/model/stored.ts'
import { entitiesOf } from '../../../src/node/host/plugins.ts'
import { oauth2AuthorizationCodes } from '../../../src/plugins/shipped/oauth2/oauth2-authorization-codes.ts'
import { oauth2Credentials } from '../../../src/plugins/shipped/oauth2/oauth2-credentials.ts'
import { oauth2Tokens } from '../../../src/plugins/shipped/oauth2/oauth2-tokens.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { exchangeRow, insertRow } from '../../support/datastore/single-writes.ts'
import { openDatabase, parts } from '../../support/event-log/log.ts'
import { consumer } from '../../support/model/tables.ts'

describe('sweeper of expired rows', () => {
  let test: TestDatabase
  let database: Database
  let store: PostgresStore
  let credential: string
  before(async () => {
    test = await testDatabase()
    database = openDatabase(test)
    store = new PostgresStore(database)
  })
  after(async () => {
    await database.stop()
    await test.drop()
  })
  beforeEach(async () => {
    await test.query('delete from gateway_consumers')
    const { row } = await insertRow(store, consumer, { username: 'bob' })
    const application = {
      name: 'app',
      client_id: 'id',
      client_secret: 's',
      hash_secret: false,
      client_type: 'confidential',
    }
    const owned = { ...application, consumer: row.id as string }
    credential = (await insertRow(store, tableOf(oauth2Credentials), owned)).row.id as string
  })

  const sweep = () =>
    new Sweeper({
      ...parts,
      clock: systemClock,
      database,
      entities: () => entitiesOf([]),
    }).sweep()
  const addToken = (access_token: string, expires_at: number | null) =>
    insertRow(store, tableOf(oauth2Tokens), { credential, expires_in: 5, access_token, expires_at })
  const addCode = (code: string, own: Row = {}) =>
    insertRow(store, tableOf(oauth2AuthorizationCodes), { credential, code, ...own })
  const past = '2020-01-01T00:00:00Z'
  const left = async (column: string, table: string) =>
    (await test.query(`select ${column} as name from ${table} order by 1`)).map(({ name }) => name)
  const head = async () => (await test.query('select max(position) as head from events'))[0].head

  it('deletes expired rows with an event each if nodes cache their table, and keeps rows without expiry', async () => {
    const now = Date.now()
    await addToken('over', now - 1000)
    await addToken('over too', 1)
    await addToken('not yet', now + 60_000)
    await addToken('endless', null)
    const before = await head()
    await sweep()
    expect(await left('access_token', 'gateway_oauth2_tokens')).deep.equal(['endless', 'not yet'])
    const events = await test.query('select body::jsonb as body from events where position > $1', [before])
    const told = events.map(({ body }) => [body.operation, body.old.access_token, body.actor])
    expect(told).have.deep.members([
      ['delete', 'over', 'expiry'],
      ['delete', 'over too', 'expiry'],
    ])
  })

  it('deletes expired rows in steps until none is left', async () => {
    await test.query(
      `insert into gateway_oauth2_tokens (credential, expires_in, access_token, expires_at)
       select $1, 5, n::text, n from generate_series(1, 250) n`,
      [credential],
    )
    const before = await head()
    await sweep()
    expect(await left('access_token', 'gateway_oauth2_tokens')).deep.equal([])
    const steps = await test.query('select distinct first from events where position > $1', [before])
    expect(steps).length(3)
  })

  it('deletes expired rows without an event if no node caches their table', async () => {
    await addCode('over', { expires_at: past })
    await addCode('fresh')
    const before = await head()
    await sweep()
    expect(await left('code', 'gateway_oauth2_authorization_codes')).deep.equal(['fresh'])
    expect(await head()).equal(before)
  })

  it('refuses to exchange an expired row, deleted or not', async () => {
    await addCode('over', { expires_at: past })
    const exchange = (code: string) =>
      exchangeRow(store, tableOf(oauth2AuthorizationCodes), { code }, tableOf(oauth2Tokens), () => ({
        credential,
        expires_in: 5,
        access_token: code,
      }))
    expect(await exchange('over')).equal(null)
    await addCode('fresh')
    expect((await exchange('fresh'))?.row).include({ access_token: 'fresh', expires_in: 5 })
    expect(await exchange('fresh')).equal(null)
    const lifetime = `select extract(epoch from expires_at - now())::float8 as s from gateway_oauth2_authorization_codes`
    await addCode('another')
    expect(Number((await test.query(`${lifetime} where code = 'another'`))[0].s)).within(290, 300)
  })
})
