// A datastore that is restored elsewhere, while nodes of the original run and can be reached.

import { cp } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import pg from 'pg'
import { dropDatabase } from '../../support/datastore/postgres.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { addRoute } from '../../support/node/routes.ts'
import { eventually, until } from '../../support/wait.ts'

describe('copy of a datastore', () => {
  let group: NodeGroup
  let original: NodeProcess
  let copied: NodeProcess | undefined
  let copy: pg.Client

  /** Copies the datastore as it is, and connects to the copy. */
  before(async () => {
    group = await NodeGroup.make()
    original = await group.start()
    const { host, port, user, password, database } = group.database
    const administrator = new pg.Client({ host, port, user, password, database: 'postgres' })
    await administrator.connect()
    try {
      // Nodes that reconnect immediately would block the copy.
      await administrator.query(`alter database ${database} allow_connections false`)
      await administrator.query(
        `select pg_terminate_backend(pid, 60000) from pg_stat_activity where datname = '${database}'`,
      )
      await administrator.query(`create database ${database}_copy template ${database}`)
    } finally {
      await administrator.query(`alter database ${database} allow_connections true`)
      await administrator.end()
    }
    copy = new pg.Client({ host, port, user, password, database: `${database}_copy` })
    await copy.connect()
  })

  afterEach(async () => {
    await copied?.remove()
    copied = undefined
  })

  after(async () => {
    await copy?.end()
    await dropDatabase(group.database, `${group.database.database}_copy`)
    await group.remove()
  })

  const startCopied = () =>
    NodeProcess.start({ ...group.database, database: `${group.database.database}_copy` })
  const members = async (node: NodeProcess): Promise<string[]> =>
    (await node.askGateway('GET', '/cluster')).body.data.map(({ name }: { name: string }) => name)
  const write = (node: NodeProcess, name: string) => addRoute(node, name, group.upstream.url)

  // This test runs first, since the next one turns the copy into a separate cluster.
  it('rejects connections between a copy with the same identity and the original', async () => {
    await copy.query(`update datastore_identity
      set database = (select oid from pg_database where datname = current_database())`)
    copied = await startCopied()
    await until(async () => /"reason":"foreign-datastore"/.test(original.output))
    expect(await members(original)).to.have.length(1)
    expect((await write(original, 'one')).headers.get('x-troop-applied')).to.equal('1/1')
    const [name] = await members(original)
    expect((await copied.askGateway('DELETE', `/cluster?name=${name}`)).status).to.equal(200)
    expect((await original.askGateway('GET', '/cluster')).body.data[0]).to.include({ name, status: 'alive' })
  })

  it('forms a separate cluster on a copy', async () => {
    await copy.query(`update datastore_identity set database = '1'`)
    // As with an old dump, writes do not wait for the nodes that are registered in the copy.
    await copy.query(`update nodes set last_seen = last_seen - interval '1 day'`)
    // A staging machine that was cloned with its working directory, and then given the copy's address.
    copied = await NodeProcess.prepare({ ...group.database, database: `${group.database.database}_copy` })
    for (const file of ['node-name', 'cluster-id'])
      await cp(join(original.dir, 'work', file), join(copied.dir, 'work', file))
    await copied.launch()
    expect(copied.output).to.include('datastore may be a copy')
    const [{ id }] = await group.database.query('select id from cluster')
    expect((await copy.query('select id from cluster')).rows).not.to.deep.equal([{ id }])
    expect(await members(copied)).to.have.length(1)
    expect((await write(copied, 'two')).headers.get('x-troop-applied')).to.equal('1/1')
    expect(await members(original)).to.have.length(1)
  })

  it('keeps the cluster identity and its unresponsive nodes when a node finds that its database has moved', async () => {
    const idsOf = () => group.database.query(`select id, name from cluster, nodes where name like 'far%'`)
    await group.database.query(`insert into nodes (name, cluster_listening_address, status, ttl_on_failure, version)
      values ('far_data-plane_1', '192.0.2.1', 'alive', 3600, '99.0.0')`)
    const before = await idsOf()
    original.signal('SIGTERM')
    await original.ended()
    await group.database.query(`update datastore_identity set server = 'before the upgrade'`)
    await original.launch()
    expect(await idsOf()).to.deep.equal(before)
    expect((await write(original, 'moved')).headers.get('x-troop-lagging')).to.equal('far_data-plane_1')
    await group.database.query(`delete from nodes where name like 'far%'`)
  })

  it('gives running nodes the new id and secret of a copy', async () => {
    const secret = `encode(sha256(secret::bytea), 'base64')`
    await group.database.query(`update cluster set id = 'another', secret = ${secret}`)
    const second = await group.start()
    await eventually(async () =>
      expect((await second.askGateway('GET', '/cluster?status=alive')).body.total).to.equal(2),
    )
    expect((await write(second, 'three')).headers.get('x-troop-applied')).to.equal('2/2')
  })
})
