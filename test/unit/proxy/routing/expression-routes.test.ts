import { expect } from 'chai'
import fc from 'fast-check'
import type { RouteRow } from '../../../../src/model/entity-rows.ts'
import { validateExpression } from '../../../../src/model/expression/checks.ts'
import { Explanation } from '../../../../src/proxy/routing/router/explanation.ts'
import { isExpressionMet } from '../../../../src/proxy/routing/router/expression-evaluation.ts'
import type { Route } from '../../../../src/proxy/routing/router/route.ts'
import { conditionOf } from '../../../../src/proxy/routing/router/route-expression.ts'
import { RouteIndex, type RouteIndexOptions } from '../../../../src/proxy/routing/router/route-index.ts'
import { itHolds } from '../../../support/property.ts'
import { makeRoute, type RequestText, requestOf } from '../../../support/proxy/routing.ts'

type Fields = Omit<Route, 'id'>

function indexOf(routes: readonly Fields[], options?: RouteIndexOptions): RouteIndex {
  const index = new RouteIndex(options)
  for (const [i, fields] of routes.entries()) index.insert(makeRoute(String(i), fields))
  return index
}

const numberOf = (route: Route | undefined) => route && Number(route.id.slice(-12))
const matchOf = (routes: readonly Fields[], request?: RequestText) =>
  indexOf(routes).match(requestOf(request))

