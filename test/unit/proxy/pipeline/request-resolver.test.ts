import { expect } from 'chai'
import { systemClock } from '../../../../src/base/clock.ts'
import type { JsonObject, Row } from '../../../../src/base/json.ts'
import { LogThrottle } from '../../../../src/base/logs/log-throttle.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { kong08Plugins } from '../../../../src/kong08/plugins/plugins.ts'
import { ApiRouting } from '../../../../src/kong08/routing/api-routing.ts'
import { Router } from '../../../../src/kong08/routing/router.ts'
import { definePlugin, type Plugin, Refusal } from '../../../../src/plugins/api/plugin.ts'
import type { PluginRequest } from '../../../../src/plugins/api/request.ts'
import { clientAddressRule } from '../../../../src/proxy/http/client-address.ts'
import { Headers } from '../../../../src/proxy/http/headers.ts'
import type { IncomingRequest } from '../../../../src/proxy/http/request.ts'
import { PluginChains } from '../../../../src/proxy/pipeline/plugin-chains.ts'
import { ReadConsistency } from '../../../../src/proxy/pipeline/read-consistency.ts'
import { RequestResolver, type Resolution } from '../../../../src/proxy/pipeline/request-resolver.ts'
import { noWriter } from '../../../../src/testing/in-process-proxy.ts'
import { ScriptedCatalog } from '../../../../src/testing/scripted-catalog.ts'
import { testCounters } from '../../../support/limits/counters.ts'
import { collect } from '../../../support/proxy/gateway.ts'

const api: Row = { id: 'api', created_at: 1, request_host: 'a.com', upstream_url: 'http://up' }
const bob: Row = { id: 'bob', created_at: 1, username: 'bob', custom_id: null }
const bobsKey: Row = { id: 'key', created_at: 1, consumer_id: 'bob', key: 'k' }
const keyAuth = configured('key-auth', { key_names: ['apikey'], hide_credentials: false })

function configured(name: string, config: JsonObject = {}, more: JsonObject = {}): Row {
  const id = `${name}:${more.consumer_id ?? ''}`
  return { id, created_at: 1, name, api_id: 'api', consumer_id: null, config, enabled: true, ...more }
}

function incoming(target = '/', headers: string[] = []): IncomingRequest {
  return {
    method: 'GET',
    target,
    httpVersion: '1.1',
    body: null,
    trailers: () => [],
    receivedAt: 0,
    headers: Headers.from(['Host', 'a.com', ...headers]),
    remoteAddress: '1.2.3.4',
    localPort: 8000,
    encrypted: false,
    upgrade: null,
  }
}

/** Writes its name, and `config.mark`, into a header of the request. */
function marker(name: string, priority: number, more: Partial<Plugin> = {}): Plugin {
  const access = (request: PluginRequest, config: JsonObject) => {
    request.headers.append('X-Ran', `${name}${config.mark ?? ''}`)
    return undefined
  }
  return definePlugin({ name, priority, phases: { access }, ...more })
}

