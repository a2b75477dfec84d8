// This node's rejections in the last hour, by kind and minute.
import { z } from 'zod'
import {
  addVotes,
  type ConsumerVote,
  kindKey,
  positionsMax,
  type RejectionCount,
  type RejectionKind,
} from '../../proxy/stats/rejection-counts.ts'
import { clientErrorsIn, requestsIn, routesMax } from '../../proxy/stats/traffic-counts.ts'
import { recordText } from '../../reports/record-text.ts'
import { minuteMs, minutesMax, recentMinutes, type TrafficSamples } from './traffic-samples.ts'

/**
 * A route's rejected and accepted requests in a part of a minute. The period begins with the first rejection
 * at the change number `position`. The period before any rejection has the position 0, and a minute without
 * rejections has no position.
 */
const period = z.object({
  minute: z.number(),
  at: z.number(),
  position: z.int().nullable(),
  rejected: z.number(),
  accepted: z.number(),
  /** See `ConsumerVote`. Both are absent without a consumer. */
  consumer: z.string().exactOptional(),
  lead: z.number().exactOptional(),
})
export type Period = z.infer<typeof period>

export const rejectionKind = z.object({
  route: z.string(),
  plugin: z.string().overwrite(recordText).nullable(),
  hasConsumer: z.boolean(),
  isLimit: z.boolean(),
})

/** Wire format: fields may only be added. */
export const rejectionSeries = z.array(rejectionKind.extend({ periods: z.array(period) }))
export type RejectionSeries = z.infer<typeof rejectionSeries>

interface Part extends ConsumerVote {
  readonly at: number
  readonly position: number
  /** When the main thread first collected this part from a worker. */
  readonly collectedAt: number
  count: number
  /** The requests that the route had accepted in the minute before the part began. */
  acceptedBefore: number
}

interface History {
  readonly kind: RejectionKind
  readonly minutes: Map<number, Part[]>
}

/** The Admin UI polls all nodes, and a series usually takes up to 10 kB. */
export const seriesMax = 30

/** Limits the history to about 8 MB by shortening it, but not below twice the recent minutes. */
const partsMax = 30_000

export class RejectionHistory {
  readonly #samples: TrafficSamples
  readonly #byRoute = new Map<string, Map<string, History>>()
  /** Rejections up to this minute may have been dropped. */
  #incompleteUntil = Number.NEGATIVE_INFINITY

  constructor(samples: TrafficSamples) {
    this.#samples = samples
  }

