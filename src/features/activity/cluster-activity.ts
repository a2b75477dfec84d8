// Queries all nodes for their activity, and merges the replies for the Admin API.

import QuickLRU from 'quick-lru'
import type { RejectionOrigin } from '../../admin/history/change-search.ts'
import {
  searchedColumns,
  type Transaction,
  type TransactionPage,
  type TransactionRequest,
} from '../../admin/history/transaction-search.ts'
import type { ActivityView } from '../../admin/server/activity-view.ts'
import { type Clock, waitAtMost } from '../../base/clock.ts'
import type { Row } from '../../base/json.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { Arrival } from '../../cluster/delivery/recent-arrivals.ts'
import type { Member } from '../../cluster/membership/member.ts'
import { statusLimitMs } from '../../cluster/reply-limits.ts'
import { latencyBoundsMs } from '../../proxy/stats/proxy-counters.ts'
import { kindKey } from '../../proxy/stats/rejection-counts.ts'
import {
  figuresOf,
  quantileOf,
  requestsIn,
  routeBoundsMs,
  sumCounts,
} from '../../proxy/stats/traffic-counts.ts'
import type {
  Change,
  MemberList,
  MemberState,
  PrecedingChange,
  ProblemList,
  RecentTraffic,
  RejectionJump,
  RejectionJumpList,
  ResponseList,
  RouteTraffic,
  RouteTrafficList,
  TargetList,
  TargetState,
  Traffic,
  UnansweredNodes,
  UpstreamList,
} from '../../reports/cluster-activity.ts'
import { describeProblem } from '../../reports/row-problem.ts'
import { errorShareMax, forEachVariant } from '../../reports/traffic-terms.ts'
import {
  type ActivityMethod,
  type ActivityParams,
  type ActivityReply,
  activityQuery,
  noProxy,
} from './node-activity.ts'
import { responsesOfNode } from './node-responses.ts'
import { rejectionKind, seriesMax } from './rejection-history.ts'
import { findJumps, type Jump } from './rejection-jumps.ts'
import { minuteMs, type RecentCounts, recentMinutes } from './traffic-samples.ts'

export interface ClusterActivityDeps {
  readonly cluster: Pick<Cluster, 'name' | 'members' | 'watchMembers' | 'positions' | 'queryAll'>
  readonly transactions: (request: TransactionRequest) => Promise<TransactionPage>
  /** Returns this node's upstreams. */
  readonly upstreams: () => ActivityReply<'upstreams'>
  /** Returns undefined for a deleted route. */
  readonly route: (id: string) => Row | undefined
  readonly findChange: (origin: RejectionOrigin) => Promise<PrecedingChange | undefined>
  readonly clock: Clock
}

/** Each reported jump in rejections costs a search of the event log. */
const jumpsMax = 10

interface ChangePage extends UnansweredNodes, Pick<TransactionPage, 'before'> {
  readonly data: readonly (Transaction & Pick<Change, 'writer' | 'nodes'>)[]
}

interface Replies<Reply> extends UnansweredNodes {
  /** This node's reply comes first. */
  readonly replies: readonly (readonly [node: string, reply: Reply])[]
}

export class ClusterActivity implements ActivityView {
  /** The columns in which `changes` looks for words. */
  readonly searchedColumns: readonly string[] = searchedColumns
  readonly #deps: ClusterActivityDeps
  /** The searches for the changes before jumps, since the Admin UI polls. */
  readonly #causes = new QuickLRU<string, Promise<PrecedingChange | undefined>>({ maxSize: 2 * jumpsMax })

  constructor(deps: ClusterActivityDeps) {
    this.#deps = deps
  }

