// Several nodes on one datastore: they register, revalidate their caches when a node joins, and leave the
// cluster.

import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import type { Upstream } from '../../../src/testing/upstream.ts'
import type { TestDatabase } from '../../support/datastore/postgres.ts'
import { freeAddress } from '../../support/network/free-port.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { addRoute } from '../../support/node/routes.ts'
import { eventually, until } from '../../support/wait.ts'

describe('nodes with a common datastore', () => {
  let group: NodeGroup
  let database: TestDatabase
  let upstream: Upstream
  /** This node runs throughout. Other nodes join it, and leave at the end of each test. */
  let node: NodeProcess

  before(async () => {
    group = await NodeGroup.make()
    ;({ database, upstream } = group)
    node = await group.start()
  })
  after(() => group?.remove())
  afterEach(async () => {
    for (const joined of group.nodes.splice(1)) {
      joined.signal('SIGTERM')
      await joined.ended()
      await joined.remove()
    }
  })

  const join = (settings: JsonObject = {}) => group.start(settings)
  /** Returns the rows of all nodes that have not left. */
  const rows = () =>
    database.query(
      `select name, status, life::int from nodes where status <> 'left' order by created_at, life`,
    )
  const counted = async () => (await node.askGateway('GET', '/cluster?status=alive')).body.total
  const shown = async (node: NodeProcess, key: string) =>
    (await node.askGateway('GET', `/cache/${key}`)).status === 200

  /** Makes a node cache a key and its consumer. Resolves with their cache keys. */
  const warm = async (node: NodeProcess, name: string) => {
    await addRoute(node, name, upstream.url)
    await node.askGateway('POST', `/routes/${name}/plugins`, { name: 'key-auth' })
    const consumer = await node.askGateway('POST', '/consumers', { username: name })
    await node.askGateway('POST', `/consumers/${name}/key-auth`, { key: name })
    expect((await node.call(`/${name}?apikey=${name}`)).status).to.equal(200)
    const keys = [`gateway_keyauth_credentials_key:${name}`, `gateway_consumers_id:${consumer.body.id}`]
    for (const key of keys) expect(await shown(node, key), key).to.equal(true)
    return keys
  }

  it('registers nodes with an address, and counts them until they leave', async () => {
    const advertise = await freeAddress()
    const second = await join({ cluster: { advertise } })
    await until(async () => (await counted()) === 2)
    const [row] = await database.query('select * from nodes order by life desc limit 1')
    expect(row).to.include({ cluster_listening_address: advertise, status: 'alive' })
    expect(row.name).to.match(new RegExp(`_${advertise}_[0-9a-f]{32}$`))
    second.signal('SIGTERM')
    expect(await second.ended()).to.equal(0)
    const [left] = await database.query('select status from nodes where name = $1', [row.name])
    expect([left.status, ...(await rows()).map(({ status }) => status)]).to.deep.equal(['left', 'alive'])
    await until(async () => (await counted()) === 1)
  })

  it('revalidates caches when a node joins', async () => {
    const keys = await warm(node, 'proven')
    const second = await join()
    for (const key of keys) await until(async () => !(await shown(node, key)))
    for (const key of keys) expect(await shown(second, key), key).to.equal(false)
    // The purged entries are read again, with correct values.
    for (const each of [node, second]) expect((await each.call('/proven?apikey=proven')).status).to.equal(200)
    for (const key of keys) expect(await shown(node, key), key).to.equal(true)
  })

  it('keeps caches with purge_on_join self when another node joins', async () => {
    const keeper = await join({ cluster: { purge_on_join: 'self' } })
    const [, key = ''] = await warm(keeper, 'kept')
    const last = await join()
    await addRoute(last, 'last', upstream.url)
    // Events are applied in order: once the long-running node has this change, it also has the join.
    await eventually(async () => expect((await keeper.call('/last')).status).to.equal(200))
    expect(await shown(keeper, key)).to.equal(true)
  })

  it('delivers changes through the datastore alone', async () => {
    const other = await join()
    await addRoute(node, 'seen', upstream.url)
    await eventually(async () => expect((await other.call('/seen')).status).to.equal(200))
    await other.askGateway('POST', '/routes/seen/plugins', { name: 'key-auth' })
    await eventually(async () => expect((await node.call('/seen')).status).to.equal(401))
  })

  it("keeps a node's name after a crash, in a new generation", async () => {
    const [before] = await rows()
    node.signal('SIGKILL')
    await node.ended()
    await node.launch()
    const after = await rows()
    expect(after).to.have.length(1)
    expect(after[0].name).to.equal(before.name)
    expect(after[0].life).to.be.greaterThan(before.life)
  })

  it('registers a running node again after it was force-removed', async () => {
    const { length } = node.output
    const [before] = await rows()
    await database.query(`update nodes set status = 'left'`)
    await node.logged(/it has registered anew/, length)
    const [after] = await rows()
    expect(after).to.include({ name: before.name, status: 'alive' })
    expect(after.life).to.be.greaterThan(before.life)
  })

  it("restores a node's deleted row in its old generation", async () => {
    const { length } = node.output
    const [before] = await rows()
    await database.query('delete from nodes')
    await node.logged(/is put back/, length)
    expect(await rows()).to.deep.equal([before])
  })

  it('gives a node another name if its own is in use', async () => {
    const { length } = node.output
    const [{ name }] = await rows()
    // Registers as a node with a copy of the working directory would.
    await database.query(`update nodes set status = 'alive', life = null where name = $1`, [name])
    await node.logged(/it has registered anew/, length)
    const after = await rows()
    expect(after).to.have.length(2)
    expect(after.map(({ name }) => name)).to.include(name)
    await database.query('delete from nodes where name = $1', [name])
  })
})
