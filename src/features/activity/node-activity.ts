// This node's replies to queries from other nodes about its traffic, changes and targets.

import { z } from 'zod'
import type { Clock, Timer } from '../../base/clock.ts'
import type { Memory } from '../../base/threads/memory-budget.ts'
import type { QueryHandlers } from '../../cluster/cluster-query.ts'
import { type Arrival, arrival } from '../../cluster/delivery/recent-arrivals.ts'
import { QueryDefinition } from '../../cluster/query-definition.ts'
import { readinessDetails } from '../../node/steps/readiness.ts'
import type { WorkerPool } from '../../node/workers/worker-pool.ts'
import type { WorkerActivity } from '../../node/workers/worker-protocol.ts'
import type { HealthMonitor } from '../../proxy/balancing/health-monitor.ts'
import type { AddressReport } from '../../proxy/balancing/monitored-upstream.ts'
import { type OpenCounts, sumOpen } from '../../proxy/stats/open-counts.ts'
import { countsOf, figuresOf } from '../../proxy/stats/traffic-counts.ts'
import { addressFailure, outage, standbyUses } from '../../reports/cluster-activity.ts'
import type { NodeLoad } from '../../reports/node-reports.ts'
import { type RowProblem, rowProblem } from '../../reports/row-problem.ts'
import { hasManyErrors } from '../../reports/traffic-terms.ts'
import { RejectionHistory, rejectionKind, rejectionSeries } from './rejection-history.ts'
import {
  minuteMs,
  nodeResponses,
  nodeTraffic,
  recentCounts,
  routeTraffic,
  type Totals,
  TrafficSamples,
} from './traffic-samples.ts'

/** The reply to `targets` from a node that serves no traffic, and so does not check their health. */
export const noProxy = 'no-proxy'

/**
 * The replies by method. Wire format: fields may only be added, with a default for the replies of older
 * nodes.
 */
export const activityReplies = {
  arrivals: z.array(arrival).readonly(),
  problems: z.array(rowProblem).readonly(),
  traffic: nodeTraffic,
  'route-traffic': routeTraffic,
  'rejection-series': rejectionSeries,
  responses: nodeResponses,
  upstreams: z.array(
    z.object({
      id: z.string(),
      name: z.string(),
      targets: z.int(),
      unhealthy: z.array(z.string()),
      failing: z.array(z.string()).default([]),
    }),
  ),
  targets: z
    .array(
      z.object({
        id: z.string(),
        target: z.string(),
        address: z.string().nullable(),
        weight: z.number(),
        standby: z.enum(standbyUses).exactOptional(),
        zone: z.string().exactOptional(),
        open: z.int(),
        since: z.number(),
        isHealthy: z.boolean(),
        outages: z.array(outage).readonly(),
        lastFailure: addressFailure.exactOptional(),
        recent: recentCounts.default({ counts: [], perSecond: 0 }),
      }),
    )
    .or(z.literal(noProxy)),
}
export type ActivityMethod = keyof typeof activityReplies
export type ActivityReply<Method extends ActivityMethod> = z.infer<(typeof activityReplies)[Method]>

const activityParams = z.object({
  /** The id of a route or an upstream. */
  id: z.string().exactOptional(),
  /** The kinds of rejections to report, even if the node has none of them. */
  kinds: z.array(rejectionKind).exactOptional(),
  /** The start of the period in which responses are counted. */
  sinceMs: z.number().exactOptional(),
  /** Older open requests do not count. It is an age, since the clocks of nodes can differ. */
  openMs: z.number().exactOptional(),
})
export type ActivityParams = z.infer<typeof activityParams>

export interface NodeActivityDeps {
  readonly workers: Pick<WorkerPool, 'counters' | 'count' | 'collect'>
  readonly upstreams: Pick<HealthMonitor, 'upstreams' | 'find'>
  readonly takesTraffic: boolean
  readonly arrivals: () => readonly Arrival[]
  readonly problems: () => readonly RowProblem[]
  readonly addresses: () => Pick<NodeLoad, 'adminUrl' | 'proxyPort'>
  readonly memory: Pick<Memory, 'check'>
  readonly clock: Clock
}

export function activityQuery<Method extends ActivityMethod>(method: Method) {
  return new QueryDefinition(method, activityParams, activityReplies[method])
}

export function activityHandlers(activity: () => NodeActivity | undefined): QueryHandlers {
  const methods = Object.keys(activityReplies) as ActivityMethod[]
  return Object.fromEntries(
    methods.map((method) => [method, (params) => activity()?.handleQuery(method, params) ?? null]),
  )
}

export class NodeActivity {
  readonly #deps: NodeActivityDeps
  readonly #samples: TrafficSamples
  readonly #rejections: RejectionHistory
  #timer: Timer | undefined

