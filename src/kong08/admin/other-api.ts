// Points to the Admin API for services and routes, which users and tools of Kong 3 expect at this port.
import type { RouterContext } from '@koa/router'
import type { Middleware } from 'koa'
import { AdminError } from '../../admin/server/errors.ts'
import type { Logger } from '../../base/logs/logger.ts'

const hint = 'services and routes have an Admin API of their own, at admin_listen (by default 127.0.0.1:8002)'

export const nameOtherApi: Middleware = (ctx, next) => {
  if (!/^\/(?:services|routes|upstreams)(?:\/|$)/.test(ctx.path)) return next()
  throw new AdminError(404, `Not found: ${hint}`)
}

/**
 * Both APIs take the same calls for consumers and global plugins, so a write at the wrong port succeeds and
 * guards nothing.
 */
export function warnOfOtherApi(ctx: RouterContext, logger: Logger): void {
  const warning = 'a write to the Admin API of Kong 0.8 does not concern routes'
  ctx.append('X-Troop-Warning', `${warning}: ${hint}`)
  // The path itself may hold a key.
  logger.warn(warning, { method: ctx.method, route: ctx.routerPath, requestId: ctx.state.requestId, hint })
}
