// Reads a certificate revocation list (RFC 5280, 5).
import type { X509Certificate } from 'node:crypto'
import { type Element, hexOf, partAt, partsOf, readElement, tags, timeOf } from '../../../base/net/der.ts'
import { extensionOf, extensionsIn, fieldsOf, isSignedBy, nameTags } from '../../../base/net/x509/x509.ts'

export interface RevocationList {
  readonly serials: ReadonlySet<string>
  /** When the next list is due. */
  readonly endMs: number
}

export function listUrlsOf(certificate: X509Certificate): string[] {
  return partsOf(extensionOf(certificate, 'revocationLists')).flatMap(urlsOfPoint)
}

/** @param point  a DistributionPoint, or an IssuingDistributionPoint, which starts with the same field */
function urlsOfPoint(point: Element | undefined): string[] {
  const [fullName] = partsOf(partsOf(point).find(({ tag }) => tag === 0xa0))
  return partsOf(fullName)
    .filter(({ tag }) => tag === nameTags.uri)
    .map(({ content }) => content.toString())
}

const issuingPoint = '551d1c'
/**
 * The tags of `distributionPoint` and `onlyContainsUserCerts`. With other fields, a list may lack revoked
 * clients.
 */
const harmlessScopeTags = [0xa0, 0x81]

/**
 * @param bytes  in DER or PEM
 * @throws {Error} unless it is the issuer's complete list for this URL
 */
export function readRevocationList(bytes: Buffer, url: string, issuer: X509Certificate): RevocationList {
  const pem = /^-----BEGIN X509 CRL-----([^-]+)/m.exec(bytes.toString('latin1'))?.[1]
  const signed = readElement(bytes[0] === tags.sequence || !pem ? bytes : Buffer.from(pem, 'base64'))
  if (!isSignedBy(signed, issuer)) throw new Error('the list is not signed by the issuer')
  const body = partAt(signed, 0)
  if (!isComplete(body, url)) throw new Error('the list covers only some of the revocations')
  // The version is optional. The algorithm, the issuer and the time of issue come next.
  const rest = partsOf(body).slice(partAt(body, 0).tag === tags.integer ? 4 : 3)
  const entries = partsOf(rest.find(({ tag }) => tag === tags.sequence))
  return {
    serials: new Set(entries.map((entry) => hexOf(partAt(entry, 0)))),
    endMs: (rest[0] && timeOf(rest[0])) || Number.POSITIVE_INFINITY,
  }
}

function isComplete(body: Element, url: string): boolean {
  const extensions = extensionsIn(body, 0xa0)
  if ([...extensions].some(([id, { isCritical }]) => isCritical && id !== issuingPoint)) return false
  const limits = extensions.get(issuingPoint)
  const point = limits && readElement(limits.value)
  const urls = urlsOfPoint(point)
  const isForUrl = urls.length === 0 || urls.includes(url)
  return isForUrl && partsOf(point).every(({ tag }) => harmlessScopeTags.includes(tag))
}

/** @throws {Error} if the list has expired, and so cannot prove that the certificate is valid */
export function isListed(list: RevocationList, certificate: X509Certificate, nowMs: number): boolean {
  if (list.serials.has(hexOf(fieldsOf(certificate).serial))) return true
  if (list.endMs < nowMs) throw new Error('the list is outdated')
  return false
}
