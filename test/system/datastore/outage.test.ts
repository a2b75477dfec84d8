// A datastore outage and recovery, for a node without a local copy (resume.test.ts covers nodes with one).
// Cached traffic is unaffected, and a row that cannot be looked up is never treated as missing.
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { type TestDatabase, type TestServer, testServer } from '../../support/datastore/postgres.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { Traffic } from '../../support/proxy/traffic.ts'
import { until } from '../../support/wait.ts'

/**
 * Long enough for every connection to be found dead and for each kind of retry to reach its longest backoff.
 */
const outageMs = 20_000

describe('datastore outage', () => {
  let server: TestServer
  let database: TestDatabase
  let upstream: Upstream
  let node: NodeProcess

  before(async () => {
    server = await testServer()
    database = await server.database()
    upstream = await new Upstream().start()
    node = await NodeProcess.start(database, { workers: 2, cluster: { start_without_postgres: 'never' } })
    for (const name of ['open', 'guarded', 'unseen']) {
      await node.askGateway('POST', '/services', { name, url: upstream.url })
      await node.askGateway('POST', `/services/${name}/routes`, { name, paths: [`/${name}`] })
    }
    await node.askGateway('POST', '/routes/guarded/plugins', { name: 'key-auth' })
    await node.askGateway('POST', '/consumers', { username: 'bob' })
    for (const key of ['warm', 'cold']) await node.askGateway('POST', '/consumers/bob/key-auth', { key })
    // The node gets no event for rows that were written before it started.
    node.signal('SIGTERM')
    await node.ended()
    await node.launch()
    // Both workers see each route once.
    for (const path of ['/open', '/guarded?apikey=warm']) {
      for (let i = 0; i < 20; i++) await node.call(path, { headers: { connection: 'close' } })
    }
  })

  after(async () => {
    await node?.remove()
    await upstream?.stop()
    await server?.remove()
  })

  it('serves cached routes without an error, responds with 503 to others, and recovers by itself', async () => {
    const pid = node.pid
    const traffic = new Traffic(node, ['/open', '/guarded?apikey=warm', '/guarded'])
    await server.stop()
    const cutAt = systemClock.monotonic()

    expect((await node.call('/guarded?apikey=cold')).status).to.equal(503)
    expect((await node.call('/unseen')).status).to.equal(200)
    expect((await node.call('/guarded?apikey=cold')).text).to.match(/datastore/)
    const write = await node.askGateway('POST', '/consumers', { username: 'eve' })
    expect(write.status).to.equal(503)
    expect((await node.askGateway('GET', '/routes')).status).to.equal(503)

    await systemClock.sleep(outageMs - (systemClock.monotonic() - cutAt))
    await server.start()
    await database.query(
      `insert into gateway_routes (protocols, paths, service)
       select '["http"]', '["/later"]', id from gateway_services where name = 'open'`,
    )
    await until(async () => (await node.call('/later')).status === 200)
    await until(async () => (await node.call('/guarded?apikey=cold')).status === 200)
    expect((await node.askGateway('POST', '/consumers', { username: 'eve' })).status).to.equal(201)

    const seen = await traffic.stop()
    expect(seen.get('/open')).to.have.all.keys('200')
    expect(seen.get('/guarded?apikey=warm')).to.have.all.keys('200')
    expect(seen.get('/guarded')).to.have.all.keys('401')
    expect(node.pid).to.equal(pid)
  })
})
