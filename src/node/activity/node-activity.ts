// This node's answers when another one asks about its traffic, refused requests, changes and targets.
import { z } from 'zod'
import type { HealthMonitor } from '../../balancing/health-monitor.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import type { RefusedRequest } from '../../base/cluster-activity.ts'
import type { NodeLoad } from '../../base/node-reports.ts'
import { countsOf, figuresOf } from '../../base/traffic-counts.ts'
import type { Answers } from '../../cluster/cluster-query.ts'
import { type Arrival, arrival } from '../../cluster/delivery/recent-arrivals.ts'
import { refusalsMax } from '../../proxy/recent-refusals.ts'
import type { WorkerPool } from '../worker-pool.ts'
import type { WorkerActivity } from '../worker-protocol.ts'
import { minuteMs, nodeTraffic, routeTraffic, type Totals, TrafficSamples } from './traffic-samples.ts'

const name = z.string().nullable()

/** The replies by method. Wire format: fields may only be added. */
export const activityReplies = {
  arrivals: z.array(arrival).readonly(),
  traffic: nodeTraffic,
  'route-traffic': routeTraffic,
  refusals: z.array(
    z.object({
      ...{
        at: z.number(),
        id: name,
        method: z.string(),
        scheme: z.string(),
        host: z.string(),
        path: z.string(),
      },
      ...{ route: z.object({ id: z.string(), name }).nullable(), status: z.int(), plugin: name },
    }),
  ),
  upstreams: z.array(
    z.object({ id: z.string(), name: z.string(), targets: z.int(), unhealthy: z.array(z.string()) }),
  ),
  targets: z.array(
    z.object({
      ...{ id: z.string(), target: z.string(), address: name, weight: z.number() },
      ...{ open: z.int(), since: z.number(), isHealthy: z.boolean() },
      outages: z
        .array(z.object({ from: z.number(), to: z.number().nullable(), by: z.string(), failure: name }))
        .readonly(),
      lastFailure: z
        .object({ at: z.number(), by: z.string(), failure: z.string(), reason: z.string() })
        .exactOptional(),
    }),
  ),
}
export type ActivityMethod = keyof typeof activityReplies
export type ActivityReply<Method extends ActivityMethod> = z.infer<(typeof activityReplies)[Method]>

/** Names a route or an upstream. */
const subject = z.object({ id: z.string().exactOptional() })

export interface NodeActivityDeps {
  readonly workers: Pick<WorkerPool, 'counters' | 'count' | 'collectActivity'>
  readonly upstreams: Pick<HealthMonitor, 'upstreams' | 'find'>
  readonly arrivals: () => readonly Arrival[]
  readonly addresses: () => Pick<NodeLoad, 'adminUrl' | 'proxyPort'>
  readonly clock: Clock
}

/** @param activity  returns undefined while the node starts; it then counts as not answering */
export function activityAnswers(activity: () => NodeActivity | undefined): Answers {
  const methods = Object.keys(activityReplies) as ActivityMethod[]
  return Object.fromEntries(
    methods.map((method) => [method, (params) => activity()?.answer(method, params) ?? null]),
  )
}

export class NodeActivity {
  readonly #deps: NodeActivityDeps
  readonly #samples: TrafficSamples
  #refusals: RefusedRequest[] = []
  #timer: Timer | undefined

  constructor(deps: NodeActivityDeps) {
    this.#deps = deps
    this.#samples = new TrafficSamples(deps.clock.now(), this.#totals())
  }

  /** Collects at the end of each minute. */
  start(): void {
    const { clock } = this.#deps
    this.#timer = clock.after(minuteMs - (clock.now() % minuteMs), () => {
      this.start()
      void this.#collect()
    })
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** Asks no worker, so a hanging one does not delay it. */
  load(): NodeLoad {
    const { workers, addresses, clock } = this.#deps
    this.#samples.update(clock.now(), this.#totals())
    const { requests, errors } = figuresOf(this.#samples.read().recent.counts, [])
    return { ...addresses(), openRequests: workers.count('open'), requests, errors }
  }

  async answer(method: ActivityMethod, params: unknown): Promise<ActivityReply<ActivityMethod>> {
    const { id } = subject.parse(params)
    switch (method) {
      case 'arrivals':
        return this.#deps.arrivals()
      case 'upstreams':
        // All of 10,000 upstreams would exceed a frame.
        return this.upstreams().filter(({ unhealthy }) => unhealthy.length > 0)
      case 'targets':
        return this.#deps.upstreams.find(id ?? '')?.addressReports ?? []
    }
    await this.#collect()
    if (method === 'refusals') return this.#refusals
    return method === 'traffic' ? this.#samples.read(id) : this.#samples.readRoutes()
  }

  upstreams(): ActivityReply<'upstreams'> {
    return [...this.#deps.upstreams.upstreams].map(({ id, name, state, addressReports }) => {
      const unhealthy = addressReports.filter(({ isHealthy }) => !isHealthy).map(({ target }) => target)
      return { id, name, targets: state.targets, unhealthy: [...new Set(unhealthy)] }
    })
  }

  /** The part of a worker that does not respond is added once it continues. */
  async #collect(): Promise<void> {
    await this.#deps.workers.collectActivity((activity) => this.#add(activity))
    this.#samples.update(this.#deps.clock.now(), this.#totals())
  }

  #add({ routes, refusals }: WorkerActivity): void {
    this.#samples.addRoutes(routes)
    this.#refusals = [...this.#refusals, ...refusals].sort((a, b) => a.at - b.at).slice(-refusalsMax)
  }

  #totals(): Totals {
    const counters = this.#deps.workers.counters()
    const responses = [...counters.responses]
    const between = (least: number, most: number) =>
      responses.reduce((sum, [status, count]) => sum + (+status >= least && +status <= most ? count : 0), 0)
    return {
      counts: countsOf(between(500, 599), between(400, 499), counters.latency('request').counts),
      gatewayBuckets: counters.latency('proxy').counts,
    }
  }
}
