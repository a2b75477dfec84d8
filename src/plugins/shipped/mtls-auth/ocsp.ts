// Encodes Online Certificate Status Protocol (OCSP) requests, and parses the responses (RFC 6960).
import { createHash, X509Certificate } from 'node:crypto'
import { isIssuedBy } from '../../../base/net/certificate.ts'
import {
  type Element,
  element,
  hexOf,
  partAt,
  partsOf,
  readElement,
  sequence,
  tags,
  timeOf,
} from '../../../base/net/der.ts'
import type { Chain } from '../../../base/net/x509/chain.ts'
import { extensionOf, fieldsOf, isSignedBy, isValidAt } from '../../../base/net/x509/x509.ts'
import { IssuerUnavailable } from './errors.ts'

const ocspAccess = '2b06010505073001'
const ocspSigning = '1.3.6.1.5.5.7.3.9'
const sha1Algorithm = Buffer.from('300906052b0e03021a0500', 'hex')
const statusTags = { good: 0x80, revoked: 0xa1 } as const
/** `internalError` and `tryLater` */
const outageStatuses = ['02', '03']

/** A response without `nextUpdate` is trusted for this long, which allows for clock skew. */
const defaultValidityMs = 5 * 60_000

export function responderUrlsOf(certificate: X509Certificate): string[] {
  return partsOf(extensionOf(certificate, 'authorityAccess'))
    .filter((access) => hexOf(partAt(access, 0)) === ocspAccess)
    .map((access) => partAt(access, 1).content.toString())
}

export function ocspRequest(chain: Chain): Buffer {
  const request = sequence(sequence(sha1Algorithm, ...identifiersOf(chain)))
  return sequence(sequence(sequence(request)))
}

/** All responders support SHA-1 (RFC 5019, 2.1.1), which only identifies the issuer here. */
function identifiersOf([leaf, issuer]: Chain): Buffer[] {
  const hashed = (bytes: Buffer) => element(tags.octets, createHash('sha1').update(bytes).digest())
  return [hashed(fieldsOf(leaf).issuer.bytes), hashed(fieldsOf(issuer).key), fieldsOf(leaf).serial.bytes]
}

/** @throws {Error} unless the response is the issuer's current status for this certificate */
export async function isRevokedByResponse(bytes: Buffer, chain: Chain, nowMs: number): Promise<boolean> {
  const response = readElement(bytes)
  const status = hexOf(partAt(response, 0))
  if (outageStatuses.includes(status)) throw new IssuerUnavailable('the responder reports an outage')
  if (status !== '00') throw new Error('the responder rejected the request')
  const signed = readElement(partAt(response, 1, 0, 1).content)
  const checks = signersOf(signed, chain[1], nowMs).map((signer) =>
    isSignedBy(signed, signer).catch(() => false),
  )
  if (!(await Promise.all(checks)).includes(true))
    throw new Error('the response is not signed for the issuer')
  const statements = partsOf(partsOf(partAt(signed, 0)).find(({ tag }) => tag === tags.sequence))
  const statement = statements.find((one) => isAbout(one, chain))
  if (!statement) throw new Error('the response is for a different certificate')
  const { tag } = partAt(statement, 1)
  if (tag === statusTags.revoked) return true
  if (tag !== statusTags.good) throw new Error('the responder does not know the certificate')
  if (nowMs <= expiryOf(statement)) return false
  throw new Error('the response is outdated')
}

/** Returns the issuer, and the enclosed certificates to which it has delegated its responses. */
function signersOf(signed: Element, issuer: X509Certificate, nowMs: number): X509Certificate[] {
  const [enclosed] = partsOf(partsOf(signed)[3])
  const delegates = partsOf(enclosed)
    .map(({ bytes }) => new X509Certificate(bytes))
    .filter((one) => one.keyUsage?.includes(ocspSigning) && isValidAt(one, nowMs) && isIssuedBy(one, issuer))
  return [issuer, ...delegates]
}

function isAbout(statement: Element, chain: Chain): boolean {
  return identifiersOf(chain).every((bytes, i) => bytes.equals(partAt(statement, 0, i + 1).bytes))
}

function expiryOf(statement: Element): number {
  const next = partsOf(statement)[3]
  return next?.tag === 0xa0 ? timeOf(partAt(next, 0)) : timeOf(partAt(statement, 2)) + defaultValidityMs
}