  /** Adds a worker's rejections. Call it before the same worker's route counts are added to the samples. */
  add(counts: readonly RejectionCount[], nowMs: number): void {
    const { minute } = this.#samples
    const earlier = counts.map(({ route }) => this.#samples.requestsSoFar(route) - this.#sum(route, minute))
    for (const [i, added] of counts.entries()) {
      const { route, plugin, hasConsumer, isLimit, at, position } = added
      const key = kindKey(added)
      if (!this.#byRoute.has(route) && this.#byRoute.size >= routesMax) this.#dropQuietRoutes()
      const histories = this.#byRoute.get(route) ?? new Map<string, History>()
      const minutes = histories.get(key)?.minutes ?? new Map<number, Part[]>()
      this.#byRoute.set(route, histories.set(key, { kind: { route, plugin, hasConsumer, isLimit }, minutes }))
      const parts = minutes.get(minute) ?? []
      minutes.set(minute, parts)
      let part = parts.find((one) => one.position === position) ?? parts[positionsMax - 1]
      if (!part) {
        part = {
          at,
          position,
          collectedAt: nowMs,
          count: 0,
          consumer: null,
          lead: 0,
          acceptedBefore: Math.max(0, earlier[i] as number),
        }
        parts.push(part)
        parts.sort((one, other) => one.position - other.position)
      }
      // Each worker reports its own first rejection of a new part.
      if (part.count === 0 || at < part.collectedAt) part.acceptedBefore += added.acceptedBefore
      part.count += added.count
      addVotes(part, added.consumer, added.lead)
    }
  }

  /** Forgets the minutes that the samples no longer have, and those beyond `partsMax`. */
  expire(): void {
    const { minute: now } = this.#samples
    const firstKept = now - (this.#affordableMinutes() - 1) * minuteMs
    this.#incompleteUntil = Math.max(this.#incompleteUntil, firstKept - minuteMs)
    for (const [route, kinds] of this.#byRoute) {
      for (const [key, { minutes }] of kinds) {
        for (const at of minutes.keys()) if (at > now || at < firstKept) minutes.delete(at)
        if (minutes.size === 0) kinds.delete(key)
      }
      if (kinds.size === 0) this.#byRoute.delete(route)
    }
  }

  /** Returns a route's rejections in the recent minutes. */
  countRecent(route: string): number {
    return this.#sum(route, this.#recentStart)
  }

  /** @param kinds  default: those with recent rejections that exceed their hourly average the most */
  read(kinds: readonly RejectionKind[] = this.#risingKinds()): RejectionSeries {
    return kinds.map((wanted) => {
      const { kind = wanted, minutes } = this.#byRoute.get(wanted.route)?.get(kindKey(wanted)) ?? {}
      const periods = this.#samples.read(kind.route).minutes.flatMap(({ at, counts }) => {
        const rejected = this.#sum(kind.route, at, at)
        // Dropped rejections would count as accepted requests, and so make the later ones look like a jump.
        if (at <= this.#incompleteUntil && clientErrorsIn(counts) > rejected) return []
        return periodsOf(at, Math.max(0, requestsIn(counts) - rejected), minutes?.get(at))
      })
      return { ...kind, periods: periods.filter(({ rejected, accepted }) => rejected + accepted > 0) }
    })
  }

  #risingKinds(): RejectionKind[] {
    const ranked = [...this.#byRoute.values()].flatMap((histories) =>
      [...histories.values()].flatMap((history) => {
        const recent = sumOf(history, this.#recentStart)
        const rank = recent / (sumOf(history, 0) + recentMinutes)
        return recent > 0 ? { kind: history.kind, rank } : []
      }),
    )
    ranked.sort((one, other) => other.rank - one.rank)
    // The kinds of anonymous scanners and those of consumers must not displace each other.
    return [...Map.groupBy(ranked, ({ kind }) => kind.hasConsumer).values()]
      .flatMap((alike) => alike.slice(0, seriesMax / 2))
      .map(({ kind }) => kind)
  }

  #affordableMinutes(): number {
    const partsByAge = new Array<number>(minutesMax).fill(0)
    for (const { minutes } of this.#byRoute.values().flatMap((kinds) => kinds.values()))
      for (const [at, { length }] of minutes) {
        const age = (this.#samples.minute - at) / minuteMs
        if (age in partsByAge) (partsByAge[age] as number) += length
      }
    let sum = 0
    for (const [age, parts] of partsByAge.entries()) {
      sum += parts
      if (sum > partsMax) return Math.max(2 * recentMinutes, age)
    }
    return minutesMax
  }

  #dropQuietRoutes(): void {
    const ranked = [...this.#byRoute.keys()].map((route) => ({ route, count: this.countRecent(route) }))
    ranked.sort((one, other) => one.count - other.count)
    for (const { route } of ranked.slice(0, routesMax / 10)) this.#byRoute.delete(route)
    this.#incompleteUntil = this.#samples.minute
  }

  #sum(route: string, from: number, to?: number): number {
    return [...(this.#byRoute.get(route)?.values() ?? [])].reduce((sum, one) => sum + sumOf(one, from, to), 0)
  }

  get #recentStart(): number {
    return this.#samples.minute - (recentMinutes - 1) * minuteMs
  }
}

function sumOf({ minutes }: History, from: number, to = Number.POSITIVE_INFINITY): number {
  let sum = 0
  for (const [at, parts] of minutes) if (at >= from && at <= to) for (const { count } of parts) sum += count
  return sum
}

/** Splits a minute where its parts begin, so that a jump shows at once, and at the change that it follows. */
function periodsOf(minute: number, accepted: number, parts: readonly Part[] | undefined): Period[] {
  if (!parts) return [{ minute, at: minute, position: null, rejected: 0, accepted }]
  const all = [{ at: minute, position: 0, count: 0, acceptedBefore: 0, consumer: null, lead: 0 }, ...parts]
  let assigned = 0
  return all.map(({ at, position, count, consumer, lead }, i) => {
    const own = Math.max(0, Math.min(accepted, all[i + 1]?.acceptedBefore ?? accepted) - assigned)
    assigned += own
    return {
      minute,
      at: Math.max(at, minute),
      position,
      rejected: count,
      accepted: own,
      ...(consumer && { consumer, lead }),
    }
  })
}
