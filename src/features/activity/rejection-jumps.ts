// Decides which routes' rejections have jumped, for the Admin UI and `troop status`.

import { fractionOf, minRequests, riseStrength } from '../../admin/history/regression-check.ts'
import {
  addVotes,
  type ConsumerVote,
  kindKey,
  type RejectionKind,
} from '../../proxy/stats/rejection-counts.ts'
import type { Share } from '../../reports/traffic-terms.ts'
import type { Period, RejectionSeries } from './rejection-history.ts'
import { minuteMs } from './traffic-samples.ts'

export interface Jump extends RejectionKind {
  /** The consumer that has had most of the rejections since the start, if there is one. */
  readonly consumer: string | null
  /** The period in which the jump began. */
  readonly start: Period
  /** The start of the last period before the jump. */
  readonly steadyAt: number
  readonly before: Share
  readonly after: Share
}

/** A share also rises when accepted traffic falls, so the rejections per second must grow by this factor. */
const minRateFactor = 1.5

/** A limit accepts at the start of each window, so a jump without an earlier minute needs this share. */
const minLimitShare = 0.9

/**
 * Returns at most one jump for each route. Those of consumers come first, since any scanner can cause the
 * others, and then those with the most additional rejections. A share compares the rejections of one kind
 * with the accepted requests, so a flood of another kind does not dilute it.
 * @param series  from all nodes
 */
export function findJumps(series: RejectionSeries, nowMs: number): Jump[] {
  const jumps = [...Map.groupBy(series, kindKey).values()].flatMap((parts) => {
    const { route, plugin, hasConsumer, isLimit } = parts[0] as RejectionKind
    const all = parts.flatMap((part) => part.periods)
    const periods = mergePeriods(all)
    const found = findJump(periods, nowMs)
    if (!found) return []
    const isFirstWindow = isLimit && found.start.minute === periods[0]?.minute
    if (isFirstWindow && fractionOf(found.after) < minLimitShare) return []
    const consumer = mainConsumer(all.filter((period) => byTime(period, found.start) >= 0))
    return { route, plugin, hasConsumer, isLimit, consumer, ...found }
  })
  const excess = ({ before, after }: Jump) => after.count - fractionOf(before) * after.requests
  jumps.sort(
    (one, other) => Number(other.hasConsumer) - Number(one.hasConsumer) || excess(other) - excess(one),
  )
  return jumps.filter((jump) => jump === jumps.find(({ route }) => route === jump.route))
}

/** Finds the period at which the shares of rejections before and after differ most clearly. */
function findJump(
  periods: readonly Period[],
  nowMs: number,
): Omit<Jump, keyof RejectionKind | 'consumer'> | undefined {
  const calm = periods.findLastIndex(({ rejected, accepted }) => rejected === 0 && accepted >= minRequests)
  const lastStart = periods.findLastIndex((_, i) => shareOf(periods.slice(i)).requests >= minRequests)
  const latest = shareOf(periods.slice(lastStart))
  const splits = periods.flatMap((start, i) => {
    if (i === 0 || i <= calm || start.rejected === 0) return []
    const [before, after] = [shareOf(periods.slice(0, i)), shareOf(periods.slice(i))]
    const rateBefore = before.count / Math.max(minuteMs, start.at - (periods[0] as Period).at)
    const isFaster = after.count / Math.max(minuteMs, nowMs - start.at) >= minRateFactor * rateBefore
    // The jump is over once the latest share is closer to the earlier one.
    const goesOn = 2 * fractionOf(latest) > fractionOf(before) + fractionOf(after)
    const strength = isFaster && goesOn ? riseStrength('refusals', before, after) : 0
    return strength > 0 ? { start, steadyAt: (periods[i - 1] as Period).at, before, after, strength } : []
  })
  return splits.sort((one, other) => other.strength - one.strength)[0]
}

/**
 * Adds up the same periods of several nodes, and returns the oldest first. A node that has rejected nothing
 * in a minute may still be accepting requests, so they join the minute's last period.
 */
function mergePeriods(all: readonly Period[]): Period[] {
  const merged = [...Map.groupBy(all, ({ minute }) => minute).values()].flatMap((periods) => {
    const last = Math.max(...periods.map(({ position }) => position ?? 0))
    return [...Map.groupBy(periods, ({ position }) => position ?? last)].map(([position, parts]) => {
      const { count, requests } = shareOf(parts)
      const { minute } = parts[0] as Period
      const starts = parts.flatMap((part) => (part.position === null ? [] : part.at))
      const at = starts.length > 0 ? Math.min(...starts) : minute
      return { minute, at, position, rejected: count, accepted: requests - count }
    })
  })
  return merged.sort(byTime)
}

function byTime(one: Period, other: Period): number {
  return one.minute - other.minute || (one.position ?? 0) - (other.position ?? 0)
}

function mainConsumer(periods: readonly Period[]): string | null {
  const vote: ConsumerVote = { consumer: null, lead: 0 }
  for (const { consumer = null, lead = 0 } of periods) addVotes(vote, consumer, lead)
  return 2 * vote.lead > shareOf(periods).count ? vote.consumer : null
}

function shareOf(periods: readonly Period[]): Share {
  const sum = (of: 'rejected' | 'accepted') => periods.reduce((total, period) => total + period[of], 0)
  return { count: sum('rejected'), requests: sum('rejected') + sum('accepted') }
}
