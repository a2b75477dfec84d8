import { coreFields, defineEntity } from '../../model/tables/define.ts'

/**
 * A plugin configuration for one API or all, and one consumer or all. `config` is validated by the Admin API,
 * which has the plugins' config schemas.
 */
export const plugin = defineEntity({
  name: 'plugins',
  fields: {
    ...coreFields,
    name: { type: 'string', required: true, immutable: true, help: 'a plugin available on this node' },
    // Clearing it by mistake would apply the plugin to all APIs.
    api_id: {
      type: 'id',
      // Once set, it can be changed but not cleared.
      lasting: true,
      references: 'apis',
      help: 'applies only to this API; applies to all APIs if not set',
    },
    consumer_id: { type: 'id', references: 'consumers', help: 'applies only to this consumer' },
    config: { type: 'table', default: {}, help: "as defined by the plugin's schema" },
    enabled: { type: 'boolean', default: true },
  },
  // A composite unique key, in which nulls count as equal.
  once: ['api_id', 'name', 'consumer_id'],
  // A request needs two lookups, regardless of the number of plugins: one for its API, which includes the
  // configurations for all
  // APIs, and one for its consumer. There are few configurations for all APIs: at most one per plugin.
  lookups: [
    { prefix: 'plugins', by: ['api_id', 'consumer_id'], many: true, everywhere: true },
    { prefix: 'consumer_plugins', by: ['consumer_id'], many: true },
  ],
})
