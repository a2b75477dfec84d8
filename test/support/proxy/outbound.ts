// An `Outbound` (the proxy's upstream side) for tests that are not about its safety checks.
import type { UpstreamUrl } from '../../../src/proxy/http/upstream.ts'
import { HttpOutbound, type HttpOutboundOptions } from '../../../src/proxy/outbound/http-outbound.ts'
import { UpstreamTlsContext } from '../../../src/proxy/outbound/upstream-tls-context.ts'

/** By default it is never stale, has no retry budget, and trusts the system's authorities. */
export function createOutbound(
  options: Pick<HttpOutboundOptions, 'clock'> & Partial<HttpOutboundOptions>,
): HttpOutbound {
  const tlsContext = new UpstreamTlsContext({ verify: true })
  return new HttpOutbound({ freshness: undefined, retryBudget: undefined, tlsContext, ...options })
}

/** Returns the upstream at an `http` or `https` URL, without the settings of a service. */
export function upstreamAt(url: string): UpstreamUrl {
  const { protocol, hostname, port, host, pathname } = new URL(url)
  const encrypted = protocol === 'https:'
  return {
    isGrpc: false,
    encrypted,
    host: hostname.replace(/^\[|\]$/g, ''),
    port: Number(port || (encrypted ? 443 : 80)),
    authority: host,
    path: pathname.replace(/\/$/, ''),
    query: undefined,
  }
}
