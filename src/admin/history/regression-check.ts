// The regression check of `--watch`: compares the shares of errors (5xx), rejections (4xx, called `refusals`
// in reports) and hanging requests before and after a change. docs/reference/history.md lists the guarantees
// for users.

import type { ResponseCounts, Responses } from '../../reports/cluster-activity.ts'
import type { TouchedRoute } from '../../reports/configuration-change.ts'
import type { Share } from '../../reports/traffic-terms.ts'
import { forEachVariant, type Variants } from '../../reports/traffic-terms.ts'
import { noCounts, sumRoutes } from './response-tally.ts'

/** A statistically significant increase in one kind of failure. */
export interface Rise {
  readonly kind: FailureKind | 'unrouted'
  /** Null for the requests without a route, and for the low-traffic routes pooled together. */
  readonly route: TouchedRoute | null
  readonly before: Share
  readonly after: Share
  /** True if the rise is too large to wait for the end of the watch. A smaller one may be a short burst. */
  readonly isSevere: boolean
  /** If set, `after` is the canary, and `before` is the original in the same seconds. */
  readonly isOfCanary?: true
}

export interface RegressionResult {
  readonly verdict: 'worse' | 'steady' | 'too-few'
  readonly rises: readonly Rise[]
  /** The responses of the touched routes. */
  readonly before: ResponseCounts
  readonly after: ResponseCounts
  /** The touched routes that had too few requests to be evaluated individually. */
  readonly unjudged: readonly TouchedRoute[]
  /** The responses since the change, on the routes where canary and original were compared. */
  readonly variants?: Variants<ResponseCounts>
}

export interface Comparison {
  readonly routes: readonly TouchedRoute[]
  readonly before: Responses
  readonly after: Responses
}

/**
 * The fewest failures that can count as a rise. This many consecutive failures, after as many successes,
 * exceed `minGStatistic`.
 */
export const minRequests = 10
/**
 * The G-test threshold, which random variation reaches once in 3 million comparisons. A watch makes thousands
 * of them.
 */
const minGStatistic = 25
/**
 * The smallest increase of a share that counts. Clients cause rejections, so those vary more than errors do.
 */
const minRise = { errors: 0.05, refusals: 0.1, hangs: 0.1, diverted: 0.05 }
/** A share must double, or else rise by this much. */
const largeRise = 0.25
const severeRise = 0.5
/**
 * Until a route has had this many requests, its original (non-canary) variant may happen to have received
 * none.
 */
const minSplitRequests = 100
/** A route's rejections count as unchanged within this many standard deviations. */
const maxDeviations = 2
/** Misbehaving callers alone rarely cause a canary to reject more than this share. */
const maxCallerCausedShare = 0.9

const failureKinds = ['errors', 'refusals', 'hangs', 'diverted'] as const
type FailureKind = (typeof failureKinds)[number]

type RouteRise = Rise & { readonly kind: FailureKind }

interface Sides {
  readonly before: ResponseCounts
  readonly after: ResponseCounts
  readonly kinds: readonly FailureKind[]
}

/**
 * Decides whether failures have increased. If only a route's canary has changed, the canary is compared with
 * the original variant instead of with the past, since a failure of both variants has another cause.
 */
export function checkForRegression(comparison: Comparison): RegressionResult {
  const { routes, after: responses } = comparison
  const canaries = routes.filter(({ canary }) => canary)
  const split = new Set(canaries.filter((route) => canCompare(variantsOf(responses, [route]))))
  const others = routes.filter((route) => route.canary !== 'only' || !split.has(route))
  const byPast = compareWithPast({ ...comparison, routes: others })
  if (split.size === 0) return byPast
  const byOriginal = compareWithOriginal(comparison, [...split])
  const rises = [...byOriginal.rises, ...byPast.rises]
  const { before, after } = sumOf(comparison, routes)
  return {
    verdict: rises.length > 0 ? 'worse' : byOriginal.isJudged ? 'steady' : byPast.verdict,
    rises,
    before,
    after,
    unjudged: [...new Set([...byOriginal.quiet, ...byPast.unjudged])],
    variants: variantsOf(responses, [...split]),
  }
}

