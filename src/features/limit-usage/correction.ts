// Corrects a count that all nodes share. Every worker reads the counter twice. The read before the correction
// flushes the worker's unsent counts. The read after it replaces the worker's cached count, which it would
// otherwise restore.
import type { DeliveryReport } from '../../cluster/delivery/acknowledgements.ts'
import { deliveryOf } from '../../cluster/query-definition.ts'
import type { PeriodUsages, UsageCorrection } from '../../model/limit-usage.ts'

export interface NodeUsage {
  /** Empty for a node without a proxy. */
  readonly periods: PeriodUsages
  /** True for a node on 0.8.0. It queries only one worker, and restores old counts after any reconnection. */
  readonly isOutdated: boolean
}

/** By node; undefined for a node that has not replied. */
export type NodeUsages = ReadonlyMap<string, NodeUsage | undefined>

/**
 * Returns undefined if the counters cannot be reached. A node that has missed either read is reported as
 * lagging, because it can undo the correction.
 */
export async function correctSharedUsage(
  correct: (before: NodeUsages) => Promise<PeriodUsages | null | undefined>,
  readOnAllNodes: () => Promise<NodeUsages>,
): Promise<{ periods: PeriodUsages; delivery: DeliveryReport } | undefined> {
  const before = await readOnAllNodes()
  const periods = await correct(before)
  if (!periods) return undefined
  const after = await readOnAllNodes()
  const confirm = (node: string) =>
    [before, after].every((usages) => usages.get(node)?.isOutdated === false) || undefined
  return { periods, delivery: deliveryOf(new Map([...after.keys()].map((node) => [node, confirm(node)]))) }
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

export function hasCounts(usage: NodeUsage | undefined): usage is NodeUsage {
  return Object.keys(usage?.periods ?? {}).length > 0
}
