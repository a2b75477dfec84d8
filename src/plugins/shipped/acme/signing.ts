// Generates keys, and signs requests to the issuer (JWS, RFC 7515) and certificate signing requests (RFC
// 2986).
import { createHash, createHmac, createPublicKey, generateKeyPair, type KeyObject, sign } from 'node:crypto'
import { promisify } from 'node:util'
import type { JsonObject } from '../../../base/json.ts'
import { bits, element, integer, oid, sequence } from '../../../base/net/der.ts'

const curveBits: Readonly<Record<string, number>> = { 'P-256': 256, 'P-384': 384, 'P-521': 512 }

/** The longest common name (RFC 5280, appendix A). */
const commonNameMax = 64

/**
 * Returns a private key in PEM: for RSA with `rsaBits`, else for P-256. It is generated in the thread pool.
 */
export async function generateKey(rsaBits?: number): Promise<string> {
  const generate = promisify(generateKeyPair)
  const { privateKey } = await (rsaBits === undefined
    ? generate('ec', { namedCurve: 'P-256' })
    : generate('rsa', { modulusLength: rsaBits }))
  return privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
}

/** Returns the JWK members that the thumbprint covers, in the order that it requires (RFC 7638). */
export function publicJwk(key: KeyObject): JsonObject {
  const { kty, crv = '', x = '', y = '', e = '', n = '' } = createPublicKey(key).export({ format: 'jwk' })
  if (kty === 'RSA') return { e, kty, n }
  if (kty === 'EC' && crv in curveBits) return { crv, kty, x, y }
  throw new Error('the key of the account must be for RSA, P-256, P-384 or P-521')
}

export function thumbprint(key: KeyObject): string {
  return createHash('sha256')
    .update(JSON.stringify(publicJwk(key)))
    .digest('base64url')
}

/** @param payload  undefined for a request that only reads */
export function signedMessage(
  key: KeyObject,
  header: JsonObject,
  payload: JsonObject | undefined,
): JsonObject {
  const { kty, crv } = publicJwk(key)
  const hashBits = curveBits[String(crv)] ?? 256
  return message({ alg: `${kty === 'RSA' ? 'RS' : 'ES'}${hashBits}`, ...header }, payload, (input) =>
    sign(`sha${hashBits}`, input, { key, dsaEncoding: 'ieee-p1363' }),
  )
}

/** Binds a new account to one that the operator has at the issuer (RFC 8555, 7.3.4). */
export function accountBinding(key: KeyObject, url: string, kid: string, secret: string): JsonObject {
  return message({ alg: 'HS256', kid, url }, publicJwk(key), (input) =>
    createHmac('sha256', Buffer.from(secret, 'base64url')).update(input).digest(),
  )
}

/** Returns the key id in a result of `accountBinding`, and undefined for any other value. */
export function kidOfBinding(binding: unknown): string | undefined {
  try {
    return JSON.parse(Buffer.from(String((binding as JsonObject).protected), 'base64url').toString()).kid
  } catch {
    return undefined
  }
}

function message(
  header: JsonObject,
  payload: JsonObject | undefined,
  signatureOf: (input: Buffer) => Buffer,
): JsonObject {
  const encode = (value: JsonObject) => Buffer.from(JSON.stringify(value)).toString('base64url')
  const parts = { protected: encode(header), payload: payload ? encode(payload) : '' }
  const signature = signatureOf(Buffer.from(`${parts.protected}.${parts.payload}`))
  return { ...parts, signature: signature.toString('base64url') }
}

/** Returns a certificate signing request for one name, in DER. */
export function certificateRequest(name: string, key: KeyObject): Buffer {
  const commonName = element(0x31, sequence(oid('2.5.4.3'), element(0x0c, Buffer.from(name))))
  const alternativeName = sequence(
    oid('2.5.29.17'),
    element(0x04, sequence(element(0x82, Buffer.from(name)))),
  )
  const extensionRequest = sequence(oid('1.2.840.113549.1.9.14'), element(0x31, sequence(alternativeName)))
  const body = sequence(
    integer(Buffer.of(0)),
    name.length <= commonNameMax ? sequence(commonName) : sequence(),
    createPublicKey(key).export({ type: 'spki', format: 'der' }),
    element(0xa0, extensionRequest),
  )
  const withSha256 =
    key.asymmetricKeyType === 'rsa'
      ? sequence(oid('1.2.840.113549.1.1.11'), element(0x05, Buffer.alloc(0)))
      : sequence(oid('1.2.840.10045.4.3.2'))
  return sequence(body, withSha256, bits(sign('sha256', body, key)))
}
