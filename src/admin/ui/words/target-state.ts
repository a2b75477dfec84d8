// The state of a target's address, in words.
import type { TargetState } from '../../../reports/cluster-activity.ts'
import { hasManyErrors } from '../../../reports/traffic-terms.ts'

export function labelOf({ address, target }: TargetState): string {
  return address ?? target
}

export function isUnhealthy({ unhealthy_on }: TargetState): boolean {
  return unhealthy_on.length > 0
}

export function takesRequests(target: TargetState): boolean {
  return isUsable(target) && target.standby !== 'waiting'
}

function isUsable(target: TargetState): boolean {
  return target.weight > 0 && target.address !== null && !isUnhealthy(target)
}

/** True for an address that gets requests although many of them fail. */
export function isFailing(target: TargetState): boolean {
  return isUsable(target) && hasManyErrors(target.recent)
}

const failures: Readonly<Record<string, string>> = {
  tcp: 'its connections failed',
  timeout: 'it timed out',
  http: 'it returned errors',
}

/** Returns why an address is unhealthy or failing. */
export function reasonOf(target: TargetState): string {
  const { address, outages, last_failure: last } = target
  const outage = outages.at(-1)
  if (address === null) return 'its host name does not resolve'
  if (isUnhealthy(target) && !outage?.failure) return 'it was marked unhealthy manually'
  if (last?.reason.includes('ECONNREFUSED'))
    return `nothing is listening on port ${address.split(':').at(-1)}`
  const kind = failures[last?.failure ?? outage?.failure ?? ''] ?? 'its requests failed'
  return last ? `${kind} (${last.reason})` : kind
}
