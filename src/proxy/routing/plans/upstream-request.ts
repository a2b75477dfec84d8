// What the upstream receives of host and path (Kong 3's `path_handling: v0`, which its default router uses
// for all routes).
import { encodePath } from '../../../base/http/request-path.ts'
import { isForGrpc, type Route } from '../router/route.ts'
import type { RouteMatch } from '../router/route-index.ts'

export interface UpstreamPath {
  /** As in a request line, without query. */
  readonly path: string
  /** Value of `X-Forwarded-Prefix`, each byte one character; undefined if nothing was cut off. */
  readonly prefix: string | undefined
}

/**
 * @param path         the request's, as the route matched it
 * @param servicePath  `path` of the service, if it has one
 */
export function upstreamPath(match: RouteMatch, path: string, servicePath = '/'): UpstreamPath {
  const cut = isStripped(match.route) && match.path !== '/' ? match.path : ''
  return {
    path: encodePath(joinPath(servicePath, path, path.slice(cut.length))),
    prefix: cut === '' ? undefined : headerText(cut),
  }
}

function isStripped(route: Route): boolean {
  return route.strip_path !== false && !isForGrpc(route)
}

function joinPath(base: string, path: string, uncutRest: string): string {
  if (path === '/') return base
  const root = base.endsWith('/') ? base.slice(0, -1) : base
  // `/route../x` must not leave the path of the service.
  const rest = uncutRest.startsWith('.') ? uncutRest.replace(/^\.\.?(?:\/|$)/, '') : uncutRest
  if (rest === '') return path.endsWith('/') ? `${root}/` : root || '/'
  return rest.startsWith('/') ? root + rest : `${root}/${rest}`
}

/** The text as bytes of UTF-8, one character each. A line end would start another field. */
function headerText(text: string): string {
  if (/^[\x20-\x7e]*$/.test(text)) return text
  const line = text.replace(/\p{Cc}/gu, encodeURIComponent)
  return Buffer.from(line).toString('latin1')
}

/**
 * Returns `Host` or `:authority` for the upstream.
 * @param clientHost  as sent; undefined for a request without host (HTTP/1.0)
 * @param own         that of the service
 */
export function upstreamHost(route: Route | null, clientHost: string | undefined, own: string): string {
  return (route?.preserve_host && clientHost) || own
}
