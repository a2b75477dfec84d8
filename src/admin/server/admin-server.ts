// The common base of the Kong 3 and Kong 0.8 Admin APIs: a Koa app that authorizes requests, formats errors
// and dispatches to routes.

import Router from '@koa/router'
import Koa, { type Middleware } from 'koa'
import type { ParseMemory } from '../../base/parsing/parse-memory.ts'
import type { Random } from '../../base/random.ts'
import { includesRight } from '../../reports/users.ts'
import { type AccessControlOptions, createAccessControl } from './access-control.ts'
import type { AdminOperation } from './admin-operation.ts'
import { AuditLog } from './audit-log.ts'
import { checkContentLength } from './body.ts'
import {
  badRequest,
  internalErrorResponse,
  NodeStarts,
  notFound,
  SignInUnavailable,
  toErrorResponse,
} from './errors.ts'
import { JsonStreams } from './json-streams.ts'
import { loggedPath } from './logged-path.ts'
import { send } from './reply.ts'
import { requireRight } from './rights.ts'
import type { Information } from './routes/information.ts'

export interface OpenServerOptions extends Pick<AccessControlOptions, 'logger' | 'clock' | 'hasSignIn'> {
  /** Troop's version, e.g. `0.11.0`. */
  readonly version: string
  readonly random: Random
}

export interface AdminServerOptions
  extends OpenServerOptions,
    AccessControlOptions,
    Pick<Information, 'configuration'> {
  /** Throws while the node does not accept writes. */
  readonly requireWritable: () => Promise<void>
  /** Bodies are parsed within this budget. */
  readonly memory?: ParseMemory
}

/**
 * Returns an app that authorizes each request before any middleware that the caller adds.
 * @param open  middleware that runs before authorization
 * @throws {AdminExposed} if other machines can reach the listener and no token is set
 */
export function createAdminServer(options: AdminServerOptions, open: readonly Middleware[] = []): Koa {
  const app = createOpenServer(options)
  app.context.parseMemory = options.memory
  app.context.hasEmbeddedPostgres = options.configuration.database === undefined
  // Metrics have streams of their own, so that they never wait for a response that waits for Postgres.
  app.context.jsonStreams = new JsonStreams(options)
  for (const middleware of open) app.use(middleware)
  return app.use(createAccessControl(options))
}

/** Returns an app without authorization. */
export function createOpenServer(options: OpenServerOptions): Koa {
  const app = new Koa()
  app.use(setServerHeader(options.version))
  app.use(setRequestId(options.random))
  app.use(handleErrors(options))
  // Koa reports errors here that follow the start of a response, e.g. when the client disconnects.
  app.on('error', (error) => options.logger.debug('admin response aborted', { error }))
  return app
}

export function routerOf(routes: readonly AdminOperation[], requireWritable: () => Promise<void>): Router {
  const router = new Router({ sensitive: true })
  for (const route of routes) router[route.method](route.path, checkingRights(route, requireWritable))
  return router
}

function checkingRights(
  { method, path, handle, right = 'admin' }: AdminOperation,
  requireWritable: () => Promise<void>,
): AdminOperation['handle'] {
  return async (ctx) => {
    ctx.state.route = path
    requireRight(ctx, right)
    if (method !== 'get' && includesRight(right, 'consumers')) await requireWritable()
    return handle(ctx)
  }
}

function setServerHeader(version: string): Middleware {
  return (ctx, next) => {
    ctx.set('Server', `troop/${version}`)
    return next()
  }
}

/**
 * Gives each request an id, which links its response to its log lines. Uses the client's X-Request-ID if it
 * is valid.
 */
function setRequestId(random: Random): Middleware {
  return (ctx, next) => {
    const given = ctx.get('X-Request-ID')
    ctx.state.requestId = /^[\w.:-]{1,128}$/.test(given) ? given : random.uuid()
    ctx.set('X-Request-ID', ctx.state.requestId)
    return next()
  }
}

