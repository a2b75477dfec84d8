// The response to a write waits until the other nodes have invalidated its URL.
import { once } from 'node:events'
import type { OutgoingHttpHeaders, ServerResponse } from 'node:http'
import { expect } from 'chai'
import { SharedCache, sharedCacheBuffer } from '../../../../src/base/threads/shared-cache.ts'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { route } from '../../../support/proxy/models.ts'
import { forEachProtocol } from '../../../support/proxy/protocol-variants.ts'
import { until } from '../../../support/wait.ts'

forEachProtocol('proxy-cache with invalidation: cluster', (way) => {
  const json = { 'Content-Type': 'application/json' }
  let releases: AsyncDisposableStack
  let gateway: TestGateway
  let upstream: Upstream
  let cache: SharedCache
  /** Each function releases one response. */
  let acknowledgements: (() => void)[]
  /** The hashes that were sent to the other nodes. */
  let published: number[]

  beforeEach(async () => {
    releases = new AsyncDisposableStack()
    cache = new SharedCache(sharedCacheBuffer(2 ** 18))
    acknowledgements = []
    published = []
    upstream = releases.adopt(await new Upstream().start(), (one) => one.stop())
    const invalidate = (hashes: readonly number[]) => {
      published.push(...hashes)
      return new Promise<void>((resolve) => acknowledgements.push(resolve))
    }
    gateway = await new TestGateway({ lane: way.lane, responseCache: cache, invalidate }).start()
    releases.defer(() => gateway.stop())
    for (const invalidation of ['cluster', 'node']) {
      const config = await route.complete('proxy-cache', { strategy: 'memory', invalidation })
      route.forward(gateway, { path: `/${invalidation}`, url: upstream.url }).addPlugin('proxy-cache', config)
    }
    handleWith((response) => response.writeHead(200, json).end('{}'))
  })
  afterEach(() => releases.disposeAsync())

  function handleWith(answer: (response: ServerResponse) => void): void {
    upstream.answer = (request, response) => request.resume().on('end', () => answer(response))
  }

  const put = (path: string) => way.ask(gateway, path, { method: 'PUT', body: '{}' })
  const cacheStatusOf = async (path: string) => (await way.ask(gateway, path)).headers['x-cache-status']
  const openRequests = () => new ProxyCounters(gateway.counters).get('open')

  for (const bytes of [0, 10, 3_000_000])
    it(`delays a response of ${bytes} bytes until the other nodes have invalidated its URL, and then sends all of it`, async () => {
      const body = 'x'.repeat(bytes)
      handleWith((response) => response.writeHead(bytes ? 200 : 204).end(body))
      let hasAnswer = false
      const answered = put('/cluster').finally(() => {
        hasAnswer = true
      })
      await until(() => acknowledgements.length === 1)
      await put('/node')
      expect([hasAnswer, acknowledgements.length]).to.deep.equal([false, 1])
      acknowledgements[0]?.()
      expect(String((await answered).body)).to.equal(body)
    })

  it('does not wait for a write that the service has rejected', async () => {
    handleWith((response) => response.writeHead(409).end())
    expect([(await put('/cluster')).status, acknowledgements]).to.deep.equal([409, []])
  })

  it('sends the status of a response that is aborted during the wait, and then aborts too', async () => {
    const begun = Promise.withResolvers<ServerResponse>()
    handleWith((response) => {
      response.writeHead(200).flushHeaders()
      begun.resolve(response)
    })
    const { answer } = way.begin(gateway, '/cluster', { method: 'DELETE' })
    await until(() => acknowledgements.length === 1)
    await begun.promise.then((response) => response.destroy())
    await until(() => new ProxyCounters(gateway.counters).get('upstreamOpen') === 0)
    acknowledgements[0]?.()
    const { status, body } = await answer
    expect([status, await body.toArray().catch(() => 'broken')]).to.deep.equal([200, 'broken'])
    await until(() => openRequests() === 0)
  })

  it('ends the exchange of a client that disconnects meanwhile', async () => {
    const begun = Promise.withResolvers<ServerResponse>()
    handleWith((response) => response.writeHead(200).write('begun', () => begun.resolve(response)))
    const { answer, abandon } = way.begin(gateway, '/cluster', { method: 'DELETE' })
    answer.catch(() => undefined)
    const closed = once(await begun.promise, 'close')
    await until(() => acknowledgements.length === 1)
    abandon()
    await closed
    acknowledgements[0]?.()
    await until(() => openRequests() === 0)
  })

  it('invalidates for a write whose client disconnects before the service responds', async () => {
    await cacheStatusOf('/cluster')
    handleWith(() => {})
    const { answer, abandon } = way.begin(gateway, '/cluster', { method: 'DELETE' })
    answer.catch(() => undefined)
    await until(() => upstream.requests === 2)
    abandon()
    await until(() => acknowledgements.length === 1)
    handleWith((response) => response.writeHead(200, json).end('{}'))
    expect(await cacheStatusOf('/cluster')).to.equal('Miss')
  })

  it('invalidates the other spellings of a path', async () => {
    for (const written of ['/node/%7Eann%40shop', '/node//./~Ann@shop']) {
      await cacheStatusOf('/node/~ann@shop')
      await put(written)
      expect(await cacheStatusOf('/node/~ann@shop'), written).to.equal('Miss')
    }
  })

  /** Expects that a write, whose response has these headers, invalidates its own path and `paths`. */
  async function expectInvalidated(written: string, headers: OutgoingHttpHeaders, paths: string[]) {
    published = []
    acknowledgements = []
    handleWith((response) => response.writeHead(303, headers).end())
    const answered = put(written)
    await until(() => acknowledgements.length === 1)
    acknowledgements[0]?.()
    expect((await answered).status).to.equal(303)
    const hashes = [written, ...paths].map((path) => SharedCache.hashOf(`test${path}`))
    expect(published, JSON.stringify(headers)).to.have.members(hashes)
  }

  async function addShop() {
    const url = `${upstream.url}/v1`
    const shop = route.forward(gateway, { path: '/shop', url, stripsPath: true })
    const config = { strategy: 'memory', invalidation: 'cluster' }
    shop.addPlugin('proxy-cache', await route.complete('proxy-cache', config))
    return shop
  }

  it('invalidates the URLs on its host in Location and Content-Location, and no others', async () => {
    // The references resolve as in RFC 3986, 5.4.
    const locations: Record<string, string[]> = {
      '/cluster/7?page=2#top': ['/cluster/7'],
      '../8': ['/cluster/8'],
      '.': ['/cluster/7/'],
      '?done': [],
      '': [],
      'https://ann@TEST.:8443/Cluster/%37': ['/cluster/7'],
      '//test': ['/'],
      [Buffer.from('/café').toString('latin1')]: ['/café'],
      '/100%': ['/100%'],
      'http://other/cluster/7': [],
      '//test.other/cluster/7': [],
      'http://test@other/cluster/7': [],
      'ftp://test/cluster/7': [],
      'urn:order:7': [],
      'http://[test/cluster/7': [],
    }
    for (const [Location, paths] of Object.entries(locations))
      await expectInvalidated('/cluster/7/cancel', { Location }, paths)
    // The gateway passes on only the first `Location`.
    const repeated = { Location: ['/a', '/dropped'], 'Content-Location': ['/a', '/b,c', '/d'] }
    await expectInvalidated('/cluster/7/cancel', repeated, ['/a', '/b,c', '/d'])
  })

  it("translates a Location with the service's own host or path to the client's URL", async () => {
    await addShop()
    for (const [written, Location, paths] of [
      ['/shop/orders', '/v1/orders/7', ['/v1/orders/7', '/shop/orders/7']],
      ['/shop', `${upstream.url}/v1/7`, ['/v1/7', '/shop/7']],
      ['/shop/', '/v1', ['/v1', '/shop']],
      ['/shop/orders', '/shop/orders/7', ['/shop/orders/7']],
      ['/shop/orders', '/v10/7', ['/v10/7']],
      ['/cluster', `${upstream.url}/cluster/7`, ['/cluster/7']],
    ] as const)
      await expectInvalidated(written, { Location }, [...paths])
  })

  it('waits for the invalidation of a Location that a plugin has rewritten', async () => {
    const replace = { headers: ['Location:/cluster/7'], json: ['id:7'] }
    ;(await addShop()).addPlugin(
      'response-transformer',
      await route.complete('response-transformer', { replace }),
    )
    await cacheStatusOf('/cluster/7')
    handleWith((response) => response.writeHead(201, { ...json, Location: 'urn:order:7' }).end('{"id":0}'))
    let hasAnswer = false
    const answered = put('/shop').finally(() => {
      hasAnswer = true
    })
    await until(() => published.includes(SharedCache.hashOf('test/cluster/7')))
    acknowledgements[0]?.()
    handleWith((response) => response.writeHead(200, json).end('{}'))
    expect([await cacheStatusOf('/cluster/7'), hasAnswer]).to.deep.equal(['Miss', false])
    acknowledgements[1]?.()
    const { headers, body } = await answered
    expect([headers.location, String(body)]).to.deep.equal(['/cluster/7', '{"id":"7"}'])
  })

  it('ignores the Location of a rejected write, and with invalidation: node', async () => {
    await cacheStatusOf('/node/7')
    for (const [path, status] of Object.entries({ '/cluster': 409, '/node': 201 })) {
      handleWith((response) => response.writeHead(status, { Location: '/node/7' }).end())
      await put(path)
    }
    expect([await cacheStatusOf('/node/7'), published]).to.deep.equal(['Hit', []])
  })

  it('drops only the responses of plugins with cluster invalidation after missed invalidations', async () => {
    const statuses = async () => [await cacheStatusOf('/cluster'), await cacheStatusOf('/node')]
    await statuses()
    expect(await statuses()).to.deep.equal(['Hit', 'Hit'])
    cache.advanceEpoch()
    expect(await statuses()).to.deep.equal(['Miss', 'Hit'])
  })

  const misses = {
    'an invalidation': () => cache.outdate('test/cluster'),
    'a gap': () => cache.advanceEpoch(),
  }
  for (const [event, happen] of Object.entries(misses))
    it(`serves no response that was requested before ${event} and arrived after it`, async () => {
      handleWith((response) => {
        if (upstream.requests === 1) happen()
        response.writeHead(200, json).end('{}')
      })
      const get = () => cacheStatusOf('/cluster')
      expect([await get(), await get(), await get()]).to.deep.equal(['Miss', 'Miss', 'Hit'])
    })
})
