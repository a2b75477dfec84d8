// Finds the mistakes that make an upstream's preference for the node's zone useless or harmful.
import type { ZoneRanges } from '../../base/net/zones.ts'
import type { AddressState, UpstreamState } from '../../proxy/balancing/upstream-state.ts'
import type { RowProblem } from '../../reports/row-problem.ts'

/** The near side is too small if an average far zone has more than this multiple of its weight. */
const farWeightMax = 3

export function zoneProblems(upstream: UpstreamState, ranges: ZoneRanges | undefined): RowProblem[] {
  const { id, name, preference, isResolving, addresses } = upstream
  const primaries = addresses.filter(({ tier }) => !tier)
  if (!preference || isResolving || primaries.length === 0) return []
  const reasons = [
    ...findUnknownZones(addresses, preference.zone, ranges),
    ...findWeakSide(primaries, preference.zone),
  ]
  return reasons.map((reason) => ({ entity: 'upstreams', id, name, field: 'tags', closes: false, reason }))
}

function findUnknownZones(
  addresses: readonly AddressState[],
  own: string,
  ranges: ZoneRanges | undefined,
): string[] {
  if (!ranges) return []
  return [...new Set(addresses.flatMap(({ zone }) => zone ?? []))]
    .filter((zone) => zone !== own && !Object.hasOwn(ranges, zone))
    .map(
      (zone) =>
        `a target has the tag zone:${zone}, which the setting zones lacks; correct the tag, or add the zone`,
    )
}

function findWeakSide(addresses: readonly AddressState[], own: string): string[] {
  const { near = [], far = [] } = Object.groupBy(addresses, ({ zone }) => (zone === own ? 'near' : 'far'))
  if (near.length === 0)
    return [
      `no target is in this node's zone ${own}, so all requests leave it; check the node's zone and the targets' tags`,
    ]
  const farZones = new Set(far.map(({ zone }) => zone)).size
  if (weightOf(far) <= farWeightMax * farZones * weightOf(near)) return []
  const weights = `${weightOf(near)} of ${weightOf(addresses)}`
  return [
    `the targets in zone ${own} have a weight of ${weights}, yet get all requests of this node; add targets there`,
  ]
}

function weightOf(addresses: readonly AddressState[]): number {
  return addresses.reduce((sum, { weight }) => sum + weight, 0)
}
