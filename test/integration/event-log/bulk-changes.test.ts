// Events of transactions that write many rows (migrations/gateway/0003_bulk_changes.ts, 0007_bulk_speed.ts).
import { expect } from 'chai'
import pg from 'pg'
import { storedEntities } from '../../../src/plugins/shipped/plugins.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'

const [first, second, third] = [1, 2, 3].map((n) => `'00000000-0000-4000-8000-00000000000${n}'`)

describe('events of bulk writes', () => {
  let test: TestDatabase
  let client: pg.Client
  beforeEach(async () => {
    test = await testDatabase()
    const { host, port, user, password, database } = test
    client = new pg.Client({ host, port, user, password, database })
    await client.connect()
  })
  afterEach(async () => {
    await client.end()
    await test.drop()
  })

  const events = (after: number) =>
    test.query(
      `select e.position::int, e.first::int, e.digest = event_digest(p.digest, e.position, e.body) as chained,
         e.body::jsonb::text = e.body as canonical, e.body::jsonb - 'at' as change
       from events e join events p on p.position = e.position - 1 where e.position > $1 order by e.position`,
      [after],
    )
  const head = async () => (await test.query('select max(position)::int as head from events'))[0].head

  async function write(bulk: 'on' | 'off', ...statements: string[]) {
    const before = await head()
    await client.query(`begin; set local troop.bulk = ${bulk}; set local troop.actor = 'oncall'`)
    for (const statement of statements) await client.query(statement)
    await client.query('commit')
    const written = await events(before)
    expect(written.every(({ chained, canonical }) => chained && canonical)).to.equal(true)
    expect(written.map(({ position, first }) => [position, first])).to.deep.equal(
      written.map((_, at) => [before + 1 + at, before + 1]),
    )
    return written.map(({ change }) => change)
  }

  it('equal the events of single-row writes, cascades included', async () => {
    const make = [
      `insert into gateway_consumers (id, created_at, updated_at, username)
       values (${first}, 1, 1, 'a"ü'), (${second}, 1, 1, 'b')`,
      `insert into gateway_acls (id, created_at, consumer, "group")
       select ('00000000-0000-4000-8000-0000000001' || n)::uuid, 1, ${first}, 'g' || n from generate_series(10, 29) n`,
      `savepoint s`,
      `update gateway_consumers set username = username || '!'`,
      `rollback to s`,
      `update gateway_consumers set custom_id = username`,
    ]
    const remove = [`delete from gateway_consumers`]
    const single = [await write('off', ...make), await write('off', ...remove)]
    const bulk = [await write('on', ...make), await write('on', ...remove)]
    expect(bulk.map(({ length }) => length)).to.deep.equal([24, 22])
    for (const at of [0, 1]) expect(bulk[at]).to.have.deep.members(single[at] as object[])
    expect(await test.query('select from gateway_changes')).to.deep.equal([])
  })

  it('format all types of columns as jsonb does @slow', async () => {
    const make = [
      `insert into gateway_upstreams (id, created_at, updated_at, name, slots, healthchecks, use_srv_name)
       values (${first}, 1, 1, 'u', 10, '{"active": {}}', true)`,
      `insert into gateway_targets (id, created_at, updated_at, upstream, target, weight, tags)
       values (${second}, 1798237810.125, 2, ${first}, e'%s\\n\\\\ \\u0001', 1, '[{"bb": 1.50, "c": null}]')`,
    ]
    const remove = 'delete from gateway_upstreams'
    const single = [await write('off', ...make), await write('off', remove)]
    const bulk = [await write('on', ...make), await write('on', remove)]
    for (const at of [0, 1]) expect(bulk[at]).to.have.deep.members(single[at] as object[])
  })

  it('contain both rows if an id changes @slow', async () => {
    await write('on', `insert into gateway_consumers (id, username) values (${first}, 'a'), (${second}, 'b')`)
    const changes = await write('on', `update gateway_consumers set id = ${third} where username = 'a'`)
    expect(changes.map(({ operation }) => operation)).to.have.members(['create', 'delete'])
  })

  it('keep their order among those of single rows @slow', async () => {
    const changes = await write(
      'on',
      `insert into gateway_consumers (username) values ('a')`,
      `set local troop.bulk = off; update gateway_consumers set username = 'b'`,
      `set local troop.bulk = on; update gateway_consumers set username = 'c'`,
    )
    expect(changes.map(({ new: row }) => row.username)).to.deep.equal(['a', 'b', 'c'])
  })

  it('are complete if the constraints become immediate in between @slow', async () => {
    const changes = await write(
      'on',
      `insert into gateway_consumers (username) values ('a')`,
      'set constraints all immediate',
      `insert into gateway_consumers (username) values ('b'), ('c')`,
      `set local troop.bulk = off; insert into gateway_consumers (username) values ('d')`,
    )
    expect(changes.map(({ new: row }) => row.username)).to.deep.equal(['a', 'b', 'c', 'd'])
  })

  it('exist for every table that nodes cache', async () => {
    const tables = await test.query(
      `select tgrelid::regclass::text as name from pg_trigger where tgenabled = 'A'
         and (tgname like 'log_bulk_%' or tgname = 'log_change' and tgqual is not null)
       group by tgrelid having count(*) = 4`,
    )
    expect(tables.map(({ name }) => name)).to.have.members(
      storedEntities.flatMap(({ name, logged = true }) => (logged ? [name] : [])),
    )
  })
})
