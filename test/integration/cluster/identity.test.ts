// Tests the record of which Postgres server a cluster runs on, and the nodes that a copied datastore drops.
import { expect } from 'chai'
import { PostgresIdentity } from '../../../src/cluster/membership/postgres-identity.ts'
import { PostgresRegistry } from '../../../src/cluster/membership/postgres-registry.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { NoFreeConnection } from '../../../src/datastore/postgres/errors.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'

const dataPlane = (host: string) => `${host}_data-plane_1`

describe('identity of a datastore', () => {
  let test: TestDatabase
  let database: Database
  let registry: PostgresRegistry
  let identity: PostgresIdentity
  let cluster: string

  beforeEach(async () => {
    test = await testDatabase()
    database = openDatabase(test)
    registry = new PostgresRegistry(database)
    identity = new PostgresIdentity(database)
    await identity.settle()
    cluster = (await registry.credentials('original')).id
  })

  afterEach(async () => {
    await database.stop()
    await test.drop()
  })

  const credentials = () => registry.credentials('unused')
  const move = () => test.query(`update datastore_identity set database = '1'`)
  const dropped = async () => (await identity.readDropped()).map(({ name }) => name)

  async function register(name: string): Promise<number> {
    const node = { name, address: '10.0.0.1:7946', version: '99.0.0', ttlSeconds: 60, refusesAfterMs: 5000 }
    return (await registry.register(node, undefined)) as number
  }

  async function separate(secret = 'copy'): Promise<void> {
    await move()
    await identity.separate(secret)
  }

  /** Registers a control plane that has left, an ordinary node, and data planes in each state. */
  async function registerFleet(): Promise<void> {
    for (const name of ['stopped', dataPlane('left')])
      await registry.leave(name, await register(name), 'left')
    for (const name of ['ordinary', ...['a', 'b', 'expired'].map(dataPlane)]) await register(name)
    await test.query(`update nodes set last_seen = last_seen - interval '61 s' where name like 'expired%'`)
    await test.query(`update nodes set last_seen = last_seen - interval '40 s', applied = 3, announcement = '{}'
      where name like 'a\\_%'`)
  }

  it('does not mistake a busy server for a different server', async () => {
    const busy = new NoFreeConnection('timed out waiting for a free database connection')
    const primary = database.primary.withPlugin({
      transformQuery: ({ node }) => {
        if (JSON.stringify(node).includes('pg_control_system')) throw busy
        return node
      },
      transformResult: async ({ result }) => result,
    })
    const starved = new PostgresIdentity({ primary } as Database)
    expect(await starved.isSettled().catch((error) => error)).to.equal(busy)
  })

  it('starts a copied datastore with a new cluster id and secret, and without nodes, once @slow', async () => {
    await register('a')
    expect(await identity.isSettled()).to.equal(true)
    expect(await identity.separate('ignored'), 'where it was').to.equal(false)
    expect(await credentials()).to.deep.equal({ id: cluster, secret: 'original' })

    await move()
    expect(await identity.isSettled()).to.equal(false)
    const separated = await Promise.all([identity.separate('copy'), identity.separate('copy')])
    expect(separated.sort()).to.deep.equal([false, true])
    expect(await identity.isSettled()).to.equal(true)
    expect(await registry.rows()).to.deep.equal([])
    const { id, secret } = await credentials()
    expect(id).not.to.equal(cluster)
    expect(secret).to.equal('copy')
  })

  it('gives running nodes the new id and secret with their next heartbeat', async () => {
    const life = await register('a')
    await separate('first')
    const before = await credentials()
    expect(await registry.heartbeat('a', life, 1)).to.deep.include({ state: 'gone', credentials: before })
    await test.query(`update datastore_identity set server = 'elsewhere'`)
    await identity.separate('second')
    const { credentials: after, instance } = await registry.heartbeat('a', life, 1)
    expect(after).to.deep.equal(await credentials())
    expect(after?.secret).to.equal('second')
    expect(instance).to.equal(await registry.instance())
  })

  it("confirms a node's claim to belong to the cluster only with the cluster id and one of its nodes", async () => {
    await registry.leave('stopped', await register('stopped'), 'left')
    expect(await identity.confirms({ cluster, node: 'stopped' })).to.equal(true)
    expect(await identity.confirms({ cluster, node: 'staging' })).to.equal(false)
    expect(await identity.confirms({ cluster: 'staging', node: 'stopped' })).to.equal(false)
  })

  it('lists dropped data planes until they register again, also after the datastore is copied a second time', async () => {
    await registerFleet()
    expect(await dropped()).to.deep.equal([])
    await separate()
    const [a, b, ...others] = await identity.readDropped()
    expect([a?.name, b?.name, ...others]).to.deep.equal(['a', 'b'].map(dataPlane))
    expect(a?.remainingMs).to.be.within(1, 20_000)
    await register(dataPlane('b'))
    expect(await dropped()).to.deep.equal([dataPlane('a')])
    await separate()
    expect(await dropped()).to.deep.equal(['a', 'b'].map(dataPlane))
  })

  it('restores dropped rows as they were, only for a node of their cluster, and overwrites no row', async () => {
    await registerFleet()
    const before = await test.query(`select * from nodes where name ~ '^(a_|ordinary)' order by name`)
    await separate()
    await registry.leave(dataPlane('b'), await register(dataPlane('b')), 'left')
    expect(await identity.readmit({ cluster, node: 'staging' })).to.deep.equal([])
    expect(await identity.readmit({ cluster: 'staging', node: 'stopped' })).to.deep.equal([])
    expect(await identity.readmit({ cluster, node: 'stopped' })).to.deep.equal([dataPlane('a'), 'ordinary'])
    expect(await test.query(`select * from nodes where status <> 'left' order by name`)).to.deep.equal(before)
    expect(await dropped()).to.deep.equal([])
  })
})
