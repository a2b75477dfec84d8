// The traffic of this node in the last hour: a sample a minute, for all requests and for the busiest routes.
// The samples for targets are kept for the recent minutes only.

import { z } from 'zod'
import {
  BusiestCounts,
  type Counts,
  type CountsEntry,
  requestsIn,
  routeCountsLength,
  routesMax,
  sumCounts,
} from '../../proxy/stats/traffic-counts.ts'
import { forEachVariant, type Variants } from '../../reports/traffic-terms.ts'

export const minuteMs = 60_000
export const minutesMax = 60
/** The minutes that count as recent, including the current one. */
export const recentMinutes = 5
/** The minutes over which requests per second are averaged. */
const rateMinutes = 2

const counts = z.array(z.number()).readonly()
const countsByRoute = z.array(z.tuple([z.string(), counts]))

/** Wire formats: fields may only be added. */
export const recentCounts = z.object({ counts, perSecond: z.number() })
export type RecentCounts = z.infer<typeof recentCounts>

export const nodeTraffic = z.object({
  minutes: z.array(z.object({ at: z.number(), seconds: z.number(), counts })),
  recent: recentCounts,
  /** Recent requests by their latency before they went upstream; empty for a route. */
  gatewayBuckets: counts,
  /** The recent counts of a route that has the canary plugin. */
  variants: z.object(forEachVariant(() => counts)).exactOptional(),
})
export type NodeTraffic = z.infer<typeof nodeTraffic>

export const routeTraffic = z.array(
  recentCounts.extend({ id: z.string(), rejected: z.number().exactOptional() }),
)

const openCounts = z.object({
  route: z.string(),
  variant: z.enum(['canary', 'original']).nullable(),
  open: z.number(),
  waiting: z.number(),
  overdue: z.number(),
})

export const nodeResponses = z.object({
  seconds: z.number(),
  all: counts,
  unrouted: z.number(),
  routes: countsByRoute,
  variants: z.object(forEachVariant(() => countsByRoute)).exactOptional(),
  diverted: z.array(z.tuple([z.string(), z.number()])).exactOptional(),
  open: z.array(openCounts).exactOptional(),
})

/** Counts of all requests. */
export interface Totals {
  readonly counts: Counts
  readonly gatewayBuckets: Counts
  readonly unrouted: number
}

interface Sample extends Totals {
  /** Start of its minute. */
  readonly at: number
  readonly seconds: number
  readonly routes: Pick<PackedRoutes, 'get' | 'busiest'>
  readonly variants: Variants<Sample['routes']> | undefined
  /** By route id, the requests that were meant for the canary but were sent to the original service. */
  readonly diverted: ReadonlyMap<string, number>
  readonly targets: Pick<BusiestCounts<number>, 'get'>
}

const noTargets: Sample['targets'] = new Map()

export class TrafficSamples {
  #samples: Sample[] = []
  readonly #routes = new BusiestCounts()
  #variants: Variants<BusiestCounts> | undefined
  #diverted = new Map<string, number>()
  readonly #targets = new BusiestCounts<number>()
  /** Start of the current sample, and the totals then. */
  #start: { readonly ms: number; readonly totals: Totals }
  #end: { readonly ms: number; readonly totals: Totals }

  /** @param totals  cumulative since the node started */
  constructor(nowMs: number, totals: Totals) {
    this.#start = { ms: nowMs, totals }
    this.#end = this.#start
  }