/**
 * Whether the canary can be compared with the original. When the canary gets nearly 100% of the traffic, the
 * original has too few requests. But if most of those fail in the same way, they still show that the canary
 * is not the cause.
 */
function canCompare({ original, canary }: Variants<ResponseCounts>): boolean {
  const failsInBoth = (kind: FailureKind) =>
    [original, canary].every((counts) => fractionOf(shareOf(kind, counts)) > 0.5)
  return totalOf(original) >= minRequests || failureKinds.some(failsInBoth)
}

function variantsOf({ variants }: Responses, routes: readonly TouchedRoute[]): Variants<ResponseCounts> {
  const ids = routes.map(({ id }) => id)
  return forEachVariant((variant) => sumRoutes({ routes: variants?.[variant] ?? {} }, ids))
}

function compareWithOriginal(comparison: Comparison, routes: readonly TouchedRoute[]) {
  const sidesOf = (routeGroup: readonly TouchedRoute[]): Sides => {
    const { original, canary } = variantsOf(comparison.after, routeGroup)
    return { before: original, after: canary, kinds: failureKinds }
  }
  const lowTraffic = routes.filter((route) => !hasEnough(sidesOf([route])))
  const risesOf = (routeGroup: readonly TouchedRoute[], route: TouchedRoute | null) =>
    risesIn(sidesOf(routeGroup), route).filter((rise) => !isCausedByCallers(rise, comparison, routeGroup))
  const rises = [...routes.flatMap((route) => risesOf([route], route)), ...risesOf(lowTraffic, null)]
  return {
    rises: rises.map((rise): Rise => ({ ...rise, isOfCanary: true })),
    quiet: lowTraffic,
    isJudged: lowTraffic.length < routes.length || hasEnough(sidesOf(lowTraffic)),
  }
}

/**
 * True if the callers, not the canary, explain a rise. A canary gets all requests of certain callers, and
 * some callers fail with any version. Their failures have then only moved to the canary, so the route has as
 * many as before. A broken canary adds failures on top.
 */
function isCausedByCallers(
  rise: RouteRise,
  { before, after }: Comparison,
  routes: readonly TouchedRoute[],
): boolean {
  const { kind } = rise
  if (kind === 'diverted') return false
  const ids = routes.map(({ id }) => id)
  const now = baselineShareOf(kind, sumRoutes(after, ids))
  const routeBefore = baselineShareOf(kind, sumRoutes(before, ids))
  // The failures of an earlier canary must not excuse this one.
  const earlier = baselineShareOf(kind, variantsOf(before, routes).canary)
  const past = { count: routeBefore.count - earlier.count, requests: routeBefore.requests - earlier.requests }
  if (past.count < minRequests) return false
  const expected = fractionOf(past) * now.requests
  const excess = rise.after.count - fractionOf(rise.before) * rise.after.requests
  const deviation = Math.sqrt(expected * (1 - fractionOf(past)) * (1 + now.requests / past.requests))
  // Callers cause rejections far more often than errors, so only rejections get the wider tolerance.
  const mayBeCallerCaused = kind === 'refusals' && fractionOf(rise.after) < maxCallerCausedShare
  const tolerance = Math.max(excess / 2, mayBeCallerCaused ? maxDeviations * deviation : 0)
  return Math.abs(now.count - expected) < tolerance
}

