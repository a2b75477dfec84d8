// Recorded requests to a real Kong 3.9.3: which service took them, and what it received.
import { expect } from 'chai'
import { upstreamHost, upstreamPath } from '../../../../src/proxy/routing/plans/upstream-request.ts'
import type { Route } from '../../../../src/proxy/routing/router/route.ts'
import { RouteIndex } from '../../../../src/proxy/routing/router/route-index.ts'
import { makeRoute, requestOf } from '../../../support/proxy/routing.ts'
import { requireSample } from '../../../support/sample.ts'

interface Exchange {
  readonly name: string
  /** Method and target. */
  readonly request: string
  readonly sent: { readonly headers: Readonly<Record<string, string | string[]>> }
  readonly status: number
  readonly body?: { readonly url: string; readonly headers: Readonly<Record<string, string>> }
}

/** The `path` of each service. */
const services: Readonly<Record<string, string | undefined>> = {
  A: '/A',
  B: '/B',
  C: '/C',
  D: '/D',
  slashes: '/s/',
  deep: '/v1/x%20y',
  echo: undefined,
}

/** The routes, in the order in which they were created. */
const routes: readonly (readonly [service: string, fields: Omit<Route, 'id'>])[] = [
  ['A', { hosts: ['plain.example'] }],
  ['B', { hosts: ['plain.example'], paths: ['/b'] }],
  ['C', { hosts: ['plain.example'], paths: ['/b/c'] }],
  ['D', { hosts: ['plain.example'], paths: ['~/b/\\d+$'] }],
  ['A', { hosts: ['*.wild.example'] }],
  ['B', { hosts: ['x.wild.example'] }],
  ['C', { hosts: ['wild.*'] }],
  ['D', { hosts: ['wild.example'], methods: ['PUT'] }],
  ['A', { hosts: ['port.example:8080'] }],
  ['B', { hosts: ['port.example'], paths: ['/any'] }],
  ['A', { hosts: ['head.example'] }],
  ['B', { hosts: ['head.example'], headers: { 'x-one': ['1', 'Two'] } }],
  ['C', { hosts: ['head.example'], headers: { 'x-one': ['1'], 'x-two': ['2'] } }],
  ['D', { hosts: ['head.example'], headers: { 'x-one': ['~*^v\\d+$'] } }],
  ['A', { hosts: ['method.example'], methods: ['GET', 'PATCH'] }],
  ['B', { hosts: ['method.example'], methods: ['REPORT'] }],
  ['C', { hosts: ['method.example'], methods: ['POST'], paths: ['/post'] }],
  ['A', { hosts: ['regex.example'], paths: ['~/id/(?<num>[0-9]+)/'], strip_path: true }],
  ['B', { hosts: ['regex.example'], paths: ['~/id/'], regex_priority: 1 }],
  ['C', { hosts: ['regex.example'], paths: ['~/(?i)case'] }],
  ['D', { hosts: ['regex.example'], paths: ['~/end$'], strip_path: false }],
  ['A', { hosts: ['decoded.example'], paths: ['/a b'] }],
  ['B', { hosts: ['decoded.example'], paths: ['/é'] }],
  ['C', { hosts: ['decoded.example'], paths: ['/p%2Fq'] }],
  ['D', { hosts: ['decoded.example'], paths: ['/dot/'] }],
  ['A', { hosts: ['sni.example'], protocols: ['https'], snis: ['sni.example'] }],
  ['none', { hosts: ['empty.example'] }],
  ['off', { hosts: ['plain.example'], paths: ['/b/c/off'] }],
  ...['echo', 'A', 'slashes', 'deep'].flatMap((service, i) =>
    [true, false].flatMap((strip_path) =>
      ['', 'slash'].map((slash): [string, Omit<Route, 'id'>] => [
        service,
        {
          hosts: [`${strip_path ? 'strip' : 'keep'}${i}${slash}.example`],
          paths: [slash ? '/r/' : '/r'],
          strip_path,
        },
      ]),
    ),
  ),
  ['echo', { hosts: ['up.example'] }],
  ['echo', { hosts: ['host-kept.example'], preserve_host: true }],
]

/** Cases about other things: upstream entities, and routes that are requested without TLS. */
const others = /^host: host_header/

/**
 * Kong finds no route for these, so a route without `hosts` would get them past the plugins of the one for
 * the host.
 */
const otherSpellings = [
  'match: host in upper case',
  'match: host with a dot at the end',
  'host: preserve_host, upper case',
]

describe('the matched route and the forwarded request', () => {
  it('equal the recordings of Kong 3.9.3', function () {
    const recorded = requireSample<Exchange>(this, 'contract/v3/recordings/proxy.jsonl').filter(
      ({ name }) => /^(match|path|path as sent|host): /.test(name) && !others.test(name),
    )
    const serviceOf = new Map<string, string>()
    const index = new RouteIndex({ isServed: ({ id }) => serviceOf.get(id) !== 'off' })
    for (const [i, [service, fields]] of routes.entries()) {
      const route = makeRoute(String(i + 1), fields)
      serviceOf.set(route.id, service)
      index.insert(route)
    }
    const differing = recorded.flatMap((exchange) => {
      const expected = expectedOf(exchange)
      const found = outcomeOf(index, serviceOf, exchange)
      return JSON.stringify(found) === JSON.stringify(expected)
        ? []
        : [{ name: exchange.name, expected, found }]
    })
    expect(differing.filter(({ name }) => !otherSpellings.includes(name))).to.deep.equal([])
    expect(differing.map(({ name }) => name)).to.deep.equal(otherSpellings)
    expect(recorded).to.have.length.above(100)
  })
})

type Outcome = number | { url: string; host: string | undefined; prefix: string | undefined }

function expectedOf({ status, body }: Exchange): Outcome {
  if (status !== 200 || !body) return status
  return { url: body.url, host: body.headers.host, prefix: body.headers['x-forwarded-prefix'] }
}

function outcomeOf(index: RouteIndex, serviceOf: ReadonlyMap<string, string>, exchange: Exchange): Outcome {
  const [method = '', uri = ''] = exchange.request.split(' ')
  const { host, ...headers } = exchange.sent.headers
  const request = requestOf({ method, uri, host: String(host), headers })
  if (request.path === '') return 400
  const match = index.match(request)
  if (!match) return 404
  const service = serviceOf.get(match.route.id) ?? ''
  if (service === 'none') return 503
  if (match.route.protocols?.join() === 'https') return 426
  const { path, prefix } = upstreamPath(match, request.path, services[service])
  const url = path + uri.slice(uri.search(/\?|$/))
  return { url, host: upstreamHost(match.route, String(host), '127.0.0.1:21920'), prefix }
}
