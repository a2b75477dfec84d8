// An `Outbound` (the proxy's upstream side) for tests that are not about its safety checks.
import { HttpOutbound, type HttpOutboundOptions } from '../../../src/proxy/outbound/http-outbound.ts'
import { UpstreamTlsContext } from '../../../src/proxy/outbound/upstream-tls-context.ts'

/** By default it is never stale, has no retry budget, and trusts the system's authorities. */
export function createOutbound(
  options: Pick<HttpOutboundOptions, 'clock'> & Partial<HttpOutboundOptions>,
): HttpOutbound {
  const tlsContext = new UpstreamTlsContext({ verify: true })
  return new HttpOutbound({ freshness: undefined, retryBudget: undefined, tlsContext, ...options })
}