function compareWithPast(comparison: Comparison): RegressionResult {
  const { routes } = comparison
  const sidesOf = sidesFor(comparison)
  const compared = routes.filter(({ action }) => action !== 'delete')
  const alone = compared.flatMap((route) => risesIn(sidesOf(route), route)).map(deferEarlyCanaryRise)
  const lowTraffic = compared.filter((route) => !hasEnough(sidesOf(route)))
  // Pool the low-traffic routes, which together can reveal a shared failure, such as one of their service.
  // Leave out busy routes that only lack earlier traffic, since they would dominate the pool.
  const pooled = lowTraffic.filter(
    (one) => one.action !== 'create' && totalOf(sidesOf(one).after) < minRequests,
  )
  const together = sumOf(comparison, pooled)
  const rises = [...unroutedRises(comparison), ...alone, ...risesIn(together, null)]
  const { before, after } = sumOf(comparison, routes)
  const isEvaluated =
    lowTraffic.length < compared.length || hasEnough(together) || canEvaluateDeletes(comparison)
  const verdict = rises.length > 0 ? 'worse' : isEvaluated ? 'steady' : 'too-few'
  return { verdict, rises, before, after, unjudged: lowTraffic }
}

function deferEarlyCanaryRise(rise: Rise): Rise {
  const isEarly = rise.route?.canary === 'only' && rise.after.requests < minSplitRequests
  return isEarly ? { ...rise, isSevere: false } : rise
}

/**
 * A new route has no past. It probably replaces the deleted routes, if these had requests. Otherwise only its
 * errors are compared, with those of the entire gateway, since any share of rejections can be normal for it.
 */
function sidesFor(comparison: Comparison): (route: TouchedRoute) => Sides {
  const { before, after } = comparison
  const deleted = sumOf(comparison, deletedIn(comparison))
  const newRouteBaseline: Omit<Sides, 'after'> =
    deleted.before.requests >= minRequests ? deleted : { before: before.all, kinds: ['errors'] }
  return ({ id, action }) => ({
    ...(action === 'create'
      ? newRouteBaseline
      : { before: before.routes[id] ?? noCounts, kinds: failureKinds }),
    after: after.routes[id] ?? noCounts,
  })
}

function sumOf({ before, after }: Comparison, routes: readonly TouchedRoute[]): Sides {
  const ids = routes.map(({ id }) => id)
  return { before: sumRoutes(before, ids), after: sumRoutes(after, ids), kinds: failureKinds }
}

function deletedIn({ routes }: Comparison): TouchedRoute[] {
  return routes.filter(({ action }) => action === 'delete')
}

function hasEnough({ before, after }: Pick<Sides, 'before' | 'after'>): boolean {
  return totalOf(before) >= minRequests && totalOf(after) >= minRequests
}

/** A deleted route has no responses of its own, so the gateway's traffic shows whether clients miss it. */
function canEvaluateDeletes(comparison: Comparison): boolean {
  const { before, after } = comparison
  return deletedIn(comparison).length > 0 && hasEnough({ before: before.all, after: after.all })
}

function risesIn(sides: Sides, route: TouchedRoute | null): RouteRise[] {
  if (!hasEnough(sides)) return []
  return sides.kinds.flatMap((kind) => {
    const [before, after] = [baselineShareOf(kind, sides.before), shareOf(kind, sides.after)]
    if (riseStrength(kind, before, after) === 0) return []
    const rise = fractionOf(after) - fractionOf(before)
    // A request that waits may still be served, and a canary without a target may still be starting.
    const isFinal = kind === 'errors' || kind === 'refusals'
    return [{ kind, route, before, after, isSevere: isFinal && rise >= severeRise }]
  })
}

/** Returns the G value of a rise that is both large and statistically significant, and otherwise 0. */
export function riseStrength(kind: FailureKind, before: Share, after: Share): number {
  const rise = fractionOf(after) - fractionOf(before)
  const isLarge = rise >= Math.max(minRise[kind], Math.min(fractionOf(before), largeRise))
  return isLarge && before.requests >= minRequests ? significanceOf(before, after) : 0
}

