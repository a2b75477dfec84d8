// Determines for a shadow run which servers an upstream has, and whether they have enough healthy weight to
// serve requests, now or after a plan.
import { type Address, parseAddress } from '../../base/net/address.ts'
import type { PlannedUpstream } from '../../reports/shadow-report.ts'
import type { Balancer } from '../balancing/balancer.ts'
import type { NamedService } from '../balancing/srv-hosts.ts'
import type { TargetAddress } from '../balancing/target-address.ts'
import { byTier, failoverTier, isEnough, shareOf } from '../balancing/upstream-state.ts'
import type { Outbound } from '../outbound/outbound.ts'

export type LiveUpstream = Pick<Balancer, 'addresses' | 'settings'>

interface Server {
  readonly weight: number
  readonly tier: number
  readonly isHealthy: boolean
}

/**
 * A host that is not an upstream counts as usable.
 * @param planned  undefined if the targets stay as they are
 */
export function canServe(live: LiveUpstream | undefined, planned?: PlannedUpstream): boolean {
  if (planned) return hasServingTier(plannedServers(live?.addresses ?? [], planned), planned)
  return !live || hasServingTier(live.addresses.map(serverOf), live.settings)
}

/** @param planned  undefined if the targets stay as they are */
export async function plannedAddresses(
  outbound: Pick<Outbound, 'addressesOf'>,
  service: NamedService,
  planned: PlannedUpstream | undefined,
): Promise<readonly Address[]> {
  const hosts = planned?.targets.map(({ target }) => ({ ...service, ...parseAddress(target) })) ?? [service]
  return (await Promise.all(hosts.map((host) => outbound.addressesOf?.(host) ?? []))).flat()
}

function hasServingTier(servers: readonly Server[], settings: { readonly threshold: number }): boolean {
  return byTier(servers, ({ tier }) => tier).some(([, all]) => {
    const healthy = all.filter(({ isHealthy }) => isHealthy)
    return isEnough(shareOf(healthy, all), settings)
  })
}

/**
 * A target keeps the health of its addresses. A new target counts as healthy, as it does after the change.
 */
function plannedServers(addresses: readonly TargetAddress[], { targets }: PlannedUpstream): Server[] {
  const byTarget = Map.groupBy(addresses, ({ target }) => target)
  return targets.flatMap(({ target, weight, isStandby, isNew }) => {
    const firstTier = isStandby ? failoverTier : 0
    const known = byTarget.get(target)
    if (!known) return isNew ? [{ weight, tier: firstTier, isHealthy: true }] : []
    return known.map((address) => ({
      weight: address.isFromSrv ? address.weight : weight,
      tier: firstTier + (address.tier % failoverTier),
      isHealthy: address.state.isAvailable,
    }))
  })
}

function serverOf({ weight, tier, state }: TargetAddress): Server {
  return { weight, tier, isHealthy: state.isAvailable }
}
