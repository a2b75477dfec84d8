// Authorises requests by Host, Origin and bearer token. A malicious web page can make browsers inside the
// network send requests to the Admin API: the Origin check rejects them, and the Host check does so even
// after DNS rebinding.

import { isIP, type Socket } from 'node:net'
import type { Context, Middleware } from 'koa'
import { actAs } from '../../base/actor.ts'
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { type Address, formatAddress, isLoopback, unbracketed } from '../../base/net/address.ts'
import type { UserRow } from '../../model/entities/users.ts'
import { actorOfUser, rightOf } from '../../reports/users.ts'
import { copyHeader } from './copy-reads.ts'
import { AdminExposed, forbidden, unauthorized } from './errors.ts'
import { type KnownToken, KnownTokens, presentedToken, type TokenOptions } from './known-tokens.ts'
import { actorOf } from './request.ts'
import { limitTo, rightsHeader } from './rights.ts'
import { readyPaths } from './routes/information.ts'
import { UserRequest } from './user-request.ts'

export interface AccessControlOptions extends TokenOptions {
  /** The HTTP and HTTPS listeners. */
  readonly listens: readonly Address[]
  /** This machine's name, an allowed Host. */
  readonly hostname: string
  /**
   * Verifies the signed `X-Troop-User` header that a CLI command on this machine sends, and returns the name
   * in it. That name replaces a token's name as the author, never a user's, and grants no access.
   */
  readonly verifyUser?: (signed: string) => string | undefined
  /** Web origins whose pages may use the Admin API, e.g. `https://admin.example.com`. */
  readonly origins: readonly string[]
  /** Allows a listener that other machines can reach without a token. */
  readonly insecure: boolean
  /**
   * Also allows an exposed listener without a token, for when Kong's environment variables open it. Other
   * machines then get only probes and metrics.
   */
  readonly isLocalOnly?: boolean
  /** True if this API has sign-in routes. Starting and finishing a sign-in then needs no token. */
  readonly hasSignIn?: boolean
  readonly logger: Logger
  readonly clock: Clock
}

/** Open without a token, which load balancers usually don't have. */
const openPaths: ReadonlySet<string> = new Set(['/health', ...readyPaths])

export const signInPath = '/auth'

/** The paths that other machines may access if `isLocalOnly` is set. */
const publicPaths: ReadonlySet<string> = new Set([...openPaths, '/status', '/metrics'])

const localOnlyMessage =
  'This Admin API has no token, so other machines can only access health and metrics. Set TROOP_ADMIN_API_TOKEN and send that token, or set TROOP_ADMIN_API_INSECURE=true to let anyone change the gateway'

const methods = 'GET,HEAD,PUT,PATCH,POST,DELETE'
const requestHeaders =
  'Content-Type, Authorization, Kong-Admin-Token, If-Match, If-None-Match, Last-Event-ID, X-Request-ID, X-Troop-Wait'
const responseHeaders = `ETag, X-Request-ID, X-Troop-Position, X-Troop-Applied, X-Troop-Lagging, X-Troop-Warning, ${copyHeader}, ${rightsHeader}`

/**
 * Rejects unknown hosts and origins (403) and invalid tokens (401). A valid token proves that the request
 * does not come from a third-party page, so it is accepted with any Host. OPTIONS needs no token, since
 * browsers send preflight requests without one.
 * @throws {AdminExposed} if other machines can reach the listener and no token is set
 */
export function createAccessControl(options: AccessControlOptions): Middleware {
  const exposed = findExposed(options)
  if (exposed && !options.isLocalOnly) throw new AdminExposed(formatAddress(exposed))
  const hosts = allowedHosts(options)
  const tokens = new KnownTokens(options)
  const checkOrigin = originCheck(options)

  return async (ctx, next) => {
    const { socket } = ctx.req
    if (exposed && !isFromThisMachine(socket)) {
      if (!publicPaths.has(ctx.path)) throw forbidden(localOnlyMessage)
      return next()
    }
    const host = ctx.get('Host')
    // These paths accept any Host while the API is local-only, so setting a token must not make them fail the
    // Host check. The token is still checked below.
    const takesAnyHost = options.isLocalOnly && publicPaths.has(ctx.path) && !isFromThisMachine(socket)
    const isOwnHost = takesAnyHost || isAllowedHost(host, hosts, options.insecure, socket.localAddress)
    const isInsecure = !needsToken(options) || isPublicRequest(ctx, options)
    const token = presentedToken(ctx.req)
    const staticToken = tokens.find(ctx.req)
    // A probe must not depend on a user lookup.
    const users = staticToken || token === '' || (isInsecure && isOwnHost) ? undefined : options.users
    using request = users && new UserRequest(ctx, token, users, options.clock)
    const user = await request?.authenticate()
    if (user) admitUser(ctx, user)
    else admitByStaticToken(ctx, staticToken, options)
    if (!staticToken && !user) {
      ctx.state.isTokenRefused = needsToken(options) && token !== ''
      const remedy = `add ${ctx.protocol}://${host} to admin_api_origins, or send a valid token`
      if (!isOwnHost) throw forbidden(`Host ${host} is not this Admin API; ${remedy}`)
    }
    checkOrigin(ctx, host)
    if (!staticToken && !user && !isInsecure) throw unauthorized()
    await actAs(actorOf(ctx), next)
    request?.checkResponse()
  }
}