  constructor(deps: NodeActivityDeps) {
    this.#deps = deps
    this.#samples = new TrafficSamples(deps.clock.now(), this.#totals())
    this.#rejections = new RejectionHistory(this.#samples)
  }

  /** Collects at the end of each minute. */
  start(): void {
    const { clock } = this.#deps
    this.#timer = clock.after(minuteMs - (clock.now() % minuteMs), () => {
      this.start()
      this.#rejections.expire()
      void this.#collect()
    })
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** Does not call the workers, so a hanging worker does not delay it. */
  load(): NodeLoad {
    const { workers, addresses, problems, takesTraffic, clock } = this.#deps
    this.#samples.update(clock.now(), this.#totals())
    const { requests, errors } = figuresOf(this.#samples.read().recent.counts, [])
    const load = { ...addresses(), openRequests: workers.count('open'), requests, errors }
    const { closed_rows: rows, missing_plugins: missingPlugins = [] } = readinessDetails(problems())
    return rows && takesTraffic ? { ...load, closed: { rows, missingPlugins } } : load
  }

  async handleQuery(method: ActivityMethod, params: unknown): Promise<ActivityReply<ActivityMethod>> {
    const { id, sinceMs = 0, openMs, kinds } = activityParams.parse(params)
    if (method === 'arrivals') return this.#deps.arrivals()
    if (method === 'problems') return this.#deps.problems()
    const openSinceMs = openMs === undefined ? sinceMs : this.#deps.clock.now() - openMs
    const open = await this.#collect(method === 'responses' ? openSinceMs : undefined)
    switch (method) {
      case 'upstreams':
        // A list of all 10,000 upstreams would exceed a mesh frame.
        return this.upstreams().filter(({ unhealthy, failing }) => unhealthy.length + failing.length > 0)
      case 'targets':
        return this.#deps.takesTraffic ? this.#targets(id ?? '') : noProxy
      case 'traffic':
        return this.#samples.read(id)
      case 'route-traffic':
        return this.#samples
          .readRoutes()
          .map((route) => ({ ...route, rejected: this.#rejections.countRecent(route.id) }))
      case 'rejection-series':
        return this.#rejections.read(kinds)
      case 'responses':
        return { ...this.#samples.readSince(sinceMs), open }
    }
  }

  upstreams(): ActivityReply<'upstreams'> {
    // With 1,000 upstreams, each call leaves megabytes of garbage, and no timer fires between several calls.
    this.#deps.memory.check()
    const trafficOf = this.#samples.readTargets()
    const isFailing = ({ addressId, weight }: AddressReport) =>
      weight > 0 && hasManyErrors(figuresOf(trafficOf(addressId).counts, []))
    return [...this.#deps.upstreams.upstreams].map(({ id, name, state, addressReports }) => ({
      id,
      name,
      targets: state.targets,
      unhealthy: targetsOf(addressReports.filter(({ isHealthy }) => !isHealthy)),
      failing: targetsOf(addressReports.filter(isFailing)),
    }))
  }

  #targets(upstream: string): ActivityReply<'targets'> {
    const trafficOf = this.#samples.readTargets()
    const reports = this.#deps.upstreams.find(upstream)?.addressReports ?? []
    return reports.map(({ addressId, ...report }) => ({ ...report, recent: trafficOf(addressId) }))
  }

  /**
   * Collects the workers' counts. Those of an unresponsive worker are added once it resumes.
   * @returns  the open requests that came after `openSinceMs`, if that is given
   */
  async #collect(openSinceMs?: number): Promise<OpenCounts[]> {
    const open: OpenCounts[] = []
    await this.#deps.workers.collect('takeActivity', [openSinceMs], (activity) => {
      this.#add(activity)
      open.push(...activity.open)
    })
    this.#samples.update(this.#deps.clock.now(), this.#totals())
    return sumOpen(open)
  }

  #add({ routes, variants, diverted, targets, rejections }: WorkerActivity): void {
    this.#rejections.add(rejections, this.#deps.clock.now())
    this.#samples.addDiverted(diverted)
    this.#samples.addRoutes(routes)
    if (variants) this.#samples.addVariants(variants)
    this.#samples.addTargets(targets)
  }

  #totals(): Totals {
    const counters = this.#deps.workers.counters()
    const responses = [...counters.responses]
    const between = (least: number, most: number) =>
      responses.reduce((sum, [status, count]) => sum + (+status >= least && +status <= most ? count : 0), 0)
    return {
      counts: countsOf(between(500, 599), between(400, 499), counters.latency('request').counts),
      gatewayBuckets: counters.latency('proxy').counts,
      unrouted: counters.get('unrouted'),
    }
  }
}

/** A target can have several addresses. */
function targetsOf(reports: readonly AddressReport[]): string[] {
  return [...new Set(reports.map(({ target }) => target))]
}
