import { expect } from 'chai'
import type { Row } from '../../../../src/base/json.ts'
import { LogThrottle } from '../../../../src/base/logs/log-throttle.ts'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { Deadline, deadlineBuffer } from '../../../../src/base/threads/deadline.ts'
import { LookupUnavailable } from '../../../../src/catalog/errors.ts'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { clientAddressRule } from '../../../../src/proxy/http/client-address.ts'
import { Headers } from '../../../../src/proxy/http/headers.ts'
import type { Client, IncomingRequest } from '../../../../src/proxy/http/request.ts'
import { PluginChains } from '../../../../src/proxy/pipeline/plugin-chains.ts'
import { ReadConsistency } from '../../../../src/proxy/pipeline/read-consistency.ts'
import { RequestResolver, type Resolution } from '../../../../src/proxy/pipeline/request-resolver.ts'
import type { ScriptedCatalog } from '../../../../src/testing/scripted-catalog.ts'
import { standaloneHost } from '../../../../src/testing/standalone-host.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { lookUpAnyRow } from '../../../support/plugins/late-lookup.ts'
import { collect } from '../../../support/proxy/gateway.ts'
import { routeId } from '../../../support/proxy/routing.ts'
import { scriptedRouting } from '../../../support/proxy/scripted-routing.ts'
import { settle } from '../../catalog/world.ts'

const service: Row = { id: 'service', created_at: 1, protocol: 'http', host: 'old', port: 80, enabled: true }
const renewed: Row = { ...service, host: 'new' }
const waitMs = 700
const looking = definePlugin({
  name: 'looking',
  phases: { access: (_request, _config, tools) => lookUpAnyRow(tools) },
})
const lookingRow: Row = { id: 'looking', name: 'looking', config: {}, enabled: true }

function requestWithPosition(position: string | undefined, headers: readonly string[] = []): IncomingRequest {
  const own = position === undefined ? [] : ['x-troop-min-position', position]
  return {
    method: 'GET',
    target: '/',
    httpVersion: '1.1',
    body: null,
    trailers: () => [],
    receivedAt: 0,
    headers: Headers.read(['Host', 'a.com', ...own, ...headers]),
    remoteAddress: '10.0.0.1',
    localPort: 8000,
    encrypted: false,
    upgrade: null,
  }
}

/** The catalog is at position 2, and has a route to the service. */
function configured(): ReturnType<typeof scriptedRouting> {
  const host = standaloneHost({ logger: silentLogger, clock: new ManualClock(), random: systemRandom })
  const scripted = scriptedRouting({ chains: new PluginChains([looking], host) })
  scripted.catalog.put('gateway_services', service)
  scripted.catalog.put('gateway_routes', { id: routeId('1'), hosts: ['a.com'], service: 'service' })
  scripted.catalog.rewind(2)
  return scripted
}

