// Describes zones, for the command line and the Admin UI alike.
import type { RequestExplanation } from './request-explanation.ts'

interface ZonedNode {
  readonly status: string
  readonly zone?: string
}

/**
 * Returns the zones whose nodes have all failed, each with those nodes. A list of only failed nodes was
 * filtered, so it yields no result.
 */
export function failedZones<Node extends ZonedNode>(nodes: readonly Node[]): Map<string, Node[]> {
  const present = nodes.filter(({ status }) => status !== 'left')
  const running = new Set(present.filter(({ status }) => status !== 'failed').map(({ zone }) => zone))
  const lost = running.size === 0 ? [] : present.filter(({ zone }) => zone && !running.has(zone))
  return Map.groupBy(lost, ({ zone }) => zone as string)
}

/** For example `zone ams (preferred): 10.1.0.5:80`. The list is empty if no address has a zone. */
export function describeTargetZones(
  targets: RequestExplanation['targets'],
  list: (addresses: string[]) => string,
): string[] {
  if (!targets.some(({ zone }) => zone)) return []
  const byTitle = Map.groupBy(targets, ({ zone, isNear }) =>
    zone ? `zone ${zone}${isNear ? ' (preferred)' : ''}` : 'no zone',
  )
  return [...byTitle].map(([title, some]) => `${title}: ${list(some.map(({ address }) => address))}`)
}
