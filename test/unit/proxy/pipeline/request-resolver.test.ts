import { expect } from 'chai'
import { systemClock } from '../../../../src/base/clock.ts'
import { TroopError } from '../../../../src/base/errors.ts'
import type { JsonObject, Row } from '../../../../src/base/json.ts'
import { LogThrottle } from '../../../../src/base/logs/log-throttle.ts'
import { ParseRejected } from '../../../../src/base/parsing/parse-memory.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { routePlugins } from '../../../../src/node/host/plugins.ts'
import { BodyBudgetSpent } from '../../../../src/plugins/api/body-hold.ts'
import type { NodeRequest } from '../../../../src/plugins/api/internal-request.ts'
import { definePlugin, type Plugin, Refusal } from '../../../../src/plugins/api/plugin.ts'
import type { PluginAnswer, PluginRequest } from '../../../../src/plugins/api/request.ts'
import type { ShippedPlugin } from '../../../../src/plugins/api/shipped.ts'
import { clientAddressRule } from '../../../../src/proxy/http/client-address.ts'
import {
  NotFresh,
  PathAmbiguous,
  PositionNotReached,
  RowUnusable,
} from '../../../../src/proxy/http/errors.ts'
import { Headers } from '../../../../src/proxy/http/headers.ts'
import type { IncomingRequest } from '../../../../src/proxy/http/request.ts'
import type { Admission } from '../../../../src/proxy/pipeline/fair-share.ts'
import { PluginChains } from '../../../../src/proxy/pipeline/plugin-chains.ts'
import { ReadConsistency } from '../../../../src/proxy/pipeline/read-consistency.ts'
import { RequestResolver, type Resolution } from '../../../../src/proxy/pipeline/request-resolver.ts'
import { captureLines, type Line } from '../../../../src/testing/captured-lines.ts'
import type { ScriptedCatalog } from '../../../../src/testing/scripted-catalog.ts'
import { standaloneHost } from '../../../../src/testing/standalone-host.ts'
import { lookUpAnyRow } from '../../../support/plugins/late-lookup.ts'
import { routeId } from '../../../support/proxy/routing.ts'
import { scriptedRouting } from '../../../support/proxy/scripted-routing.ts'

const [shopId, otherId, bobId, eveId] = [routeId('1'), routeId('2'), routeId('3'), routeId('4')]
const service: Row = { id: 'service', created_at: 1, protocol: 'http', host: 'up', port: 80, enabled: true }
const route: Row = { id: shopId, created_at: 1, hosts: ['a.com'], service: 'service' }
const bob: Row = { id: bobId, created_at: 1, username: 'bob', custom_id: null }
const bobsKey: Row = { id: 'key', created_at: 1, consumer: bobId, key: 'k' }
const keyAuth = configured('key-auth', { key_names: ['apikey'], key_in_header: true, key_in_query: true })

function configured(name: string, config: JsonObject = {}, more: JsonObject = {}): Row {
  const id = `${name}:${more.consumer ?? ''}`
  const scope = { route: shopId, service: null, consumer: null }
  return { id, created_at: 1, name, ...scope, config, enabled: true, ...more }
}

