// An outbound for tests that are not about its guards.
import { HttpOutbound, type HttpOutboundOptions } from '../../../src/proxy/outbound/http-outbound.ts'
import { UpstreamTlsContext } from '../../../src/proxy/outbound/upstream-tls-context.ts'

/** By default it is never stale, has no budget for retries, and trusts the system's authorities. */
export function createOutbound(
  options: Pick<HttpOutboundOptions, 'clock'> & Partial<HttpOutboundOptions>,
): HttpOutbound {
  const tlsContext = new UpstreamTlsContext({ verify: true })
  return new HttpOutbound({ freshness: undefined, retryBudget: undefined, tlsContext, ...options })
}
