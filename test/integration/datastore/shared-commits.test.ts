import { expect } from 'chai'
import pg from 'pg'
import { versionRequirement } from '../../../migrations/gateway/version-requirement.ts'
import type { Actor } from '../../../src/base/actor.ts'
import type { Row } from '../../../src/base/json.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { lockKeyOf } from '../../../src/datastore/postgres/write-transaction.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import { commitMax, RunAlone } from '../../../src/datastore/rows/shared-commits.ts'
import type { AuthoredWrite, VersionedRow } from '../../../src/datastore/rows/store.ts'
import { gatewayTables } from '../../../src/model/stored.ts'
import { patientDatabase } from '../../support/admin/gateway-admin.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'
import { until } from '../../support/wait.ts'

const { consumers, plugins } = gatewayTables

describe('a commit that several writes share', () => {
  let test: TestDatabase
  let database: Database
  let store: PostgresStore
  let psql: pg.Client

  before(async () => {
    test = await testDatabase()
    database = openDatabase(test, patientDatabase)
    store = new PostgresStore(database)
    psql = new pg.Client(test)
    await psql.connect()
  })
  afterEach(() => psql.query('rollback; delete from gateway_consumers'))
  after(async () => {
    await psql.end()
    await database.stop()
    await test.drop()
  })

  const create = (username: string, actor: Actor = 'test'): AuthoredWrite => ({
    entity: consumers,
    after: { username },
    actor,
    subjects: [],
  })
  const find = async (username: string) => (await store.shared.find(consumers, { username })) as VersionedRow
  const change = (before: VersionedRow, values?: Row): AuthoredWrite => ({
    entity: consumers,
    before,
    ...(values && { after: { ...before.row, ...values } }),
    actor: 'test',
    subjects: [],
  })
  const madeOf = async (...writes: AuthoredWrite[]) =>
    (await store.shared.commit(writes, () => {})).made.map((one) => one?.row.username)
  const stored = async () =>
    (await test.query('select username from gateway_consumers order by 1')).map(({ username }) => username)

  it('records each write as a separate change with its own author, and notifies once', async () => {
    const payloads: unknown[] = []
    psql.on('notification', ({ payload }) => payloads.push(payload))
    await psql.query('listen troop_public')
    const {
      made,
      events = [],
      stamp,
    } = await store.shared.commit(
      [create('ann', 'one'), create('ann', 'two'), create('bo', 'three')],
      () => {},
    )
    const logged =
      'select position::int, first::int, encode(digest, $2) as digest, body from events where position >= $1 order by 1'
    expect(events).to.deep.equal(await test.query(logged, [stamp.position - 1, 'hex']))
    expect(
      events.map(({ position, first, body }) => [position - first, JSON.parse(body).actor]),
    ).to.deep.equal([
      [0, 'one'],
      [0, 'three'],
    ])
    expect(made.map((one) => one?.stamp.digest)).to.deep.equal([events[0]?.digest, undefined, stamp.digest])
    expect(made[2]?.row).to.deep.equal(await store.read(consumers, { username: 'bo' }))
    await psql.query(`notify troop_public, 'end'`)
    await until(() => payloads.includes('end'))
    await psql.query('unlisten *')
    expect(payloads).to.deep.equal([String(stamp.position - 1), 'end'])
  })

  it('leaves out a write whose row has changed since it was read, also within the commit', async () => {
    await madeOf(create('ann'), create('bo'))
    const [ann, bo] = await Promise.all([find('ann'), find('bo')])
    await psql.query(`update gateway_consumers set custom_id = 'x' where username = 'ann'`)
    const made = await madeOf(
      change(ann, { username: 'anna' }),
      change(ann),
      change(bo, { username: 'bob' }),
      change(bo),
    )
    expect([made, await stored()]).to.deep.equal([
      [undefined, undefined, 'bob', undefined],
      ['ann', 'bob'],
    ])
  })

  it('does not let two writes swap their names', async () => {
    await madeOf(create('ann'), create('bo'))
    const writes = [
      change(await find('ann'), { username: 'bo' }),
      change(await find('bo'), { username: 'ann' }),
    ]
    expect(await madeOf(...writes)).to.deep.equal([undefined, undefined])
  })

  it('waits for no row and no name that another transaction holds', async () => {
    await madeOf(create('ann'))
    const ann = await find('ann')
    await psql.query(
      `begin; update gateway_consumers set custom_id = 'x'; insert into gateway_consumers (username) values ('bo')`,
    )
    expect(await madeOf(change(ann), create('bo'), create('cy'))).to.deep.equal([undefined, undefined, 'cy'])
    await psql.query('commit')
    expect(await stored()).to.deep.equal(['ann', 'bo', 'cy'])
  })

  it("waits for the log's lock", async () => {
    await psql.query(
      `begin; insert into gateway_consumers (username) values ('ann'); set constraints all immediate`,
    )
    const made = madeOf(create('bo'))
    await until(
      async () =>
        (
          await test.query(
            `select from pg_locks where locktype = 'advisory' and not granted and database = (select oid from pg_database where datname = current_database())`,
          )
        ).length > 0,
    )
    await psql.query('commit')
    expect(await made).to.deep.equal(['bo'])
  })

  it('locks the entities of its writes before it waits for the log, and immediately reports those that are already locked', async () => {
    const about = (name: string, ...subjects: string[]) => ({ ...create(name), subjects })
    const isFree = async (subject: string) =>
      (await test.query('select pg_try_advisory_xact_lock($1) as free', [lockKeyOf(subject)]))[0]?.free
    await psql.query(`begin; select pg_advisory_xact_lock(hashtextextended('troop:public', 0))`)
    await psql.query('select pg_advisory_xact_lock($1)', [lockKeyOf('taken')])
    const lockedOut = Promise.withResolvers<readonly number[]>()
    const writes = [about('ann', 'a'), about('bo', 'b', 'taken'), about('cy', 'c', 'a'), about('di')]
    const commit = store.shared.commit(writes, lockedOut.resolve)
    expect([await lockedOut.promise, await isFree('a')]).to.deep.equal([[1, 2], false])
    await psql.query('rollback')
    await commit
    expect([await stored(), await isFree('a')]).to.deep.equal([['ann', 'di'], true])
  })

  it('leaves out a write of a revoked user, and one with a value that cannot be stored', async () => {
    const gone = { name: 'gone', userId: crypto.randomUUID(), roles: ['admin'] }
    const odd = [create('a\0'), create('\ud800'), { ...create('odd'), after: { colour: 'red' } }]
    expect(await madeOf(create('ann', gone), ...odd, create('line\nbreak'))).to.deep.equal([
      undefined,
      undefined,
      undefined,
      undefined,
      'line\nbreak',
    ])
  })

  it('returns no more data than fits into a socket buffer, so a large cascading delete runs alone', async () => {
    await madeOf(create('ann'))
    const ann = await find('ann')
    await psql.query(
      `insert into gateway_acls (consumer, "group") select $1, 'g' || n from generate_series(1, 200) n`,
      [ann.row.id],
    )
    const large = ['x', 'y', 'z'].map((name) => ({
      ...create(name),
      after: { username: name, tags: [name.repeat(commitMax.bytes * 0.4)] },
    }))
    expect(await madeOf(change(ann), ...large, create('bo'))).to.deep.equal([
      undefined,
      'x',
      'y',
      undefined,
      'bo',
    ])
  })

  it('lifts a minimum version requirement when its last row is deleted, whatever writes came before', async () => {
    const condition = { consumers: [{ username: /^newer-/ }] }
    await versionRequirement({ version: '99.0.0', subject: 'such a name', condition }).up(
      database.ungated as never,
    )
    const required = async () =>
      (await test.query(`select from migrations_core where name = 'requires-99.0.0'`)).length
    await madeOf(create('newer-ann'), create('newer-bo'))
    expect(await required()).to.equal(1)
    await madeOf(change(await find('newer-ann')), change(await find('newer-bo')))
    expect(await required()).to.equal(0)
  })

  it('returns the row of a write whose trigger changes another row first', async () => {
    await madeOf(create('ann'), create('bo'))
    await psql.query(`
      create function make_way() returns trigger language plpgsql as $$ begin
        update gateway_consumers set tags = '["former"]' where username = 'ann'; return new;
      end $$;
      create trigger make_way before insert or update on gateway_consumers
        for each row when (new.username <> 'ann') execute function make_way()`)
    const made = await madeOf(create('cy'), change(await find('bo'), { username: 'bob' }))
    await psql.query('drop function make_way cascade')
    expect(made).to.deep.equal(['cy', 'bob'])
  })

  it('finds the rows of one batch in request order, also by unset columns', async () => {
    await madeOf(create('ann'), create('bo'))
    const filters = [
      { username: 'bo' },
      { username: 'cy' },
      { username: 'ann' },
      { username: 'ann', custom_id: null },
    ]
    const found = await Promise.all(filters.map((where) => store.shared.find(consumers, where)))
    expect(found.map((one) => one?.row.username)).to.deep.equal(['bo', undefined, 'ann', 'ann'])
  })

  it('does not attribute the error to a caller if one value makes a batched search fail', async () => {
    const searches = [crypto.randomUUID(), 'no id'].map((id) =>
      store.shared.find(plugins, { id }).catch((error) => error),
    )
    for (const error of await Promise.all(searches)) expect(error).to.be.instanceOf(RunAlone)
  })
})