/** Makes a request wait for the catalog. A route's own rows are all in memory. */
const looking = definePlugin({
  name: 'looking',
  priority: 1,
  phases: { access: (_request, _config, tools) => lookUpAnyRow(tools) },
})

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
  let lines: Line[]
  let bodyBytesMax: number | undefined
  afterEach(() => {
    bodyBytesMax = undefined
  })

  function resolverOf(...plugins: ShippedPlugin[]) {
    lines = []
    const logger = captureLines((line) => lines.push(line))
    const clock = systemClock
    const host = standaloneHost({ logger, clock, random: systemRandom })
    const chains = new PluginChains(routePlugins(plugins), host)
    const scripted = scriptedRouting({ chains })
    catalog = scripted.catalog
    catalog.put('gateway_services', service)
    catalog.put('gateway_routes', route)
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
      bodyBytesMax,
      routing: scripted.routing,
      readConsistency,
      clientAddress,
      logger,
      logThrottle,
    })
    const client = { abortSignal: new AbortController().signal }
    return {
      resolve: (incoming: IncomingRequest, admission?: Admission) =>
        resolver.resolve(incoming, client, admission),
    }
  }

  function putKeyAuth(): void {
    for (const [entity, row] of [
      ['gateway_plugins', keyAuth],
      ['gateway_consumers', bob],
      ['gateway_keyauth_credentials', bobsKey],
    ] as const) {
      catalog.put(entity, row)
    }
  }

  const ran = ({ request }: Resolution) => request?.headers.all('x-ran')

  it('resolves a request synchronously if all rows are in memory', () => {
    const resolver = resolverOf(marker('after', 900))
    putKeyAuth()
    catalog.put('gateway_plugins', configured('after'))
    const resolution = resolver.resolve(incoming('/', ['apikey', 'k']))
    expect(resolution).not.instanceOf(Promise)
    expect((resolution as Resolution).response).equal(undefined)
    expect((resolution as Resolution).request?.consumer).equal(bob)
  })

  it('runs plugins by priority, equal ones in the order of the list', async () => {
    const plugins = [marker('late', 5), marker('first', 50), marker('tie-b', 10), marker('tie-a', 10)]
    const resolver = resolverOf(...plugins)
    for (const name of ['tie-a', 'late', 'tie-b', 'first']) catalog.put('gateway_plugins', configured(name))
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

    it('replaces the configuration of the route by that of the consumer, for the same plugin only', async () => {
      for (const name of ['limit', 'shared'])
        catalog.put('gateway_plugins', configured(name, { mark: '-route' }))
      catalog.put('gateway_plugins', configured('limit', { mark: '-bob' }, { consumer: bobId }))
      expect(ran(await asBob())).deep.equal(['limit-bob', 'shared-route'])
    })

    const everywhere = (name: string, mark: string, more: JsonObject = {}): Row => ({
      ...configured(name, { mark }, { route: null, ...more }),
      id: `${name}:${mark}`,
    })

    it('prefers the configuration for consumer and route, then for the consumer, then for the route, then for all', async () => {
      const rows: Row[] = [
        configured('limit', { mark: '-bob-route' }, { consumer: bobId }),
        everywhere('limit', '-bob', { consumer: bobId }),
        configured('limit', { mark: '-route' }),
        everywhere('limit', '-all'),
      ]
      // In whichever order the list has them.
      for (const order of [rows, rows.toReversed()]) {
        for (const row of order) catalog.put('gateway_plugins', row)
        for (const row of rows) {
          expect(ran(await asBob())).deep.equal([`limit${(row.config as JsonObject).mark}`])
          catalog.put('gateway_plugins', { ...row, enabled: false })
        }
        expect(ran(await asBob())).deep.equal([])
        catalog.remove('gateway_plugins', ({ name }) => name === 'limit')
      }
    })

    it('ignores configurations for another route or another consumer', async () => {
      const other = { ...everywhere('limit', '-other', { consumer: bobId }), route: otherId }
      catalog.put('gateway_plugins', other)
      catalog.put('gateway_plugins', everywhere('limit', '-eve', { consumer: eveId }))
      expect(ran(await asBob())).deep.equal([])
    })

    it('looks up plugins once, however many apply', async () => {
      const asked: string[] = []
      catalog.onLookup = (key) => void asked.push(key)
      for (const consumer of [null, bobId])
        catalog.put('gateway_plugins', everywhere('limit', `-${consumer}`, { consumer }))
      await asBob()
      expect(asked.filter((key) => key.includes('plugins'))).deep.equal([`gateway_plugins_consumer:${bobId}`])
    })

    it('applies a configuration of the consumer without one of the route', async () => {
      catalog.put('gateway_plugins', configured('limit', { mark: '-bob' }, { consumer: bobId }))
      expect(ran(await asBob())).deep.equal(['limit-bob'])
    })

    it('ignores disabled configurations', async () => {
      catalog.put('gateway_plugins', configured('limit', { mark: '-route' }))
      catalog.put(
        'gateway_plugins',
        configured('limit', { mark: '-bob' }, { consumer: bobId, enabled: false }),
      )
      expect(ran(await asBob())).deep.equal(['limit-route'])
      catalog.put('gateway_plugins', configured('limit', {}, { enabled: false }))
      expect(ran(await asBob())).deep.equal([])
    })

    it('applies the configuration of the route again once that of the consumer is deleted', async () => {
      catalog.put('gateway_plugins', configured('limit', { mark: '-route' }))
      const own = configured('limit', { mark: '-bob' }, { consumer: bobId })
      catalog.put('gateway_plugins', own)
      expect(ran(await asBob())).deep.equal(['limit-bob'])
      catalog.remove('gateway_plugins', ({ id }) => id === own.id)
      expect(ran(await asBob())).deep.equal(['limit-route'])
    })

    it('keeps the general configuration for plugins that ran earlier', async () => {
      catalog.put('gateway_plugins', configured('early', { mark: '-route' }))
      catalog.put('gateway_plugins', configured('early', { mark: '-bob' }, { consumer: bobId }))
      expect(ran(await asBob())).deep.equal(['early-route'])
    })

    it('applies the configuration of the route to an anonymous request', async () => {
      catalog.remove('gateway_plugins', ({ name }) => name === 'key-auth')
      catalog.put('gateway_plugins', configured('limit', { mark: '-1' }))
      catalog.put('gateway_plugins', configured('limit', { mark: '-10' }, { consumer: bobId }))
      expect(ran(await asBob())).deep.equal(['limit-1'])
    })

    it('applies the configuration of the consumer that the last authentication plugin identified', async () => {
      const eve: Row = { id: eveId, created_at: 1, username: 'eve', custom_id: null }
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
        configured('limit', { mark: '-bob' }, { consumer: bobId }),
        configured('limit', { mark: '-eve' }, { consumer: eveId }),
      ]) {
        catalog.put('gateway_plugins', row)
      }
      expect(ran(await asBob())).deep.equal(['limit-eve'])
    })
  })

  it('ends the access phase with a rejection, and keeps all plugins for the later phases', async () => {
    const resolver = resolverOf(marker('after', 900))
    putKeyAuth()
    catalog.put('gateway_plugins', configured('after'))
    const resolution = await resolver.resolve(incoming())
    expect(resolution.response?.status).equal(401)
    expect(ran(resolution)).deep.equal([])
    expect(resolution.steps.map(({ plugin }) => plugin.name)).deep.equal(['key-auth', 'after'])
  })

  it('ends the access phase with a response of a plugin, synchronous or not', async () => {
    for (const answer of [{ status: 204 }, Promise.resolve({ status: 204 })]) {
      const answering = definePlugin({ name: 'answering', priority: 5, phases: { access: () => answer } })
      const resolver = resolverOf(answering, marker('after', 1))
      catalog.put('gateway_plugins', configured('answering'))
      catalog.put('gateway_plugins', configured('after'))
      const resolution = await resolver.resolve(incoming())
      expect(resolution.response).deep.equal({ status: 204 })
      expect(ran(resolution)).deep.equal([])
    }
  })

  it('rejects requests that need a missing plugin, and logs that once', async () => {
    const resolver = resolverOf()
    catalog.put('gateway_plugins', configured('not-here'))
    for (let i = 0; i < 3; i++) expect((await resolver.resolve(incoming())).response?.status).equal(503)
    expect(lines.map(({ sentence }) => sentence)).deep.equal([
      'requests answered 503: this node cannot run a row that concerns them',
    ])
  })

  it('ignores a missing plugin that is disabled or configured for another consumer', async () => {
    const resolver = resolverOf()
    catalog.put('gateway_plugins', configured('not-here', {}, { enabled: false }))
    catalog.put('gateway_plugins', configured('not-here', {}, { consumer: eveId }))
    expect((await resolver.resolve(incoming())).response).equal(undefined)
  })

  it('rejects a consumer with a missing plugin', async () => {
    const resolver = resolverOf()
    putKeyAuth()
    catalog.put('gateway_plugins', configured('not-here', {}, { consumer: bobId }))
    expect((await resolver.resolve(incoming('/?apikey=k'))).response?.status).equal(503)
  })

  it('responds with 500 if a plugin throws or rejects, and logs its name', async () => {
    const boom = () => {
      throw new Error('boom')
    }
    for (const access of [boom, async () => boom()]) {
      const resolver = resolverOf(definePlugin({ name: 'broken', priority: 5, phases: { access } }))
      catalog.put('gateway_plugins', configured('broken'))
      const { response } = await resolver.resolve(incoming())
      expect(response?.status).equal(500)
      expect(JSON.parse(String(response?.body))).include({ message: 'An unexpected error occurred' })
      expect(lines[0]?.fields).include({ plugin: 'broken' })
    }
  })

  it('responds with 500 to an error outside plugins, in the first attempt and in later ones', async () => {
    const resolver = resolverWith(looking)
    let views = 0
    const { view } = catalog
    catalog.view = (onLookup) => {
      views++
      return views % 2 === 1 ? view.call(catalog, onLookup) : (null as never)
    }
    let held = 0
    catalog.onLookup = async () => catalog.put('gateway_services', { ...service, host: `up-${held++}` })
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
    const back = catalog.makeUnreachable()
    expect((await resolver.resolve(incoming('/?apikey=k'))).response?.status).equal(503)
    back()
    catalog.onLookup = (key) => {
      if (key.startsWith('gateway_keyauth_credentials'))
        return Promise.reject(Object.assign(new Error(), { code: 'unknown' }))
      return undefined
    }
    expect((await resolver.resolve(incoming('/?apikey=k'))).response?.status).equal(503)
    catalog.onLookup = () => undefined
    expect((await resolver.resolve(incoming('/?apikey=k'))).response).equal(undefined)
  })

  it('responds with 503 while the catalog receives no changes, even without a matching route', async () => {
    const resolver = resolverOf()
    catalog.view = () => {
      throw Object.assign(new Error(), { code: 'unknown' })
    }
    const unknown = incoming('/', ['Host', 'nobody.com'])
    expect((await resolver.resolve(unknown)).response?.status).equal(503)
  })

  describe('when rows change during a request', () => {
    const deleteRoute = () => {
      catalog.remove('gateway_plugins', (row) => row.route === shopId)
      catalog.remove('gateway_routes', ({ id }) => id === shopId)
    }

    it('responds with 404 if route and key-auth are deleted during the lookup of a key', async () => {
      const resolver = resolverOf()
      putKeyAuth()
      let held = 0
      catalog.onLookup = async () => {
        if (held++ === 0) deleteRoute()
      }
      expect((await resolver.resolve(incoming('/?apikey=wrong'))).response?.status).equal(404)
    })

    it('applies the new key-auth if a route is deleted and created again with the same host', async () => {
      const resolver = resolverOf()
      putKeyAuth()
      let held = 0
      catalog.onLookup = async () => {
        if (held++ > 0) return
        deleteRoute()
        catalog.put('gateway_routes', { ...route, id: otherId })
        catalog.put('gateway_plugins', { ...keyAuth, id: 'again', route: otherId })
      }
      expect((await resolver.resolve(incoming('/?apikey=wrong'))).response?.status).equal(401)
    })

    it('rejects a request whose key is deleted after its lookup', async () => {
      const resolver = resolverOf()
      putKeyAuth()
      let held = 0
      catalog.onLookup = async (key) => {
        if (key.startsWith('gateway_consumers_id:') && held++ === 0)
          catalog.remove('gateway_keyauth_credentials', () => true)
      }
      expect((await resolver.resolve(incoming('/?apikey=k'))).response?.status).equal(401)
    })

    it('drops the rejection of a plugin that is deleted meanwhile', async () => {
      const resolver = resolverOf()
      putKeyAuth()
      let held = 0
      catalog.onLookup = async (key) => {
        if (key === 'gateway_keyauth_credentials_key:new' && held++ === 0)
          catalog.put('gateway_keyauth_credentials', { ...bobsKey, id: 'other', key: 'new' })
        if (key === `gateway_consumers_id:${bobId}` && held++ === 1)
          catalog.remove('gateway_plugins', () => true)
      }
      const resolution = await resolver.resolve(incoming('/?apikey=new'))
      expect(resolution.response).equal(undefined)
      expect(resolution.request?.consumer).equal(null)
    })

    it('forwards by the current row if the route changes during a lookup', async () => {
      const resolver = resolverWith(looking)
      let held = 0
      catalog.onLookup = async () => {
        if (held++ === 0) catalog.put('gateway_services', { ...service, host: 'new' })
      }
      const { request, response } = await resolver.resolve(incoming())
      expect(response).equal(undefined)
      expect(request?.service?.host).equal('new')
    })

    it('starts each attempt without the changes of earlier ones', async () => {
      const resolver = resolverWith(marker('mark', 10), looking)
      let held = 0
      catalog.onLookup = async () => {
        if (held++ === 0) catalog.put('gateway_routes', { ...route, preserve_host: true })
      }
      expect(ran(await resolver.resolve(incoming()))).deep.equal(['mark'])
    })

    it('continues when another route or another key changes', async () => {
      const resolver = resolverOf()
      putKeyAuth()
      let held = 0
      catalog.onLookup = async () => {
        held++
        catalog.put('gateway_routes', { ...route, id: otherId, hosts: [`host-${held}.com`] })
        catalog.put('gateway_keyauth_credentials', { ...bobsKey, id: 'other', key: `key-${held}` })
      }
      expect((await resolver.resolve(incoming('/?apikey=k'))).response).equal(undefined)
      // The key, the consumer, and the consumer's plugins.
      expect(held).equal(3)
    })

    it('responds with 503 and Retry-After after a limited number of attempts', async () => {
      const resolver = resolverWith(looking)
      let held = 0
      catalog.onLookup = async () => {
        held++
        catalog.put('gateway_services', { ...service, host: `up-${held}` })
      }
      const { response } = await resolver.resolve(incoming())
      expect(response?.status).equal(503)
      expect(response?.headers).have.property('Retry-After')
      expect(held).equal(5)
    })
  })

  it('responds with 400 to a target without a path', async () => {
    const resolver = resolverOf()
    expect((await resolver.resolve(incoming('*'))).response?.status).equal(400)
  })

  it('prefers the host of a target in absolute form to Host', async () => {
    const resolver = resolverOf()
    const named = await resolver.resolve(incoming('http://nobody.com/', []))
    expect(named.response?.status).equal(404)
    expect((await resolver.resolve(incoming('http://a.com/'))).response).equal(undefined)
  })

  it('accepts a Refusal that a plugin throws, or rejects its promise with', async () => {
    for (const access of [
      () => {
        throw new Refusal(418, 'tea')
      },
      () => Promise.reject(new Refusal(418, 'tea')),
    ]) {
      const resolver = resolverOf(definePlugin({ name: 'teapot', priority: 5, phases: { access } }))
      catalog.put('gateway_plugins', configured('teapot'))
      const { response } = await resolver.resolve(incoming())
      expect([response?.status, JSON.parse(String(response?.body)).message]).deep.equal([418, 'tea'])
    }
  })

  /** Configures all of the plugins. */
  function resolverWith(...plugins: ShippedPlugin[]) {
    const resolver = resolverOf(...plugins)
    for (const { name } of plugins) catalog.put('gateway_plugins', configured(name))
    return resolver
  }

  function acting(name: string, priority: number, act: (request: NodeRequest) => unknown): Plugin {
    const access = (request: PluginRequest) => act(request as NodeRequest) as PluginAnswer | undefined
    return definePlugin({ name, priority, phases: { access } })
  }

  const failures: [error: Error, status: number, level: string, sentence: string, fields: string[]][] = [
    [new RowUnusable('vault', { id: 'v' }, 'sealed'), 503, 'error', 'cannot run a row', ['route', 'error']],
    [new NotFresh(), 503, 'warn', 'may be missing changes', []],
    [new PositionNotReached(9), 503, 'warn', 'minimum position', ['route', 'error']],
    [new BodyBudgetSpent(), 503, 'warn', 'budget for bodies', ['route', 'error']],
    [new ParseRejected(1, true), 503, 'warn', 'no memory to parse', ['route', 'error', 'plugin']],
    [new PathAmbiguous('/a', 'match'), 400, 'warn', 'path is ambiguous', ['route', 'error']],
    [new TroopError('unknown', 'away'), 503, 'warn', 'datastore is unreachable', ['route', 'error']],
    [new TroopError('write-failed', 'away'), 503, 'warn', 'cannot write', ['route', 'error', 'plugin']],
    [new Error('bug'), 500, 'error', 'a plugin failed', ['route', 'error', 'plugin']],
  ]
  for (const [error, status, level, sentence, fields] of failures)
    it(`responds with ${status} and logs "${sentence}" once, as ${level}`, async () => {
      const resolver = resolverWith(acting('a', 1, () => Promise.reject(error)))
      await resolver.resolve(incoming())
      const resolution = await resolver.resolve(incoming())
      expect(resolution).include({ error, plugin: 'a' }).and.nested.include({ 'response.status': status })
      expect(lines.map((line) => line.level)).deep.equal([level])
      expect(lines[0]?.sentence).include(sentence)
      expect(lines[0]?.fields).keys('keptBack', ...fields)
    })

  it('logs the failures of different plugins separately', async () => {
    for (const error of [new Error('bug'), new TroopError('write-failed', 'away')]) {
      const failing = (name: string) =>
        acting(name, 1, ({ headers }) => (headers.has(name) && Promise.reject(error)) || undefined)
      const resolver = resolverWith(failing('a'), failing('b'))
      for (const name of ['a', 'b']) await resolver.resolve(incoming('/', [name, '1']))
      expect(lines.map(({ fields }) => fields.plugin)).deep.equal(['a', 'b'])
    }
  })

  it('reports the plugin that has responded, and none for a request that passes', async () => {
    const gate = acting('gate', 2, ({ headers }) => (headers.has('stop') ? { status: 204 } : undefined))
    const resolver = resolverWith(gate, marker('late', 1))
    expect((await resolver.resolve(incoming('/', ['stop', '1']))).plugin).equal('gate')
    expect((await resolver.resolve(incoming())).plugin).equal(undefined)
  })

  it('rejects a body that is declared larger than the limit before any plugin runs', async () => {
    bodyBytesMax = 10
    const resolver = resolverWith(marker('a', 1))
    const send = (bytes: string) => resolver.resolve(incoming('/', ['Content-Length', bytes]))
    const passed = await send('10')
    expect([passed.response, passed.request?.bodyLimit?.bytesMax]).deep.equal([undefined, 10])
    const refused = await send('11')
    expect(refused.response).include({ status: 413 }).and.nested.include({ 'headers.Connection': 'close' })
    expect(ran(refused)).deep.equal([])
  })

  it("lets a canary choose before a plugin that needs the variant, and sheds by that variant's share", async () => {
    const noteVariant = (request: NodeRequest) => {
      request.variantKey = String(request.headers.get('variant'))
    }
    const canary = { ...marker('canary', 1), open: () => ({ noteVariant, access: () => undefined }) }
    const seen: unknown[] = []
    const reader = acting('reader', 2, ({ variantKey }) => void seen.push(variantKey))
    const admission = { admit: (_kind, _row, variant) => variant !== 'full' } as Admission
    for (const more of [{ needsVariant: true }, { followsVariant: () => true }]) {
      const resolver = resolverWith({ ...reader, ...more }, canary)
      expect((await resolver.resolve(incoming('/', ['variant', 'free']), admission)).response).equal(
        undefined,
      )
      const shed = await resolver.resolve(incoming('/', ['variant', 'full']), admission)
      expect([shed.response?.status, shed.plugin]).deep.equal([503, undefined])
    }
    await resolverWith({ ...reader, needsVariant: true }).resolve(incoming())
    expect(seen).deep.equal(['free', 'free', undefined])
  })

  describe('with work that a plugin leaves for the end of the access phase', () => {
    const refuse = () => Promise.reject(new Refusal(403, 'no'))
    const fail = () => Promise.reject(new Error('bug'))

    it('runs afterAccess after the others have passed or rejected the request, but not after a failure', async () => {
      for (const [act, status, count] of [
        [() => undefined, undefined, 1],
        [() => ({ status: 204 }), 204, 1],
        [refuse, 403, 1],
        [fail, 500, 0],
      ] as const) {
        let calls = 0
        const session = acting('owner', 2, (request) => {
          request.afterAccess = () => void calls++
        })
        const { response, plugin } = await resolverWith(session, acting('late', 1, act)).resolve(incoming())
        expect([response?.status, plugin, calls]).deep.equal([status, status && 'late', count])
      }
    })

    const deferred: Readonly<Record<string, object>> = {
      afterAccess: { afterAccess: fail },
      lastAccess: { lastAccess: fail },
      'the preparation of a stand-in': { substitute: { kind: 'cache', plugin: 'owner', prepare: fail } },
    }
    for (const [title, members] of Object.entries(deferred))
      it(`attributes a failure in ${title} to its owner`, async () => {
        const owner = {
          ...acting('owner', 2, (request) => void Object.assign(request, members)),
          needsFinalRequest: true,
        }
        const resolution = await resolverWith(marker('early', 3), owner, marker('late', 1)).resolve(
          incoming(),
        )
        expect([resolution.response?.status, resolution.plugin, ran(resolution)]).deep.equal([
          500,
          'owner',
          ['early', 'late'],
        ])
      })
  })

  it("drops a consumer's plugins when a plugin removes the consumer, unless it has presented a credential", async () => {
    for (const [credential, expected] of [
      [null, []],
      [bobsKey, ['guard']],
    ] as const) {
      const resolver = resolverOf(
        acting('identify', 3, (request) => void Object.assign(request, { consumer: bob, credential })),
        acting('forget', 2, (request) => void Object.assign(request, { consumer: null })),
        marker('guard', 1),
      )
      for (const name of ['identify', 'forget']) catalog.put('gateway_plugins', configured(name))
      catalog.put('gateway_plugins', configured('guard', {}, { consumer: bobId }))
      expect(ran(await resolver.resolve(incoming()))).deep.equal(expected)
    }
  })

  it('runs the security plugin of a consumer that is identified after a model call, and runs no such plugin twice', async () => {
    const resolver = resolverWith(
      marker('first', 6),
      { ...marker('model', 5), callsModel: true },
      acting('identify', 4, (request) => void Object.assign(request, { consumer: bob })),
      { ...marker('general', 3), precedesModel: () => true },
      { ...marker('own', 2), precedesModel: () => true },
      marker('last', 1),
    )
    for (const name of ['first', 'model', 'own'])
      catalog.put('gateway_plugins', configured(name, { mark: '+' }, { consumer: bobId }))
    expect(ran(await resolver.resolve(incoming()))).deep.equal([
      'first',
      'general',
      'own',
      'model',
      'own+',
      'last',
    ])
  })
})
