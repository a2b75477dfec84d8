import type { Row } from '../../base/json.ts'
import type { KeyPair } from '../../plugin-api/plugin.ts'

const pairs = new WeakMap<Row, KeyPair>()

/**
 * Returns the same object for the same row, as TLS contexts are cached by it. Undefined if a vault lacks the certificate or
 * its key.
 */
export function certificatePair(certificate: Row): KeyPair | undefined {
  if (!certificate.cert || !certificate.key) return undefined
  let pair = pairs.get(certificate)
  if (!pair) {
    const { cert, key, cert_alt, key_alt } = certificate
    pair = {
      id: String(certificate.id),
      certificate: String(cert),
      key: String(key),
      ...(cert_alt && key_alt && { alternative: { certificate: String(cert_alt), key: String(key_alt) } }),
    }
    pairs.set(certificate, pair)
  }
  return pair
}