/** Open requests count too. Otherwise the few streams that fail would be all that a short watch sees. */
export function totalOf({ requests, open = 0, diverted = 0 }: ResponseCounts): number {
  return requests + open + diverted
}

function shareOf(kind: FailureKind, counts: ResponseCounts): Share {
  const { errors, client_errors: refusals, overdue: hangs = 0, diverted = 0 } = counts
  return { count: { errors, refusals, hangs, diverted }[kind], requests: totalOf(counts) }
}

/**
 * Returns the baseline share that a failure kind is compared with. Hanging requests look like long polls, so
 * they must outnumber all baseline requests that are slow or still waiting.
 */
function baselineShareOf(kind: FailureKind, counts: ResponseCounts): Share {
  if (kind !== 'hangs') return shareOf(kind === 'diverted' ? 'errors' : kind, counts)
  return { count: (counts.slow ?? 0) + (counts.waiting ?? 0), requests: totalOf(counts) }
}

/**
 * Scanners send requests without a route at any time. So these count only if a changed route has lost
 * requests, and if they have risen both per second and as a share of all requests.
 */
function unroutedRises(comparison: Comparison): Rise[] {
  const { before, after } = comparison
  if (!hasEnough({ before: before.all, after: after.all })) return []
  const [earlier, later] = [unroutedIn(before), unroutedIn(after)]
  const perSecond = gStatistic([earlier.count, before.seconds], [later.count, after.seconds])
  const lost = lostRequests(comparison)
  if (lost === 0 || perSecond < minGStatistic || significanceOf(earlier, later) === 0) return []
  const gained = later.count - (earlier.count * after.seconds) / before.seconds
  if (gained < lost * minRise.refusals) return []
  const isSevere = gained >= lost * severeRise
  return [{ kind: 'unrouted', route: null, before: earlier, after: later, isSevere }]
}

/** A node reads the two counters while its workers increment them, so `unrouted` can exceed the total. */
function unroutedIn({ unrouted, all }: Responses): Share {
  return { count: Math.min(unrouted, all.requests), requests: all.requests }
}

/**
 * Returns how many fewer requests the changed routes got than their earlier rate predicts. Drops that are not
 * statistically significant are ignored.
 */
function lostRequests({ routes, before, after }: Comparison): number {
  const losses = routes.map(({ id, action }) => {
    const [had, has] = [before.routes[id]?.requests ?? 0, after.routes[id]?.requests ?? 0]
    if (action === null || had < minRequests) return 0
    const hasFallen = has === 0 || gStatistic([has, after.seconds], [had, before.seconds]) >= minGStatistic
    return hasFallen ? (had * after.seconds) / before.seconds - has : 0
  })
  return losses.reduce((sum, lost) => sum + lost, 0)
}

export function fractionOf({ count, requests }: Share): number {
  return count / requests
}

/**
 * The G-test of two shares (Sokal and Rohlf, Biometry, chapter 17). It holds for small counts, too.
 * @returns  0 unless the share has risen significantly
 */
function significanceOf(before: Share, after: Share): number {
  if (after.count < minRequests) return 0
  const hits = gStatistic([before.count, before.requests], [after.count, after.requests])
  const others = gStatistic(
    [after.requests - after.count, after.requests],
    [before.requests - before.count, before.requests],
  )
  return hits + others >= minGStatistic ? hits + others : 0
}

/** A count, and the number of seconds or requests in which it was reached. */
type Rate = readonly [count: number, exposure: number]

/** Returns the G value of two rates; 0 unless `higher` is the higher one. */
function gStatistic(lower: Rate, higher: Rate): number {
  if (!(higher[0] / higher[1] > lower[0] / lower[1])) return 0
  const common = (lower[0] + higher[0]) / (lower[1] + higher[1])
  const term = ([count, exposure]: Rate) => (count === 0 ? 0 : count * Math.log(count / (common * exposure)))
  return 2 * (term(lower) + term(higher))
}
