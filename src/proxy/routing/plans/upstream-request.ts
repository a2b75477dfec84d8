// Computes the host and path that the upstream receives (Kong 3's `path_handling: v0`, which its default
// router uses for all routes).
import { encodePath } from '../../../base/http/request-path.ts'
import { isForGrpc, type Route } from '../router/route.ts'
import type { RouteMatch } from '../router/route-index.ts'

export interface UpstreamPath {
  /** As in a request line, without query. */
  readonly path: string
  /** Value of `X-Forwarded-Prefix`, with one character per byte; undefined if nothing was stripped. */
  readonly prefix: string | undefined
}

/**
 * @param path         the normalized request path that the route matched
 * @param servicePath  `path` of the service, if it has one
 */
export function upstreamPath(match: RouteMatch, path: string, servicePath = '/'): UpstreamPath {
  const stripped = prefixOf(match)
  return {
    path: encodePath(joinPath(servicePath, path, path.slice(stripped.length))),
    prefix: stripped === '' ? undefined : encodeHeaderValue(stripped),
  }
}

/**
 * Returns the prefix that the route strips, without a final slash, and the rest as the service receives it.
 * Returns undefined if either is empty.
 */
export function strippedPath(match: RouteMatch): { prefix: string; rest: string } | undefined {
  const { path } = match.request
  const prefix = prefixOf(match)
  if (prefix === '' || prefix === path) return undefined
  return { prefix: prefix.replace(/\/$/, ''), rest: joinPath('/', path, path.slice(prefix.length)) }
}

/** True if the route strips part of a segment, as `/api` does when it forwards `/apiadmin` as `/admin`. */
export function splitsSegment(match: RouteMatch): boolean {
  const { path } = match.request
  const end = match.path.length
  return end > 1 && end < path.length && path[end] !== '/' && path[end - 1] !== '/' && prefixOf(match) !== ''
}

function prefixOf({ route, path }: RouteMatch): string {
  return route.strip_path !== false && !isForGrpc(route) && path !== '/' ? path : ''
}

function joinPath(base: string, path: string, rawRest: string): string {
  if (path === '/') return base
  const root = base.endsWith('/') ? base.slice(0, -1) : base
  // `/route../x` must not leave the path of the service.
  const rest = rawRest.startsWith('.') ? rawRest.replace(/^\.\.?(?:\/|$)/, '') : rawRest
  if (rest === '') return path.endsWith('/') ? `${root}/` : root || '/'
  return rest.startsWith('/') ? root + rest : `${root}/${rest}`
}

/**
 * Encodes a header value as UTF-8, with one character per byte. Control characters are percent-encoded, since
 * a line break would start another header.
 */
function encodeHeaderValue(text: string): string {
  if (/^[\x20-\x7e]*$/.test(text)) return text
  const line = text.replace(/\p{Cc}/gu, encodeURIComponent)
  return Buffer.from(line).toString('latin1')
}

/**
 * Returns `Host` or `:authority` for the upstream.
 * @param clientHost  as sent; undefined for a request without host (HTTP/1.0)
 * @param serviceHost         the service's own host and port
 */
export function upstreamHost(
  route: Route | null,
  clientHost: string | undefined,
  serviceHost: string,
): string {
  return (route?.preserve_host && clientHost) || serviceHost
}
