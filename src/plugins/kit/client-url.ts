// The URL that a client has requested, in the form by which its route was chosen.
import { forwardedScheme, type Scheme } from '../../base/http/forwarded-proto.ts'
import { encodePath } from '../../base/http/request-path.ts'
import type { PluginRequest } from '../api/request.ts'

export interface ClientUrl {
  /** Of the client's connection to the gateway, or to a trusted proxy before it. */
  readonly scheme: Scheme
  /** In lower case and without a final dot. It has the port, if the client has sent one. */
  readonly host: string
  /**
   * Without `..`, `//` and needless escapes, so another service cannot read it as the path of another route.
   */
  readonly path: string
  /** With its `?`, or empty. */
  readonly search: string
}

/** Routes treat `shop.example.` as `shop.example`, and the rules of another service may not. */
const rootDot = /\.(?=(?::\d*)?$)/

/** `X-Forwarded-Host` does not count: routes ignore it, and many load balancers pass on the client's own. */
export function clientUrl({ incoming, headers, matchedPath }: PluginRequest): ClientUrl {
  const [, authority, path = '', search = ''] =
    /^(?:\w+:\/\/([^/?]*))?([^?]*)(.*)/s.exec(incoming.target) ?? []
  return {
    scheme: forwardedScheme(headers) ?? (incoming.encrypted ? 'https' : 'http'),
    host: (authority ?? incoming.headers.get('host') ?? '').toLowerCase().replace(rootDot, ''),
    path: matchedPath === undefined ? path : encodePath(matchedPath),
    search,
  }
}

/**
 * True if the path contains an encoded `..` segment. A security plugin may treat `/public/..%2Fadmin` as a
 * public path, while the route's service reads it as `/admin` instead.
 * @param path  from `clientUrl`
 */
export function hasHiddenParent(path: string): boolean {
  return /(?:\/|%2F|%5C)\.\.(?:$|[/;]|%2F|%5C|%3B)/.test(path)
}
