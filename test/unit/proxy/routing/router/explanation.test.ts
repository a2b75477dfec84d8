import { expect } from 'chai'
import { Explanation, type ExplanationOptions } from '../../../../../src/proxy/routing/router/explanation.ts'
import type { Route } from '../../../../../src/proxy/routing/router/route.ts'
import { makeRoute, requestOf, routeId } from '../../../../support/proxy/routing.ts'

function explain(routes: readonly Omit<Route, 'id'>[], options?: ExplanationOptions): Explanation {
  const explanation = new Explanation(requestOf(), options)
  for (const [i, fields] of routes.entries()) explanation.add(makeRoute(String(i), fields))
  return explanation
}

describe('Explanation', () => {
  it('reports why other matching routes lost', () => {
    const headers = { v: ['1'] }
    const cases: [winner: Omit<Route, 'id'>, loser: Omit<Route, 'id'>, lostBy: string][] = [
      [{ hosts: ['s.*'], paths: ['/'], methods: ['GET'], headers }, { hosts: ['s.test'] }, 'four-attributes'],
      [{ hosts: ['s.test'] }, { methods: ['GET'], paths: ['~/shop'] }, 'plain-host'],
      [{ paths: ['~/shop'] }, { methods: ['GET'], paths: ['/shop'] }, 'regex'],
      [{ methods: ['GET'], paths: ['/s'] }, { paths: ['/shop'] }, 'attributes'],
      [{ headers }, { paths: ['/shop'] }, 'headers'],
      [{ paths: ['~/s'], regex_priority: 2 }, { paths: ['~/s'] }, 'regex-priority'],
      [{ paths: ['~/s'], regex_priority: 1 }, { paths: ['~/s'] }, 'regex-priority'],
      [{ paths: ['/shop'] }, { paths: ['/s'] }, 'path-length'],
    ]
    for (const [winner, loser, lostBy] of cases) {
      const { winner: found, losers } = explain([winner, loser])
      expect([found?.id, losers.map((one) => one.lostBy)], lostBy).deep.equal([routeId('0'), [lostBy]])
    }
    expect(explain([{ paths: ['/s'] }, { paths: ['/s'] }]).losers[0]?.lostBy).equal('id')
  })

  it('lists routes that a single condition keeps from matching', () => {
    const { winner, nearMisses } = explain(
      [
        { methods: ['POST'], paths: ['/shop'] },
        { hosts: ['x.test'], paths: ['/shop'] },
        { headers: { w: ['1'] }, hosts: ['s.test'] },
        { paths: ['/cart', '~/\\d'] },
        { paths: ['/shop'], service: 'off' },
        { hosts: ['x.test'], methods: ['POST'] },
      ],
      { isServed: ({ service }) => !service },
    )
    expect(winner).equal(undefined)
    expect(
      Object.fromEntries(nearMisses.map(({ route, unmet }) => [Number(route.id.slice(-2)), unmet])),
    ).deep.equal({
      0: 'methods',
      1: 'hosts',
      2: 'headers',
      3: 'paths',
      4: 'service',
    })
  })

  it('leaves out routes that have little to do with a request that another route matches', () => {
    const headers = { w: ['1'] }
    const { nearMisses } = explain([
      { hosts: ['s.test'], paths: ['/shop'] },
      // Like the winner, but for another host; with another path; and with one that is almost right.
      { hosts: ['x.test'], paths: ['/shop'] },
      { hosts: ['s.test'], paths: ['/shipping'] },
      { hosts: ['s.test'], paths: ['/shop/8'] },
      { hosts: ['s.test'], paths: ['/shop'], headers },
    ])
    expect(nearMisses.map(({ route, unmet }) => [Number(route.id.slice(-2)), unmet])).deep.equal([
      [4, 'headers'],
      [3, 'paths'],
    ])
  })

  it('lists a route that differs from the winner in its methods alone', () => {
    const { nearMisses } = explain([
      { methods: ['POST'], paths: ['/shop'] },
      { methods: ['GET'], paths: ['/shop'] },
    ])
    expect(nearMisses.map(({ route }) => route.methods)).deep.equal([['POST']])
  })

  it('lists routes that are not more specific than the match of Kong 0.8', () => {
    const { nearMisses } = explain([{ paths: ['~/shop'] }], { kong08: { host: 0, pathLength: 2 } })
    expect(nearMisses.map(({ unmet }) => unmet)).deep.equal(['exactness'])
  })

  it('keeps the routes with the highest priority if its list is limited', () => {
    const paths = ['/s', '/', '/shop', '/sho', '/sh'].map((path) => ({ paths: [path] }))
    const { winner, losers } = explain(paths, { listMax: 2 })
    expect([winner, ...losers.map(({ route }) => route)].map((route) => route?.paths?.[0])).deep.equal([
      '/shop',
      '/sho',
      '/sh',
    ])
  })
})
