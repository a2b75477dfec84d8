// TLS 1.3 with pre-shared keys and without certificates (RFC 8446, section 2.2; Node's docs, "Pre-shared
// keys").
import type { LookupFunction } from 'node:net'
import {
  type ConnectionOptions,
  connect,
  createSecureContext,
  createServer,
  type PeerCertificate,
  type SecureContext,
  type Server,
  type TLSSocket,
} from 'node:tls'
import type { Address } from '../../base/net/address.ts'
import type { ClusterKey } from './keys.ts'

/** OpenSSL binds these keys to SHA-256. With a SHA-384 suite, the handshake fails. */
const suites = {
  minVersion: 'TLSv1.3',
  ciphers: 'TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256:PSK',
} satisfies ConnectionOptions

/** Prefix of the key id, which the client sends unencrypted. Allows for other schemes later. */
const identityPrefix = 'troop1/'

export interface PskServerEvents {
  /** The handshake succeeded with one of the keys. */
  onTrusted(socket: TLSSocket, key: ClusterKey): void
  onRefused(socket: TLSSocket, reason: 'wrong-key' | 'no-handshake'): void
}

/**
 * Returns a TLS server without a certificate. It does not listen: pass sockets by
 * `emit('connection', socket)`.
 */
export function createPskServer(keys: () => readonly ClusterKey[], events: PskServerEvents): Server {
  /** Result of the key lookup, by socket. */
  const keyBySocket = new WeakMap<TLSSocket, ClusterKey | 'unknown'>()
  const server = createServer({
    ...suites,
    pskCallback(socket, identity) {
      const key = keys().find(({ id }) => identityPrefix + id === identity)
      keyBySocket.set(socket, key ?? 'unknown')
      return key?.secret ?? null
    },
  })
  server.on('tlsClientError', (error, socket) => {
    const isKeyWrong =
      keyBySocket.get(socket) === 'unknown' || codeText(error).includes('BINDER_DOES_NOT_VERIFY')
    events.onRefused(socket, isKeyWrong ? 'wrong-key' : 'no-handshake')
    socket.destroy()
  })
  server.on('secureConnection', (socket) => {
    // The key is checked again. A session ticket skips `pskCallback` and may stem from a removed key, and a
    // key may also be removed during the handshake.
    const key = keyBySocket.get(socket)
    if (typeof key === 'object' && keys().some(({ id }) => id === key.id))
      return events.onTrusted(socket, key)
    events.onRefused(socket, 'wrong-key')
    socket.destroy()
  })
  return server
}

/** Returns a context for `connectPsk`. Dials share one, since OpenSSL sorts all its ciphers for each. */
export function createDialContext(): SecureContext {
  // With the usual no-op check for pre-shared keys, Node would accept any certificate signed by a trusted
  // authority, NODE_EXTRA_CA_CERTS included.
  return createSecureContext({ ...suites, ca: [] })
}

/**
 * Dials. Check `isPsk` after the handshake, since a server could show a certificate instead of using the key.
 */
export function connectPsk(
  address: Address & { readonly lookup?: LookupFunction },
  key: ClusterKey,
  secureContext = createDialContext(),
): TLSSocket {
  const socket = connect({
    ...address,
    secureContext,
    pskCallback: () => ({ psk: key.secret, identity: identityPrefix + key.id }),
    rejectUnauthorized: true,
    checkServerIdentity: rejectCertificates,
  })
  return socket.setNoDelay(true)
}

/**
 * Returns true if the handshake used the key. OpenSSL reports that as a resumed session without a
 * certificate.
 */
export function isPsk(socket: TLSSocket): boolean {
  return socket.authorized && socket.isSessionReused() && socket.getPeerX509Certificate() === undefined
}

/** Returns true if the other side has another key or none. */
export function isTrustFailure(error: unknown): boolean {
  return (
    error instanceof CertificateShown ||
    /^(ERR_SSL_|ERR_TLS_|DEPTH_|SELF_|UNABLE_|CERT_)/.test(codeText(error))
  )
}

class CertificateShown extends Error {
  constructor() {
    super('the server presented a certificate instead of the key')
  }
}

function rejectCertificates(_host: string, certificate: PeerCertificate): Error | undefined {
  return Object.keys(certificate ?? {}).length > 0 ? new CertificateShown() : undefined
}

function codeText(error: unknown): string {
  return String((error as { code?: unknown } | undefined)?.code ?? '')
}
