// /consumers, with their plugins and credentials.

import type { AdminOperation } from '../../../admin/server/admin-operation.ts'
import { consumer } from '../../../model/tables/consumer.ts'
import { isForRoutes } from '../../../model/tables/define.ts'
import type { Plugin } from '../../../plugins/api/plugin.ts'
import { plugin } from '../../entities/plugin.ts'
import type { PluginShapes } from '../plugin-shapes.ts'
import { entityRoutes, type RouteTools } from './entity-routes.ts'

/** Plugin entities with an owner get routes under their consumer. */
export function consumerRoutes(
  tools: RouteTools,
  plugins: readonly Plugin[],
  { shapeOf }: PluginShapes,
): readonly AdminOperation[] {
  const entities = plugins.flatMap(({ entities }) => entities)
  const forConsumers = plugins.filter(({ perConsumer }) => perConsumer).map(({ name }) => name)
  const owned = entities.flatMap((entity) => {
    const { owner } = entity
    if (!owner || isForRoutes(entity)) return []
    return entityRoutes(tools, {
      path: `/consumers/:consumer/${owner.path}`,
      entity,
      within: { parameter: 'consumer', owner: consumer, column: owner.column },
      wrongId: owner.wrongId,
    })
  })
  return [
    ...entityRoutes(tools, { path: '/consumers', entity: consumer, item: 'consumer', byAlias: true }),
    ...entityRoutes(tools, {
      path: '/consumers/:consumer/plugins',
      entity: plugin,
      shapeOf,
      within: { parameter: 'consumer', owner: consumer, column: 'consumer_id' },
      primaryKey: ['id', 'name'],
      rule: { properties: { name: { enum: forConsumers } } },
    }),
    ...owned,
  ]
}
