// The certificate authorities that the gateway trusts when it connects to services, and when its plugins
// connect to servers.
import { X509Certificate } from 'node:crypto'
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

/**
 * Leaves out each authority that closes a circle of issuers, as two do that have signed each other.
 * `getPeerCertificate` follows the issuers among the authorities of its context, and would never return.
 */
export function withoutCircles(authorities: readonly string[]): string[] {
  const kept: X509Certificate[] = []
  // Node stops at an authority that has issued itself, so two roots may have the same name.
  const leadsTo = (from: X509Certificate, to: X509Certificate): boolean =>
    !from.checkIssued(from) &&
    kept.some(
      (next) => next !== from && from.checkIssued(next) && (next.checkIssued(to) || leadsTo(next, to)),
    )
  for (const authority of authorities.map((pem) => new X509Certificate(pem)))
    if (!leadsTo(authority, authority)) kept.push(authority)
  return kept.map(String)
}
