// How a cluster handles datastore failures: a lagging replica, a Postgres restart, and a log that loses its
// newest events.

import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { Upstream } from '../../../src/testing/upstream.ts'
import { type TestDatabase, type TestServer, testServer } from '../../support/datastore/postgres.ts'
import { copyData, startStandby } from '../../support/datastore/standby.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { untilAllNodesCounted, untilDatastoreResponds } from '../../support/node/recovery.ts'
import { addRoute } from '../../support/node/routes.ts'
import { Traffic } from '../../support/proxy/traffic.ts'
import { eventually } from '../../support/wait.ts'

describe('cluster during datastore failures', () => {
  let server: TestServer
  let database: TestDatabase
  let upstream: Upstream
  let nodes: NodeProcess[]

  beforeEach(async () => {
    server = await testServer()
    database = await server.database()
    upstream = await new Upstream().start()
    nodes = []
  })
  afterEach(async () => {
    await Promise.all(nodes.map((node) => node.remove()))
    await upstream.stop()
    await server.remove()
  })

  const start = async (postgres: object = {}) => {
    const { host, port, user, password, database: name } = database
    const address = { host, port, user, password, database: name }
    const node = await NodeProcess.start(database, {
      cluster: patientCluster,
      postgres: { ...address, connect_timeout: '10s', query_timeout: '10s', ...postgres },
    })
    nodes.push(node)
    return node
  }
  const add = (node: NodeProcess, name: string) => addRoute(node, name, upstream.url)
  const statusOf = async (node: NodeProcess, path: string) => (await node.call(path)).status
  let changes = 0
  /** Waits for both nodes, and expects that a change through `node` is complete. */
  const joined = async (node: NodeProcess) => {
    await untilAllNodesCounted(nodes)
    const { headers, text } = await add(node, `joined-${++changes}`)
    const clusterLog = nodes.flatMap(({ output }) => output.match(/"scope":"cluster".*/g) ?? [])
    const details = [text, headers.get('x-troop-lagging'), ...clusterLog].join('\n')
    expect(headers.get('x-troop-applied'), details).to.equal('2/2')
  }

  it('serves nothing stale from a replica that lags by half a second', async () => {
    const port = await startStandby(server, 500)
    const { user, password, database: name } = database
    const read_url = `postgres://${user}:${password}@127.0.0.1:${port}/${name}`
    const [one, two] = [await start({ read_url }), await start({ read_url })]
    await add(one, 'guarded')
    await one.askGateway('POST', '/routes/guarded/plugins', { name: 'key-auth' })
    await one.askGateway('POST', '/consumers', { username: 'bob' })
    for (let i = 0; i < 60; i++) {
      const [writer, reader] = i % 2 ? [one, two] : [two, one]
      const written = await writer.askGateway('POST', '/consumers/bob/key-auth', { key: `key-${i}` })
      expect(written.headers.get('x-troop-applied')).to.equal('2/2')
      expect(await statusOf(reader, `/guarded?apikey=key-${i}`), `created ${i}`).to.equal(200)
      // This forces the next lookup to go to the datastore.
      await reader.askGateway('DELETE', `/cache/gateway_keyauth_credentials_key:key-${i}`)
      await writer.askGateway('DELETE', `/consumers/bob/key-auth/${written.body.id}`)
      expect(await statusOf(reader, `/guarded?apikey=key-${i}`), `deleted ${i}`).to.equal(401)
    }
  })

  it('serves traffic during a restart of Postgres, rejects writes, and accepts them again', async () => {
    const [one, two] = [await start(), await start()]
    await joined(one)
    await add(one, 'b')
    for (const node of nodes) expect(await statusOf(node, '/b')).to.equal(200)
    const served = nodes.map((node) => new Traffic(node, ['/b']))
    const pids = nodes.map(({ pid }) => pid)
    await server.stop()
    expect((await add(two, 'meanwhile')).status).to.equal(503)
    await server.start()
    await untilDatastoreResponds(two)
    expect((await add(two, 'after')).status).to.equal(201)
    await eventually(async () => expect(await statusOf(one, '/after')).to.equal(200))
    for (const traffic of served) expect((await traffic.stop()).get('/b')).to.have.all.keys('200')
    expect(nodes.map(({ pid }) => pid)).to.deep.equal(pids)
    await joined(one)
    await joined(two)
  })

  it('detects that its datastore has lost the newest changes, and resynchronizes with it', async () => {
    const one = await start()
    await add(one, 'kept')
    const putBack = await copyData(server)
    // This node registers after the copy was made, so the restored datastore will lack its registration too.
    const two = await start()
    await joined(one)
    for (const name of ['x', 'y', 'z']) await add(two, name)
    await two.askGateway('POST', '/consumers', { username: 'bob' })
    await two.askGateway('POST', '/consumers/bob/key-auth', { key: 'secret-of-bob' })
    for (const node of nodes) expect(await statusOf(node, '/x')).to.equal(200)
    await putBack()
    for (const node of nodes) {
      await eventually(async () => expect(await statusOf(node, '/x')).to.equal(404))
      // The row may have to be read again, from a datastore to which the node has only just reconnected.
      await eventually(async () => expect(await statusOf(node, '/kept')).to.equal(200))
    }
    const logs = join(one.dir, 'work', 'logs')
    const reports = async () => (await readdir(logs)).filter((name) => name.startsWith('lost-changes-'))
    await one.logged(/the datastore has lost changes/)
    const [report = '', ...further] = await reports()
    const lost = await readFile(join(logs, report), 'utf8')
    expect(further).to.deep.equal([])
    expect(JSON.parse(lost)).to.include({ unknown_until: null })
    expect(lost).to.include('keyauth_credentials').and.include('"/x"').and.not.include('"/kept"')
    expect(lost + one.output).to.not.include('secret-of-bob')
    // New changes reuse the positions of the lost ones.
    await joined(two)
    await add(one, 'w')
    for (const node of nodes) {
      await eventually(async () => expect(await statusOf(node, '/w')).to.equal(200))
      expect(await statusOf(node, '/x')).to.equal(404)
    }
    const rows = await database.query(`select life::int, status from nodes`)
    const [{ head }] = await database.query('select max(position)::int as head from events')
    for (const { life, status } of rows) {
      expect(status).to.equal('alive')
      expect(life).to.be.at.most(head)
    }
    // No node keeps re-registering, which would cause an event and a cache purge each second.
    const registrations = await database.query(
      `select from events where body::jsonb ->> 'entity' = 'nodes' and position > 0`,
    )
    expect(registrations.length).to.be.at.most(8)
  })
})
