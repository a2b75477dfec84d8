// Writes certificates, revocation lists (RFC 5280) and OCSP responses (RFC 6960) in this process. This is
// much faster than issuing.ts, and allows any time and any field.
import {
  constants,
  createHash,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  sign,
  X509Certificate,
} from 'node:crypto'
import {
  bits,
  element,
  integer,
  oid,
  partAt,
  readElement,
  sequence,
  tags,
} from '../../../src/base/net/der.ts'

export interface BuiltCertificate {
  readonly certificate: X509Certificate
  readonly key: KeyObject
  readonly subject: Buffer
  readonly serial: number
}

export interface CertificateOptions {
  /** Default: the certificate signs itself. */
  readonly by?: BuiltCertificate
  readonly extensions?: readonly Buffer[]
  /** Default: a new key of the curve P-256. With `by`, a public key is enough. */
  readonly key?: KeyObject
  /** The algorithm of the issuer's signature. */
  readonly algorithm?: Algorithm
  readonly fromMs?: number
  readonly toMs?: number
}

/** By default, a certificate is valid for a year before and after this time. */
export const builtAtMs = Date.UTC(2030, 0, 1)
const yearMs = 365 * 24 * 60 * 60_000

const nothing = element(5)
const sha256 = sequence(oid('2.16.840.1.101.3.4.2.1'), nothing)
const pssWithSha256 = sequence(
  element(0xa0, sha256),
  element(0xa1, sequence(oid('1.2.840.113549.1.1.8'), sha256)),
  element(0xa2, integer(32)),
)

/** RFC 4055, RFC 5758 and RFC 8410 have the identifiers. */
const algorithms = {
  'ecdsa-sha1': ['sha1', oid('1.2.840.10045.4.1')],
  'ecdsa-sha256': ['sha256', oid('1.2.840.10045.4.3.2')],
  'ecdsa-sha384': ['sha384', oid('1.2.840.10045.4.3.3')],
  'ecdsa-sha512': ['sha512', oid('1.2.840.10045.4.3.4')],
  'rsa-sha1': ['sha1', oid('1.2.840.113549.1.1.5'), nothing],
  'rsa-sha256': ['sha256', oid('1.2.840.113549.1.1.11'), nothing],
  'rsa-sha384': ['sha384', oid('1.2.840.113549.1.1.12'), nothing],
  'rsa-sha512': ['sha512', oid('1.2.840.113549.1.1.13'), nothing],
  'pss-sha1': ['sha1', oid('1.2.840.113549.1.1.10'), sequence()],
  'pss-sha256': ['sha256', oid('1.2.840.113549.1.1.10'), pssWithSha256],
  ed25519: [null, oid('1.3.101.112')],
  ed448: [null, oid('1.3.101.113')],
} as const

export type Algorithm = keyof typeof algorithms
const defaultAlgorithm = 'ecdsa-sha256'

function identifierOf(algorithm: Algorithm = defaultAlgorithm): Buffer {
  const [, ...parts] = algorithms[algorithm]
  return sequence(...parts)
}

function signed(
  body: Buffer,
  key: KeyObject,
  algorithm: Algorithm = defaultAlgorithm,
  ...more: Buffer[]
): Buffer {
  const pss = { key, padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: constants.RSA_PSS_SALTLEN_DIGEST }
  const signature = sign(algorithms[algorithm][0], body, algorithm.startsWith('pss') ? pss : key)
  return sequence(body, identifierOf(algorithm), bits(signature), ...more)
}

function time(ms: number): Buffer {
  return element(24, Buffer.from(new Date(ms).toISOString().replace(/[-:T]|\.\d+/g, '')))
}

const attributeTypes: Readonly<Record<string, string>> = {
  CN: '2.5.4.3',
  O: '2.5.4.10',
  OU: '2.5.4.11',
  E: '1.2.840.113549.1.9.1',
}

/**
 * Encodes a distinguished name.
 * @param text  the most significant part first, such as `O=Shop/OU=a+CN=alice`\n@param tag   the ASN.1 tag of
 *   the values. Default: UTF8String.
 */
export function distinguishedName(text: string, tag = 12, encoding: BufferEncoding = 'utf8'): Buffer {
  const attributeOf = (pair: string) => {
    const [type = '', value = ''] = pair.split('=')
    return sequence(oid(String(attributeTypes[type])), element(tag, Buffer.from(value, encoding)))
  }
  const parts = text.split('/').filter(Boolean)
  return sequence(...parts.map((part) => element(0x31, ...part.split('+').map(attributeOf))))
}

const nameTags: Readonly<Record<string, number>> = { email: 0x81, DNS: 0x82, URI: 0x86, IP: 0x87, RID: 0x88 }

/** @param name  such as `DNS:a.test` or `dir:O=Shop`. `IP` and `RID` take hex. */
export function generalName(name: string): Buffer {
  const [, form = '', value = ''] = /^(\w+):(.*)$/s.exec(name) ?? []
  if (form === 'dir') return element(0xa4, distinguishedName(value))
  return element(Number(nameTags[form]), Buffer.from(value, /^(?:IP|RID)$/.test(form) ? 'hex' : 'utf8'))
}

