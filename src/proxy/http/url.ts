// Request targets, split and joined byte by byte: nothing is decoded or normalised.
import type { UpstreamUrl } from './upstream.ts'

/** The parts of a request target. */
export interface Target {
  /** Starts with `/` and ends before the first `?`. */
  readonly path: string
  /** Without `?`; undefined if the target has none. */
  readonly query: string | undefined
  /** The host of a target in absolute form, which replaces the `Host` header (RFC 9112, 3.2.2). */
  readonly authority: string | undefined
}

/** Returns undefined for `*`, a bare authority and an empty target. */
export function parseTarget(target: string): Target | undefined {
  const absolute = target.startsWith('/') ? undefined : /^https?:\/\/([^/?#]+)/i.exec(target)
  if (!absolute && !target.startsWith('/')) return undefined
  const rest = absolute ? target.slice(absolute[0].length) : target
  const queryStart = rest.indexOf('?')
  const path = queryStart < 0 ? rest : rest.slice(0, queryStart)
  return {
    path: path === '' ? '/' : path,
    query: queryStart < 0 ? undefined : rest.slice(queryStart + 1),
    authority: absolute?.[1],
  }
}

/** Returns path and query for the request line. A query of `upstream_url` itself comes first. */
export function upstreamTarget(
  { query: upstreamQuery }: UpstreamUrl,
  path: string,
  query: string | undefined,
): string {
  const both =
    upstreamQuery === undefined ? query : query === undefined ? upstreamQuery : `${upstreamQuery}&${query}`
  return both === undefined ? path : `${path}?${both}`
}
