// The settings of a Redis server, and the names that they had before Kong 3.6.
import { integer, record, required, text, when } from '../../model/fields.ts'
import type { EntityCheck, Field } from '../../model/schema.ts'
import type { ValuesOf } from '../../model/values.ts'

const off = { type: 'boolean', required: false, default: false } as const

export const usualTimeoutMs = 2000

const fields = {
  host: text(),
  port: integer(0, 65_535, { default: 6379 }),
  timeout: integer(0, 2 ** 31 - 2, { default: usualTimeoutMs }),
  username: text({ referenceable: true }),
  password: text({ referenceable: true, encrypted: true, len_min: 0 }),
  database: { type: 'integer', default: 0 },
  ssl: off,
  ssl_verify: off,
  server_name: text({ required: false }),
} as const

export const redis = record(fields)

export type RedisSettings = ValuesOf<typeof fields>

/** Required fields of `policy: redis`. */
export const redisChecks: readonly EntityCheck[] = ['host', 'port', 'timeout'].map((name) =>
  when('config.policy', { eq: 'redis' }, `config.redis.${name}`, required),
)

export const formerRedisFields: Readonly<Record<string, Field>> = Object.fromEntries(
  Object.entries<Field>(fields).map(([name, { type, len_min }]) => [
    `redis_${name}`,
    {
      type,
      ...(len_min !== undefined && { len_min }),
      deprecation: { replaced_with: [{ path: ['redis', name] }], removal_in_version: '4.0' },
    },
  ]),
)
