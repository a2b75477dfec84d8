// This port serves the Admin API of Kong 0.8. Users and tools of Kong 3 expect the Admin API for services and
// routes here, so responses point them to it.
import type { RouterContext } from '@koa/router'
import type { Middleware } from 'koa'
import { AdminError } from '../../admin/server/errors.ts'
import type { JsonObject } from '../../base/json.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Store } from '../../datastore/rows/store.ts'
import { gatewayTables } from '../../model/stored.ts'
import { isUuid } from '../../model/tables/uuid.ts'

export const otherApiHint =
  'services and routes have their own Admin API, at admin_listen (127.0.0.1:8002 by default)'

/** This member of a response has the warning too, since curl and scripts show no headers. */
export const warningMember = 'troop_warning'

export function pointToOtherApi(store: Pick<Store, 'read'>): Middleware {
  const elsewhere = () => new AdminError(404, `Not found: ${otherApiHint}`)
  return async (ctx, next) => {
    if (/^\/(?:services|routes|upstreams)(?:\/|$)/.test(ctx.path)) throw elsewhere()
    try {
      await next()
    } catch (error) {
      const isMissing = error instanceof AdminError && error.response.status === 404
      throw isMissing && (await isOtherApiConsumer(ctx.path, store).catch(() => false)) ? elsewhere() : error
    }
  }
}

/**
 * Returns true if the path refers to a consumer of the other Admin API. A script would take a bare 404 as
 * proof that the consumer was deleted.
 */
async function isOtherApiConsumer(path: string, store: Pick<Store, 'read'>): Promise<boolean> {
  const [, collection, key] = path.split('/').map(decodeURIComponent)
  if (collection !== 'consumers' || !key) return false
  return (await store.read(gatewayTables.consumers, isUuid(key) ? { id: key } : { username: key })) !== null
}

/**
 * Both APIs accept the same calls for consumers and global plugins, so a write at the wrong port succeeds and
 * protects nothing.
 * @returns  members to add to the body
 */
export function warnOfOtherApi(ctx: RouterContext, logger: Logger): JsonObject {
  const warning = 'a write to the Admin API of Kong 0.8 does not concern routes'
  const text = `${warning}: ${otherApiHint}`
  ctx.append('X-Troop-Warning', text)
  // The path itself may hold a key.
  logger.warn(warning, {
    method: ctx.method,
    route: ctx.routerPath,
    requestId: ctx.state.requestId,
    hint: otherApiHint,
  })
  return { [warningMember]: text }
}
