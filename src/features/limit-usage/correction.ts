// Corrects a count in Postgres or Redis, in three rounds:
//
// 1. Every worker writes its pending counts, which would otherwise arrive after the correction.
// 2. One worker corrects its store, which records the time of the correction.
// 3. Every worker repeats the correction if its own store lacks that time, and replaces its cached counts.
import type { DeliveryReport } from '../../cluster/delivery/acknowledgements.ts'
import { deliveryOf } from '../../cluster/query-definition.ts'
import type { PeriodUsages, UsageCorrection, UsageReport } from '../../model/limit-usage.ts'

export interface NodeUsage {
  /** Empty for a node without a proxy. */
  readonly periods: PeriodUsages
  /** See `UsageReport`. */
  readonly correctedAt: readonly number[]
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
  correct(before: NodeUsages): Promise<NodeUsage | null | undefined>
  /** Returns the nodes that use the same store as the one that `correct` has chosen. */
  findNodesOfStore(before: NodeUsages): Promise<readonly string[]>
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
  const nodes = [...after.keys()]
  const current = nodes.filter((node) => [before, after].every((all) => all.get(node)))
  const uncertain = hasSingleStore ? [] : current.filter((node) => mayLackCorrection(after.get(node)))
  const sharing = uncertain.length > 0 ? await rounds.findNodesOfStore(before) : []
  const confirmed = new Set(current).difference(new Set(uncertain).difference(new Set(sharing)))
  const delivery = deliveryOf(new Map(nodes.map((node) => [node, confirmed.has(node) || undefined])))
  return { periods: corrected.periods, delivery, isUnused: isUnused(before) }
}

/** A store without markers reports no time. */
function mayLackCorrection(usage: NodeUsage | undefined): boolean {
  return hasCounts(usage) && usage.correctedAt.includes(0)
}

/**
 * Combines the reports of a node's workers, which may have reached different Redis servers. Each has included
 * at least its own pending counts.
 */
export function mergeReports(reports: readonly UsageReport[]): UsageReport {
  const totalOf = ({ periods }: UsageReport) =>
    Object.values(periods).reduce((sum, { spent }) => sum + spent, 0)
  const highest = reports.toSorted((a, b) => totalOf(a) - totalOf(b)).at(-1)
  const correctedAt = highest?.correctedAt.map((_, i) =>
    Math.min(...reports.map((report) => report.correctedAt[i] ?? 0)),
  )
  return { periods: highest?.periods ?? {}, correctedAt: correctedAt ?? [] }
}

/** Returns a node that has reached the counters. */
export function chooseCorrector(usages: NodeUsages): string | undefined {
  return [...usages].find(([, usage]) => hasCounts(usage))?.[0]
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
