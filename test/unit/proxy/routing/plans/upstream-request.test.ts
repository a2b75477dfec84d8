import { expect } from 'chai'
import type { ServiceRow } from '../../../../../src/model/entity-rows.ts'
import { changedService, serviceUpstream } from '../../../../../src/proxy/routing/plans/service-upstream.ts'
import {
  type UpstreamPath,
  upstreamHost,
  upstreamPath,
} from '../../../../../src/proxy/routing/plans/upstream-request.ts'
import type { Route } from '../../../../../src/proxy/routing/router/route.ts'
import { RouteIndex } from '../../../../../src/proxy/routing/router/route-index.ts'
import { makeRoute, requestOf } from '../../../../support/proxy/routing.ts'

function forwarded(fields: Omit<Route, 'id'>, uri: string, servicePath?: string): UpstreamPath | undefined {
  const index = new RouteIndex()
  index.insert(makeRoute('1', fields))
  const request = requestOf({ uri })
  const match = index.match(request)
  return match ? upstreamPath(match, request.path, servicePath) : undefined
}

describe('upstreamPath', () => {
  it('joins the path of the service and the rest with one slash', () => {
    const requests = ['/r', '/r/', '/r/x', '/rx']
    const cases: [service: string, route: string, strip_path: boolean, paths: (string | undefined)[]][] = [
      ['/', '/r', true, ['/', '/', '/x', '/x']],
      ['/', '/r/', true, [undefined, '/', '/x', undefined]],
      ['/', '/r', false, ['/r', '/r/', '/r/x', '/rx']],
      ['/s', '/r', true, ['/s', '/s/', '/s/x', '/s/x']],
      ['/s', '/r/', true, [undefined, '/s/', '/s/x', undefined]],
      ['/s', '/r', false, ['/s/r', '/s/r/', '/s/r/x', '/s/rx']],
      ['/s/', '/r', true, ['/s', '/s/', '/s/x', '/s/x']],
      ['/s/', '/r/', true, [undefined, '/s/', '/s/x', undefined]],
      ['/s/', '/', true, ['/s/r', '/s/r/', '/s/r/x', '/s/rx']],
    ]
    for (const [service, route, strip_path, paths] of cases) {
      for (const path of [route, `~${route}`]) {
        const found = requests.map((uri) => forwarded({ paths: [path], strip_path }, uri, service)?.path)
        expect(found, `${service} ${path} ${strip_path}`).deep.equal(paths)
      }
    }
  })

  it('keeps the path of the service for the root', () => {
    const paths = ['/', '/s', '/s/'].map((service) => forwarded({ hosts: ['s.test'] }, '/', service)?.path)
    expect(paths).deep.equal(['/', '/s', '/s/'])
  })

  it('does not escape the path of the service through dot segments after the prefix', () => {
    const paths = ['/r../x', '/r./x', '/r..', '/r..x'].map(
      (uri) => forwarded({ paths: ['/r'] }, uri, '/s')?.path,
    )
    expect(paths).deep.equal(['/s/x', '/s/x', '/s', '/s/..x'])
  })

  it('escapes what a request line can not contain', () => {
    expect(forwarded({ hosts: ['s.test'] }, '/%C3%A9%20%5C%2F"[;]')?.path).equal('/%C3%A9%20%5C%2F%22[;]')
  })

  it('reports the prefix that was stripped, in bytes of UTF-8 and without line ends', () => {
    expect(forwarded({ paths: ['/é b'] }, '/%C3%A9%20b/x')).deep.equal({ path: '/x', prefix: '/\xc3\xa9 b' })
    expect(forwarded({ paths: ['~/[^x]+'] }, '/a%0D%0AHost:b/x')?.prefix).equal('/a%0D%0AHost:b/')
    expect(forwarded({ paths: ['/'] }, '/x')?.prefix).equal(undefined)
    expect(forwarded({ paths: ['/x'], strip_path: false }, '/x')?.prefix).equal(undefined)
  })

  it('strips nothing for gRPC', () => {
    expect(forwarded({ protocols: ['grpc'], paths: ['/a.B'] }, '/a.B/C')?.path).equal('/a.B/C')
  })
})

describe('upstreamHost', () => {
  it("is the client's Host with preserve_host, else that of the service", () => {
    const route = makeRoute('1', { preserve_host: true })
    expect(upstreamHost(route, 'S.test:77', 'u.test')).equal('S.test:77')
    expect(upstreamHost(route, undefined, 'u.test')).equal('u.test')
    expect(upstreamHost(makeRoute('1', {}), 's.test', 'u.test')).equal('u.test')
  })
})

describe('serviceUpstream', () => {
  it('includes the port unless it is the default of the scheme', () => {
    const services = [
      { protocol: 'http', port: 8080 },
      { protocol: 'grpc', port: 80 },
      { protocol: 'https', port: 443 },
    ]
    const names = services.map(
      (one) => serviceUpstream({ id: 's', host: 'u.test', ...one } as ServiceRow, null).authority,
    )
    expect(names).deep.equal(['u.test:8080', 'u.test', 'u.test'])
  })

  it('accepts numbers as strings from the changes of a plugin, and null for the default', () => {
    const service = { id: 's', protocol: 'http', host: 'u.test', port: 8080, retries: 1 } as ServiceRow
    const changed = changedService(service, { port: '80', read_timeout: '250', retries: null })
    const upstream = serviceUpstream(changed, null)
    expect(upstream).include({ port: 80, authority: 'u.test' })
    expect(upstream.service).include({ readMs: 250, retries: 5 })
  })
})
