import { expect } from 'chai'
import fc from 'fast-check'
import type { Row } from '../../../../src/base/json.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { ApiRouting } from '../../../../src/kong08/routing/api-routing.ts'
import { Router } from '../../../../src/kong08/routing/router.ts'
import { clientAddressRule } from '../../../../src/proxy/http/client-address.ts'
import { Headers } from '../../../../src/proxy/http/headers.ts'
import type { RoutedRequest } from '../../../../src/proxy/pipeline/match.ts'
import { PluginChains } from '../../../../src/proxy/pipeline/plugin-chains.ts'
import { gatewayHeaders } from '../../../../src/proxy/routing/dialect/gateway-headers.ts'
import { RouteTables } from '../../../../src/proxy/routing/plans/route-tables.ts'
import { RouteRouting } from '../../../../src/proxy/routing/route-routing.ts'
import { anyVariable } from '../../../support/permissive-options.ts'
import { routeId } from '../../../support/proxy/routing.ts'

describe('APIs beside routes', () => {
  it('leaves a request to an API unless the route is more specific, for random pairs @slow', () => {
    fc.assert(
      fc.property(api, route, request, (api, route, { host, path }) => {
        const { router, tables, routing } = routingOfBoth()
        router.patch(null, { id: 'api', created_at: 1, upstream_url: 'http://up', ...api })
        tables.projections.gateway_routes?.patch(null, { id: routeId('1'), ...route })

        const ofApi = exactnessOfApi(api, host, path)
        const ofRoute = exactnessOfRoute(route, host, path)
        const isMore =
          ofApi &&
          ofRoute?.every((value, i) => value >= (ofApi[i] as number)) &&
          ofRoute.some((value, i) => value > (ofApi[i] as number))
        const expected = ofRoute && (!ofApi || isMore) ? routeId('1') : ofApi ? 'api' : undefined
        expect(routing.match(requestOf(host, path))?.subject.id).equal(expected)
      }),
      { numRuns: 3000 },
    )
  })

  it('finds the API of a host with a final dot', () => {
    const { router, routing } = routingOfBoth()
    router.patch(null, { id: 'api', created_at: 1, upstream_url: 'http://up', request_host: 'a.test' })
    expect(routing.match(requestOf('a.test.:8000', '/'))?.subject.id).equal('api')
    expect(routing.match(requestOf('a.test..', '/'))?.subject.id).equal('api')
  })

  it('responds like Kong 3 while it is empty and expects routes, and like Kong 0.8 once it has only APIs', () => {
    const request = requestOf('a.test', '/')
    expect(routingOfBoth().routing.dialect.subject).equal('api')
    const { router, routing } = routingOfBoth(true)
    expect(routing.dialect.notFound(request).body).include('no Route matched')
    router.patch(null, { id: 'api', created_at: 1, upstream_url: 'http://up', request_host: 'a.test' })
    expect(routing.dialect.subject).equal('api')
    expect(routing.match(request)?.subject.id).equal('api')
  })
})

function routingOfBoth(expectsRoutes = false) {
  const [router, tables] = [new Router(), new RouteTables(anyVariable)]
  const chains = new PluginChains([], {} as never)
  const kong08 = new ApiRouting(router, chains, 'troop/1')
  const routing = new RouteRouting({
    clientAddress: clientAddressRule([]),
    tables,
    kong08,
    chains,
    addressesOf: async () => [],
    peerTrust: undefined,
    random: systemRandom,
    headers: gatewayHeaders('troop/1'),
    expectsRoutes,
  })
  return { router, tables, routing }
}

/** The specificity of host and path; undefined without a match. */
type Exactness = readonly [host: number, path: number] | undefined

function exactnessOfApi({ request_host, request_path }: Row, host: string, path: string): Exactness {
  if (request_host === host) return [2, 0]
  if (request_host === '*.test' && host.endsWith('.test')) return [1, 0]
  if (typeof request_path !== 'string') return undefined
  if (request_path === '/') return [0, 0]
  return `${path}/`.startsWith(`${request_path}/`) ? [0, request_path.length] : undefined
}

function exactnessOfRoute({ hosts, paths }: Row, host: string, path: string): Exactness {
  const [name] = (hosts ?? []) as readonly string[]
  const [start] = (paths ?? []) as readonly string[]
  const ofHost = name === host ? 2 : name === '*.test' && host.endsWith('.test') ? 1 : 0
  if ((name && ofHost === 0) || (start && !path.startsWith(start))) return undefined
  return [ofHost, !start || start === '/' ? 0 : start.length]
}

const hosts = fc.constantFrom('a.test', 'b.test', '*.test')
const paths = fc.constantFrom('/', '/a', '/a/b', '/ab')
const orNull = <T>(values: fc.Arbitrary<T>) => fc.option(values, { nil: null })
const api = fc.record({ request_host: orNull(hosts), request_path: orNull(paths) })
const route = fc
  .record({ hosts: orNull(hosts.map((host) => [host])), paths: orNull(paths.map((path) => [path])) })
  .filter(({ hosts, paths }) => hosts !== null || paths !== null)
const request = fc.record({
  host: fc.constantFrom('a.test', 'b.test', 'c.test', 'other'),
  path: fc.constantFrom('/', '/a', '/a/b/c', '/abc', '/c'),
})

function requestOf(host: string, path: string): RoutedRequest {
  const headers = Headers.from(['Host', host])
  const incoming: RoutedRequest['incoming'] = {
    method: 'GET',
    target: path,
    httpVersion: '1.1',
    headers,
    body: null,
    trailers: () => [],
    remoteAddress: '1.2.3.4',
    localPort: 8000,
    encrypted: false,
    upgrade: null,
    receivedAt: 0,
  }
  return { incoming, target: { path, query: undefined, authority: undefined }, headers }
}
