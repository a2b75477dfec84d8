// Decides whether a request goes to the canary or to the original service.
import { xxHash } from '../../../base/xx-hash.ts'
import { lookupBy } from '../../../model/tables/define.ts'
import { isUuid } from '../../../model/tables/uuid.ts'
import { andThen } from '../../api/plugin.ts'
import type { NodeHost, TypedRequest, TypedTools } from '../../api/shipped.ts'
import type { CanaryConfig } from './canary-schema.ts'

export interface Choice {
  readonly isCanary: boolean
  /** For `troop explain`. */
  readonly reason: string
}

/** Floating point makes 0.29 × 100 a little less than 29. */
const roundingError = 1e-9

export function variantChoice(
  request: TypedRequest,
  config: CanaryConfig,
  tools: TypedTools,
  host: NodeHost,
): Choice | Promise<Choice> {
  const { canary_by_header_name: header, upstream_host: upstream, hash } = config
  const wish = header && request.headers.get(header)
  if (wish === 'always' || wish === 'never')
    return { isCanary: wish === 'always', reason: `${header} is ${wish}` }
  if (config.upstream_fallback && upstream && host.isUpstreamDown?.(upstream))
    return { isCanary: false, reason: `${upstream} has no healthy target` }
  if (hash !== 'allow' && hash !== 'deny') return choiceByShare(request, config, tools, host)
  return andThen(groupsOf(request, tools, host), (groups) => {
    const group = config.groups?.find((name) => groups.includes(name))
    return {
      isCanary: (group !== undefined) === (hash === 'allow'),
      reason: `the caller is in ${group === undefined ? 'none of the groups' : `the group ${group}`}`,
    }
  })
}

/**
 * The lowest buckets get the canary, so a larger share moves no caller back. The hash has no seed, so all
 * nodes agree.
 */
function choiceByShare(
  request: TypedRequest,
  config: CanaryConfig,
  { plugin, once }: TypedTools,
  { clock, random }: NodeHost,
): Choice {
  const { percentage, start, duration, steps, hash } = config
  const share =
    percentage === null ? (clock.now() / 1000 - (start ?? plugin.created_at)) / duration : percentage / 100
  const buckets = Math.floor(Math.min(1, Math.max(0, share)) * steps + roundingError)
  const [source, caller] = hash === 'none' ? ['chance'] : callerOf(request, config)
  const fraction =
    caller === undefined ? once('chance', () => random.fraction()) : (xxHash(caller) >>> 0) / 2 ** 32
  const bucket = Math.floor(fraction * steps) + 1
  return {
    isCanary: bucket <= buckets,
    reason: `bucket ${bucket} of ${steps} by ${source}, and the canary has the first ${buckets}`,
  }
}

function callerOf(
  { headers, consumer, clientAddress }: TypedRequest,
  { hash, hash_header }: CanaryConfig,
): [source: string, caller: string] {
  const value = hash === 'header' && headers.get(hash_header ?? '')
  if (value) return ['header', value]
  return consumer && hash !== 'ip' ? ['consumer', String(consumer.id)] : ['address', clientAddress]
}

/** Finds the same groups as acl does by default. */
function groupsOf(
  { consumer, credential, authenticatedGroups }: TypedRequest,
  { catalog }: TypedTools,
  { tables }: NodeHost,
): readonly string[] | Promise<readonly string[]> {
  if (authenticatedGroups && !(consumer && credential)) return authenticatedGroups
  const acls = tables?.find(({ name }) => name === 'gateway_acls')
  // A plugin can make up a consumer, with an id that Postgres would refuse to look up.
  if (!acls || !consumer || !isUuid(consumer.id)) return []
  return andThen(catalog.many(acls, lookupBy(acls, 'consumer'), consumer.id), (rows) =>
    rows.map(({ group }) => String(group)),
  )
}
