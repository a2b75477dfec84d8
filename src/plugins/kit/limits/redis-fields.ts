// The settings of a Redis server, and the names that they had before Kong 3.6.
import type { JsonObject } from '../../../base/json.ts'
import { described, integer, record, required, text, when } from '../../../model/fields.ts'
import type { EntityCheck, Field } from '../../../model/schema.ts'
import type { ValuesOf } from '../../../model/values.ts'

const off = { type: 'boolean', required: false, default: false } as const

export const defaultTimeoutMs = 2000

const fields = {
  host: described(text(), 'The host name or address of the Redis server. Required for the `redis` policy.'),
  port: described(integer(0, 65_535, { default: 6379 }), 'The port of the Redis server.'),
  timeout: described(
    integer(0, 2 ** 31 - 2, { default: defaultTimeoutMs }),
    'The Redis timeout in milliseconds. 0 uses the default.',
  ),
  username: described(text({ referenceable: true }), 'The Redis username.'),
  password: described(text({ referenceable: true, encrypted: true, len_min: 0 }), 'The Redis password.'),
  database: described({ type: 'integer', default: 0 }, 'The Redis database number.'),
  ssl: described(off, 'Connects to Redis with TLS.'),
  ssl_verify: described(
    { ...off, default: true, hasNewDefault: true },
    "Verifies the Redis server's certificate.",
  ),
  server_name: described(
    text({ required: false }),
    "The name in the Redis server's certificate, if it differs from `redis.host`.",
  ),
} as const

export const redis = record(fields)

export type RedisSettings = ValuesOf<typeof fields>

/** Only `policy: redis` uses a rate limit's vault references, which are its Redis login. */
export function usesRedis(_path: string, { policy }: JsonObject): boolean {
  return policy === 'redis'
}

/** Required fields of `policy: redis`. */
export const redisChecks: readonly EntityCheck[] = ['host', 'port', 'timeout'].map((name) =>
  when('config.policy', { eq: 'redis' }, `config.redis.${name}`, required),
)

export const legacyRedisFields: Readonly<Record<string, Field>> = Object.fromEntries(
  Object.entries<Field>(fields).map(([name, { type, len_min }]) => [
    `redis_${name}`,
    {
      type,
      ...(len_min !== undefined && { len_min }),
      deprecation: { replaced_with: [{ path: ['redis', name] }], removal_in_version: '4.0' },
    },
  ]),
)
