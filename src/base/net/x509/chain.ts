// Verifies a client's certificates (RFC 5280, 6). The handshake cannot do that: the authorities depend on the
// route, and can change while a connection is open.
import type { X509Certificate } from 'node:crypto'
import { isIssuedBy } from '../certificate.ts'
import { limitOf, partsOf, tags } from '../der.ts'
import { meetsConstraints } from './name-constraints.ts'
import { meetsPolicies } from './policies.ts'
import { extensionIds, extensionOf, fieldsOf, hasStrongSignature, isSelfIssued, isValidAt } from './x509.ts'

export interface Trust {
  readonly authorities: readonly X509Certificate[]
  /** True if a chain may end at one of `authorities` that is not a root. */
  readonly allowsPartial: boolean
}

/** A client's certificate, its issuer, and the issuers above that. */
export type Chain = readonly [X509Certificate, X509Certificate, ...X509Certificate[]]

/** No chain leads from the client's certificate to a trusted authority. */
export class UnknownAuthority extends Error {
  override readonly name = 'UnknownAuthority'
}

/**
 * Returns a valid chain from the client's certificate to one of the authorities.
 * @param others  the intermediate certificates that the client has sent
 * @throws {UnknownAuthority} or an `Error` with another reason why the certificate is not accepted
 */
export function verifyChain(
  leaf: X509Certificate,
  others: readonly X509Certificate[],
  trust: Trust,
  nowMs: number,
): Chain {
  if (!isValidAt(leaf, nowMs)) throw new Error(`it is valid from ${leaf.validFrom} to ${leaf.validTo}`)
  const authorities = trust.authorities.filter((one) => one.ca || isOldRoot(one))
  const candidates = [...authorities, ...others.filter(({ ca }) => ca)].filter((one) => isValidAt(one, nowMs))
  let firstError: string | undefined
  // As in OpenSSL, a self-signed certificate that is configured itself needs no issuer.
  const isListed = isSelfIssued(leaf) && trust.authorities.some(({ raw }) => raw.equals(leaf.raw))
  for (const chain of isListed ? [[leaf, leaf] as const] : chainsOf(leaf, candidates, trust)) {
    const error = validateChain(chain)
    if (!error) return chain
    firstError ??= error
  }
  if (firstError) throw new Error(firstError)
  throw new UnknownAuthority('its chain does not lead to a valid root in ca_certificates')
}

/** OpenSSL accepts a root without the CA flag if it has version 1, or a key usage that allows issuing. */
function isOldRoot(certificate: X509Certificate): boolean {
  const hasOnlyUsage = extensionOf(certificate, 'keyUsage') && !extensionOf(certificate, 'basicConstraints')
  return Boolean(fieldsOf(certificate).isVersion1 || hasOnlyUsage) && isIssuedBy(certificate, certificate)
}

/**
 * A few certificates that sign each other can produce a huge number of paths. Go's verifier has the same
 * limit.
 */
const signatureChecksMax = 100

/**
 * Yields each chain that ends at a trusted authority. An authority can have several certificates, as when an
 * older root has signed it too, and any of them can be a dead end (RFC 4158, 2.4).
 */
function chainsOf(
  leaf: X509Certificate,
  candidates: readonly X509Certificate[],
  trust: Trust,
): Iterable<Chain> {
  let checks = 0
  function* extend(path: readonly X509Certificate[]): Generator<Chain> {
    const last = path.at(-1) ?? leaf
    for (const issuer of candidates) {
      if (path.includes(issuer) || !last.checkIssued(issuer)) continue
      if (++checks > signatureChecksMax) throw new Error('it has too many possible chains')
      if (!last.verify(issuer.publicKey)) continue
      const [first = issuer, ...above] = [...path, issuer]
      const isTrusted =
        trust.authorities.includes(issuer) && (trust.allowsPartial || isIssuedBy(issuer, issuer))
      if (isTrusted) yield [leaf, first, ...above]
      else yield* extend([...path, issuer])
    }
  }
  return extend([])
}

function validateChain(chain: Chain): string | undefined {
  for (const [depth, certificate] of chain.entries()) {
    const error = validateCertificate(certificate, depth, chain)
    if (error) return `${depth === 0 ? 'it' : 'one of its issuers'} ${error}`
  }
  const [leaf, ...issuers] = chain
  return meetsPolicies(leaf, issuers)
    ? undefined
    : 'a certificate requires a policy that the chain does not have'
}

const clientAuthentication = '1.3.6.1.5.5.7.3.2'
const rsaBitsMin = 2048
const digitalSignature = 0x80
/**
 * The client bit of the Netscape certificate type. Older tools mark server certificates only by the lack of
 * this bit.
 */
const netscapeClient = 0x80
const knownExtensions: readonly string[] = Object.values(extensionIds)

/** @param depth  0 for the client's own certificate */
function validateCertificate(certificate: X509Certificate, depth: number, chain: Chain): string | undefined {
  const { modulusLength = rsaBitsMin } = certificate.publicKey.asymmetricKeyDetails ?? {}
  if (modulusLength < rsaBitsMin) return `has a key of ${modulusLength} bits`
  // The last certificate is trusted because it is configured, so its signature does not matter.
  if (depth < chain.length - 1 && !hasStrongSignature(certificate)) return 'has a weak signature'
  // Despite its name, this property has the extended key usage.
  if (certificate.keyUsage?.includes(clientAuthentication) === false)
    return 'is not valid for client authentication'
  const type = extensionOf(certificate, 'netscapeType')?.content[1] ?? netscapeClient
  if (depth === 0 && (type & netscapeClient) === 0) return 'is not valid for client authentication'
  const usage = extensionOf(certificate, 'keyUsage')?.content[1] ?? digitalSignature
  if (depth === 0 && (usage & digitalSignature) === 0) return 'is not valid for signatures'
  const below = chain.slice(1, depth).filter((authority) => !isSelfIssued(authority))
  if (below.length > maxPathLength(certificate)) return 'has a path length constraint that the chain exceeds'
  const constraints = depth > 0 && extensionOf(certificate, 'nameConstraints')
  if (
    constraints &&
    ![chain[0], ...below].every((one) => meetsConstraints(one, constraints, one === chain[0]))
  )
    return 'has name constraints that the chain does not meet'
  const { extensions } = fieldsOf(certificate)
  const isUnknown = [...extensions].some(
    ([id, { isCritical }]) => isCritical && !knownExtensions.includes(id),
  )
  return isUnknown ? 'has an unknown critical extension' : undefined
}

function maxPathLength(certificate: X509Certificate): number {
  return limitOf(
    partsOf(extensionOf(certificate, 'basicConstraints')).find(({ tag }) => tag === tags.integer),
  )
}
