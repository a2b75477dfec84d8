// Corrects a count in Postgres or Redis, in three rounds:
//
// 1. Every worker writes its pending counts, which would otherwise arrive after the correction.
// 2. One worker corrects its store, which records the time of the correction.
// 3. Every worker repeats the correction if its own store lacks that time, and replaces its cached counts.
import { isDeepStrictEqual } from 'node:util'
import type { DeliveryReport } from '../../cluster/delivery/acknowledgements.ts'
import { deliveryOf } from '../../cluster/query-definition.ts'
import type { PeriodUsages, UsageCorrection, UsageReport } from '../../model/limit-usage.ts'

/** `periods` is empty for a node without a proxy, and `correctedAt` for a node before 0.10.0. */
export interface NodeUsage extends UsageReport {
  /** True for a node on 0.8.0. It queries only one worker, and restores old counts after any reconnection. */
  readonly isOutdated: boolean
}

/** By node; undefined for a node that has not replied. */
export type NodeUsages = ReadonlyMap<string, NodeUsage | undefined>

/** A correction with the times that the second round has returned. */
export interface Repetition {
  readonly correction: UsageCorrection
  readonly correctedAt: readonly number[]
}

export interface CorrectionRounds {
  readonly correction: UsageCorrection
  /** See `LimitDescription`. */
  readonly hasSingleStore: boolean
  /** True to write nothing if a reset finds no count, since the caller's name may be a mistaken secret. */
  readonly isNameUnverified: boolean
  queryAllWorkers(repetition?: Repetition): Promise<NodeUsages>
  correct(before: NodeUsages): Promise<UsageReport | null | undefined>
}

/**
 * Returns undefined if the counters cannot be reached. A node that has missed the first or the last round is
 * reported as lagging, because it can undo the correction.
 */
export async function correctSharedUsage(
  rounds: CorrectionRounds,
): Promise<{ periods: PeriodUsages; delivery: DeliveryReport; isUnused: boolean } | undefined> {
  const { correction, hasSingleStore } = rounds
  const before = await rounds.queryAllWorkers()
  const usages = [...before.values()]
  const changesNothing = isUnused(before) && isReset(correction) && !usages.includes(undefined)
  if (changesNothing && rounds.isNameUnverified)
    return { periods: usages.find(hasCounts)?.periods ?? {}, delivery: deliveryOf(before), isUnused: true }
  const corrected = await rounds.correct(before)
  if (!corrected) return undefined
  const after = await rounds.queryAllWorkers({ correction, correctedAt: corrected.correctedAt })
  const confirm = (node: string, usage: NodeUsage | undefined) =>
    before.get(node)?.isOutdated === false &&
    usage?.isOutdated === false &&
    (hasSingleStore || !hasCounts(usage) || hasCorrection(usage, corrected))
  const confirmed = new Map([...after].map(([node, usage]) => [node, confirm(node, usage) || undefined]))
  return { periods: corrected.periods, delivery: deliveryOf(confirmed), isUnused: isUnused(before) }
}

/** Older nodes and stores without markers report no time, so only equal counts show the correction there. */
function hasCorrection({ periods, correctedAt }: UsageReport, corrected: UsageReport): boolean {
  if (correctedAt.length > 0 && !correctedAt.includes(0)) return true
  return isDeepStrictEqual(spentOf(periods), spentOf(corrected.periods))
}

/**
 * Combines the reports of a node's workers, which may have reached different Redis servers. Each has included
 * at least its own pending counts.
 */
export function mergeReports(reports: readonly UsageReport[]): UsageReport {
  const totalOf = ({ periods }: UsageReport) => spentOf(periods).reduce((sum, spent) => sum + spent, 0)
  const highest = reports.toSorted((a, b) => totalOf(a) - totalOf(b)).at(-1)
  const correctedAt = highest?.correctedAt.map((_, i) =>
    Math.min(...reports.map((report) => report.correctedAt[i] ?? 0)),
  )
  return { periods: highest?.periods ?? {}, correctedAt: correctedAt ?? [] }
}

/**
 * Returns a node that has reached the counters and understands the correction. A node on 0.8.0 reaches only
 * those of ai-budget, and does not support `periods`.
 */
export function chooseCorrector(usages: NodeUsages, { periods }: UsageCorrection): string | undefined {
  const find = (isOutdated: boolean) =>
    [...usages].find(([, usage]) => hasCounts(usage) && usage.isOutdated === isOutdated)?.[0]
  return find(false) ?? (periods ? undefined : find(true))
}

/** True if nodes have read the counter, and none of them has found a count. */
export function isUnused(usages: NodeUsages): boolean {
  const all = [...usages.values()].flatMap((usage) => Object.values(usage?.periods ?? {}))
  return all.length > 0 && all.every(({ spent, reserved }) => spent === 0 && reserved === 0)
}

export function hasCounts(usage: NodeUsage | undefined): usage is NodeUsage {
  return Object.keys(usage?.periods ?? {}).length > 0
}

function isReset({ spent, periods = {} }: UsageCorrection): boolean {
  return !spent && Object.values(periods).every((period) => period.spent === 0)
}

function spentOf(periods: PeriodUsages): number[] {
  return Object.values(periods).map(({ spent }) => spent)
}
