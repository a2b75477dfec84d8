// Reports which certificate a TLS listener on this machine presents.
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { connect } from 'node:tls'

export function fingerprintOf(pem: string): string {
  return new X509Certificate(pem).fingerprint256
}

/** Performs one full handshake, and rejects if it fails. */
export async function presentedFingerprint(port: number, servername: string): Promise<string> {
  const socket = connect({ host: '127.0.0.1', port, servername, rejectUnauthorized: false })
  try {
    await once(socket, 'secureConnect')
    return socket.getPeerCertificate().fingerprint256
  } finally {
    socket.destroy()
  }
}
