// Runs the steps in which all nodes compare their caches with Postgres, and collects their reports.
import { systemRandom } from '../../base/random.ts'
import type { ControlClient, VerifyReport } from '../../node/control/control.ts'

/** Queries each node again for as long as its comparison makes progress within `limitMs`. */
export async function compareCaches(
  verify: ControlClient['verify'],
  limitMs: number,
): Promise<ReadonlyMap<string, VerifyReport>> {
  const reports = new Map<string, VerifyReport>()
  const caller = systemRandom.uuid()
  let only: string[] | undefined
  do {
    const replies = Object.entries(await verify({ limitMs, step: { caller, isFirst: !only }, only }))
    for (const [node, report] of replies)
      reports.set(node, report ?? { error: 'the node left during the comparison' })
    only = replies.flatMap(([node, report]) => (report ? [] : node))
  } while (only.length > 0)
  return reports
}
