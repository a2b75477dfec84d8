// On one real node, a change takes effect from the next request on, whoever made it.

import { expect } from 'chai'
import { Upstream } from '../../../src/testing/upstream.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { addRoute } from '../../support/node/routes.ts'
import { eventually } from '../../support/wait.ts'

describe('configuration change', () => {
  let database: TestDatabase
  let upstream: Upstream
  let node: NodeProcess

  before(async () => {
    database = await testDatabase()
    upstream = await new Upstream().start()
    node = await NodeProcess.start(database, { workers: 2 })
    await node.askGateway('POST', '/services', { name: 'sql', url: upstream.url })
  })

  after(async () => {
    await node?.remove()
    await upstream?.stop()
    await database?.drop()
  })

  const add = (name: string) => addRoute(node, name, upstream.url)
  /** Adds a route for each name that the query returns. */
  const insertRoutes = (names: string) =>
    database.query(`insert into gateway_routes (name, protocols, paths, service)
      select names.name, '["http"]', jsonb_build_array('/' || names.name), id
      from (${names}) names (name), gateway_services where gateway_services.name = 'sql'`)

  it('applies a change in every worker from the next request on', async () => {
    for (let i = 0; i < 50; i++) {
      const name = `route-${i}`
      expect((await add(name)).status).to.equal(201)
      // A connection of its own for each call, so that both workers take part.
      const calls = await Promise.all(
        Array.from({ length: 4 }, () => node.call(`/${name}`, { headers: { connection: 'close' } })),
      )
      expect(calls.map(({ status }) => status)).to.deep.equal([200, 200, 200, 200])
      await node.askGateway('DELETE', `/routes/${name}`)
      expect((await node.call(`/${name}`)).status).to.equal(404)
    }
  })

  it('adds and removes key-auth from the next request on', async () => {
    await add('guarded')
    expect((await node.call('/guarded')).status).to.equal(200)
    const plugin = await node.askGateway('POST', '/routes/guarded/plugins', { name: 'key-auth' })
    expect(plugin.headers.get('x-troop-position')).to.match(/^\d+$/)
    expect((await node.call('/guarded')).status).to.equal(401)
    await node.askGateway('POST', '/consumers', { username: 'bob' })
    expect((await node.call('/guarded?apikey=sesame')).status).to.equal(401)
    const key = await node.askGateway('POST', '/consumers/bob/key-auth', { key: 'sesame' })
    expect((await node.call('/guarded?apikey=sesame')).status).to.equal(200)
    await node.askGateway('PATCH', `/consumers/bob/key-auth/${key.body.id}`, { key: 'new' })
    expect((await node.call('/guarded?apikey=sesame')).status).to.equal(401)
    expect((await node.call('/guarded?apikey=new')).status).to.equal(200)
    await node.askGateway('DELETE', '/consumers/bob')
    expect((await node.call('/guarded?apikey=new')).status).to.equal(401)
    await node.askGateway('DELETE', `/routes/guarded/plugins/${plugin.body.id}`)
    expect((await node.call('/guarded')).status).to.equal(200)
  })

  it('applies a change made with SQL', async () => {
    await insertRoutes(`select 'by-sql'`)
    await eventually(async () => expect((await node.call('/by-sql')).status).to.equal(200))
    await database.query(`delete from gateway_routes where name = 'by-sql'`)
    await eventually(async () => expect((await node.call('/by-sql')).status).to.equal(404))
  })

  it('applies a change of 10,000 rows in one transaction completely', async () => {
    await insertRoutes(`select 'bulk-' || i || '-' from generate_series(1, 10000) i`)
    await eventually(async () => expect((await node.call('/bulk-1-')).status).to.equal(200))
    expect((await node.call('/bulk-10000-')).status).to.equal(200)
    await database.query(`delete from gateway_routes where name like 'bulk-%'`)
    await eventually(async () => expect((await node.call('/bulk-10000-')).status).to.equal(404))
    expect((await node.call('/bulk-1-')).status).to.equal(404)
  })

  it("misses no change if the server closes the node's connection", async () => {
    await database.query(
      `select pg_terminate_backend(pid) from pg_stat_activity
       where application_name like 'troop%' and datname = current_database()`,
    )
    await insertRoutes(`select 'cut'`)
    await eventually(async () => expect((await node.call('/cut')).status).to.equal(200))
  })
})
