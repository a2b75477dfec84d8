// Compares a body with the digests that a signature covers. A signed digest proves nothing until it is
// compared (RFC 9421, 7.2.8), and anyone can replace an unsigned one.
import { hash } from 'node:crypto'
import type { PluginRequest } from '../../api/request.ts'
import { Denial } from '../../kit/auth/authenticator.ts'
import { mismatch, type ParsedSignature } from './signature.ts'

export type BodyCheck = Denial | undefined | Promise<Denial | undefined>

/** RFC 3230, RFC 9530 and RFC 1864. */
const digestHeaders = ['digest', 'content-digest', 'repr-digest', 'content-md5']

/** By the length of a digest, since clients spell the names in many ways. The strongest comes first. */
const algorithms = new Map([
  [64, 'sha512'],
  [48, 'sha384'],
  [32, 'sha256'],
  [20, 'sha1'],
  [16, 'md5'],
])

const unsigned = new Denial(mismatch, {
  reason: "validate_request_body is set, so the client must add digest to its signature's headers",
})
const different = new Denial(mismatch, { reason: 'the signed digest is not that of the body' })

/** @param isRequired  whether a body needs a signed digest */
export function checkBody(
  request: PluginRequest,
  { headers }: ParsedSignature,
  isRequired: boolean,
): BodyCheck {
  const fields = digestHeaders
    .filter((name) => headers.some((signed) => signed.toLowerCase() === name))
    .flatMap((name) => request.incoming.headers.all(name))
  if (fields.length === 0 && !isRequired) return undefined
  return request.readIncomingBody().then((body) => {
    if (fields.length === 0) return body.length === 0 ? undefined : unsigned
    return isDigestOf(body, fields.join()) ? undefined : different
  })
}

/** @param list  such as `SHA-256=<base64>`, `sha-256=:<base64>:, sha-512=:<base64>:` or `<hex>` */
function isDigestOf(body: Buffer, list: string): boolean {
  const digests = (list.match(/[\w+/-]{22,}/g) ?? []).map((text) =>
    Buffer.from(text, /^[\da-f]+$/i.test(text) ? 'hex' : 'base64'),
  )
  for (const [length, algorithm] of algorithms) {
    const digest = digests.find((one) => one.length === length)
    if (digest) return digest.equals(hash(algorithm, body, 'buffer'))
  }
  return false
}
