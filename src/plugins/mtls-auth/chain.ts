// Verifies a client's certificates (RFC 5280, 6). The handshake cannot do that: the authorities depend on the route, and can
// change while a connection is open.
import type { X509Certificate } from 'node:crypto'
import { partsOf, tags } from './der.ts'
import { extensionIds, extensionOf, fieldsOf, hasStrongSignature, isIssuedBy, isValidAt } from './x509.ts'

export interface Trust {
  readonly authorities: readonly X509Certificate[]
  /** True if a chain may end at one of `authorities` that is no root. */
  readonly allowsPartial: boolean
}

/** A client's certificate, its issuer, and the issuers above that. */
export type Chain = readonly [X509Certificate, X509Certificate, ...X509Certificate[]]

/**
 * Returns the chain from the client's certificate to one of the authorities.
 * @param others  the further certificates that the client has sent
 * @throws {Error} with the reason why the certificate is not accepted
 */
export function verifyChain(
  own: X509Certificate,
  others: readonly X509Certificate[],
  trust: Trust,
  nowMs: number,
): Chain {
  if (!isValidAt(own, nowMs)) throw new Error(`it is valid from ${own.validFrom} to ${own.validTo}`)
  const candidates = [...trust.authorities, ...others].filter((one) => one.ca && isValidAt(one, nowMs))
  const chain: Chain = [own, ...issuersOf(own, candidates, trust)]
  for (const [depth, certificate] of chain.entries()) {
    const fault = faultOf(certificate, depth, chain)
    if (fault) throw new Error(`${depth === 0 ? 'it' : 'one of its issuers'} ${fault}`)
  }
  return chain
}

function issuersOf(
  certificate: X509Certificate,
  candidates: readonly X509Certificate[],
  trust: Trust,
): [X509Certificate, ...X509Certificate[]] {
  const issuer = candidates.find((candidate) => isIssuedBy(certificate, candidate))
  if (!issuer) throw new Error('its chain does not lead to a valid root in ca_certificates')
  if (trust.authorities.includes(issuer) && (trust.allowsPartial || isIssuedBy(issuer, issuer)))
    return [issuer]
  const left = candidates.filter((candidate) => candidate !== issuer)
  return [issuer, ...issuersOf(issuer, left, trust)]
}

const clientAuthentication = '1.3.6.1.5.5.7.3.2'
const rsaBitsMin = 2048
const digitalSignature = 0x80
/** Older tools mark the certificates of servers only by the lack of this bit. */
const netscapeClient = 0x80
const knownExtensions: readonly string[] = Object.values(extensionIds)

/** @param depth  0 for the client's own certificate */
function faultOf(certificate: X509Certificate, depth: number, chain: Chain): string | undefined {
  const { modulusLength = rsaBitsMin } = certificate.publicKey.asymmetricKeyDetails ?? {}
  if (modulusLength < rsaBitsMin) return `has a key of ${modulusLength} bits`
  // The last certificate is trusted because it is configured, so its signature does not matter.
  if (depth < chain.length - 1 && !hasStrongSignature(certificate)) return 'has a weak signature'
  // Despite its name, this property has the extended key usage.
  if (certificate.keyUsage?.includes(clientAuthentication) === false) return 'is not meant for clients'
  const type = extensionOf(certificate, 'netscapeType')?.content[1] ?? netscapeClient
  if (depth === 0 && (type & netscapeClient) === 0) return 'is not meant for clients'
  const usage = extensionOf(certificate, 'keyUsage')?.content[1] ?? digitalSignature
  if (depth === 0 && (usage & digitalSignature) === 0) return 'is not meant for signatures'
  // An authority that has signed its own new key does not count twice (RFC 5280, 6.1.4).
  const below = chain.slice(1, depth).filter(({ subject, issuer }) => subject !== issuer)
  if (below.length > authoritiesBelowMax(certificate)) return 'allows fewer authorities below it'
  if (extensionOf(certificate, 'nameConstraints')) return 'has name constraints, which Troop cannot check'
  const { extensions } = fieldsOf(certificate)
  const isUnknown = [...extensions].some(
    ([id, { isCritical }]) => isCritical && !knownExtensions.includes(id),
  )
  return isUnknown ? 'has an unknown critical extension' : undefined
}

function authoritiesBelowMax(certificate: X509Certificate): number {
  const limit = partsOf(extensionOf(certificate, 'basicConstraints')).find(({ tag }) => tag === tags.integer)
  return limit ? limit.content.readUIntBE(0, limit.content.length) : Number.POSITIVE_INFINITY
}
