// Reads a certificate revocation list (RFC 5280, 5).
import type { X509Certificate } from 'node:crypto'
import { yieldToEventLoop } from '../../../base/event-loop.ts'
import { type Element, partAt, partsOf, readElement, tags, timeOf } from '../../../base/net/der.ts'
import { extensionOf, extensionsIn, fieldsOf, isSignedBy, nameTags } from '../../../base/net/x509/x509.ts'
import { SerialSet } from './serial-set.ts'

export interface RevocationList {
  readonly serials: SerialSet
  /** The tags of the fields that limit the list's scope. */
  readonly scope: readonly number[]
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
/** With other fields in its IssuingDistributionPoint, a list may lack any revoked certificate. */
const scopeTags = { point: 0xa0, onlyUsers: 0x81, onlyAuthorities: 0x82 }
const incompleteMessage = 'the list covers only some of the revocations'

/** A serial number of one byte and a UTCTime, with their tags and lengths. */
const entryBytesMin = 20
/** Reading this many entries takes a few milliseconds. */
const entriesPerStep = 2000

/**
 * @param bytes  in DER or PEM
 * @throws {Error} unless it is the issuer's complete list for this URL
 */
export async function readRevocationList(
  bytes: Buffer,
  url: string,
  issuer: X509Certificate,
): Promise<RevocationList> {
  const signed = readElement(bytes[0] === tags.sequence ? bytes : fromPem(bytes))
  if (!(await isSignedBy(signed, issuer))) throw new Error('the list is not signed by the issuer')
  const body = partAt(signed, 0)
  // The version is optional. The algorithm, the issuer and the time of issue come next.
  const rest = partsOf(body).slice(partAt(body, 0).tag === tags.integer ? 4 : 3)
  const [next] = rest
  return {
    scope: scopeOf(body, url),
    serials: await readSerials(rest.find(({ tag }) => tag === tags.sequence)?.content),
    endMs: (next && next.tag !== tags.sequence && timeOf(next)) || Number.POSITIVE_INFINITY,
  }
}

function fromPem(bytes: Buffer): Buffer {
  const label = '-----BEGIN X509 CRL-----'
  const start = bytes.indexOf(label)
  if (start < 0) throw new Error('the list is neither DER nor PEM')
  const rest = bytes.subarray(start + label.length)
  return Buffer.from(rest.toString('latin1', 0, rest.indexOf('-')), 'base64')
}

/** @throws {Error} for a delta list, an indirect list, and a list for another URL or for some reasons */
function scopeOf(body: Element, url: string): number[] {
  const extensions = extensionsIn(body, 0xa0)
  const limits = extensions.get(issuingPoint)
  const point = limits && readElement(limits.value)
  const urls = urlsOfPoint(point)
  const scope = partsOf(point).map(({ tag }) => tag)
  const isComplete =
    [...extensions].every(([id, { isCritical }]) => !isCritical || id === issuingPoint) &&
    (urls.length === 0 || urls.includes(url)) &&
    scope.every((tag) => Object.values(scopeTags).includes(tag))
  if (!isComplete) throw new Error(incompleteMessage)
  return scope
}

async function readSerials(entries: Buffer = Buffer.alloc(0)): Promise<SerialSet> {
  const serials = new SerialSet(entries.length / entryBytesMin, entries.length)
  for (let at = 0, count = 1; at < entries.length; count++) {
    const entry = readElement(entries.subarray(at))
    serials.add(readElement(entry.content).content)
    at += entry.bytes.length
    if (count % entriesPerStep === 0) await yieldToEventLoop()
  }
  serials.trim()
  return serials
}

/** @throws {Error} if the list cannot prove that the certificate is valid */
export function isListed(list: RevocationList, certificate: X509Certificate, nowMs: number): boolean {
  if (list.serials.has(fieldsOf(certificate).serial.content)) return true
  if (list.scope.includes(certificate.ca ? scopeTags.onlyUsers : scopeTags.onlyAuthorities))
    throw new Error(incompleteMessage)
  if (list.endMs < nowMs) throw new Error('the list is outdated')
  return false
}
