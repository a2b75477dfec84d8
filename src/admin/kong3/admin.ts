// Kong 3.9's Admin API as a Koa app (docs/reference/admin-api.md). The model validates rows and fills in
// defaults, the database enforces the remaining constraints, and a write reaches all nodes before its
// response is sent.

import type Koa from 'koa'
import { packageFile } from '../../base/package-file.ts'
import { GatewayModel, type ModelOptions } from '../../model/model.ts'
import type { ServiceOptions } from '../declarative/configuration-service.ts'
import type { ChangeLog } from '../history/change-log.ts'
import type { QueryLogApart } from '../history/log-query.ts'
import { createRewind } from '../history/past.ts'
import { needsToken } from '../server/access-control.ts'
import type { AdminOperation } from '../server/admin-operation.ts'
import {
  type AdminServerOptions,
  createAdminServer,
  dispatch,
  parseWait,
  routerOf,
  serveRobots,
  type UnsupportedMethodHandler,
} from '../server/admin-server.ts'
import { type CopyReadOptions, withCopyReads } from '../server/copy-reads.ts'
import { badRequest } from '../server/errors.ts'
import { isManualPath, serveManual } from '../server/manual.ts'
import { withSpecification } from '../server/openapi.ts'
import { servePage } from '../server/page.ts'
import type { Redaction } from '../server/redaction.ts'
import { cacheRoutes, type NodeCache } from '../server/routes/cache.ts'
import { type ClusterView, clusterRoutes } from '../server/routes/cluster.ts'
import { type EventSources, eventRoutes } from '../server/routes/events.ts'
import { probeRoutes } from '../server/routes/information.ts'
import { metricsRoute, type ReadMetrics } from '../server/routes/metrics.ts'
import { EntityApi, type EntityApiOptions } from './entity-api.ts'
import { entityRoutes } from './entity-routes.ts'
import { entitySchemas } from './entity-schemas.ts'
import { methodNotAllowedResponse, rejectWith } from './rejections.ts'
import { configurationRoutes, type ShadowOptions } from './routes/configuration.ts'
import { withMembershipRoutes } from './routes/consumer-groups.ts'
import { historyRoutes } from './routes/history.ts'
import { informationRoutes, type NodeInformation, withEndpoints } from './routes/information.ts'
import { addUnlessTaken, type PluginRoute, requireFreePaths, routeOfPlugin } from './routes/plugin-routes.ts'
import { schemaRoutes } from './routes/schemas.ts'
import { tagRoutes } from './routes/tags.ts'
import { undoRoutes } from './routes/undo.ts'

export interface GatewayAdminOptions
  extends AdminServerOptions,
    Omit<EntityApiOptions, 'model' | 'activity'>,
    Omit<NodeInformation, 'plugins'>,
    EventSources,
    CopyReadOptions,
    ShadowOptions,
    Pick<ServiceOptions, 'runInChildProcess' | 'spoolDir'>,
    Pick<ModelOptions, 'plugins' | 'streamListeners' | 'zones'> {
  /**
   * Masks secrets in events. Covers the entities of Kong 3, of Kong 0.8 and of plugins, since events can be
   * about any of them.
   */
  readonly redaction: Redaction
  /** Undefined without Postgres: the routes for history and undo are absent then. */
  readonly changeLog?: ChangeLog
  readonly queryLogApart?: QueryLogApart | undefined
  readonly cache: NodeCache
  readonly cluster: ClusterView
  readonly featureRoutes: (admin: RouteContext) => readonly AdminOperation[]
  readonly pluginRoutes: readonly PluginRoute[]
  /** Returns the node's metrics in Prometheus' text format. */
  readonly metrics: ReadMetrics
}

export interface RouteContext extends GatewayAdminOptions {
  readonly model: GatewayModel
}

/**
 * @throws {AdminExposed} if other machines can reach the listener and no token is set
 * @throws {TroopError} `plugin-broken` if the path of a plugin's route is taken
 */
export function createGatewayAdmin(options: GatewayAdminOptions): Koa {
  const publicMiddleware = [servePage(packageFile('dist/page/'))]
  // Earlier releases did not reserve the manual's path, so a plugin that already uses it keeps it.
  if (!options.pluginRoutes.some(({ declared }) => isManualPath(declared.path)))
    publicMiddleware.push(serveManual(packageFile('dist/manual/'), options.version))
  const app = createAdminServer(options, publicMiddleware)
  app.use(serveRobots)
  app.use(checkPath)
  app.use(parseWait)
  const routes = createRoutes(options)
  requireFreePaths(routes)
  const largeRoutes = routes.filter(({ bodyBytesMax }) => bodyBytesMax !== undefined)
  app.use(dispatch(routerOf(routes, options.requireWritable), handleUnsupportedMethod, largeRoutes))
  return app
}

function createRoutes(options: GatewayAdminOptions): readonly AdminOperation[] {
  const { version, changeLog } = options
  const model = new GatewayModel(options)
  const { entities } = model
  const routes = [
    ...informationRoutes(options),
    ...schemaRoutes(model, options.plugins),
    ...withCopyReads({ ...options, model }, (source) => [
      ...withMembershipRoutes(entityRoutes(new EntityApi(source), entities), source),
      ...tagRoutes(source.store, source.rowSearch, entities.values()),
    ]),
    ...configurationRoutes({
      ...options,
      model,
      ...(changeLog && { rewind: createRewind({ changeLog, model }) }),
    }),
    ...(changeLog ? historyRoutes({ ...options, model, changeLog }) : []),
    ...(changeLog ? undoRoutes({ ...options, model, changeLog }) : []),
    ...options.pluginRoutes.map(routeOfPlugin),
    ...probeRoutes(options),
    ...cacheRoutes(options.cache),
    ...clusterRoutes(options.cluster, options.activity),
    ...eventRoutes(options, options.redaction),
    metricsRoute(options.metrics, options),
  ]
  addUnlessTaken(routes, options.featureRoutes({ ...options, model }), options.logger)
  const schemas = () => entitySchemas(entities.values())
  const described = { version, isGuarded: needsToken(options), description, schemas }
  return withEndpoints(withSpecification(routes, described))
}

const description =
  'The Kong 3.9 Admin API for services, routes, upstreams, consumers, plugins and certificates.'

const checkPath: Koa.Middleware = (ctx, next) => {
  if (!isDecodablePath(ctx.path)) throw badRequest('The path is not percent-encoded UTF-8')
  return next()
}

function isDecodablePath(path: string): boolean {
  try {
    return !decodeURIComponent(path).includes('\0')
  } catch {
    return false
  }
}

const handleUnsupportedMethod: UnsupportedMethodHandler = (ctx, allowed) => {
  if (ctx.method !== 'OPTIONS') rejectWith(methodNotAllowedResponse)
  const all = [...new Set([...allowed, 'OPTIONS'])].sort()
  ctx.status = 204
  ctx.set('Allow', all.join(', '))
  ctx.set('Access-Control-Allow-Methods', all.join(', '))
  ctx.set('Access-Control-Allow-Headers', ctx.get('Access-Control-Request-Headers') || 'Content-Type')
}