  async members(): Promise<MemberList> {
    const { cluster } = this.#deps
    const { head, members: positions } = await cluster.positions({ isReport: true })
    const byName = new Map(positions.map((position) => [position.name, position]))
    const data = cluster.members().map((member) => {
      const { address, role, zone, sponsor, version, uptimeMs, applied, lag, freshnessMs, load, copy } =
        byName.get(member.name) ?? {}
      const answers = (uptimeMs ?? freshnessMs) != null
      return {
        ...this.#stateOf(member),
        ...(address && { address }),
        answers,
        role: role ?? null,
        ...(zone && { zone }),
        ...(sponsor !== undefined && { sponsor }),
        version: version ?? null,
        uptime_ms: uptimeMs ?? null,
        applied: applied ?? null,
        lag: lag ?? null,
        open_requests: load?.openRequests ?? null,
        requests: load?.requests ?? null,
        errors: load?.errors ?? null,
        admin_url: load?.adminUrl ?? null,
        proxy_port: load?.proxyPort || null,
        confirmed_at: this.#timeAgo(freshnessMs),
        copy: copy?.state ?? null,
        copy_error: copy?.reason ?? null,
        resumed_at: this.#timeAgo(copy?.resumedMs),
      }
    })
    return { data, total: data.length, node: cluster.name, head }
  }

  watchMembers(onChange: (member: MemberState) => void): { end(): void } {
    return this.#deps.cluster.watchMembers((member) => onChange(this.#stateOf(member)))
  }

  /** @throws {DatastoreAway} */
  async changes(request: TransactionRequest): Promise<ChangePage> {
    const { transactions, before } = await this.#deps.transactions(request)
    const { replies, unanswered } = await this.#queryAll('arrivals')
    const data = transactions.map((transaction) => ({
      ...transaction,
      ...applyTimesOf(transaction, replies),
    }))
    return { data, before, unanswered }
  }

  /** @param route  the route's id; undefined for all requests */
  async traffic(route: string | undefined): Promise<Traffic> {
    const { replies, unanswered } = await this.#queryAll('traffic', route === undefined ? {} : { id: route })
    const all = replies.map(([, reply]) => reply)
    const bounds = route === undefined ? latencyBoundsMs : routeBoundsMs
    const variantCounts = all.flatMap(({ variants }) => variants ?? [])
    const byMinute = Map.groupBy(
      all.flatMap(({ minutes }) => minutes),
      ({ at }) => at,
    )
    const minutes = [...byMinute].map(([at, samples]) => ({
      at,
      seconds: Math.max(...samples.map(({ seconds }) => seconds)),
      ...figuresOf(sumCounts(samples.map(({ counts }) => counts)), bounds),
    }))
    const recent = sumRecent(
      all.map(({ recent }) => recent),
      bounds,
    )
    const gatewayMs = quantileOf(sumCounts(all.map((one) => one.gatewayBuckets)), latencyBoundsMs, 0.99)
    return {
      minutes: minutes.sort((one, other) => one.at - other.at),
      recent,
      // The gateway's histogram excludes rejected requests and includes open ones, so its p99 can exceed the
      // total.
      gateway_p99_ms: gatewayMs && recent.p99_ms && Math.min(gatewayMs, recent.p99_ms),
      ...(variantCounts.length > 0 && {
        variants: forEachVariant((variant) =>
          figuresOf(sumCounts(variantCounts.map((one) => one[variant])), bounds),
        ),
      }),
      unanswered,
    }
  }

