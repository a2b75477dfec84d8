// This node's rejections in the last hour, by kind and minute.
import { z } from 'zod'
import { kindKey, type RejectionCount } from '../../proxy/stats/rejection-counts.ts'
import { requestsIn, routesMax } from '../../proxy/stats/traffic-counts.ts'
import { recordText } from '../../reports/record-text.ts'
import { minuteMs, minutesMax, recentMinutes, type TrafficSamples } from './traffic-samples.ts'

/** A minute or a part of one. `position` is the change number at its last or its very first rejection. */
const period = z.object({ at: z.number(), rejected: z.number(), accepted: z.number(), position: z.int() })
export type Period = z.infer<typeof period>

/** Wire format: fields may only be added. */
export const rejectionSeries = z.array(
  z.object({
    route: z.string(),
    plugin: z.string().overwrite(recordText).nullable(),
    consumer: z.string().nullable(),
    periods: z.array(period),
  }),
)
export type RejectionSeries = z.infer<typeof rejectionSeries>

interface Kind {
  readonly first: { -readonly [Name in keyof RejectionCount]: RejectionCount[Name] }
  /** The sample with the first rejection, and when the node collected it. */
  readonly origin: { readonly minute: number; readonly collectedAt: number }
  consumer: string | null
  readonly minutes: Map<number, { readonly count: number; readonly position: number }>
}

/** The Admin UI polls all nodes, and a series takes up to 4 kB. */
const seriesMax = 30

export class RejectionHistory {
  readonly #samples: TrafficSamples
  readonly #byRoute = new Map<string, Map<string, Kind>>()

  constructor(samples: TrafficSamples) {
    this.#samples = samples
  }

  /** Adds a worker's rejections. Call it before the same worker's route counts are added to the samples. */
  add(counts: readonly RejectionCount[], nowMs: number): void {
    const { minute } = this.#samples
    const earlier = counts.map(({ route }) => this.#samples.requestsSoFar(route) - this.#sum(route, minute))
    for (const [i, added] of counts.entries()) {
      const { route, at, count, position, consumer } = added
      if (!this.#byRoute.has(route) && this.#byRoute.size >= routesMax) this.#dropQuietRoutes()
      const kinds = this.#byRoute.get(route) ?? new Map<string, Kind>()
      const kind: Kind = kinds.get(kindKey(added)) ?? {
        first: { ...added, acceptedBefore: Math.max(0, earlier[i] as number) },
        origin: { minute, collectedAt: nowMs },
        consumer,
        minutes: new Map(),
      }
      // Each worker reports its own first rejection of a new kind.
      if (kind.minutes.size === 0 || at < kind.origin.collectedAt)
        kind.first.acceptedBefore += added.acceptedBefore
      kind.consumer = consumer
      kind.minutes.set(minute, { count: count + (kind.minutes.get(minute)?.count ?? 0), position })
      this.#byRoute.set(route, kinds.set(kindKey(added), kind))
    }
  }

  /** Forgets the minutes that the samples no longer have. */
  expire(): void {
    const { minute: now } = this.#samples
    for (const [route, kinds] of this.#byRoute) {
      for (const [key, { minutes }] of kinds) {
        for (const at of minutes.keys()) if (at > now || at <= now - minutesMax * minuteMs) minutes.delete(at)
        if (minutes.size === 0) kinds.delete(key)
      }
      if (kinds.size === 0) this.#byRoute.delete(route)
    }
  }

  /** Returns a route's rejections in the recent minutes. */
  countRecent(route: string): number {
    return this.#sum(route, this.#recentStart)
  }

  /** Returns the kinds with recent rejections, those that exceed their hourly average the most first. */
  read(): RejectionSeries {
    const ranked = [...this.#byRoute.values()].flatMap((kinds) =>
      [...kinds.values()].flatMap((kind) => {
        const recent = sumOf(kind, this.#recentStart)
        // A scanner is anonymous, so it cannot displace the kinds that have a consumer.
        const rank = (kind.consumer ? 2 : 0) + recent / (sumOf(kind, 0) + recentMinutes)
        return recent > 0 ? { kind, rank } : []
      }),
    )
    ranked.sort((one, other) => other.rank - one.rank)
    return ranked.slice(0, seriesMax).map(({ kind }) => {
      const { route, plugin } = kind.first
      return { route, plugin, consumer: kind.consumer, periods: this.#periodsOf(kind) }
    })
  }

  /** The minute of the first rejection is split there, so that a jump shows within that minute. */
  #periodsOf({ first, origin, minutes }: Kind): Period[] {
    return this.#samples.read(first.route).minutes.flatMap(({ at, counts }) => {
      const { count: rejected = 0, position = 0 } = minutes.get(at) ?? {}
      const accepted = Math.max(0, requestsIn(counts) - this.#sum(first.route, at, at))
      if (at !== origin.minute) return rejected + accepted > 0 ? { at, rejected, accepted, position } : []
      const before = Math.min(accepted, first.acceptedBefore)
      return [
        ...(before > 0 ? [{ at, rejected: 0, accepted: before, position: 0 }] : []),
        { at: Math.max(at + 1, first.at), rejected, accepted: accepted - before, position: first.position },
      ]
    })
  }

  #dropQuietRoutes(): void {
    const ranked = [...this.#byRoute.keys()].map((route) => ({ route, count: this.countRecent(route) }))
    ranked.sort((one, other) => one.count - other.count)
    for (const { route } of ranked.slice(0, routesMax / 10)) this.#byRoute.delete(route)
  }

  #sum(route: string, from: number, to?: number): number {
    return [...(this.#byRoute.get(route)?.values() ?? [])].reduce((sum, one) => sum + sumOf(one, from, to), 0)
  }

  get #recentStart(): number {
    return this.#samples.minute - (recentMinutes - 1) * minuteMs
  }
}

function sumOf({ minutes }: Kind, from: number, to = Number.POSITIVE_INFINITY): number {
  let sum = 0
  for (const [at, { count }] of minutes) if (at >= from && at <= to) sum += count
  return sum
}
