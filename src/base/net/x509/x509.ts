// Reads the fields and extensions of certificates (RFC 5280, 4), and checks signatures in their format.
import { constants, verify, type X509Certificate } from 'node:crypto'
import { promisify } from 'node:util'
import { memoize } from '../../memoize.ts'
import { type Element, hexOf, partAt, partsOf, readElement, tags } from '../der.ts'

export interface Extension {
  readonly isCritical: boolean
  /** The raw value, which is not always DER for private extensions. */
  readonly value: Buffer
}

/** Object identifiers as `hexOf` returns them. */
export const extensionIds = {
  keyUsage: '551d0f',
  alternativeNames: '551d11',
  basicConstraints: '551d13',
  nameConstraints: '551d1e',
  revocationLists: '551d1f',
  policies: '551d20',
  policyMappings: '551d21',
  policyConstraints: '551d24',
  extendedKeyUsage: '551d25',
  inhibitAnyPolicy: '551d36',
  authorityAccess: '2b06010505070101',
  netscapeType: '6086480186f8420101',
} as const

/** The tags of a GeneralName. */
export const nameTags = { email: 0x81, dns: 0x82, uri: 0x86 } as const
export const textTags: readonly number[] = Object.values(nameTags)

export const fieldsOf = memoize((certificate: X509Certificate) => {
  const body = partAt(readElement(certificate.raw), 0)
  // Version 1 certificates have no version field.
  const start = partAt(body, 0).tag === tags.integer ? 0 : 1
  return {
    isVersion1: start === 0,
    serial: partAt(body, start),
    algorithm: hexOf(partAt(body, start + 1, 0)),
    issuer: partAt(body, start + 2),
    subject: partAt(body, start + 4),
    key: partAt(body, start + 5, 1).content.subarray(1),
    extensions: extensionsIn(body, 0xa3),
  }
})

/** @param tag  the tag of the part of `body` that contains the extensions */
export function extensionsIn(body: Element, tag: number): ReadonlyMap<string, Extension> {
  const [list] = partsOf(partsOf(body).find((part) => part.tag === tag))
  const entries = partsOf(list).map((extension) => {
    const second = partAt(extension, 1)
    const isCritical = second.tag === tags.boolean && second.content[0] !== 0
    const value = partAt(extension, -1).content
    return [hexOf(partAt(extension, 0)), { isCritical, value }] as const
  })
  return new Map(entries)
}

export function extensionOf(
  certificate: X509Certificate,
  name: keyof typeof extensionIds,
): Element | undefined {
  const extension = fieldsOf(certificate).extensions.get(extensionIds[name])
  return extension && readElement(extension.value)
}

/**
 * The hashes of RSA, ECDSA and EdDSA by the identifier of the algorithm. MD5 and SHA-1 are left out, since
 * they can be forged.
 */
const hashes: ReadonlyMap<string, string | null> = new Map([
  ['2a864886f70d01010b', 'sha256'],
  ['2a864886f70d01010c', 'sha384'],
  ['2a864886f70d01010d', 'sha512'],
  ['2a8648ce3d040302', 'sha256'],
  ['2a8648ce3d040303', 'sha384'],
  ['2a8648ce3d040304', 'sha512'],
  ['2b6570', null],
  ['2b6571', null],
])

const rsaPss = '2a864886f70d01010a'

export function hasStrongSignature(certificate: X509Certificate): boolean {
  const { algorithm } = fieldsOf(certificate)
  return algorithm === rsaPss ? pssHashId(readElement(certificate.raw)) !== '' : hashes.has(algorithm)
}

/** The parameters begin with the hash, unless it is SHA-1 (RFC 4055, 3.1). The result is then empty. */
function pssHashId(signed: Element): string {
  const [first] = partsOf(partAt(signed, 1, 1))
  return first?.tag === 0xa0 ? hexOf(partAt(first, 0, 0)) : ''
}

/** The hashes that the parameters of RSA-PSS can name. */
const pssHashes: ReadonlyMap<string, string> = new Map([
  ['608648016503040201', 'sha256'],
  ['608648016503040202', 'sha384'],
  ['608648016503040203', 'sha512'],
])

/**
 * Runs in the thread pool, since the body can be large.
 * @param signed  a body, an algorithm and a signature, as in revocation lists and OCSP responses
 */
export async function isSignedBy(signed: Element, { publicKey: key }: X509Certificate): Promise<boolean> {
  const algorithm = hexOf(partAt(signed, 1, 0))
  const isPss = algorithm === rsaPss
  const hash = isPss ? pssHashes.get(pssHashId(signed)) : hashes.get(algorithm)
  if (hash === undefined) return false
  const verifier = isPss ? { key, padding: constants.RSA_PKCS1_PSS_PADDING } : key
  return promisify(verify)(hash, partAt(signed, 0).bytes, verifier, partAt(signed, 2).content.subarray(1))
}

/** An authority that has signed its own new key does not count twice in a chain (RFC 5280, 6.1.4). */
export function isSelfIssued({ subject, issuer }: X509Certificate): boolean {
  return subject === issuer
}

export function isValidAt(certificate: X509Certificate, nowMs: number): boolean {
  return certificate.validFromDate.getTime() <= nowMs && nowMs <= certificate.validToDate.getTime()
}
