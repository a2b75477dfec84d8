// The fields and the caller's identifier of a limit per calendar period, for rate-limiting and ai-budget.
import { hash } from 'node:crypto'
import { described, required, text, when } from '../../../model/fields.ts'
import { LuaPattern } from '../../../model/regex/lua-pattern.ts'
import type { EntityCheck } from '../../../model/schema.ts'
import type { TypedRowsRequest } from '../../api/internal-request.ts'
import { callerHeaderOf } from '../auth/hidden-credentials.ts'
import { fieldName } from '../schema-fields.ts'
import { subjectIdOrAddress } from './limit-key.ts'
import { rejectionFields } from './limit-rejection.ts'
import { faultTolerant, hideClientHeaders, periodFields, policyField } from './limits.ts'
import type { PolicyConfig } from './policy-counters.ts'
import { redis, redisChecks } from './redis-fields.ts'

/** The identifiers of ai-budget have a prefix in this table. */
export const periodCountsTable = 'ratelimiting_metrics'

export const periodLimitFields = {
  ...periodFields,
  limit_by: described(
    text({
      default: 'consumer',
      one_of: ['consumer', 'credential', 'ip', 'service', 'header', 'path'],
    }),
    "What to count requests by. If a request does not have this value, it is counted by the client's IP address, except that `consumer` first falls back to the credential, such as an LDAP user.",
  ),
  header_name: described(
    text({ format: fieldName }),
    'The header whose values are counted separately if `limit_by` is `header`.',
  ),
  path: described(
    text({ starts_with: '/', match_none: [{ pattern: new LuaPattern('//') }] }),
    'The path whose requests share one counter if `limit_by` is `path`. Requests for other paths are still limited, by IP address.',
  ),
  policy: { ...policyField, len_min: 0 },
  fault_tolerant: faultTolerant,
  redis,
  hide_client_headers: hideClientHeaders,
  ...rejectionFields,
  sync_rate: described(
    { type: 'number', ...required, default: -1 },
    "If greater than 0, each worker admits requests based on its last known count, without a round trip. As in Kong, a burst can then reach the limit once per worker in the cluster. With `policy: redis`, the value is the number of seconds between a worker's writes to Redis; with `policy: cluster`, any positive value makes workers write to Postgres in the background. If 0 or less, each request is counted in Redis or Postgres before it is admitted.",
  ),
} as const

export const periodLimitPlainFields = [
  'redis.host',
  'redis.server_name',
  'header_name',
  'path',
  'error_message',
]

export const periodLimitChecks: readonly EntityCheck[] = [
  { at_least_one_of: Object.keys(periodFields).map((period) => `config.${period}`) },
  ...redisChecks,
  when('config.limit_by', { eq: 'header' }, 'config.header_name', required),
  when('config.limit_by', { eq: 'path' }, 'config.path', required),
]

interface KeyConfig {
  readonly policy: PolicyConfig['policy']
  readonly limit_by: 'consumer' | 'credential' | 'ip' | 'service' | 'header' | 'path' | null
  readonly header_name: string | null
  readonly path: string | null
}

export function identifierOf(
  request: TypedRowsRequest,
  { policy, limit_by, header_name, path }: KeyConfig,
): string {
  switch (limit_by) {
    case 'service':
      return request.service?.id ?? request.clientAddress
    case 'header': {
      const value = callerHeaderOf(request, header_name ?? '')
      return value === undefined ? request.clientAddress : identifierOfHeader(value, policy)
    }
    case 'path': {
      // Kong compares the normalized path, so another spelling evades no limit.
      const isPath = request.matchedPath === path || request.incoming.target.split('?', 1)[0] === path
      return isPath && path !== null ? path : request.clientAddress
    }
    default:
      return subjectIdOrAddress(request, limit_by ?? 'consumer')
  }
}

/** Like `identifierOf`, for a caller that an operator specifies in the Admin API. */
export function identifierOfCaller(caller: string, { limit_by, policy }: KeyConfig): string {
  return limit_by === 'header' ? identifierOfHeader(caller, policy) : caller
}

/** A header's value may be a secret, and too long for an index. Kong writes it to Redis as it is. */
function identifierOfHeader(value: string, policy: KeyConfig['policy']): string {
  return policy === 'redis' ? value : hash('sha256', value)
}
