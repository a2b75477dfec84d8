// Authorises requests by Host, Origin and bearer token. A malicious web page can make browsers inside the network send
// requests to the Admin API: the Origin check refuses them, the Host check also after DNS rebinding.
import { createHash, timingSafeEqual } from 'node:crypto'
import { isIP } from 'node:net'
import type { Context, Middleware } from 'koa'
import { type Address, formatAddress, isLoopback } from '../../base/address.ts'
import type { Logger } from '../../base/logger.ts'
import { AdminExposed, forbidden, unauthorized } from './errors.ts'

export interface GuardOptions {
  /** The HTTP and HTTPS listeners. */
  readonly listens: readonly Address[]
  /** This machine's name, an allowed Host. */
  readonly hostname: string
  /** Bearer tokens; empty lets every client in. With `name:token`, events record the name as their actor. */
  readonly tokens: readonly string[]
  /** Web origins whose pages may use the Admin API, e.g. `https://admin.example.com`. */
  readonly origins: readonly string[]
  /** Allows a listener that other machines can reach without a token. */
  readonly insecure: boolean
  readonly logger: Logger
}

/** Open without a token, which load balancers usually don't have. */
const openPaths: ReadonlySet<string> = new Set(['/health', '/ready'])

const methods = 'GET,HEAD,PUT,PATCH,POST,DELETE'
const requestHeaders =
  'Content-Type, Authorization, Kong-Admin-Token, If-Match, If-None-Match, Last-Event-ID, X-Request-ID, X-Troop-Wait'
const replyHeaders = 'ETag, X-Request-ID, X-Troop-Position, X-Troop-Applied, X-Troop-Lagging, X-Troop-Warning'

/**
 * Refuses foreign hosts and origins (403) and wrong tokens (401). A token proves that no foreign page sends the request, so
 * it passes whatever the host. OPTIONS needs none: browsers send preflight requests without one.
 * @throws {AdminExposed} if other machines can reach the listener and no token is set
 */
export function createGuard(options: GuardOptions): Middleware {
  const { listens, tokens, insecure } = options
  const exposed = listens.find(({ host }) => !isLoopback(host))
  if (exposed && tokens.length === 0 && !insecure) throw new AdminExposed(formatAddress(exposed))
  const hosts = allowedHosts(options)
  const knownTokens = tokens.map(parseToken)
  const refusedOrigins = new RefusedOrigins(options.logger)

  return async (ctx, next) => {
    const host = ctx.get('Host')
    const key = findToken(presentedToken(ctx), knownTokens)
    if (!key && !isAllowedHost(host, hosts, ctx.req.socket.localAddress)) {
      const remedy = `add ${ctx.protocol}://${host} to admin_api_origins, or send a valid token`
      throw forbidden(`Host ${host} is not this Admin API; ${remedy}`)
    }
    ctx.state.scheme = schemeOf(host, options.origins) ?? ctx.protocol
    const origin = ctx.get('Origin')
    ctx.vary('Origin')
    if (origin !== '') {
      // Lets a refused page read the error text, which names the setting.
      ctx.set('Access-Control-Allow-Origin', origin)
      const ownOrigin = origin.toLowerCase() === `${ctx.protocol}://${host}`.toLowerCase()
      if (!ownOrigin && !options.origins.includes(origin)) {
        refusedOrigins.log(origin)
        throw forbidden(`Origin ${origin} is not in admin_api_origins`)
      }
      // Kong Manager sends all requests with credentials, and so does a page behind a proxy with a login.
      ctx.set('Access-Control-Allow-Credentials', 'true')
      ctx.set('Access-Control-Expose-Headers', replyHeaders)
    }
    if (ctx.method === 'OPTIONS') {
      ctx.set('Access-Control-Allow-Methods', methods)
      ctx.set('Access-Control-Allow-Headers', requestHeaders)
    } else if (knownTokens.length > 0 && !openPaths.has(ctx.path)) {
      if (!key) throw unauthorized()
      ctx.state.caller = key.name
    }
    await next()
  }
}

function allowedHosts({ listens, hostname, origins }: GuardOptions): ReadonlySet<string> {
  return new Set(
    ['localhost', ...listens.map(({ host }) => host), hostname, ...origins.map(hostOfOrigin)].map((host) =>
      host.toLowerCase(),
    ),
  )
}

/** Logs each refused origin once: after a refused preflight, the browser shows only a failed request. */
class RefusedOrigins {
  /** Keeps foreign pages from filling the log. */
  static readonly #loggedMax = 20
  readonly #logged = new Set<string>()
  readonly #logger: Logger

  constructor(logger: Logger) {
    this.#logger = logger
  }

  log(origin: string): void {
    if (this.#logged.has(origin) || this.#logged.size >= RefusedOrigins.#loggedMax) return
    this.#logged.add(origin)
    this.#logger.warn('web page of another origin refused', { origin, setting: 'admin_api_origins' })
  }
}

/** Finds the scheme that clients use for `host` in `admin_api_origins`: a proxy in front may terminate TLS. */
function schemeOf(host: string, origins: readonly string[]): string | undefined {
  const origin = origins.find((origin) => origin.toLowerCase().endsWith(`://${host.toLowerCase()}`))
  return origin?.slice(0, origin.indexOf(':'))
}

function hostOfOrigin(origin: string): string {
  return URL.canParse(origin) ? unbracketed(new URL(origin).hostname) : origin
}

/** Accepts the IP address that the connection came to: DNS rebinding needs a name. */
function isAllowedHost(header: string, hosts: ReadonlySet<string>, localAddress = ''): boolean {
  // Only HTTP/1.0 requests may omit Host, and browsers don't send them.
  if (header === '') return true
  const host = unbracketed(header.replace(/:\d*$/, '').replace(/\.$/, '').toLowerCase())
  if (hosts.has(host)) return true
  return isIP(host) > 0 && (isLoopback(host) || host === localAddress.replace(/^::ffff:/, ''))
}

function unbracketed(host: string): string {
  return host.replace(/^\[(.*)\]$/, '$1')
}

interface KnownToken {
  readonly name: string | undefined
  readonly digest: Buffer
}

function parseToken(text: string): KnownToken {
  const [, name, token = text] = /^([\w.-]+):(.+)$/.exec(text) ?? []
  return { name, digest: digest(token) }
}

/** Compares all digests, each in constant time, so that the duration reveals nothing about a token. */
function findToken(token: string, knownTokens: readonly KnownToken[]): KnownToken | undefined {
  const given = digest(token)
  return knownTokens.filter((key) => timingSafeEqual(key.digest, given))[0]
}

/** Tools for Kong send the token of its commercial edition in a header of its own. */
function presentedToken(ctx: Context): string {
  return /^Bearer +(\S+) *$/i.exec(ctx.get('Authorization'))?.[1] ?? ctx.get('Kong-Admin-Token')
}

function digest(token: string): Buffer {
  return createHash('sha256').update(token).digest()
}