describe('routes with an expression', () => {
  const twice = { headers: { 'X-A': 'one', x_a: 'Two' } }
  /** By default the request is `GET http://s.test/shop/7` from 10.0.0.7:50000 to 10.0.0.1. */
  const cases: readonly (readonly [expression: string, isMet: boolean, request?: RequestText])[] = [
    ['http.method == "GET"', true],
    ['http.method != "GET"', false],
    ['http.path == "/shop"', false],
    ['http.path == "/shop/7"', true, { uri: '/a/..//%73hop/7?x' }],
    ['http.path ^= "/sh" && http.path =^ "p/7" && http.path contains "op"', true],
    ['lower(http.path) ^= "/shop"', true, { uri: '/SHOP' }],
    ['http.path ~ "op/\\\\d"', true],
    ['http.path ~ r#"^/shop/\\d$"#', true],
    ['http.path ~ "^/shop$"', false],
    ['http.path ~ "^/cart|/7"', true],
    ['http.path.segments.0 == "shop" && http.path.segments.1 == "7"', true],
    ['http.path.segments.1_2 == "b/c"', true, { uri: '/a/b/c/d' }],
    ['http.path.segments.1_2 ^= ""', false],
    ['http.path.segments.len == 2', true, { uri: '/a/b/' }],
    ['http.path.segments.len == 0', true, { uri: '/' }],
    ['http.host == "S.test"', true, { host: 's.TEST.:81' }],
    ['http.host =^ "op.test" && http.host ^= "shop.t"', true, { host: 'shop.test' }],
    ['http.host ~ "^S\\\\.test$"', true],
    ['http.host != "a"', false, { host: null }],
    ['http.headers.x_a == "one"', false, twice],
    ['any(http.headers.x_a) == "one"', true, twice],
    ['any(http.headers.x_a) == "two"', false, twice],
    ['any(lower(http.headers.X_A)) == "two"', true, twice],
    ['http.headers.x_a contains "o"', true, twice],
    ['http.headers.x_a != "one"', false],
    ['!(http.headers.x_a == "one")', true],
    ['http.headers.a == "é\\"\\\\"', true, { headers: { a: '\xc3\xa9"\\' } }],
    ['http.queries.a == "b c"', true, { uri: '/?x=1&%61=b+c' }],
    ['http.queries.a == ""', true, { uri: '/?a' }],
    ['http.queries.a == "1"', false, { uri: '/?a=1&a=2' }],
    ['http.queries.a == "1"', false, { uri: '/?A=1' }],
    ['net.protocol == "http"', true],
    ['net.protocol == "https" && tls.sni == "a.test"', true, { serverName: 'a.test' }],
    ['tls.sni != "a.test"', false, { serverName: '' }],
    ['net.dst.port == 0x50 && net.port == 0120 && net.dst.port > -1', true],
    ['net.dst.port >= 80 && net.dst.port <= 80', true, { host: 's.test:81' }],
    ['net.dst.port < 80 || net.dst.port > 80', false],
    ['net.src.port == 50000 && net.dst.ip == 10.0.0.1', true],
    ['net.src.ip in 10.0.0.4/30 && net.src.ip not in 10.0.0.0/30', true],
    ['net.src.ip == 10.0.0.7', true, { from: '::ffff:10.0.0.7' }],
    ['net.src.ip in ::/0', false],
    ['net.src.ip in 10.0.0.0/8 && net.src.ip not in ::/0', true, { from: '::ffff:a00:7' }],
    ['net.src.ip in ::ffff:10.0.0.0/104', true],
    [
      'net.src.ip == fd00:0::0:1 && net.src.ip in fc00::/7 && net.src.ip != fd00:1::',
      true,
      { from: 'fd00::1' },
    ],
    ['http.method == "PUT" && http.path == "/a" || http.host == "s.test"', false],
    ['(http.method=="PUT"&&http.path=="/a")\n\t||http.host=="s.test"', true],
  ]
  for (const [expression, isMet, request] of cases)
    it(`${isMet ? 'take' : 'leave'} ${JSON.stringify(request ?? 'a request')} by ${JSON.stringify(expression)}`, () => {
      expect(validateExpression(expression)).to.equal(undefined)
      expect(matchOf([{ expression }], request) !== null).to.equal(isMet)
    })

  it('win over other routes, then by priority, then by id', () => {
    const expression = 'http.path ^= "/"'
    const exact = { hosts: ['s.test'], paths: ['~/shop/7'], methods: ['GET'], headers: { v: ['1'] } }
    expect(numberOf(matchOf([{ expression }, exact])?.route)).to.equal(0)
    expect(
      numberOf(
        matchOf([
          { expression, priority: 2 ** 40 },
          { expression, priority: 1 },
        ])?.route,
      ),
    ).to.equal(0)
    expect(numberOf(matchOf([{ expression, priority: 0 }, { expression }])?.route)).to.equal(1)
  })

  it('match only their protocols, unless they are for https alone', () => {
    const takes = (protocol: RouteRow['protocols'][number]) =>
      [undefined, 's.test'].map(
        (serverName) =>
          matchOf([{ expression: 'http.path ^= "/"', protocols: [protocol] }], { serverName }) !== null,
      )
    expect((['http', 'https', 'grpc', 'grpcs'] as const).map(takes).join(' ')).to.equal(
      'true,false true,true true,false false,true',
    )
  })

  it('strip the path prefix that the last passing comparison of the path has matched', () => {
    const stripped = {
      'http.path == "/shop/7"': '/shop/7',
      'http.path ^= "/cart" || http.path ^= "/shop"': '/shop',
      'http.path ^= "/shop" && http.path ^= "/s"': '/s',
      'http.path ~ "^/s[a-z]+"': '/shop',
      'http.path ~ "/s[a-z]+"': '/shop',
      'http.path ^= "/shop" && http.path contains "7"': '/shop',
      'http.path =^ "/7"': '',
      'http.path ~ "[0-9]"': '',
      'http.path.segments.0 == "shop"': '',
    }
    for (const [expression, path] of Object.entries(stripped))
      expect(matchOf([{ expression }])?.path, expression).to.equal(path)
  })

  it('capture the groups of all their regular expressions', () => {
    const expression = 'http.host ~ "(?<tenant>[a-z]+).test" && http.path ~ "^/shop/(?P<id>[0-9]+)"'
    expect({ ...matchOf([{ expression }])?.captures }).to.deep.equal({
      0: '/shop/7',
      1: '7',
      id: '7',
      tenant: 's',
    })
  })

  it('match every request that they might match if the stored expression cannot run', () => {
    expect(matchOf([{ expression: 'http.later == 1' }])).to.not.equal(null)
    expect(matchOf([{ expression: 'http.path ~ "(?=a)"' }])).to.not.equal(null)
    expect(matchOf([{ expression: '!(http.path ~ "(?=a)")' }])).to.not.equal(null)
    expect(matchOf([{ expression: 'http.host == "x.test" && http.path ~ "(?=a)"' }])).to.equal(null)
  })

  it('take a request from an API of Kong 0.8 only if they are more specific', () => {
    const wins = (expression: string) =>
      indexOf([{ expression }]).match(requestOf(), { host: 1, pathLength: 2 }) !== null
    expect(wins('http.host == "s.test" && http.path ^= "/s"')).to.equal(true)
    expect(wins('http.host =^ ".test" && http.path ^= "/s"')).to.equal(false)
    expect(wins('http.host == "s.test" && http.path ~ "^/shop"')).to.equal(false)
    expect(wins('http.path ^= "/shop" && (http.host == "x.test" || http.method == "GET")')).to.equal(false)
  })

  it('are explained by the one attribute that does not match, or by the rule by which they lose', () => {
    const explanation = new Explanation(requestOf())
    const routes: Fields[] = [
      { expression: 'http.path ^= "/s"', priority: 2 },
      { expression: 'http.path ^= "/s"', priority: 1 },
      { paths: ['/shop'] },
      { expression: 'http.path ^= "/s" && http.method == "PUT"', priority: 4 },
      { expression: 'http.path ^= "/s" && http.queries.a == "1"', priority: 3 },
      { expression: 'http.path ^= "/cart" && http.method == "PUT"', priority: 3 },
    ]
    for (const [i, fields] of routes.entries()) explanation.add(makeRoute(String(i), fields))
    expect(explanation.losers.map(({ lostBy }) => lostBy)).to.deep.equal(['priority', 'expression'])
    expect(explanation.nearMisses.map(({ unmet }) => unmet)).to.deep.equal(['methods', 'expression'])
  })

  it('are not evaluated for requests with another host, path or header', () => {
    const forms = [
      (i: number) => `http.host == "h${i}.test"`,
      (i: number) => `http.host =^ ".h${i}.test" || http.host ^= "h${i}."`,
      (i: number) => `http.host ~ r#"^h${i}\\.[a-z]+$"#`,
      (i: number) => `http.path == "/v1/p${i}" || http.path ~ "^/v1/p${i}/.+"`,
      (i: number) => `http.path == "${'/v1/p0/a'.slice(0, 8 - (i % 8))}${i < 8 ? '' : i}"`,
      (i: number) => `http.path.segments.1 == "p${i}" && http.path.segments.0 == "v1"`,
      (i: number) => `http.headers.tenant == "t${i}"`,
    ]
    for (const form of forms) {
      // Each evaluation reads the client's address first.
      const routes = Array.from({ length: 200 }, (_, i) => ({
        expression: `net.src.ip != ::1 && (${form(i)})`,
      }))
      let evaluations = 0
      const clientAddress = () => {
        evaluations++
        return '10.0.0.7'
      }
      const request = requestOf({ host: 'h0.test', uri: '/v1/p0/a', headers: { tenant: 't0' } })
      expect(numberOf(indexOf(routes).match({ ...request, clientAddress })?.route), form(0)).to.equal(0)
      expect(evaluations, form(0)).to.equal(2)
    }
  })

  itHolds('are found by the index as by evaluating all of them, also after removals', 150, (numRuns) => {
    const limits = { listMax: 1, samePathMax: 1, mapMax: 2 }
    const expressions = fc.array(anyExpression, { maxLength: 8 })
    fc.assert(
      fc.property(expressions, fc.array(anyRequest, { minLength: 10 }), (texts, requests) => {
        const index = indexOf(
          texts.map((expression) => ({ expression })),
          { limits },
        )
        for (const route of [...index.all()].reverse()) {
          const left = [...index.all()].sort((a, b) => a.id.localeCompare(b.id))
          for (const request of requests.map(requestOf)) {
            const winner = left.findLast((one) => isExpressionMet(conditionOf(one), request))
            expect(index.match(request)?.route).to.equal(winner)
          }
          index.remove(route.id)
        }
      }),
      { numRuns, seed: 35 },
    )
  })
})