  async routeTraffic(): Promise<RouteTrafficList> {
    const { replies, unanswered } = await this.#queryAll('route-traffic')
    const byRoute = Map.groupBy(
      replies.flatMap(([, routes]) => routes),
      ({ id }) => id,
    )
    const data = [...byRoute].map(([id, parts]) => {
      const counting = parts.filter(({ rejected }) => rejected !== undefined)
      const requests = requestsIn(sumCounts(counting.map(({ counts }) => counts)))
      const count = counting.reduce((sum, { rejected = 0 }) => sum + rejected, 0)
      const rejections = { count: Math.min(count, requests), requests }
      return { id, service: this.#serviceOf(id), ...sumRecent(parts, routeBoundsMs), rejections }
    })
    return { data: data.sort(byUrgency), unanswered }
  }

  /** @param limitMs  how long to wait for other nodes; default: as for any report */
  async rejectionJumps(limitMs?: number): Promise<RejectionJumpList> {
    const { route, clock } = this.#deps
    const find = async (params: ActivityParams) => {
      const { replies, unanswered } = await this.#queryAll('rejection-series', params, limitMs && limitMs / 2)
      const series = replies.flatMap(([, reply]) => reply).filter((kind) => route(kind.route))
      return { jumps: findJumps(series, clock.now()), unanswered }
    }
    // The first replies lack the accepted requests of the nodes that have rejected nothing.
    const suspected = await find({})
    const kinds = suspected.jumps.slice(0, seriesMax).map((jump) => rejectionKind.parse(jump))
    const { jumps, unanswered } = kinds.length > 0 ? await find({ kinds }) : suspected
    const data = await Promise.all(jumps.slice(0, jumpsMax).map((jump) => this.#describeJump(jump)))
    return { data, omitted: jumps.length - data.length, unanswered }
  }

  /** A jump is also reported if Postgres is slow or unreachable, but without its change. */
  async #describeJump(jump: Jump): Promise<RejectionJump> {
    const { route, plugin, consumer, start, steadyAt, before, after } = jump
    const key = [kindKey(jump), consumer, steadyAt, start.position].join()
    // The traffic of the last steady period may have ended before the change, or followed it closely.
    const origin = { ...jump, service: this.#serviceOf(route), sinceMs: steadyAt - minuteMs }
    const search = this.#causes.get(key) ?? this.#deps.findChange({ ...origin, until: start.position ?? 0 })
    this.#causes.set(key, search)
    let change: PrecedingChange | null = null
    const found = search.then(
      (result) => (change = result ?? null),
      () => this.#causes.delete(key),
    )
    await waitAtMost(this.#deps.clock, statusLimitMs / 2, found)
    const name = (this.#deps.route(route)?.name ?? null) as string | null
    return { route: { id: route, name }, plugin, since: Math.round(start.at), before, after, change }
  }

  #serviceOf(route: string): string | null {
    return (this.#deps.route(route)?.service ?? null) as string | null
  }

  /** @param sinceMs  undefined for the last 5 minutes */
  async responses(sinceMs: number | undefined, openMs: number | undefined): Promise<ResponseList> {
    const since = sinceMs ?? this.#deps.clock.now() - (recentMinutes - 1) * minuteMs
    const { replies, unanswered } = await this.#queryAll('responses', {
      sinceMs: since,
      ...(openMs !== undefined && { openMs }),
    })
    const data = replies.map(([node, reply]) => ({ node, ...responsesOfNode(reply) }))
    return { since, data, unanswered }
  }

  async problems(): Promise<ProblemList> {
    const { replies, unanswered } = await this.#queryAll('problems')
    const merged = new Map<string, ProblemList['data'][number]>()
    for (const [node, problems] of replies) {
      for (const problem of problems) {
        const key = describeProblem(problem)
        merged.set(key, { ...problem, nodes: [...(merged.get(key)?.nodes ?? []), node] })
      }
    }
    return { data: [...merged.values()].sort((a, b) => Number(b.closes) - Number(a.closes)), unanswered }
  }

  async upstreams(): Promise<UpstreamList> {
    const { replies, unanswered } = await this.#queryAll('upstreams')
    const views = Map.groupBy(
      replies.flatMap(([, upstreams]) => upstreams),
      ({ id }) => id,
    )
    const data = this.#deps.upstreams().map((upstream) => {
      const unhealthy = new Set(views.get(upstream.id)?.flatMap(({ unhealthy }) => unhealthy))
      const failing = new Set(views.get(upstream.id)?.flatMap(({ failing }) => failing))
      return { ...upstream, unhealthy: [...unhealthy], failing: [...failing.difference(unhealthy)] }
    })
    return { data, unanswered }
  }

  /** @param upstream  the upstream's id */
  async targets(upstream: string): Promise<TargetList> {
    const { replies, unanswered } = await this.#queryAll('targets', { id: upstream })
    const views = replies.flatMap(([node, addresses]) => (addresses === noProxy ? [] : { node, addresses }))
    const all = views.flatMap(({ node, addresses }) => addresses.map((address) => ({ ...address, node })))
    const data = [...Map.groupBy(all, ({ target, address }) => `${target} ${address}`).values()].map(
      mergeViews,
    )
    return { data, nodes: views.length, unanswered }
  }

  async #queryAll<Method extends ActivityMethod>(
    method: Method,
    params: ActivityParams = {},
    limitMs?: number,
  ): Promise<Replies<ActivityReply<Method>>> {
    const { cluster } = this.#deps
    const replies: [string, ActivityReply<Method>][] = []
    const unanswered: string[] = []
    const options = { isReport: true, ...(limitMs && { limitMs }) }
    for (const [node, parsed] of await activityQuery(method).queryAll(cluster, params, options)) {
      if (!parsed) unanswered.push(node)
      else replies[node === cluster.name ? 'unshift' : 'push']([node, parsed as ActivityReply<Method>])
    }
    return { replies, unanswered }
  }