/** Logs unexpected errors and sends a 500 without their text, which may hold secrets. */
function handleErrors({ logger, clock, hasSignIn }: OpenServerOptions): Middleware {
  const audit = new AuditLog({ logger, clock })
  return async (ctx, next) => {
    const start = clock.monotonic()
    const path = loggedPath(ctx.path)
    try {
      await next()
    } catch (error) {
      const response = toErrorResponse(error, !['GET', 'HEAD'].includes(ctx.method))
      const isQuiet = error instanceof NodeStarts || error instanceof SignInUnavailable
      if (!response || (response.status === 503 && !isQuiet)) {
        const { requestId } = ctx.state
        logger.error('admin request failed', { method: ctx.method, path, requestId, error })
      }
      const { status, body, headers = {} } = response ?? internalErrorResponse
      ctx.set(headers)
      // The Admin UI uses this challenge to detect that it can offer a sign-in.
      if (status === 401 && hasSignIn)
        ctx.set('WWW-Authenticate', 'Bearer realm="troop", OpenID realm="troop"')
      send(ctx, status, body)
      if (status === 401 || status === 403) audit.logRejection(ctx)
    }
    const ms = Math.round(clock.monotonic() - start)
    const { requestId, caller } = ctx.state
    const fields = { method: ctx.method, path, status: ctx.status, ms, requestId, caller }
    logger.debug('admin request answered', fields)
  }
}

export const serveRobots: Middleware = (ctx, next) => {
  if (!ctx.path.startsWith('/robots.txt')) return next()
  ctx.type = 'text/plain'
  ctx.body = 'User-agent: *\nDisallow: /\n'
  return undefined
}

/** Parses X-Troop-Wait before anything is written, so that a wrong value changes nothing. */
export const parseWait: Middleware = (ctx, next) => {
  const wait = ctx.get('X-Troop-Wait').trim().toLowerCase()
  if (wait !== '' && wait !== 'all' && wait !== 'none' && !/^\d+$/.test(wait)) {
    throw badRequest(
      `X-Troop-Wait: expected all, none or a number of milliseconds, got "${wait.slice(0, 40)}"`,
    )
  }
  const waitMs = wait === 'none' ? 0 : Number.parseInt(wait, 10)
  ctx.state.waitMs = Number.isNaN(waitMs) ? Number.POSITIVE_INFINITY : waitMs
  return next()
}

/**
 * Called for a method that a path does not support.
 * @param allowed  the methods that it supports
 */
export type UnsupportedMethodHandler = (ctx: Koa.Context, allowed: readonly string[]) => void

/**
 * Responds to a wrong method or too large a body before the datastore is queried.
 * @param largeRoutes  the routes with their own body size limit
 */
export function dispatch(
  router: Router,
  onUnsupportedMethod: UnsupportedMethodHandler,
  largeRoutes: readonly AdminOperation[] = [],
): Middleware {
  const parts = splitBySegment(router)
  return (ctx, next) => {
    const part = parts.get(firstSegment(ctx.path)) ?? router
    const layers = part.match(ctx.path, ctx.method).path
    const [first] = layers
    if (!first) throw notFound()
    // Several patterns can match, e.g. `/plugins/enabled` and `/plugins/:item`: the first one decides.
    const allowed = layers.filter(({ path }) => path === first.path).flatMap(({ methods }) => methods)
    if (!allowed.includes(ctx.method)) return onUnsupportedMethod(ctx, allowed)
    checkContentLength(ctx.req, largeRoutes.find(({ path }) => path === first.path)?.bodyBytesMax)
    return (part.routes() as unknown as Middleware)(ctx, next)
  }
}

/**
 * A router tries each of its hundreds of patterns in turn. So each first path segment gets its own, smaller
 * router.
 */
function splitBySegment({ stack, opts }: Router): ReadonlyMap<string | undefined, Router> {
  const segments = stack.map(({ path }) => firstSegment(String(path)))
  const partFor = (segment: string | undefined) =>
    Object.assign(new Router(opts), { stack: stack.filter((_, i) => (segments[i] ?? segment) === segment) })
  return new Map([...new Set(segments)].map((segment) => [segment, partFor(segment)]))
}

/** Returns undefined unless the segment is a plain word, as opposed to a pattern. */
function firstSegment(path: string): string | undefined {
  return /^\/([\w.-]*)(\/|$)/.exec(path)?.[1]
}