const comparisonOf = (fields: readonly string[], texts: readonly string[]) =>
  fc
    .tuple(
      fc.constantFrom(...fields),
      fc.constantFrom('==', '==', '!=', '^=', '=^', 'contains', '~', '~ ^'),
      fc.constantFrom(...texts),
    )
    .map(([field, operator, text]) =>
      operator === '~ ^' ? `${field} ~ "^${text}"` : `${field} ${operator} "${text}"`,
    )

const anyComparison = fc.oneof(
  comparisonOf(['http.host'], ['a.test', 'b.a.test', '.test', 'a.', 'a', 'a.t', 'a[.]b|test', '']),
  comparisonOf(['http.path', 'lower(http.path)'], ['/', '/a', '/a/b', '/b', '/a|/b', '/ab?']),
  comparisonOf(['http.path.segments.0', 'http.path.segments.1', 'http.path.segments.0_1'], ['a', 'b', 'a/b']),
  comparisonOf(['http.headers.v', 'any(http.headers.v)', 'lower(http.headers.v)'], ['a', 'A', 'b']),
)

const { anyExpression } = fc.letrec<{ anyExpression: string }>((tie) => ({
  anyExpression: fc.oneof(
    { maxDepth: 3 },
    anyComparison,
    fc
      .tuple(tie('anyExpression'), fc.constantFrom('&&', '||'), tie('anyExpression'))
      .map((parts) => `(${parts.join(' ')})`),
    fc.tuple(anyComparison, tie('anyExpression')).map(([one, other]) => `${one} && !(${other})`),
  ),
}))

const anyRequest: fc.Arbitrary<RequestText> = fc.record({
  host: fc.constantFrom('a.test', 'ba.test', 'b.a.test', 'a.b', 'a', null),
  uri: fc.constantFrom('/', '/a', '/A', '/ab', '/a/b', '/a/b/', '/b/a'),
  headers: fc.record({ v: fc.subarray(['a', 'A', 'b']) }),
})
