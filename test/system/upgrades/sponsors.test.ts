// Sponsored starts (a control plane vouches for a new data plane during an outage) in a cluster that still
// has nodes of the last release. The tests build on each other.
import { expect } from 'chai'
import { type TestServer, testServer } from '../../support/datastore/postgres.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { linkAddress, Planes } from '../../support/node/planes.ts'
import { checkOutRelease, lastRelease } from '../../support/node/released-checkout.ts'
import { applyToAll, untilCurrent, untilResumable } from '../../support/node/remote-planes.ts'

describe('a new data plane in a cluster with nodes of the last release, while Postgres is down', () => {
  const resources = new AsyncDisposableStack()
  let server: TestServer
  let planes: Planes
  let old: NodeProcess
  let current: NodeProcess
  let oldDataPlane: NodeProcess

  before(async function () {
    const release = resources.adopt(await checkOutRelease(this, lastRelease.commit), (made) => made.remove())
    server = resources.adopt(await testServer(), (made) => made.remove())
    planes = resources.adopt(await Planes.make(await server.database()), (made) => made.remove())
    current = await planes.startControlPlane()
    await applyToAll(current, {
      services: [{ name: 'shop', url: planes.group.upstream.url, routes: [{ paths: ['/'] }] }],
      plugins: [{ name: 'key-auth' }],
      consumers: [{ username: 'ada', keyauth_credentials: [{ key: 'revoked' }] }],
    })
    old = await planes.startControlPlane({}, { checkout: release.dir })
    oldDataPlane = await planes.startDataPlane([current], {}, { checkout: release.dir })
    await untilCurrent(old, 3)
    await Promise.all([current, oldDataPlane].map(untilResumable))
    await server.stop()
  })
  after(() => resources.disposeAsync())

  it('finds a control plane that can sponsor it, and is later counted by the old one', async () => {
    const node = await planes.startDataPlane([old, current])
    const statuses = () =>
      Promise.all([node, oldDataPlane].map(async (one) => (await one.call('/?apikey=revoked')).status))
    expect(await statuses()).to.deep.equal([200, 200])
    expect((await old.askGateway('GET', '/cluster')).status).to.equal(200)
    await server.start()
    await node.logged(/the start from the local copy is completed/)
    await untilCurrent(old, 4)
    const { headers } = await old.askGateway('DELETE', '/key-auths/revoked')
    expect([headers.get('x-troop-applied'), await statuses()]).to.deep.equal(['4/4', [401, 401]])
  })

  it('leaves a control plane that lacks a migration, once Postgres is back', async () => {
    const port = Number(linkAddress(current).split(':')[1])
    const link = resources.adopt(await TcpProxy.to('127.0.0.1', port), (made) => made.stop())
    link.cut()
    link.isolate()
    // A node that asks for a sponsor would move on after the rejection.
    const cluster = { start_without_postgres: 'never' }
    const node = await planes.prepareDataPlane([old, `127.0.0.1:${link.port}`], { cluster })
    const launched = node.launch()
    await node.logged(/is missing the migration/)
    link.reconnect()
    await launched
  })
})