  #timeAgo(ageMs: number | null | undefined): number | null {
    return ageMs == null ? null : Math.round(this.#deps.clock.now() - ageMs)
  }

  #stateOf({ name, address, status, sinceMs }: Member): MemberState {
    const { clock } = this.#deps
    return { name, address, status, since: Math.round(clock.now() - clock.monotonic() + sinceMs) }
  }
}

/**
 * Returns the node that wrote a transaction, and how long each node took to apply it. A node's own record has
 * priority. If it has lost that, the time at which the writer got its acknowledgement is used.
 */
function applyTimesOf({ position, event }: Transaction, replies: Replies<readonly Arrival[]>['replies']) {
  const nodeArrivals = replies.flatMap(([node, arrivals]) => {
    const found = arrivals.find((arrival) => arrival.after < position && position <= arrival.position)
    return found ? [{ node, ...found }] : []
  })
  const written = nodeArrivals.find((arrival) => arrival.position === position && arrival.acknowledged)
  const times = [
    ...Object.entries(written?.acknowledged ?? {}),
    ...nodeArrivals.map(({ node, at }) => [node, at] as const),
  ]
  const nodes = Object.fromEntries(times.map(([node, at]) => [node, Math.max(0, Math.round(at - event.at))]))
  return { writer: written?.node ?? null, nodes }
}

type AddressView = Exclude<ActivityReply<'targets'>, typeof noProxy>[number] & { readonly node: string }

/** @param views  the state of one address, as seen by each node that has it */
function mergeViews(views: readonly AddressView[]): TargetState {
  const unhealthy = views.filter(({ isHealthy }) => !isHealthy)
  const { id, target, address, weight, since, outages } = (unhealthy[0] ?? views[0]) as AddressView
  const standby = (views.find((view) => view.standby === 'serving') ?? views[0])?.standby
  const zone = views.find((view) => view.zone)?.zone
  const counts = views.map(({ recent }) => recent)
  return {
    id,
    target,
    address,
    weight,
    ...(zone && { zone }),
    ...(standby && { standby }),
    open_requests: views.reduce((sum, { open }) => sum + open, 0),
    since,
    unhealthy_on: unhealthy.map(({ node }) => node),
    outages,
    recent: sumRecent(counts, routeBoundsMs),
    ...lastFailureOf(unhealthy.length > 0 ? unhealthy : views),
  }
}

function lastFailureOf(views: readonly AddressView[]): Pick<TargetState, 'last_failure'> {
  const failures = views.flatMap(({ node, lastFailure }) => (lastFailure ? { ...lastFailure, node } : []))
  const [newest] = failures.sort((one, other) => other.at - one.at)
  return newest ? { last_failure: newest } : {}
}

function sumRecent(parts: readonly RecentCounts[], boundsMs: readonly number[]): RecentTraffic {
  const perSecond = parts.reduce((sum, { perSecond }) => sum + perSecond, 0)
  const figures = figuresOf(sumCounts(parts.map(({ counts }) => counts)), boundsMs)
  return { ...figures, requests_per_s: Number(perSecond.toPrecision(4)) }
}

function byUrgency(one: RouteTraffic, other: RouteTraffic): number {
  const excess = ({ errors, requests }: RouteTraffic) => Math.max(errors / requests, errorShareMax)
  return (
    excess(other) - excess(one) || other.requests_per_s - one.requests_per_s || other.requests - one.requests
  )
}
