// Decides whether a request goes to the canary or to the original service.

import { callerIdOf } from '../../../base/caller.ts'
import { xxHash } from '../../../base/xx-hash.ts'
import type { TypedRowsRequest } from '../../api/internal-request.ts'
import type { NodeHost } from '../../api/node-host.ts'
import type { TypedTools } from '../../api/node-tools.ts'
import { andThen } from '../../api/plugin.ts'
import { aclTable, callerGroups } from '../../kit/auth/caller-groups.ts'
import { callerHeaderOf } from '../../kit/auth/hidden-credentials.ts'
import { spellingIn } from '../../kit/header-spelling.ts'
import type { CanaryConfig } from './canary-schema.ts'

export interface Choice {
  readonly isCanary: boolean
  /** True if the request would have gone to the canary, but the canary has no healthy target. */
  readonly isDiverted?: boolean
  /** For `troop explain`. */
  readonly reason: string
}

/** Floating point makes 0.29 × 100 a little less than 29. */
const roundingError = 1e-9

export function variantChoice(
  request: TypedRowsRequest,
  config: CanaryConfig,
  tools: TypedTools,
  host: NodeHost,
): Choice | Promise<Choice> {
  const { canary_by_header_name: header, upstream_host: upstream, hash } = config
  const requestedVariant = header && request.headers.get(spellingIn(request.headers, header))
  if (requestedVariant === 'always' || requestedVariant === 'never')
    return { isCanary: requestedVariant === 'always', reason: `${header} is ${requestedVariant}` }
  const choose = hash === 'allow' || hash === 'deny' ? choiceByGroup : choiceByShare
  return andThen(choose(request, config, tools, host), (choice) =>
    config.upstream_fallback && upstream && host.isUpstreamDown(upstream)
      ? { isCanary: false, isDiverted: choice.isCanary, reason: `${upstream} has no healthy target` }
      : choice,
  )
}

function choiceByGroup(
  request: TypedRowsRequest,
  config: CanaryConfig,
  tools: TypedTools,
  { tables }: NodeHost,
): Choice | Promise<Choice> {
  const acls = tables.some(({ name }) => name === aclTable.name)
  const sources = { acls, consumerGroups: true, prefersAuthenticated: false }
  return andThen(callerGroups(request, tools, sources), (groups) => {
    const group = config.groups?.find((name) => groups.includes(name))
    return {
      isCanary: (group !== undefined) === (config.hash === 'allow'),
      reason: `the caller is in ${group === undefined ? 'none of the groups' : `the group ${group}`}`,
    }
  })
}

/**
 * The lowest buckets get the canary, so a larger share moves no caller back. The hash has no seed, so all
 * nodes agree.
 */
function choiceByShare(
  request: TypedRowsRequest,
  config: CanaryConfig,
  { plugin, once }: TypedTools,
  { clock, random }: NodeHost,
): Choice {
  const { percentage, start, duration, steps, hash } = config
  const share =
    percentage === null ? (clock.now() / 1000 - (start ?? plugin.created_at)) / duration : percentage / 100
  const buckets = Math.floor(Math.min(1, Math.max(0, share)) * steps + roundingError)
  const [source, caller] = hash === 'none' ? ['chance'] : hashedValue(request, config)
  const fraction = caller === undefined ? once('chance', () => random.fraction()) : xxHash(caller) / 2 ** 32
  const bucket = Math.floor(fraction * steps) + 1
  return {
    isCanary: bucket <= buckets,
    reason: `bucket ${bucket} of ${steps} by ${source}, and the canary has the first ${buckets}`,
  }
}

function hashedValue(
  request: TypedRowsRequest,
  { hash, hash_header }: CanaryConfig,
): [source: string, value: string] {
  const value = hash === 'header' && callerHeaderOf(request, hash_header ?? '')
  if (value) return ['header', value]
  const id = hash === 'ip' ? undefined : callerIdOf(request)
  if (id === undefined) return ['address', request.clientAddress]
  return [request.consumer ? 'consumer' : 'credential', id]
}