export function extension(id: string, value: Buffer, isCritical?: boolean): Buffer {
  const flag = isCritical === undefined ? [] : [element(tags.boolean, Buffer.of(isCritical ? 0xff : 0))]
  return sequence(oid(id), ...flag, element(tags.octets, value))
}

export const alternativeNames = (...names: string[]) =>
  extension('2.5.29.17', sequence(...names.map(generalName)))

export const extendedUsage = (...ids: string[]) => extension('2.5.29.37', sequence(...ids.map(oid)), true)

/** Returns the first field of a DistributionPoint. */
export const pointName = (...names: string[]) => element(0xa0, element(0xa0, ...names.map(generalName)))

export const crlDistributionPoints = (...urls: string[]) =>
  extension('2.5.29.31', sequence(...urls.map((url) => sequence(pointName(`URI:${url}`)))))

export const ocspResponders = (...urls: string[]) =>
  extension(
    '1.3.6.1.5.5.7.1.1',
    sequence(...urls.map((url) => sequence(oid('1.3.6.1.5.5.7.48.1'), generalName(`URI:${url}`)))),
  )

let lastSerial = 1000

/** A certificate without extensions has version 1. */
export function buildCertificate(name: string | Buffer, order: CertificateOptions = {}): BuiltCertificate {
  const { by, extensions = [], algorithm, fromMs = builtAtMs - yearMs, toMs = builtAtMs + yearMs } = order
  const key = order.key ?? generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey
  const subject = typeof name === 'string' ? distinguishedName(name) : name
  const serial = ++lastSerial
  const fields = [
    integer(serial),
    identifierOf(algorithm),
    by?.subject ?? subject,
    sequence(time(fromMs), time(toMs)),
    subject,
    (key.type === 'public' ? key : createPublicKey(key)).export({ type: 'spki', format: 'der' }),
  ]
  const body =
    extensions.length > 0
      ? sequence(element(0xa0, integer(2)), ...fields, element(0xa3, sequence(...extensions)))
      : sequence(...fields)
  return { certificate: new X509Certificate(signed(body, by?.key ?? key, algorithm)), key, subject, serial }
}

export function buildAuthority(
  name: string,
  order: CertificateOptions & { readonly pathLength?: number } = {},
): BuiltCertificate {
  const limit = order.pathLength === undefined ? [] : [integer(order.pathLength)]
  const constraints = extension('2.5.29.19', sequence(element(tags.boolean, Buffer.of(0xff)), ...limit), true)
  return buildCertificate(name, { ...order, extensions: [constraints, ...(order.extensions ?? [])] })
}

export interface CrlOptions {
  readonly revoked?: readonly BuiltCertificate[]
  readonly nextMs?: number
  /** A revocation list without extensions has version 1. */
  readonly extensions?: readonly Buffer[]
  readonly algorithm?: Algorithm
}

export function buildCrl(
  by: BuiltCertificate,
  { revoked = [], nextMs, extensions, algorithm }: CrlOptions = {},
): Buffer {
  const entries = revoked.map(({ serial }) => sequence(integer(serial), time(builtAtMs)))
  const body = sequence(
    ...(extensions ? [integer(1)] : []),
    identifierOf(algorithm),
    by.subject,
    time(builtAtMs),
    ...(nextMs === undefined ? [] : [time(nextMs)]),
    ...(entries.length > 0 ? [sequence(Buffer.concat(entries))] : []),
    ...(extensions ? [element(0xa0, sequence(...extensions))] : []),
  )
  return signed(body, by.key, algorithm)
}

const statuses = { good: element(0x80), revoked: element(0xa1, time(builtAtMs)), unknown: element(0x82) }

/** Returns an OCSP SingleResponse. */
export function singleResponse(
  { serial }: BuiltCertificate,
  issuer: BuiltCertificate,
  status: keyof typeof statuses,
  ...more: Buffer[]
): Buffer {
  const hashed = (bytes: Buffer) => element(tags.octets, createHash('sha1').update(bytes).digest())
  const info = readElement(issuer.certificate.publicKey.export({ type: 'spki', format: 'der' }))
  const hashes = [hashed(issuer.subject), hashed(partAt(info, 1).content.subarray(1))]
  const id = sequence(sequence(oid('1.3.14.3.2.26'), nothing), ...hashes, integer(serial))
  return sequence(id, statuses[status], time(builtAtMs), ...more)
}

export const nextUpdate = (ms: number) => element(0xa0, time(ms))

/** The response encloses the signer's certificate. */
export function buildOcspResponse(
  signer: BuiltCertificate,
  statements: readonly Buffer[],
  status = 0,
): Buffer {
  const body = sequence(element(0xa1, signer.subject), time(builtAtMs), sequence(...statements))
  const basic = signed(body, signer.key, defaultAlgorithm, element(0xa0, sequence(signer.certificate.raw)))
  const bytes = sequence(oid('1.3.6.1.5.5.7.48.1.1'), element(tags.octets, basic))
  return sequence(element(tags.enumerated, Buffer.of(status)), element(0xa0, bytes))
}
