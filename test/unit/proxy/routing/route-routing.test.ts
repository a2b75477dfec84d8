import { posix } from 'node:path'
import { expect } from 'chai'
import fc from 'fast-check'
import type { Row } from '../../../../src/base/json.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { ApiRouting } from '../../../../src/kong08/routing/api-routing.ts'
import { Router } from '../../../../src/kong08/routing/router.ts'
import { clientAddressRule } from '../../../../src/proxy/http/client-address.ts'
import { PathAmbiguous } from '../../../../src/proxy/http/errors.ts'
import { Headers } from '../../../../src/proxy/http/headers.ts'
import type { RoutedRequest } from '../../../../src/proxy/pipeline/match.ts'
import { PluginChains } from '../../../../src/proxy/pipeline/plugin-chains.ts'
import { gatewayHeaders } from '../../../../src/proxy/routing/dialect/gateway-headers.ts'
import { RouteTables } from '../../../../src/proxy/routing/plans/route-tables.ts'
import { RouteRouting } from '../../../../src/proxy/routing/route-routing.ts'
import { anyVariable } from '../../../support/permissive-options.ts'
import { itHolds } from '../../../support/property.ts'
import { routeId } from '../../../support/proxy/routing.ts'

describe('RouteRouting', () => {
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

  it('compares net.dst.port with the public port of the listener, whatever Host says', () => {
    const { tables, routing } = routingOfBoth(false, ['80:8000'])
    for (const port of ['80', '8000', '9000'])
      tables.projections.gateway_routes?.patch(null, {
        id: routeId(port),
        expression: `net.dst.port == ${port}`,
      })
    for (const host of ['a.test', 'a.test:9000'])
      expect(routing.match(requestOf(host, '/'))?.subject.id).equal(routeId('80'))
  })

  itHolds('rejects paths that common servers read as those of another route', 5000, (numRuns) => {
    const anyRoute = fc.constantFrom('/', '/a', '/a/b', '/ab', '~/a/.*b')
    const pieces = ['a', 'b', '/', '/..', '/.', '%2F', '\\', '%5C', '%61', '%2e%2E', '%25', '%252F']
    const path = fc.array(fc.constantFrom(...pieces), { maxLength: 8 }).map((parts) => `/${parts.join('')}`)
    const servers = [
      (path: string) => posix.normalize(unescape(path)),
      (path: string) => posix.normalize(unescape(path).replaceAll('\\', '/')),
      (path: string) => unescape(new URL(`http://up${path}`).pathname),
    ]
    fc.assert(
      fc.property(anyRoute, anyRoute, path, (one, other, path) => {
        const { tables, routing } = routingOfBoth()
        for (const [i, paths] of [[one], [other]].entries())
          tables.projections.gateway_routes?.patch(null, {
            id: routeId(`${i + 1}`),
            paths,
            strip_path: false,
          })
        const matchOf = (path: string) => routing.match(requestOf('a.test', path))
        try {
          const match = matchOf(path)
          const sent = match?.open(requestOf('a.test', path), '', {}).path ?? ''
          for (const server of match?.subject.id ? servers : [])
            expect([match?.subject, {}]).deep.include(matchOf(encodeURI(server(sent)))?.subject)
        } catch (error) {
          if (!(error instanceof PathAmbiguous)) throw error
        }
      }),
      { numRuns, seed: 1 },
    )
  })

  it('returns 421 if a route with snis would take the request on a connection for its host', () => {
    const { tables, routing } = routingOfBoth()
    for (const [i, name] of ['c.test', 'd.test'].entries())
      tables.projections.gateway_routes?.patch(null, { id: routeId(`${i + 1}`), hosts: [name], snis: [name] })
    tables.projections.gateway_routes?.patch(null, { id: routeId('4'), expression: 'tls.sni == "e.test"' })
    tables.projections.gateway_routes?.patch(null, { id: routeId('3'), paths: ['/'] })
    const outcome = (host: string, servername: string | false) => {
      const request = requestOf(host, '/')
      const match = routing.match({
        ...request,
        incoming: { ...request.incoming, encrypted: true, connection: { servername } },
      })
      return match?.answer?.status ?? match?.subject.id
    }
    expect([outcome('d.test', 'c.test'), outcome('d.test', false)]).deep.equal([421, 421])
    expect([outcome('d.test', 'd.test'), outcome('D.test.:443', 'D.TEST.')]).deep.equal([
      routeId('2'),
      routeId('2'),
    ])
    expect([outcome('e.test', 'c.test'), outcome('e.test', 'e.test')]).deep.equal([421, routeId('4')])
    expect(outcome('other.test', 'c.test')).equal(routeId('3'))
  })

  it('finds the API of a host with a final dot', () => {
    const { router, routing } = routingOfBoth()
    router.patch(null, { id: 'api', created_at: 1, upstream_url: 'http://up', request_host: 'a.test' })
    expect(routing.match(requestOf('a.test.:8000', '/'))?.subject.id).equal('api')
    expect(routing.match(requestOf('a.test..', '/'))?.subject.id).equal('api')
  })

  it('matches each interpretation of a path once', () => {
    const { router, tables, routing } = routingOfBoth()
    router.patch(null, { id: 'api', created_at: 1, upstream_url: 'http://up/base', request_path: '/' })
    tables.projections.gateway_routes?.patch(null, { id: routeId('1'), paths: ['/b'] })
    const match = router.match.bind(router)
    let matches = 0
    router.match = (...input) => {
      matches++
      return match(...input)
    }
    // It has several hundred interpretations.
    const path = `${'/a'.repeat(12)}///..\\/../..a%5C..\\%5C/....%2F%5C/...%2F..%5C\\/../..a%2F//../..\\..%2F..`
    expect(routing.match(requestOf('a.test', path))?.subject.id).equal('api')
    expect(matches).within(100, 1000)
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

function routingOfBoth(expectsRoutes = false, portMaps: readonly string[] = []) {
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
    headers: gatewayHeaders('troop/1', { portMaps }),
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
