import type { X509Certificate } from 'node:crypto'
import type { TLSSocket } from 'node:tls'
import { memoize } from '../../memoize.ts'
import { certificateOfDer } from '../certificate.ts'

/**
 * Bounds the signatures that a client can make a worker check. Typical chains have one to three certificates.
 */
const presentedMax = 6

/**
 * Returns the certificates of the handshake, the client's own first. `getPeerX509Certificate` would be
 * shorter, but Node 24 never frees the further certificates after that call, so any client could fill the
 * memory.
 */
export const presentedOn = memoize((connection: object): readonly X509Certificate[] => {
  const presented: X509Certificate[] = []
  const socket = connection as Partial<TLSSocket>
  // Node.js can crash if it is queried about a connection whose TLS state it has freed.
  let next = socket.destroyed ? undefined : socket.getPeerCertificate?.(true)
  while (next?.raw && presented.length < presentedMax) {
    presented.push(certificateOfDer(next.raw))
    next = next.issuerCertificate === next ? undefined : next.issuerCertificate
  }
  return presented
})
