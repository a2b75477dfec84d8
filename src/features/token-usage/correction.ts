// Corrects a count that all nodes share. After an outage of the counters, a node's first read restores the
// count that it knows. So each node reads before the correction, in case of a past outage, and after it, in
// case of a later one.
import type { DeliveryReport } from '../../cluster/delivery/acknowledgements.ts'
import { deliveryOf } from '../../cluster/question.ts'
import type { PeriodUsages } from '../../plugins/api/token-usage.ts'

/**
 * Returns undefined if the counters cannot be reached. A node that has missed either read is reported as
 * lagging, because it can undo the correction.
 */
export async function correctSharedUsage(
  correct: () => Promise<PeriodUsages | null | undefined>,
  readOnAllNodes: () => Promise<ReadonlyMap<string, PeriodUsages | undefined>>,
): Promise<{ periods: PeriodUsages; delivery: DeliveryReport } | undefined> {
  const before = await readOnAllNodes()
  const periods = await correct()
  if (!periods) return undefined
  const after = await readOnAllNodes()
  const confirmed = new Map([...after].map(([node, usage]) => [node, before.get(node) && usage]))
  return { periods, delivery: deliveryOf(confirmed) }
}
