// The certificate authorities that the gateway trusts when it connects to services, and when its plugins
// connect to servers.
import { getCACertificates, rootCertificates } from 'node:tls'

/**
 * Returns the certificates of the system, of `NODE_EXTRA_CA_CERTS` and `own`. Node's list replaces that of a
 * system without one, such as a minimal container.
 * @param own  certificates in PEM
 */
export function trustedAuthorities(own: string | undefined): string[] {
  const system = getCACertificates('system')
  const usual = new Set([...(system.length > 0 ? system : rootCertificates), ...getCACertificates('extra')])
  return own === undefined ? [...usual] : [...usual, own]
}