describe('request with X-Troop-Min-Position', () => {
  let catalog: ScriptedCatalog
  let clock: ManualClock
  let lines: Parameters<typeof collect>[0]

  function resolverOf({
    trustedIps = [] as string[],
    freshness = undefined as Deadline | undefined,
  } = {}): RequestResolver {
    const scripted = configured()
    catalog = scripted.catalog
    clock = new ManualClock()
    lines = []
    const logger = collect(lines)
    const clientAddress = clientAddressRule(trustedIps)
    return new RequestResolver({
      catalog,
      bodyBytesMax: undefined,
      clientAddress,
      logger,
      routing: scripted.routing,
      readConsistency: new ReadConsistency({
        catalog,
        clientAddress,
        trustedIps,
        minPositionWaitMs: waitMs,
        freshness,
        clock,
      }),
      logThrottle: new LogThrottle(clock),
    })
  }

  const patient: Client = { abortSignal: new AbortController().signal }
  const status = (resolution: Resolution | Promise<Resolution>) => (resolution as Resolution).response?.status
  const upstreamOf = ({ request, response }: Resolution) => response?.status ?? request?.service?.host

  it('is resolved synchronously if the position is applied', () => {
    const resolver = resolverOf()
    for (const position of ['0', '1', '2', '002']) {
      expect(
        upstreamOf(resolver.resolve(requestWithPosition(position), patient) as Resolution),
        position,
      ).equal('old')
    }
  })

  it('does not wait for the catalog without the header', () => {
    const resolver = resolverOf()
    catalog.position = () => expect.fail()
    const client: Client = {
      get abortSignal(): AbortSignal {
        return expect.fail()
      },
    }
    expect(upstreamOf(resolver.resolve(requestWithPosition(undefined), client) as Resolution)).equal('old')
  })

  it('waits for the position, and is resolved as of then', async () => {
    const resolver = resolverOf()
    const resolved = resolver.resolve(requestWithPosition('3'), patient)
    await settle()
    expect(catalog.waitedFor).deep.equal([3])
    catalog.put('gateway_services', renewed)
    expect(upstreamOf(await resolved)).equal('new')
    expect(catalog.waitedFor).deep.equal([])
  })

  it('gets 503 with Retry-After after its maximum wait, never an older state', async () => {
    const resolver = resolverOf()
    const resolved = resolver.resolve(requestWithPosition('4'), patient)
    catalog.put('gateway_services', renewed)
    clock.advance(waitMs - 1)
    await settle()
    expect(catalog.waitedFor).deep.equal([4])
    clock.advance(1)
    expect(await resolved).deep.include({
      match: null,
      request: null,
      steps: [],
      response: {
        status: 503,
        body: { message: 'X-Troop-Min-Position: position 4 is not applied on this node yet' },
        headers: { 'Retry-After': '1' },
      },
    })
    expect(catalog.waitedFor).deep.equal([])
    expect(lines.map(({ sentence }) => sentence)).deep.equal([
      'requests answered 503: their minimum position is not applied',
    ])
  })

  it('stops waiting when the client disconnects', async () => {
    const resolver = resolverOf()
    const client = new AbortController()
    const resolved = resolver.resolve(requestWithPosition('99'), { abortSignal: client.signal })
    client.abort()
    await resolved
    expect(catalog.waitedFor).deep.equal([])
  })

  it('gets 503 at once while too many requests wait, and waits again afterwards @slow', async () => {
    const resolver = resolverOf()
    const clients = Array.from({ length: 1000 }, () => new AbortController())
    const waiting = clients.map(({ signal }) =>
      resolver.resolve(requestWithPosition('99'), { abortSignal: signal }),
    )
    expect(status(resolver.resolve(requestWithPosition('99'), patient))).equal(503)
    expect(status(resolver.resolve(requestWithPosition('2'), patient)), 'what is there needs no room').equal(
      undefined,
    )
    clients[0]?.abort()
    await waiting[0]
    expect(resolver.resolve(requestWithPosition('99'), patient)).instanceOf(Promise)
    clock.advance(waitMs)
    expect((await Promise.all(waiting)).map(status)).deep.equal(Array(1000).fill(503))
    await settle()
    expect(catalog.waitedFor).deep.equal([])
  })

  it('is checked again in each attempt, since a restored datastore can lose positions', async () => {
    const resolver = resolverOf()
    catalog.put('gateway_plugins', lookingRow)
    let held = 0
    catalog.onLookup = async () => {
      if (held++ > 0) return
      catalog.put('gateway_services', renewed)
      catalog.rewind(1)
    }
    expect(upstreamOf(await resolver.resolve(requestWithPosition('2'), patient))).equal(503)
    held = 0
    expect(upstreamOf(await resolver.resolve(requestWithPosition('1'), patient))).equal('new')
  })

  it('gets 503 if the position is lost in a restore before the response', async () => {
    const resolver = resolverOf()
    const resolved = resolver.resolve(requestWithPosition('3'), patient)
    catalog.put('gateway_services', renewed)
    catalog.rewind(2)
    expect(upstreamOf(await resolved)).equal(503)
  })

  it('gets 503 while the node receives no changes, at once and while waiting', async () => {
    const resolver = resolverOf()
    const client = new AbortController()
    const waiting = resolver.resolve(requestWithPosition('3'), { abortSignal: client.signal })
    catalog.position = catalog.view = () => {
      throw new LookupUnavailable('anything')
    }
    expect(status(resolver.resolve(requestWithPosition('3'), patient))).equal(503)
    client.abort()
    expect(status(await waiting)).equal(503)
  })

  it('gets 400 for an invalid position, with name and value', () => {
    const resolver = resolverOf()
    for (const value of ['', 'x', '-1', '+1', '1.0', '1e3', '0x1', '1 2', '٣']) {
      const { response } = resolver.resolve(requestWithPosition(value), patient) as Resolution
      expect(response?.status, value).equal(400)
      expect(response?.body, value).deep.equal({
        message: `X-Troop-Min-Position: expected a non-negative integer, as X-Troop-Position of a write gives it, got "${value}"`,
      })
    }
    const twice = resolver.resolve(
      requestWithPosition('1', ['X-Troop-Min-Position', '2']),
      patient,
    ) as Resolution
    expect(JSON.stringify(twice.response?.body)).match(/got \\"1, 2\\"/)
    const long = resolver.resolve(requestWithPosition('x'.repeat(10_000)), patient) as Resolution
    expect(JSON.stringify(long.response?.body).length).below(200)
    expect(lines).deep.equal([])
  })

  it('waits for a position beyond the largest number', async () => {
    const resolver = resolverOf()
    for (const value of ['9007199254740993', '9'.repeat(400)]) {
      const resolved = resolver.resolve(requestWithPosition(value), patient)
      await settle()
      expect(catalog.waitedFor).deep.equal([Number.MAX_SAFE_INTEGER])
      clock.advance(waitMs)
      expect(status(await resolved)).equal(503)
    }
  })

  it('is treated as any other if the client is not in trusted_ips', () => {
    const outside = ['X-Forwarded-For', '8.8.8.8']
    for (const [trustedIps, headers] of [
      [['192.168.0.0/16'], []],
      // An untrusted client behind a trusted proxy.
      [['10.0.0.0/8'], outside],
    ] as const) {
      const resolver = resolverOf({ trustedIps: [...trustedIps] })
      for (const position of ['99', 'x']) {
        const resolution = resolver.resolve(requestWithPosition(position, headers), patient) as Resolution
        expect(upstreamOf(resolution)).equal('old')
      }
    }
    for (const headers of [[], ['X-Forwarded-For', '10.2.3.4']]) {
      const resolver = resolverOf({ trustedIps: ['10.0.0.0/8'] })
      expect(resolver.resolve(requestWithPosition('99', headers), patient)).instanceOf(Promise)
      expect(status(resolver.resolve(requestWithPosition('x', headers), patient))).equal(400)
    }
  })
})

