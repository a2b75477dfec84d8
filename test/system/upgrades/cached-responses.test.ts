// Cache invalidations and purges of several URLs, in a cluster with a node of the last release.
import { expect } from 'chai'
import { NodeGroup } from '../../support/node/node-group.ts'
import { checkOutRelease, lastRelease } from '../../support/node/released-checkout.ts'
import { applyToAll, untilCurrent } from '../../support/node/remote-planes.ts'
import { expectFreshRedirects, fill, OrderService, read } from '../hybrid/caching-cluster.ts'

describe('proxy-cache in a cluster with a node of the last release @slow', () => {
  it("invalidates a redirect's target and purges each URL on the old node too", async function () {
    await using resources = new AsyncDisposableStack()
    const { dir } = resources.adopt(await checkOutRelease(this, lastRelease.commit), (made) => made.remove())
    const group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    await group.database.query('drop schema public cascade; create schema public')
    const old = await group.start({}, { checkout: dir })
    const current = await group.start()
    await untilCurrent(current, 2)
    const service = new OrderService()
    group.upstream.answer = (request, response) => service.handle(request, response)
    const plugins = [{ name: 'proxy-cache', config: { strategy: 'memory', invalidation: 'cluster' } }]
    const shop = { name: 'shop', url: group.upstream.url, routes: [{ paths: ['/'] }], plugins }
    await applyToAll(current, { services: [shop] })
    await expectFreshRedirects([current], [old, current])

    const paths = ['/a', '/b', '/c']
    for (const path of paths) await fill([old], path)
    await current.askGateway('DELETE', '/proxy-cache?url=127.0.0.1/a&url=127.0.0.1/b')
    const orders = await Promise.all(paths.map((path) => read(old, path)))
    expect(orders.map(({ isHit }) => isHit)).to.deep.equal([false, false, true])
  })
})
