import type { JsonObject, Row } from '../../base/json.ts'
import { memoize } from '../../base/memoize.ts'

/**
 * Adds the members that Kong adds to a configuration. Plugins use them to distinguish their configurations.
 */
export const configWithRowIds = memoize((row: Row) =>
  memoize(
    (config: JsonObject): JsonObject => ({
      ...config,
      route_id: row.route ?? null,
      service_id: row.service ?? null,
      consumer_id: row.consumer ?? null,
      plugin_instance_name: row.instance_name ?? null,
      __plugin_id: row.id ?? null,
    }),
  ),
)
