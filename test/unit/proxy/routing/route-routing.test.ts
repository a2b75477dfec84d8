import { posix } from 'node:path'
import { expect } from 'chai'
import fc from 'fast-check'
import { PathAmbiguous } from '../../../../src/proxy/http/errors.ts'
import { Headers } from '../../../../src/proxy/http/headers.ts'
import type { RoutedRequest } from '../../../../src/proxy/pipeline/match.ts'
import { itHolds } from '../../../support/property.ts'
import { routeId } from '../../../support/proxy/routing.ts'
import { scriptedRouting } from '../../../support/proxy/scripted-routing.ts'

describe('RouteRouting', () => {
  it('compares net.dst.port with the public port of the listener, whatever Host says', () => {
    const { tables, routing } = scriptedRouting({ portMaps: ['80:8000'] })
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
        const { tables, routing } = scriptedRouting()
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
    const { tables, routing } = scriptedRouting()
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

  it('matches each interpretation of a path once', () => {
    const { tables, routing } = scriptedRouting()
    for (const [i, path] of ['/', '/b'].entries())
      tables.projections.gateway_routes?.patch(null, { id: routeId(`${i + 1}`), paths: [path] })
    const match = tables.routes.match.bind(tables.routes)
    let matches = 0
    tables.routes.match = (...input) => {
      matches++
      return match(...input)
    }
    // It has several hundred interpretations.
    const path = `${'/a'.repeat(12)}///..\\/../..a%5C..\\%5C/....%2F%5C/...%2F..%5C\\/../..a%2F//../..\\..%2F..`
    expect(routing.match(requestOf('a.test', path))?.subject.id).equal(routeId('1'))
    expect(matches).within(100, 1000)
  })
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
