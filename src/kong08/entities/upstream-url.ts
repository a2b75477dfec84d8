// Parses `upstream_url`. Admin API and proxy share this function, so every accepted URL can be proxied.
import type { UpstreamUrl } from '../../proxy/http/upstream.ts'

/** Returns undefined for a URL that can't be connected to or sent. */
export function parseUpstreamUrl(url: string): UpstreamUrl | undefined {
  // The URL parser skips whitespace and control characters, and accepts `http:///x` and `http:\\x`.
  if (/[\s\p{Cc}]/u.test(url) || !URL.canParse(url)) return undefined
  const parts = shape.exec(url)?.groups
  if (!parts) return undefined
  const scheme = parts.scheme?.toLowerCase() ?? ''
  const encrypted = scheme.endsWith('s')
  const host = parts.host as string
  const port = parts.port === undefined ? (encrypted ? 443 : 80) : Number(parts.port)
  if (port === 0) return undefined
  return {
    isGrpc: scheme.startsWith('grpc'),
    encrypted,
    host: host.replace(/^\[|\]$/g, ''),
    port,
    authority: parts.port === undefined ? host : `${host}:${parts.port}`,
    path: bytesOf(parts.path ?? '').replace(/\/$/, ''),
    query: parts.query === undefined ? undefined : bytesOf(parts.query),
  }
}

const shape =
  /^(?<scheme>https?|grpcs?):\/\/(?:[^/?#]*@)?(?<host>\[[\da-f:.]+\]|[\w.-]+)(?::(?<port>\d+))?(?<path>\/[^?#]*)?(?:\?(?<query>[^#]*))?(?:#|$)/i

function bytesOf(text: string): string {
  return Buffer.from(text, 'utf8').toString('latin1')
}
