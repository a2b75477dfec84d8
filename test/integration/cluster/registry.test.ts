// The nodes table: registrations with their generations, heartbeats, and which changes are logged as events.
import { expect } from 'chai'
import { isJoin, nodeChanges } from '../../../src/cluster/membership/joins.ts'
import { PostgresRegistry } from '../../../src/cluster/membership/postgres-registry.ts'
import type { NodeIdentity } from '../../../src/cluster/membership/registry.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import type { Page } from '../../../src/event-log/event-log.ts'
import { PostgresEventLog } from '../../../src/event-log/postgres-event-log.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'

const node: NodeIdentity = {
  name: 'a',
  address: '10.0.0.1:7946',
  version: '99.0.0',
  ttlSeconds: 60,
  refusesAfterMs: null,
}

describe('node registry', () => {
  let test: TestDatabase
  let database: Database
  let registry: PostgresRegistry

  beforeEach(async () => {
    test = await testDatabase()
    database = openDatabase(test)
    registry = new PostgresRegistry(database)
  })

  afterEach(async () => {
    await database.stop()
    await test.drop()
  })

  const stampAt = async (position: number) =>
    (
      await test.query(
        `select position::int, encode(digest, 'hex') as digest from events where position = $1`,
        [position],
      )
    )[0]
  const head = async () => (await test.query('select max(position)::int as position from events'))[0].position
  const rowOf = async (name: string) => (await registry.rows()).find((row) => row.name === name)
  /** Registers a node, replacing any node with the same name. */
  const register = async (identity: NodeIdentity): Promise<number> => {
    const row = await rowOf(identity.name)
    const life = await registry.register(identity, row?.life)
    if (life === undefined) throw new Error('somebody was faster')
    return life
  }
  const grow = (name: string, by: string) =>
    test.query(`update nodes set last_seen = last_seen - $2::interval where name = $1`, [name, by])

  it("uses the position of the registration's event as generation, so that later ones are higher", async () => {
    const life = await register(node)
    expect(life).to.equal(await head())
    const [row] = await registry.rows()
    expect(row).to.deep.include({ name: 'a', address: node.address, status: 'alive', life, applied: null })
    expect(row?.expired).to.equal(false)
    const again = await register(node)
    expect(again).to.equal(life + 1)
    expect((await registry.rows()).map((each) => each.life)).to.deep.equal([again])
  })

  it('registers a node only in place of the generation that the caller specifies @slow', async () => {
    const life = await register(node)
    expect(await registry.register(node, undefined)).to.equal(undefined)
    expect(await registry.register(node, life - 1)).to.equal(undefined)
    expect((await rowOf('a'))?.life).to.equal(life)
    expect(await registry.register(node, life)).to.equal(life + 1)
    expect(await rowOf('nobody')).to.equal(undefined)
  })

  it('lets one node win a concurrent takeover of a name @slow', async () => {
    const life = await register(node)
    const lives = await Promise.all(Array.from({ length: 8 }, () => registry.register(node, life)))
    expect(lives.filter((one) => one !== undefined)).to.deep.equal([life + 1])
  })

  it('records one join when a node returns in its old generation @slow', async () => {
    const life = await register(node)
    // One event, however many callers notice the return.
    await Promise.all([1, 2, 3].map(() => registry.rejoin('a', life, 30_000)))
    const changes = nodeChanges(await new PostgresEventLog(database).read(await stampAt(life)).then(eventsOf))
    expect(changes.map(isJoin)).to.deep.equal([true])
    expect((await rowOf('a'))?.life).to.equal(life)
    await registry.forceLeave('a')
    const position = await head()
    await registry.rejoin('a', life, 0)
    expect(await head()).to.equal(position)
  })

  it('counts a forced out node as long as it may still serve, and no other that has left @slow', async () => {
    const counted = async () => {
      const { nodes } = await database.transaction(async () => undefined, { actor: null })
      return nodes.map(({ name }) => name).sort()
    }
    await register(node)
    await register({ ...node, name: 'b', refusesAfterMs: 60_000 })
    expect(await counted()).to.deep.equal(['a', 'b'])
    await registry.forceLeave('a')
    await registry.forceLeave('b')
    expect(await counted()).to.deep.equal(['b'])
    const { nodes } = await database.transaction(async () => undefined, { actor: null })
    expect(nodes[0]?.lapsesMs).to.be.within(50_000, 60_000)
    await test.query(`update nodes set forced_at = forced_at - interval '61 seconds'`)
    expect(await counted()).to.deep.equal([])
    // A node that left voluntarily no longer serves.
    const life = await register({ ...node, name: 'b', refusesAfterMs: 60_000 })
    await registry.leave('b', life, 'left')
    expect(await counted()).to.deep.equal([])
  })

  it('distinguishes joins by row images without a generation @slow', async () => {
    const life = await register(node)
    await registry.leave('a', life, 'leaving')
    await register(node)
    const bodies = await test.query('select body from events where position >= $1 order by position', [life])
    const images = bodies.map(({ body }) => JSON.parse(body).new)
    expect(images.map((image) => [image.life, image.status])).to.deep.equal([
      [null, 'alive'],
      [life, 'leaving'],
      [null, 'alive'],
    ])
  })

  it('writes heartbeats without events, and returns the log head with them @slow', async () => {
    const life = await register(node)
    await grow('a', '30 seconds')
    const { head: seen, state } = await registry.heartbeat('a', life, 7)
    expect(state).to.equal('held')
    expect(seen.position)
      .to.equal(life)
      .and.to.equal(await head())
    const [row] = await registry.rows()
    expect(row?.applied).to.equal(7)
    expect(row?.silentMs).to.be.lessThan(30_000)
  })

  it('rejects a heartbeat of an old generation, and returns the current one @slow', async () => {
    const old = await register(node)
    const life = await register(node)
    expect((await registry.heartbeat('a', old, 7)).state).to.equal('taken')
    expect((await registry.rows())[0]?.applied).to.equal(null)
    await registry.forceLeave('a')
    expect((await registry.heartbeat('a', life, 7)).state).to.equal('forced-out')
    await test.query('delete from nodes')
    expect((await registry.heartbeat('a', life, 7)).state).to.equal('gone')
  })

  it('restores a deleted row with its old generation, unless the name is taken @slow', async () => {
    const life = await register(node)
    await test.query('delete from nodes')
    expect(await registry.restore(node, life)).to.equal(true)
    expect((await registry.rows())[0]?.life).to.equal(life)
    expect((await registry.heartbeat('a', life, 1)).state).to.equal('held')
    await register(node)
    expect(await registry.restore(node, life)).to.equal(false)
  })

  it('records a leave with the generation that it ends, and ignores one of an old generation @slow', async () => {
    const old = await register(node)
    const life = await register(node)
    await registry.leave('a', old, 'left')
    expect((await registry.rows())[0]?.status).to.equal('alive')
    await registry.leave('a', life, 'leaving')
    await registry.leave('a', life, 'left')
    expect((await registry.rows())[0]?.status).to.equal('left')
  })

  it('forces a node out once, and reports an unknown name', async () => {
    await register(node)
    expect(await registry.forceLeave('a')).to.equal(true)
    const position = await head()
    expect(await registry.forceLeave('a')).to.equal(true)
    expect(await head()).to.equal(position)
    expect(await registry.forceLeave('nobody')).to.equal(false)
  })

  it("deletes rows that are expired by the database's clock, and no others @slow", async () => {
    const life = await register(node)
    await register({ ...node, name: 'b' })
    await grow('a', '61 seconds')
    expect((await registry.rows()).map(({ name, expired }) => [name, expired])).to.deep.equal([
      ['b', false],
      ['a', true],
    ])
    // Its heartbeat came first.
    await registry.heartbeat('a', life, 1)
    await registry.removeExpired(['a', 'b'])
    expect(await registry.rows()).to.have.length(2)
    await grow('a', '61 seconds')
    await registry.removeExpired(['a', 'b'])
    expect((await registry.rows()).map(({ name }) => name)).to.deep.equal(['b'])
  })

  it('gives concurrent registrations different generations @slow', async () => {
    const names = Array.from({ length: 20 }, (_, i) => `n${i}`)
    const lives = await Promise.all(names.map((name) => register({ ...node, name })))
    expect(new Set(lives).size).to.equal(20)
    const rows = await registry.rows()
    for (const [i, name] of names.entries()) {
      expect(rows.find((row) => row.name === name)?.life).to.equal(lives[i])
    }
  })
})

function eventsOf(page: Page) {
  return page.kind === 'events' ? page.events : []
}
