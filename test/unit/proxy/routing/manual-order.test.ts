// Whatever routes the Admin API accepts, a request goes where docs/reference/proxying.md sends it.
import { expect } from 'chai'
import fc from 'fast-check'
import { systemClock } from '../../../../src/base/clock.ts'
import type { JsonObject } from '../../../../src/base/json.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { GatewayModel } from '../../../../src/model/model.ts'
import type { Entity } from '../../../../src/model/schema.ts'
import type { Route } from '../../../../src/proxy/routing/router/route.ts'
import { RouteIndex } from '../../../../src/proxy/routing/router/route-index.ts'
import { routesFor } from '../../../support/proxy/plain-router.ts'
import { requestOf, routeId } from '../../../support/proxy/routing.ts'

const model = new GatewayModel({ plugins: [], clock: systemClock, random: systemRandom })

async function acceptedOf(inputs: readonly object[]): Promise<Route[]> {
  const entity = model.entities.get('routes') as Entity
  const prepared = await Promise.all(
    inputs.map((input, i) =>
      model.prepare(entity, { input: { ...input, id: routeId(`${i + 1}`) } as JsonObject }),
    ),
  )
  return prepared.flatMap((one) => (one.kind === 'valid' ? [one.row as Route] : []))
}

describe('the router, compared with the manual', () => {
  it('sends each request where a plain reading of the manual does, for any accepted routes @slow', async () => {
    let contested = 0
    const routes = fc.array(route, { minLength: 2, maxLength: 14, size: 'max' })
    const requests = fc.array(request, { minLength: 30, maxLength: 30 })
    const property = fc.asyncProperty(routes, requests, async (inputs, requests) => {
      const accepted = await acceptedOf(inputs)
      // Small limits, so that a few routes exercise every form of the index tables.
      const index = new RouteIndex({ limits: { listMax: 2, samePathMax: 1, mapMax: 2 } })
      for (const one of accepted) index.insert(one)
      for (const { uri, ...sent } of requests) {
        const port = sent.serverName === undefined ? 80 : 443
        const plain = { ...sent, port, path: decodeURI(uri) }
        const expected = routesFor(accepted, plain)
        const found = index.match(requestOf({ ...sent, uri }))?.route.id
        if (expected.length === 0) expect(found).to.equal(undefined)
        else expect(found).to.be.oneOf(expected)
        if (accepted.filter((one) => routesFor([one], plain).length > 0).length > 1) contested++
      }
    })
    await fc.assert(property, { numRuns: 400, seed: 29 })
    expect(contested, 'requests that several routes match').to.be.above(1000)
  })
})

const words = (...values: string[]) => fc.constantFrom(...values)
const some = <T>(value: fc.Arbitrary<T>) => fc.option(fc.uniqueArray(value, { maxLength: 3 }), { freq: 3 })

/**
 * Pieces whose combinations have literal prefixes, alternatives, repetitions above RE2's limit, and syntax
 * errors.
 */
const regexPieces = [
  's',
  'hop',
  '/',
  '7',
  'é',
  '.',
  '.*',
  '.+',
  '\\d',
  '\\w+',
  '[^/]',
  '[a-z]',
  '\\u0073',
  '(s|c)',
  '|/c',
]
const regexTails = ['', '', '?', '*', '+', '{1,2}', '{0,2048}', '$', ')', '\\Z']
const regex = fc
  .array(fc.tuple(words(...regexPieces), words(...regexTails, '', '', '', '', '', '')), { maxLength: 3 })
  .map((parts) => parts.flat().join(''))
  // JavaScript, which the reference router uses, has no repetition of a repetition.
  .filter((text) => !/[*+}][*+{]/.test(text))

const route = fc.record({
  methods: some(words('GET', 'GET', 'POST')),
  hosts: some(words('s.test', 'S.test', 'a.s.test', '*.test', '*.s.test', 's.*', 's.test:81', '*.test:81')),
  paths: some(
    fc.oneof(
      words('/', '/s', '/shop', '/cart', '/shop/7', '/é'),
      words('~/.*', '~/s'),
      regex.map((text) => `~/${text}`),
    ),
  ),
  headers: fc.option(
    fc.dictionary(
      words('v', 'W', 'x_y'),
      fc.uniqueArray(words('1', 'a', 'B', '~*^[ab]', '~*.', '~*^.{1,2048}$'), { minLength: 1, maxLength: 3 }),
      { maxKeys: 3 },
    ),
    { freq: 2 },
  ),
  snis: some(words('s.test', '*.test', 's.test.')),
  regex_priority: fc.oneof(
    fc.integer({ min: -3, max: 10 }),
    fc.constantFrom(100, 1000, 1024, 2000, 4096, 8192, 2 ** 31, -(2 ** 31), 2 ** 53),
  ),
})

const request = fc.record({
  method: words('GET', 'GET', 'POST'),
  host: words(
    's.test',
    's.test',
    'S.Test',
    's.test.',
    'a.s.test',
    's.test:81',
    's.test.:81',
    'b.test',
    's.x.y',
  ),
  uri: words('/', '/s', '/shop', '/shop/7', '/shops/7/x', '/cart', '/%C3%A9/x', '/c', '/s%0A7'),
  headers: fc.dictionary(
    words('v', 'w', 'X-Y'),
    fc.array(words('1', 'A', 'b'), { minLength: 1, maxLength: 2 }),
  ),
  serverName: fc.option(words('', 's.test', 'x.test'), { nil: undefined, freq: 2 }),
})
