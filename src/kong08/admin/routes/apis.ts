// /apis and /apis/{api}/plugins.

import type { AdminOperation } from '../../../admin/server/admin-operation.ts'
import { api } from '../../entities/api.ts'
import { plugin } from '../../entities/plugin.ts'
import type { PluginShapes } from '../plugin-shapes.ts'
import { entityRoutes, type RouteTools } from './entity-routes.ts'

export function apiRoutes(tools: RouteTools, { shapeOf }: PluginShapes): readonly AdminOperation[] {
  return [
    ...entityRoutes(tools, { path: '/apis', entity: api, item: 'api', byAlias: true }),
    ...entityRoutes(tools, {
      path: '/apis/:api/plugins',
      entity: plugin,
      shapeOf,
      within: { parameter: 'api', owner: api, column: 'api_id' },
      primaryKey: ['id', 'name'],
    }),
  ]
}