describe('request to a node with a maximum staleness', () => {
  const resolverWith = (freshness: Deadline, clock: ManualClock) => {
    const { catalog, routing } = configured()
    const clientAddress = clientAddressRule([])
    const common = { catalog, clientAddress, clock, logger: collect([]) }
    const resolver = new RequestResolver({
      ...common,
      bodyBytesMax: undefined,
      routing,
      readConsistency: new ReadConsistency({
        ...common,
        trustedIps: [],
        minPositionWaitMs: waitMs,
        freshness,
      }),
      logThrottle: new LogThrottle(clock),
    })
    return { catalog, resolver }
  }
  const patient: Client = { abortSignal: new AbortController().signal }
  const made = () => {
    const clock = new ManualClock()
    clock.advance(1)
    const freshness = new Deadline(deadlineBuffer(), clock)
    return { clock, freshness, ...resolverWith(freshness, clock) }
  }

  it('is served while the node is fresh, not before or after', () => {
    const { clock, freshness, resolver } = made()
    const status = () =>
      (resolver.resolve(requestWithPosition(undefined), patient) as Resolution).response?.status
    expect(status()).to.equal(503)
    freshness.set({ monotonic: 100, wall: 100 })
    expect(status()).to.equal(undefined)
    clock.advance(100)
    expect(status()).to.equal(503)
    freshness.set({ monotonic: 200, wall: 200 })
    expect(status()).to.equal(undefined)
  })

  it('gets 503 if the node becomes stale during a lookup', async () => {
    const { clock, freshness, catalog, resolver } = made()
    freshness.set({ monotonic: 100, wall: 100 })
    catalog.put('gateway_plugins', lookingRow)
    const looked = Promise.withResolvers<void>()
    catalog.onLookup = () => looked.promise
    const resolution = resolver.resolve(requestWithPosition(undefined), patient)
    clock.advance(100)
    looked.resolve()
    expect((await resolution).response).to.include({ status: 503 })
    expect((await resolution).response?.headers).to.have.property('Retry-After')
  })
})
