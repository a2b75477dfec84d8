// The certificate authorities that the gateway trusts when it connects to services, and when its plugins
// connect to servers.
import { X509Certificate } from 'node:crypto'
import { getCACertificates, rootCertificates } from 'node:tls'

/**
 * Returns the certificates of the system, of `NODE_EXTRA_CA_CERTS` and `own`. Node's built-in list is used on
 * a system that has none, such as a minimal container.
 * @param own  certificates in PEM
 */
export function trustedAuthorities(own: string | undefined): string[] {
  const system = getCACertificates('system')
  const defaults = new Set([
    ...(system.length > 0 ? system : rootCertificates),
    ...getCACertificates('extra'),
  ])
  return own === undefined ? [...defaults] : [...defaults, own]
}

/**
 * Leaves out each CA that would close a cycle of issuers, as with two CAs that have cross-signed each other.
 * `getPeerCertificate` follows the issuers among the CAs of its context, and would never return.
 */
export function withoutIssuerCycles(authorities: readonly string[]): string[] {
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
