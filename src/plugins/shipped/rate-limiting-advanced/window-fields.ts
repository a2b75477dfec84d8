// The configuration of rate-limiting-advanced.
import type { JsonObject } from '../../../base/json.ts'
import type { PluginRow, Unchecked } from '../../../model/entity-rows.ts'
import { Fault } from '../../../model/fault.ts'
import {
  described,
  flag,
  integer,
  list,
  noEmptySegments,
  number,
  record,
  required,
  text,
} from '../../../model/fields.ts'
import type { EntityCheck } from '../../../model/schema.ts'
import type { ValuesOf } from '../../../model/values.ts'
import { rejectionFields } from '../../kit/limits/limit-rejection.ts'
import { hideClientHeaders, policyField } from '../../kit/limits/limits.ts'
import { redis } from '../../kit/limits/redis-fields.ts'
import { fieldName } from '../../kit/schema-fields.ts'
import { kongFields, kongRedisFields } from './kong-fields.ts'

const identifiers = [
  'consumer',
  'credential',
  'ip',
  'service',
  'route',
  'header',
  'path',
  'consumer-group',
] as const
export type Identifier = (typeof identifiers)[number]

/** Ten years. Local counters store the end of a window in 32 bits. */
const secondsMax = 315_360_000

/** Each window costs a row in the store and two headers. */
const perWindow = { ...required, len_min: 1, len_max: 16 } as const

const fields = {
  limit: described(
    list(integer(1, Number.MAX_SAFE_INTEGER, required), perWindow),
    'The number of requests allowed in each window in `window_size`, in the same order.',
  ),
  window_size: described(
    list(integer(1, secondsMax, required), perWindow),
    'The length of each window in seconds.',
  ),
  window_type: described(
    text({ default: 'sliding', one_of: ['sliding', 'fixed'] }),
    'A `fixed` window starts at zero. A `sliding` window also counts part of the previous window.',
  ),
  identifier: described(
    text({ ...required, default: 'consumer', one_of: identifiers }),
    "What to count requests by. If a request does not have this value, it is counted by the client's IP address, except that `consumer` first falls back to the credential, such as an LDAP user. `consumer-group` is the group that the plugin is configured for.",
  ),
  compound_identifier: described(
    list(text({ ...required, one_of: identifiers })),
    'Overrides `identifier`. Each combination of these values has its own counter.',
  ),
  header_name: described(
    text({ format: fieldName }),
    'The header whose values are counted separately if the identifier is `header`.',
  ),
  path: described(
    text({ starts_with: '/', match_none: [noEmptySegments] }),
    'The path whose requests share one counter if the identifier is `path`.',
  ),
  strategy: { ...policyField, ...required },
  sync_rate: described(
    number(-1, 86_400),
    'If 0 or not set, each request is counted in the store before it is admitted. If -1, each node counts independently. If greater than 0, requests do not wait for the store, so a burst can reach the limit about once per node. The value is then the number of seconds between writes to Redis.',
  ),
  namespace: described(
    text(),
    'Plugins with the same namespace and store share counters for windows of the same size.',
  ),
  disable_penalty: described(flag(false), 'Does not count rejected requests in sliding windows.'),
  retry_after_jitter_max: described(
    number(0, secondsMax, { default: 0 }),
    'The maximum random jitter added to `Retry-After`, in seconds.',
  ),
  hide_client_headers: hideClientHeaders,
  ...rejectionFields,
  redis: record(
    {
      ...redis.fields,
      host: described(text({ default: '127.0.0.1' }), 'The host name or address of the Redis server.'),
    },
    { shorthand_fields: kongRedisFields },
  ),
} as const

export type WindowConfig = ValuesOf<typeof fields>

export const windowConfig = record(fields, {
  shorthand_fields: kongFields,
  check(config: JsonObject) {
    const message = findContradiction(config as WindowConfig)
    return message === undefined ? undefined : new Fault('plugin', message)
  },
})

/** A consumer can be in several groups, so the plugin's row must specify which group is counted. */
export const groupCheck: EntityCheck = {
  custom_entity_check: { field_sources: ['config', 'consumer_group'], run_with_missing_fields: true },
  check: ({ config, consumer_group }: Unchecked<PluginRow>) =>
    config && !consumer_group && identifiersOf(config as WindowConfig).includes('consumer-group')
      ? new Fault('plugin', 'the consumer-group identifier requires a plugin with a consumer_group')
      : undefined,
}

export function identifiersOf({ identifier, compound_identifier }: WindowConfig): readonly Identifier[] {
  return compound_identifier?.length ? compound_identifier : [identifier]
}

export function strategyOf({ strategy, sync_rate }: WindowConfig): WindowConfig['strategy'] {
  return (sync_rate ?? 0) < 0 ? 'local' : strategy
}

function findContradiction(config: WindowConfig): string | undefined {
  const { limit, window_size, header_name, path, redis } = config
  if (limit.length !== window_size.length)
    return `limit and window_size must have the same length, but have ${limit.length} and ${window_size.length} entries`
  if (identifiersOf(config).includes('header') && !header_name)
    return 'the header identifier requires header_name'
  if (identifiersOf(config).includes('path') && !path) return 'the path identifier requires path'
  if (strategyOf(config) === 'redis' && !(redis.host && redis.port))
    return 'the redis strategy requires redis.host and redis.port'
  return undefined
}