function isPublicRequest({ method, path }: Context, { hasSignIn = false }: AccessControlOptions): boolean {
  if (method === 'OPTIONS' || openPaths.has(path)) return true
  return hasSignIn && path === signInPath && (method === 'GET' || method === 'POST')
}

function admitUser(ctx: Context, user: UserRow): void {
  limitTo(ctx, rightOf(user.roles))
  ctx.state.user = user
  ctx.state.caller = actorOfUser(user.name)
}

/** @param staticToken  a token from the node's settings; undefined if none matched */
function admitByStaticToken(
  ctx: Context,
  staticToken: KnownToken | undefined,
  { verifyUser }: AccessControlOptions,
): void {
  if (staticToken?.isReader) limitTo(ctx, 'read')
  const signed = ctx.get('X-Troop-User')
  ctx.state.caller = (signed === '' ? undefined : verifyUser?.(signed)) ?? staticToken?.name
}

/** Returns a function that rejects requests from unknown origins, and sets the CORS headers. */
function originCheck({ origins, logger }: AccessControlOptions): (ctx: Context, host: string) => void {
  const rejectedOrigins = new RejectedOriginLog(logger)
  return (ctx, host) => {
    ctx.state.scheme = schemeOf(host, origins) ?? ctx.protocol
    const origin = ctx.get('Origin')
    ctx.vary('Origin')
    if (origin !== '') {
      // Lets a rejected page read the error message, which mentions the setting to change.
      ctx.set('Access-Control-Allow-Origin', origin)
      const ownOrigin = origin.toLowerCase() === `${ctx.protocol}://${host}`.toLowerCase()
      if (!ownOrigin && !origins.includes(origin)) {
        rejectedOrigins.log(origin)
        throw forbidden(`Origin ${origin} is not in admin_api_origins`)
      }
      // Kong Manager sends all requests with credentials, and so does a page behind a proxy with a login.
      ctx.set('Access-Control-Allow-Credentials', 'true')
      ctx.set('Access-Control-Expose-Headers', responseHeaders)
    }
    if (ctx.method !== 'OPTIONS') return
    ctx.set('Access-Control-Allow-Methods', methods)
    ctx.set('Access-Control-Allow-Headers', requestHeaders)
  }
}

/** Returns a listener that other machines can reach, unless it has a token or `insecure` is set. */
export function findExposed(
  options: TokenOptions & Pick<AccessControlOptions, 'listens' | 'insecure'>,
): Address | undefined {
  if (needsToken(options) || options.insecure) return undefined
  return options.listens.find(({ host }) => !isLoopback(host))
}

export function needsToken({ tokens, readTokens, requiresToken, users }: TokenOptions): boolean {
  return requiresToken || users !== undefined || tokens.length + readTokens.length > 0
}

/**
 * Checks both ends of the connection, because a service mesh sidecar forwards remote clients from 127.0.0.6
 * to the pod's address.
 */
function isFromThisMachine({ remoteAddress = '', localAddress = '' }: Socket): boolean {
  return [remoteAddress, localAddress].every((address) => isLoopback(address.replace(/^::ffff:/, '')))
}

function allowedHosts({ listens, hostname, origins }: AccessControlOptions): ReadonlySet<string> {
  return new Set(
    ['localhost', ...listens.map(({ host }) => host), hostname, ...origins.map(hostOfOrigin)].map((host) =>
      host.toLowerCase(),
    ),
  )
}

/**
 * Logs each rejected origin once, since after a rejected preflight the browser shows only a failed request.
 */
class RejectedOriginLog {
  /** Keeps third-party pages from filling the log. */
  static readonly #loggedMax = 20
  readonly #logged = new Set<string>()
  readonly #logger: Logger

  constructor(logger: Logger) {
    this.#logger = logger
  }

  log(origin: string): void {
    if (this.#logged.has(origin) || this.#logged.size >= RejectedOriginLog.#loggedMax) return
    this.#logged.add(origin)
    this.#logger.warn('web page of another origin refused', { origin, setting: 'admin_api_origins' })
  }
}

/**
 * Finds the scheme that clients use for `host` in `admin_api_origins`: a proxy in front may terminate TLS.
 */
function schemeOf(host: string, origins: readonly string[]): string | undefined {
  const origin = origins.find((origin) => origin.toLowerCase().endsWith(`://${host.toLowerCase()}`))
  return origin?.slice(0, origin.indexOf(':'))
}

function hostOfOrigin(origin: string): string {
  return URL.canParse(origin) ? unbracketed(new URL(origin).hostname) : origin
}

/**
 * Accepts the IP address that the connection came to: DNS rebinding needs a name in the attacker's domain. So
 * an API with `admin_api_insecure` also accepts any other address, and a name without a dot, such as a Docker
 * Compose service.
 */
function isAllowedHost(
  header: string,
  hosts: ReadonlySet<string>,
  isInsecure: boolean,
  localAddress = '',
): boolean {
  // Only HTTP/1.0 requests may omit Host, and browsers don't send them.
  if (header === '') return true
  const host = unbracketed(header.replace(/:\d*$/, '').replace(/\.$/, '').toLowerCase())
  if (hosts.has(host)) return true
  if (isInsecure && (isIP(host) > 0 || /^[\w-]+$/.test(host))) return true
  return isIP(host) > 0 && (isLoopback(host) || host === localAddress.replace(/^::ffff:/, ''))
}
