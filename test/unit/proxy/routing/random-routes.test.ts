import { expect } from 'chai'
import fc from 'fast-check'
import type { Exactness } from '../../../../src/proxy/pipeline/match.ts'
import { Explanation } from '../../../../src/proxy/routing/router/explanation.ts'
import type { Protocol, Route } from '../../../../src/proxy/routing/router/route.ts'
import { RouteIndex } from '../../../../src/proxy/routing/router/route-index.ts'
import { makeRoute, requestOf } from '../../../support/proxy/routing.ts'

describe('RouteIndex, with random routes', () => {
  it('chooses the twin that lists the protocol, and else one that accepts it', () => {
    const lists: Protocol[][] = [['http'], ['https'], ['grpc'], ['grpcs']]
    fc.assert(
      fc.property(fc.shuffledSubarray(lists, { minLength: 1 }), (chosen) => {
        const index = new RouteIndex()
        for (const [i, protocols] of chosen.entries())
          index.insert(makeRoute(`${i}`, { paths: ['/'], protocols }))
        const winnerOf = (protocol: Protocol) =>
          index.match({ ...requestOf(), protocol })?.route.protocols?.[0]
        const listed = chosen.flat()
        expect(listed.map(winnerOf)).deep.equal(listed)
        if (listed.includes('http') && !listed.includes('https')) expect(winnerOf('https')).equal('http')
      }),
    )
  })

  it('finds the same route as a comparison with all of them, through any inserts and removals', () => {
    // Small limits, so that a few routes exercise every form of the index tables.
    const limits = { listMax: 1, samePathMax: 1, mapMax: 2 }
    const served = ({ service }: Route) => service !== 'off'
    fc.assert(
      fc.property(
        fc.array(change, { maxLength: 40 }),
        fc.array(request, { minLength: 10, maxLength: 10 }),
        (changes, requests) => {
          const index = new RouteIndex({ isServed: served, limits })
          const routes = new Map<string, Route>()
          for (const { id, fields } of changes) {
            const route = makeRoute(String(id), fields ?? {})
            if (fields) {
              index.insert(route)
              routes.set(route.id, route)
            } else {
              index.remove(route.id)
              routes.delete(route.id)
            }
          }
          expect(index.size).equal(routes.size)
          for (const { kong08, protocol, ...text } of requests) {
            const request = { ...requestOf(text), protocol }
            const explanation = new Explanation(request, { isServed: served, kong08 })
            for (const route of routes.values()) explanation.add(route)
            expect(index.match(request, kong08)?.route.id).equal(explanation.winner?.id)
          }
        },
      ),
      { numRuns: 300 },
    )
  })
})

const words = (...values: string[]) => fc.constantFrom(...values)
const some = <T>(value: fc.Arbitrary<T>) =>
  fc.oneof(
    { weight: 2, arbitrary: fc.constant(null) },
    { weight: 3, arbitrary: fc.uniqueArray(value, { maxLength: 3 }) },
  )

const fields: fc.Arbitrary<Omit<Route, 'id'>> = fc.record({
  methods: some(words('GET', 'POST')),
  hosts: some(words('s.test', 'a.s.test', '*.test', '*.s.test', 's.*', 'a.*', 's.test:81', '*.test:81')),
  paths: some(
    words(
      '/',
      '/s',
      '/shop',
      '/cart',
      '/shop/7',
      '/é',
      '~/s',
      '~/shops?/\\d',
      '~/(s|c)',
      '~/c|/s',
      '~/\\w+$',
    ),
  ),
  headers: fc.option(
    fc.dictionary(
      words('v', 'W', 'x_y'),
      fc.uniqueArray(words('1', 'a', 'B', '~*^[ab]'), { minLength: 1, maxLength: 2 }),
      { maxKeys: 2 },
    ),
    { nil: null },
  ),
  snis: some(words('s.test', '*.test', 's.test.')),
  protocols: fc.option(fc.constantFrom(['http'], ['https'], ['grpc'], ['grpc', 'grpcs']), { nil: null }),
  regex_priority: words('0', '1', '2', '-1').map(Number),
  service: fc.option(words('on', 'on', 'off'), { nil: null }),
})

/** Without fields, the route is removed. */
const change = fc.record({ id: fc.integer({ min: 1, max: 15 }), fields: fc.option(fields, { freq: 5 }) })

const kong08: fc.Arbitrary<Exactness> = fc.record({
  host: fc.constantFrom(0, 1, 2),
  pathLength: fc.constantFrom(0, 2, 5),
})

const request = fc.record({
  kong08: fc.option(kong08, { nil: undefined, freq: 1 }),
  protocol: fc.option(fc.constantFrom('http', 'https', 'grpc', 'grpcs'), { nil: undefined }),
  method: words('GET', 'POST'),
  host: fc.option(words('s.test', 'a.s.test', 's.test:81', 'b.test', 'a.b', 's.x.y'), { nil: null }),
  uri: words('/', '/s', '/shop', '/shop/7', '/shops/7/x', '/cart', '/%C3%A9/x', '/c'),
  headers: fc.dictionary(
    words('v', 'w', 'X-Y'),
    fc.array(words('1', 'A', 'b'), { minLength: 1, maxLength: 2 }),
  ),
  serverName: fc.option(words('', 's.test', 'x.test'), { nil: undefined }),
})
