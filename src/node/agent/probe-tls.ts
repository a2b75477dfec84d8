import type { HealthMonitorOptions } from '../../proxy/balancing/health-monitor.ts'
import {
  UpstreamTlsContext,
  type UpstreamTlsContextOptions,
} from '../../proxy/outbound/upstream-tls-context.ts'

/**
 * Returns TLS options for upstream health probes, which trust the same certificate authorities as the proxy.
 * A reload can change these.
 */
export function probeTls(trusted: () => UpstreamTlsContextOptions): HealthMonitorOptions['tlsFor'] {
  let context = new UpstreamTlsContext({ verify: true })
  return (clientCertificate) => {
    const options = { authorities: trusted().authorities, verify: true }
    if (!context.hasOptions(options)) context = new UpstreamTlsContext(options)
    const service = { clientCertificate, verifiesTls: true, verifyDepth: null, authorities: undefined }
    return context.forService(service).options
  }
}
