// The released version 0.1.0 beside this one, on one datastore.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { checkOutRelease, type ReleasedCheckout, releases } from '../../support/node/released-checkout.ts'
import { Traffic } from '../../support/proxy/traffic.ts'
import { eventually, until } from '../../support/wait.ts'

describe('version 0.1.0 in a cluster with this version', () => {
  let release: ReleasedCheckout
  let group: NodeGroup
  /** This version, then 0.1.0. */
  let nodes: readonly [NodeProcess, NodeProcess]

  before(async function () {
    release = await checkOutRelease(this, releases['0.1.0'])
    group = await NodeGroup.make()
    const current = await group.start({ custom_plugins: [await writePlugin('0001_notes')] })
    nodes = [current, await startOlder(group)]
    await eventually(async () =>
      expect((await current.ask('GET', '/cluster?status=alive')).body.total).to.equal(2),
    )
  })
  after(async () => {
    await group?.remove()
    await release?.remove()
  })

  const startOlder = async ({ database, nodes }: NodeGroup) => {
    const node = await NodeProcess.prepare(database, { cluster: patientCluster }, { checkout: release.dir })
    nodes.push(node)
    await node.launch()
    return node
  }

  /** Writes a plugin with these migrations, and returns its path. */
  const writePlugin = async (...migrations: readonly string[]) => {
    const path = join(release.dir, `notes-${migrations.length}.ts`)
    const steps = migrations.map(
      (name) => `'${name}': { up: (db) => db.schema.createTable('made_by_${name}').execute() }`,
    )
    await writeFile(
      path,
      `import { definePlugin } from 'troop'
       export default definePlugin({ name: 'notes', phases: {}, migrations: { ${steps.join()} } })`,
    )
    return path
  }

  /** Writes through one node. All nodes must have it. */
  const write = async (node: NodeProcess, method: string, path: string, body?: JsonObject) => {
    const { status, text, headers } = await node.ask(method, path, body)
    expect(status, text).to.be.below(300)
    expect(headers.get('x-troop-applied'), `${method} ${path}`).to.equal('2/2')
  }
  const statuses = (path: string) => Promise.all(nodes.map(async (node) => (await node.call(path)).status))

  it('is listed as a responding node, and is reported wherever it cannot provide the data', async () => {
    const read = async (path: string) => (await (nodes[0] as NodeProcess).askGateway('GET', path)).body
    await until(async () => (await read('/cluster')).data.every(({ answers }: JsonObject) => answers))
    const { data, node } = await read('/cluster')
    const older = data.find(({ name }: JsonObject) => name !== node)
    expect(older).to.include({ status: 'alive', open_requests: null })
    expect((await read('/cluster/traffic')).unanswered).to.deep.equal([older.name])
  })

  it('serves what the other version has written from the next request on', async () => {
    for (const [i, node] of nodes.entries()) {
      const name = `api-${i}`
      await write(node, 'POST', '/apis', { name, request_path: `/${name}`, upstream_url: group.upstream.url })
      expect(await statuses(`/${name}`)).to.deep.equal([200, 200])
      await write(node, 'POST', `/apis/${name}/plugins`, { name: 'key-auth' })
      expect(await statuses(`/${name}`)).to.deep.equal([401, 401])
      await write(node, 'POST', '/consumers', { username: name })
      await write(node, 'POST', `/consumers/${name}/key-auth`, { key: name })
      expect(await statuses(`/${name}?apikey=${name}`)).to.deep.equal([200, 200])
      await write(node, 'DELETE', `/consumers/${name}`)
      expect(await statuses(`/${name}?apikey=${name}`)).to.deep.equal([403, 403])
      await write(node, 'DELETE', `/apis/${name}`)
      expect(await statuses(`/${name}`)).to.deep.equal([404, 404])
    }
  })

  it('runs the later migrations of a plugin whose first one this version has run, and restarts', async () => {
    const [, older] = nodes
    await older.configure({ custom_plugins: [await writePlugin('0001_notes', '0002_notes')] })
    older.signal('SIGTERM')
    expect(await older.ended()).to.equal(0)
    await older.launch()
    const records = await group.database.query('select name from migrations_notes order by name')
    expect(records.map(({ name }) => name)).to.deep.equal(['0001_notes', '0002_notes'])
  })

  it('blocks the creation of the first service until its node is removed, even after a crash', async () => {
    const [current, older] = nodes
    const [{ name }] = await group.database.query(`select name from nodes where version = '0.1.0'`)
    const addService = () =>
      current.askGateway('POST', '/services', { name: 'first', url: group.upstream.url })
    const expectRefusal = async () => {
      const { status, text, body } = await addService()
      expect(status, text).to.equal(409)
      expect(body.message).to.include(name).and.include('troop cluster force-leave')
    }
    await expectRefusal()
    older.signal('SIGKILL')
    await older.ended()
    await expectRefusal()
    await current.ask('DELETE', `/cluster?name=${encodeURIComponent(name)}`)
    const { status, text } = await addService()
    expect(status, text).to.equal(201)
  })

  it('refuses to start while there is a service, with the reason, and starts again after the last one is deleted', async () => {
    const [current, older] = nodes
    const outcome = await older.launch().catch(String)
    expect(outcome).to.include(
      'the migration requires-0.2.0 of core, which this version of troop does not know',
    )
    expect((await current.askGateway('DELETE', '/services/first')).status).to.equal(204)
    await older.launch()
    await write(older, 'POST', '/apis', {
      name: 'back',
      request_path: '/back',
      upstream_url: group.upstream.url,
    })
    expect(await statuses('/back')).to.deep.equal([200, 200])
  })

  it('serves while this version migrates the datastore that it created', async () => {
    const upgraded = await NodeGroup.make()
    try {
      await upgraded.database.query('drop schema public cascade; create schema public')
      const older = await startOlder(upgraded)
      const api = { name: 'a', request_path: '/a', upstream_url: upgraded.upstream.url }
      expect((await older.ask('POST', '/apis', api)).status).to.equal(201)
      const traffic = new Traffic(older, ['/a'])
      const current = await upgraded.start()
      expect((await current.call('/a')).status).to.equal(200)
      await eventually(async () =>
        expect((await current.ask('GET', '/cluster?status=alive')).body.total).to.equal(2),
      )
      await write(older, 'PATCH', '/apis/a', { upstream_url: `${upgraded.upstream.url}/next` })
      expect((await current.call('/a')).body.url).to.match(/^\/next/)
      expect([...(await traffic.stop()).values()].map(Object.keys)).to.deep.equal([['200']])
    } finally {
      await upgraded.remove()
    }
  })
})