  /** The start of the minute to which counts are being added. */
  get minute(): number {
    return minuteOf(this.#start.ms)
  }

  /** Returns a route's requests in `minute`. */
  requestsSoFar(route: string): number {
    return requestsIn(this.#routes.get(route) ?? [])
  }

  addRoutes(routes: readonly CountsEntry[]): void {
    for (const entry of routes) this.#routes.add(entry)
  }

  addVariants(variants: Variants<readonly CountsEntry[]>): void {
    for (const variant of ['canary', 'original'] as const) {
      for (const entry of variants[variant]) {
        this.#variants ??= forEachVariant(() => new BusiestCounts())
        this.#variants[variant].add(entry)
      }
    }
  }

  addDiverted(diverted: ReadonlyMap<string, number>): void {
    addByRoute(this.#diverted, diverted)
  }

  addTargets(targets: readonly CountsEntry<number>[]): void {
    for (const entry of targets) this.#targets.add(entry)
  }

  /**
   * Extends the current sample, and completes it if its minute is over.
   * @param totals  cumulative since the node started
   */
  update(nowMs: number, totals: Totals): void {
    this.#end = { ms: nowMs, totals }
    if (minuteOf(nowMs) !== minuteOf(this.#start.ms)) {
      const routes = new PackedRoutes(this.#routes.take())
      const counted = this.#variants
      const variants = counted && forEachVariant((variant) => new PackedRoutes(counted[variant].take()))
      this.#variants = undefined
      this.#samples.push({ ...this.#current, routes, variants, targets: new Map(this.#targets.take()) })
      this.#diverted = new Map()
      this.#start = this.#end
      this.#forgetTargetsBefore(minuteOf(nowMs) - (recentMinutes - 1) * minuteMs)
    }
    // The clock can jump forwards or backwards.
    const isKept = ({ at }: Sample) => at < minuteOf(nowMs) && at > nowMs - minutesMax * minuteMs
    this.#samples = this.#samples.filter(isKept)
  }

  /** @param route  the route's id; undefined for all requests */
  read(route?: string): NodeTraffic {
    const countsIn = (sample: Sample) =>
      route === undefined ? sample.counts : (sample.routes.get(route) ?? [])
    const buckets =
      route === undefined ? this.#last(recentMinutes).map((sample) => sample.gatewayBuckets) : []
    return {
      minutes: this.#last(minutesMax).map((sample) => ({
        at: sample.at,
        seconds: sample.seconds,
        counts: countsIn(sample),
      })),
      recent: {
        counts: sumCounts(this.#last(recentMinutes).map(countsIn)),
        perSecond: this.#rateOf(sumCounts(this.#last(rateMinutes).map(countsIn))),
      },
      gatewayBuckets: sumCounts(buckets),
      ...(route !== undefined && this.#variantsOf(route)),
    }
  }

  #variantsOf(route: string): Pick<NodeTraffic, 'variants'> {
    const recent = this.#last(recentMinutes)
    const variants = forEachVariant((variant) =>
      sumCounts(recent.map((sample) => sample.variants?.[variant].get(route) ?? [])),
    )
    return variants.canary.length + variants.original.length > 0 ? { variants } : {}
  }

  /** Returns the recent traffic of the busiest routes. */
  readRoutes(): z.infer<typeof routeTraffic> {
    const [recent, newest] = [sumRoutes(this.#last(recentMinutes)), sumRoutes(this.#last(rateMinutes))]
    return recent
      .busiest()
      .map(([id, counts]) => ({ id, counts, perSecond: this.#rateOf(newest.get(id) ?? []) }))
  }

  /**
   * Sums the samples from the minute of `sinceMs` on. So two results for the same time differ by the traffic
   * between them.
   */
  readSince(sinceMs: number): z.infer<typeof nodeResponses> {
    const samples = this.#last(minutesMax).filter(({ at }) => at >= minuteOf(sinceMs))
    return {
      seconds: samples.reduce((sum, { seconds }) => sum + seconds, 0),
      all: sumCounts(samples.map(({ counts }) => counts)),
      unrouted: samples.reduce((sum, { unrouted }) => sum + unrouted, 0),
      routes: sumRoutes(samples).busiest(),
      diverted: [
        ...samples.reduce((sum, sample) => addByRoute(sum, sample.diverted), new Map<string, number>()),
      ],
      ...(samples.some(({ variants }) => variants) && {
        variants: forEachVariant((variant) => sumRoutes(samples, variant).busiest()),
      }),
    }
  }

  /** Returns a function for the recent traffic of an address, by the id that this node has given to it. */
  readTargets(): (id: number | null) => RecentCounts {
    const [recent, newest] = [this.#last(recentMinutes), this.#last(rateMinutes)]
    const seconds = secondsOf(newest)
    const sum = (samples: readonly Sample[], id: number | null) =>
      id === null ? [] : sumCounts(samples.map(({ targets }) => targets.get(id) ?? []))
    return (id) => ({ counts: sum(recent, id), perSecond: requestsIn(sum(newest, id)) / seconds })
  }

  #forgetTargetsBefore(ms: number): void {
    this.#samples = this.#samples.map((sample) =>
      sample.at < ms ? { ...sample, targets: noTargets } : sample,
    )
  }

  #rateOf(counts: Counts): number {
    return requestsIn(counts) / secondsOf(this.#last(rateMinutes))
  }

  #last(minutes: number): Sample[] {
    const current = this.#current
    return [...this.#samples.filter(({ at }) => at > current.at - minutes * minuteMs), current]
  }

  get #current(): Sample {
    const [start, end] = [this.#start, this.#end]
    const growth = (of: 'counts' | 'gatewayBuckets') =>
      end.totals[of].map((count, i) => count - (start.totals[of][i] ?? 0))
    return {
      at: minuteOf(start.ms),
      seconds: Math.min(60, Math.max(0, (end.ms - start.ms) / 1000)),
      counts: growth('counts'),
      gatewayBuckets: growth('gatewayBuckets'),
      unrouted: end.totals.unrouted - start.totals.unrouted,
      routes: this.#routes,
      variants: this.#variants,
      diverted: this.#diverted,
      targets: this.#targets,
    }
  }
}

function sumRoutes(samples: readonly Sample[], variant?: keyof Variants<unknown>): BusiestCounts {
  const sum = new BusiestCounts()
  for (const sample of samples) {
    const routes = variant ? sample.variants?.[variant] : sample.routes
    for (const entry of routes?.busiest() ?? []) sum.add(entry)
  }
  return sum
}

function addByRoute(sums: Map<string, number>, added: ReadonlyMap<string, number>): Map<string, number> {
  for (const [id, count] of added)
    if (sums.has(id) || sums.size < routesMax) sums.set(id, (sums.get(id) ?? 0) + count)
  return sums
}

/** At least 1, so that the first request gives no absurd rate. */
function secondsOf(samples: readonly Sample[]): number {
  const total = samples.reduce((sum, { seconds }) => sum + seconds, 0)
  return Math.max(1, total)
}

function minuteOf(ms: number): number {
  return ms - (ms % minuteMs)
}

/** The length of a UUID. */
const idBytes = 16

/** Takes 68 bytes for each route, a third of what a map of arrays takes. */
class PackedRoutes {
  readonly #ids: Buffer
  readonly #counts: Uint32Array

  constructor(entries: readonly CountsEntry[]) {
    this.#ids = Buffer.alloc(entries.length * idBytes)
    this.#counts = new Uint32Array(entries.length * routeCountsLength)
    for (const [i, [id, counts]] of entries.entries()) {
      bytesOf(id).copy(this.#ids, i * idBytes)
      this.#counts.set(counts, i * routeCountsLength)
    }
  }

  get(route: string): Counts | undefined {
    const id = bytesOf(route)
    let at = this.#ids.indexOf(id)
    while (at > 0 && at % idBytes !== 0) at = this.#ids.indexOf(id, at + 1)
    return at < 0 || id.length !== idBytes ? undefined : this.#countsAt(at / idBytes)
  }

  busiest(): CountsEntry[] {
    return Array.from({ length: this.#ids.length / idBytes }, (_, i) => {
      const hex = this.#ids.toString('hex', i * idBytes, (i + 1) * idBytes)
      return [hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-'), this.#countsAt(i)]
    })
  }

  #countsAt(i: number): Counts {
    return [...this.#counts.subarray(i * routeCountsLength, (i + 1) * routeCountsLength)]
  }
}

function bytesOf(uuid: string): Buffer {
  return Buffer.from(uuid.replaceAll('-', ''), 'hex')
}
