// Twins are routing candidates whose conditions differ only in `protocols`, such as an HTTP and a gRPC route
// for one host. The twin that fits a request's protocol takes the place of the highest one. Other ties are
// left to the ids: a route for HTTPS must keep rejecting HTTP, and not leave it to a broader route.
import { memoize } from '../../../base/memoize.ts'
import type { Candidate } from './candidate.ts'
import { isForRequests, type Protocol, type Route } from './route.ts'

/** Returns 0 if the route lists a request's protocol, 1 if it accepts it anyway, and 2 if it rejects it. */
export function misfitOf({ protocols }: Route, protocol: Protocol): number {
  const listed: readonly string[] = protocols?.length ? protocols : defaultProtocols
  if (listed.includes(protocol)) return 0
  return tolerating[protocol].some((other) => listed.includes(other)) ? 1 : 2
}

const defaultProtocols = ['http', 'https']

/** A route also accepts TLS, and an HTTP route accepts gRPC; see protocol-response.ts. */
const tolerating = { http: [], https: ['http'], grpc: ['http'], grpcs: ['grpc', 'http', 'https'] }

/** False if the route ranks like one with the default `protocols` for every request. */
export function hasOwnProtocols(route: Route): boolean {
  return isForRequests(route) && misfitOf(route, 'http') + misfitOf(route, 'https') > 0
}

export const twinKeyOf = memoize(({ tier, withinTier, rank, route }: Candidate) => {
  const { paths, expression, methods, hosts, snis, headers } = route
  const lists = [methods, hosts, snis].map((values) => values?.toSorted() ?? [])
  return JSON.stringify([tier, withinTier, paths?.[rank] ?? rank, expression, lists, headers ?? {}])
})

/**
 * Groups twins at the place of the highest one. In each group, the best fit comes first.
 * @param sorted  best first, by `compareCandidates`
 */
export function groupTwins(sorted: readonly Candidate[], protocol: Protocol): Candidate[][] {
  return Array.from(Map.groupBy(sorted, twinKeyOf).values(), (twins) =>
    twins.sort((a, b) => misfitOf(a.route, protocol) - misfitOf(b.route, protocol)),
  )
}