describe('RequestResolver', () => {
  let catalog: ScriptedCatalog
  let lines: Parameters<typeof collect>[0]

  function resolverOf(...plugins: Plugin[]) {
    const router = new Router()
    catalog = new ScriptedCatalog(router)
    catalog.put('apis', api)
    lines = []
    const logger = collect(lines)
    const clock = systemClock
    const chains = new PluginChains([...kong08Plugins, ...plugins], {
      logger,
      clock,
      random: systemRandom,
      counters: testCounters(),
      writer: noWriter,
    })
    const clientAddress = clientAddressRule([])
    const readConsistency = new ReadConsistency({
      catalog,
      clientAddress,
      trustedIps: [],
      minPositionWaitMs: 1000,
      freshness: undefined,
      clock,
    })
    const logThrottle = new LogThrottle(clock)
    const resolver = new RequestResolver({
      catalog,
      bodyBytesMax: undefined,
      routing: new ApiRouting(router, chains, 'troop/1'),
      readConsistency,
      clientAddress,
      logger,
      logThrottle,
    })
    const client = { abortSignal: new AbortController().signal }
    return { resolve: (incoming: IncomingRequest) => resolver.resolve(incoming, client) }
  }

  function putKeyAuth(): void {
    for (const [entity, row] of [
      ['plugins', keyAuth],
      ['consumers', bob],
      ['keyauth_credentials', bobsKey],
    ] as const) {
      catalog.put(entity, row)
    }
  }

  const ran = ({ request }: Resolution) => request?.headers.all('x-ran')

  it('resolves a request synchronously if all rows are in memory', () => {
    const resolver = resolverOf(marker('after', 900))
    putKeyAuth()
    catalog.put('plugins', configured('after'))
    const resolution = resolver.resolve(incoming('/', ['apikey', 'k']))
    expect(resolution).not.instanceOf(Promise)
    expect((resolution as Resolution).response).equal(undefined)
    expect((resolution as Resolution).request?.consumer).equal(bob)
  })

  it('runs plugins by priority, equal ones in the order of the list', async () => {
    const plugins = [marker('late', 5), marker('first', 50), marker('tie-b', 10), marker('tie-a', 10)]
    const resolver = resolverOf(...plugins)
    for (const name of ['tie-a', 'late', 'tie-b', 'first']) catalog.put('plugins', configured(name))
    expect(ran(await resolver.resolve(incoming()))).deep.equal(['first', 'tie-b', 'tie-a', 'late'])
  })

  describe('with a consumer', () => {
    let resolver: ReturnType<typeof resolverOf>
    const asBob = () => resolver.resolve(incoming('/', ['apikey', 'k']))

    beforeEach(() => {
      const plugins = [
        marker('early', 2000),
        marker('limit', 900),
        marker('shared', 800, { perConsumer: false }),
      ]
      resolver = resolverOf(...plugins)
      putKeyAuth()
    })

    it('replaces the configuration of the API by that of the consumer, for the same plugin only', async () => {
      for (const name of ['limit', 'shared']) catalog.put('plugins', configured(name, { mark: '-api' }))
      catalog.put('plugins', configured('limit', { mark: '-bob' }, { consumer_id: 'bob' }))
      expect(ran(await asBob())).deep.equal(['limit-bob', 'shared-api'])
    })

    const everywhere = (name: string, mark: string, more: JsonObject = {}): Row => ({
      ...configured(name, { mark }, { api_id: null, ...more }),
      id: `${name}:${mark}`,
    })

    it('prefers the configuration for consumer and API, then for the consumer, then for the API, then for all', async () => {
      const rows: Row[] = [
        configured('limit', { mark: '-bob-api' }, { consumer_id: 'bob' }),
        everywhere('limit', '-bob', { consumer_id: 'bob' }),
        configured('limit', { mark: '-api' }),
        everywhere('limit', '-all'),
      ]
      // In whichever order the list has them.
      for (const order of [rows, rows.toReversed()]) {
        for (const row of order) catalog.put('plugins', row)
        for (const row of rows) {
          expect(ran(await asBob())).deep.equal([`limit${(row.config as JsonObject).mark}`])
          catalog.put('plugins', { ...row, enabled: false })
        }
        expect(ran(await asBob())).deep.equal([])
        catalog.remove('plugins', ({ name }) => name === 'limit')
      }
    })

    it('ignores configurations for another API or another consumer', async () => {
      const other = { ...everywhere('limit', '-other', { consumer_id: 'bob' }), api_id: 'other' }
      catalog.put('plugins', other)
      catalog.put('plugins', everywhere('limit', '-eve', { consumer_id: 'eve' }))
      expect(ran(await asBob())).deep.equal([])
    })

    it('looks up plugins twice, however many apply', async () => {
      const asked: string[] = []
      catalog.onLookup = (key) => void asked.push(key)
      for (const consumer_id of [null, 'bob']) {
        catalog.put('plugins', everywhere('limit', `-${consumer_id}`, { consumer_id }))
      }
      await asBob()
      expect(asked.filter((key) => key.includes('plugins'))).deep.equal([
        'plugins:api',
        'consumer_plugins:bob',
      ])
    })

    it('applies a configuration of the consumer without one of the API', async () => {
      catalog.put('plugins', configured('limit', { mark: '-bob' }, { consumer_id: 'bob' }))
      expect(ran(await asBob())).deep.equal(['limit-bob'])
    })

    it('ignores disabled configurations [contract 83, 84]', async () => {
      catalog.put('plugins', configured('limit', { mark: '-api' }))
      catalog.put('plugins', configured('limit', { mark: '-bob' }, { consumer_id: 'bob', enabled: false }))
      expect(ran(await asBob())).deep.equal(['limit-api'])
      catalog.put('plugins', configured('limit', {}, { enabled: false }))
      expect(ran(await asBob())).deep.equal([])
    })

    it('applies the configuration of the API again once that of the consumer is deleted [contract 82]', async () => {
      catalog.put('plugins', configured('limit', { mark: '-api' }))
      const own = configured('limit', { mark: '-bob' }, { consumer_id: 'bob' })
      catalog.put('plugins', own)
      expect(ran(await asBob())).deep.equal(['limit-bob'])
      catalog.remove('plugins', ({ id }) => id === own.id)
      expect(ran(await asBob())).deep.equal(['limit-api'])
    })

    it('keeps the general configuration for plugins that ran earlier or have none per consumer', async () => {
      for (const name of ['early', 'shared']) {
        catalog.put('plugins', configured(name, { mark: '-api' }))
        catalog.put('plugins', configured(name, { mark: '-bob' }, { consumer_id: 'bob' }))
      }
      expect(ran(await asBob())).deep.equal(['early-api', 'shared-api'])
    })

    it('applies the configuration of the API to an anonymous request [contract 115]', async () => {
      catalog.remove('plugins', ({ name }) => name === 'key-auth')
      catalog.put('plugins', configured('limit', { mark: '-1' }))
      catalog.put('plugins', configured('limit', { mark: '-10' }, { consumer_id: 'bob' }))
      expect(ran(await asBob())).deep.equal(['limit-1'])
    })

    it('applies the configuration of the consumer that the last authentication plugin identified', async () => {
      const eve: Row = { id: 'eve', created_at: 1, username: 'eve', custom_id: null }
      const setEve = definePlugin({
        name: 'set-eve',
        priority: 999,
        phases: {
          access(request) {
            request.consumer = eve
            return undefined
          },
        },
      })
      resolver = resolverOf(setEve, marker('limit', 900))
      putKeyAuth()
      for (const row of [
        configured('set-eve'),
        configured('limit', { mark: '-bob' }, { consumer_id: 'bob' }),
        configured('limit', { mark: '-eve' }, { consumer_id: 'eve' }),
      ]) {
        catalog.put('plugins', row)
      }
      expect(ran(await asBob())).deep.equal(['limit-eve'])
    })
  })

  it('ends the access phase with a refusal, and keeps all plugins for the later phases', async () => {
    const resolver = resolverOf(marker('after', 900))
    putKeyAuth()
    catalog.put('plugins', configured('after'))
    const resolution = await resolver.resolve(incoming())
    expect(resolution.response?.status).equal(401)
    expect(ran(resolution)).deep.equal([])
    expect(resolution.steps.map(({ plugin }) => plugin.name)).deep.equal(['key-auth', 'after'])
  })

  it('ends the access phase with a response of a plugin, synchronous or not', async () => {
    for (const answer of [{ status: 204 }, Promise.resolve({ status: 204 })]) {
      const answering = definePlugin({ name: 'answering', priority: 5, phases: { access: () => answer } })
      const resolver = resolverOf(answering, marker('after', 1))
      catalog.put('plugins', configured('answering'))
      catalog.put('plugins', configured('after'))
      const resolution = await resolver.resolve(incoming())
      expect(resolution.response).deep.equal({ status: 204 })
      expect(ran(resolution)).deep.equal([])
    }
  })

  it('refuses requests that need a missing plugin, and logs that once', async () => {
    const resolver = resolverOf()
    catalog.put('plugins', configured('not-here'))
    for (let i = 0; i < 3; i++) expect((await resolver.resolve(incoming())).response?.status).equal(503)
    expect(lines.map(({ sentence }) => sentence)).deep.equal([
      'requests answered 503: this node cannot run a row that concerns them',
    ])
  })

  it('ignores a missing plugin that is disabled or configured for another consumer', async () => {
    const resolver = resolverOf()
    catalog.put('plugins', configured('not-here', {}, { enabled: false }))
    catalog.put('plugins', configured('not-here', {}, { consumer_id: 'eve' }))
    expect((await resolver.resolve(incoming())).response).equal(undefined)
  })

  it('refuses a consumer with a missing plugin', async () => {
    const resolver = resolverOf()
    putKeyAuth()
    catalog.put('plugins', configured('not-here', {}, { consumer_id: 'bob' }))
    expect((await resolver.resolve(incoming('/?apikey=k'))).response?.status).equal(503)
  })

  it('responds with 500 if a plugin throws or rejects, and logs its name', async () => {
    const boom = () => {
      throw new Error('boom')
    }
    for (const access of [boom, async () => boom()]) {
      const resolver = resolverOf(definePlugin({ name: 'broken', priority: 5, phases: { access } }))
      catalog.put('plugins', configured('broken'))
      const { response } = await resolver.resolve(incoming())
      expect(response).deep.include({ status: 500, body: { message: 'An unexpected error occurred' } })
      expect(lines[0]?.fields).include({ plugin: 'broken' })
    }
  })

  it('responds with 500 to an error outside plugins, in the first attempt and in later ones', async () => {
    const resolver = resolverOf()
    let views = 0
    const { view } = catalog
    catalog.view = (onLookup) => {
      views++
      return views % 2 === 1 ? view.call(catalog, onLookup) : (null as never)
    }
    let held = 0
    catalog.onLookup = async () => catalog.put('apis', { ...api, upstream_url: `http://up-${held++}` })
    expect((await resolver.resolve(incoming())).response?.status).equal(500)
    catalog.view = () => null as never
    expect((await resolver.resolve(incoming())).response?.status).equal(500)
    expect(lines.map(({ sentence }) => sentence)).deep.equal([
      'requests answered 500: they cannot be resolved',
    ])
  })

  it('responds with 503 during an outage of the datastore, never 401, 403 or 404, and normally afterwards', async () => {
    const resolver = resolverOf()
    putKeyAuth()
    const back = catalog.away()
    expect((await resolver.resolve(incoming('/?apikey=k'))).response?.status).equal(503)
    back()
    catalog.onLookup = (key) => {
      if (key.startsWith('keyauth_credentials'))
        return Promise.reject(Object.assign(new Error(), { code: 'unknown' }))
      return undefined
    }
    expect((await resolver.resolve(incoming('/?apikey=k'))).response?.status).equal(503)
    catalog.onLookup = () => undefined
    expect((await resolver.resolve(incoming('/?apikey=k'))).response).equal(undefined)
  })

  it('responds with 503 while the catalog receives no changes, even without a matching API', async () => {
    const resolver = resolverOf()
    catalog.view = () => {
      throw Object.assign(new Error(), { code: 'unknown' })
    }
    const unknown = incoming('/', ['Host', 'nobody.com'])
    expect((await resolver.resolve(unknown)).response?.status).equal(503)
  })

  describe('when rows change during a request', () => {
    const deleteApi = () => {
      catalog.remove('plugins', ({ api_id }) => api_id === 'api')
      catalog.remove('apis', ({ id }) => id === 'api')
    }

    it('responds with 404 if API and key-auth are deleted during the lookup of plugins', async () => {
      const resolver = resolverOf()
      putKeyAuth()
      let held = 0
      catalog.onLookup = async () => {
        if (held++ === 0) deleteApi()
      }
      expect((await resolver.resolve(incoming())).response?.status).equal(404)
    })

    it('applies the new key-auth if an API is deleted and created again with the same host', async () => {
      const resolver = resolverOf()
      putKeyAuth()
      let held = 0
      catalog.onLookup = async () => {
        if (held++ > 0) return
        deleteApi()
        catalog.put('apis', { ...api, id: 'again' })
        catalog.put('plugins', { ...keyAuth, id: 'again', api_id: 'again' })
      }
      expect((await resolver.resolve(incoming())).response?.status).equal(401)
    })

    it('refuses a request whose key is deleted after its lookup', async () => {
      const resolver = resolverOf()
      putKeyAuth()
      let held = 0
      catalog.onLookup = async (key) => {
        if (key.startsWith('consumers:') && held++ === 0) catalog.remove('keyauth_credentials', () => true)
      }
      expect((await resolver.resolve(incoming('/?apikey=k'))).response?.status).equal(403)
    })

    it('drops the refusal of a plugin that is deleted meanwhile', async () => {
      const resolver = resolverOf()
      putKeyAuth()
      let held = 0
      catalog.onLookup = async (key) => {
        if (key === 'keyauth_credentials:new' && held++ === 0)
          catalog.put('keyauth_credentials', { ...bobsKey, id: 'other', key: 'new' })
        if (key === 'consumers:bob' && held++ === 1) catalog.remove('plugins', () => true)
      }
      const resolution = await resolver.resolve(incoming('/?apikey=new'))
      expect(resolution.response).equal(undefined)
      expect(resolution.request?.consumer).equal(null)
    })

    it('forwards by the current row if the API changes during a lookup', async () => {
      const resolver = resolverOf()
      let held = 0
      catalog.onLookup = async () => {
        if (held++ === 0) catalog.put('apis', { ...api, upstream_url: 'http://new' })
      }
      const { request, response } = await resolver.resolve(incoming())
      expect(response).equal(undefined)
      expect(request?.api.upstream_url).equal('http://new')
    })

    it('starts each attempt without the changes of earlier ones', async () => {
      const resolver = resolverOf(marker('mark', 10))
      catalog.put('plugins', configured('mark', { mark: 1 }))
      let held = 0
      catalog.onLookup = async () => {
        if (held++ === 0) catalog.put('apis', { ...api, preserve_host: true })
      }
      expect(ran(await resolver.resolve(incoming()))).deep.equal(['mark1'])
    })

    it('continues when another API or another key changes', async () => {
      const resolver = resolverOf()
      putKeyAuth()
      let held = 0
      catalog.onLookup = async () => {
        held++
        catalog.put('apis', { ...api, id: 'other', request_host: `host-${held}.com` })
        catalog.put('keyauth_credentials', { ...bobsKey, id: 'other', key: `key-${held}` })
      }
      expect((await resolver.resolve(incoming('/?apikey=k'))).response).equal(undefined)
      // Plugins of the API, the key, the consumer, plugins of the consumer.
      expect(held).equal(4)
    })

    it('responds with 503 and Retry-After after a limited number of attempts', async () => {
      const resolver = resolverOf()
      let held = 0
      catalog.onLookup = async () => {
        held++
        catalog.put('apis', { ...api, upstream_url: `http://up-${held}` })
      }
      const { response } = await resolver.resolve(incoming())
      expect(response?.status).equal(503)
      expect(response?.headers).have.property('Retry-After')
      expect(held).equal(5)
    })
  })

  it('serves robots.txt itself, and responds with 400 to a target without a path', async () => {
    const resolver = resolverOf()
    expect((await resolver.resolve(incoming('/robots.txt?x'))).response).include({
      status: 200,
      body: 'User-agent: *\nDisallow: /\n',
    })
    expect((await resolver.resolve(incoming('*'))).response?.status).equal(400)
  })

  it('prefers the host of a target in absolute form to Host', async () => {
    const resolver = resolverOf()
    const named = await resolver.resolve(incoming('http://nobody.com/', []))
    expect(named.response?.body).deep.include({ request_path: '/', request_host: ['nobody.com'] })
  })

  it('accepts refusals that a plugin throws or rejects with', async () => {
    for (const access of [
      () => {
        throw new Refusal(418, 'tea')
      },
      () => Promise.reject(new Refusal(418, 'tea')),
    ]) {
      const resolver = resolverOf(definePlugin({ name: 'teapot', priority: 5, phases: { access } }))
      catalog.put('plugins', configured('teapot'))
      expect((await resolver.resolve(incoming())).response).deep.include({
        status: 418,
        body: { message: 'tea' },
      })
    }
  })
})
