// The cases of Kong's own specs that hold on a real Kong 3.9.3.
import { expect } from 'chai'
import { upstreamHost, upstreamPath } from '../../../../src/proxy/routing/plans/upstream-request.ts'
import type { Route } from '../../../../src/proxy/routing/router/route.ts'
import { RouteIndex } from '../../../../src/proxy/routing/router/route-index.ts'
import { makeRoute, type RequestText, requestOf, routeId } from '../../../support/proxy/routing.ts'
import { requireSample } from '../../../support/sample.ts'

interface Service {
  readonly path?: string
  readonly enabled?: boolean
}

interface Case {
  readonly id: string
  readonly routes: readonly (Omit<Route, 'service'> & { readonly service?: Service | null })[]
  readonly request: RequestText & { readonly scheme?: string; readonly sni?: string; readonly uri: string }
  readonly expect: Outcome
}

interface Outcome {
  readonly route: string | null
  readonly path?: string
  readonly prefix?: string | null
  readonly host?: string
  readonly captures?: Readonly<Record<string, string>>
}

describe('RouteIndex', () => {
  it('agrees with Kong 3.9.3 in all router cases', function () {
    const cases = requireSample<Case>(this, 'contract/v3/router-cases.jsonl')
    const failed = cases.flatMap((one) => {
      const { traditional, ...expected } = one.expect as Outcome & { traditional?: unknown }
      const outcome = outcomeOf(one)
      const isSame = Object.entries(expected).every(([field, value]) => {
        const found = outcome[field as keyof Outcome]
        if (field !== 'captures') return (found ?? null) === value
        return Object.entries(value as object).every(([name, text]) => outcome.captures?.[name] === text)
      })
      return isSame ? [] : [{ id: one.id, expected, outcome }]
    })
    expect(failed).to.deep.equal([])
    expect(cases).to.not.be.empty
  })
})

function outcomeOf({ routes, request }: Case): Outcome {
  const services = new Map(routes.map(({ id, service }) => [routeId(id), service]))
  const index = new RouteIndex({ isServed: ({ id }) => services.get(id)?.enabled !== false })
  for (const { id, service, ...fields } of routes) index.insert(makeRoute(id, fields))
  const { uri, host = null, scheme, sni = '' } = request
  const attributes = requestOf({ headers: {}, ...request, serverName: scheme === 'https' ? sni : undefined })
  const match = index.match(attributes)
  if (!match) return { route: null }
  const { path, prefix = null } = upstreamPath(match, attributes.path, services.get(match.route.id)?.path)
  return {
    route: match.route.id.slice(-2),
    path: path + uri.slice(uri.search(/\?|$/)),
    prefix,
    host: upstreamHost(match.route, host ?? undefined, 'service.test'),
    ...(match.captures && { captures: match.captures }),
  }
}
