// What the connections of the load have in common.
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { connect as connectTls, createSecureContext } from 'node:tls'

export interface Connection {
  /**
   * Sends the request.
   * @throws {Error} unless the response has the status 200 and the expected body
   */
  ask(): Promise<void>
  close(): void
}

export class UnexpectedResponse extends Error {
  /** Undefined for an error over HTTP/2, whose headers the load does not decode. */
  readonly status: number | undefined

  constructor(received: string, status: number | undefined) {
    super(`unexpected response: ${received}`)
    this.status = status
  }
}

/** By default, the proxies choose ciphers and key exchanges whose costs differ. */
const secureContext = createSecureContext({
  minVersion: 'TLSv1.3',
  ciphers: 'TLS_AES_128_GCM_SHA256',
  ecdhCurve: 'X25519',
})

export const tlsOptions = { secureContext, servername: 'localhost', rejectUnauthorized: false }

/**
 * All sockets read into this buffer. A new one for each read would make the load generator cost more than
 * nginx.
 */
const buffer = Buffer.allocUnsafeSlow(64 * 1024)

/**
 * The socket emits `read` in place of `data`, with bytes that are valid until the listener returns.
 * @param alpn  the protocol within TLS; default: no TLS
 */
export async function openSocket(port: number, alpn?: 'http/1.1' | 'h2'): Promise<Socket> {
  const callback = (length: number): boolean => socket.emit('read', buffer.subarray(0, length))
  const tcp = { host: '127.0.0.1', port, onread: { buffer, callback } }
  const socket = alpn ? connectTls({ ...tcp, ...tlsOptions, ALPNProtocols: [alpn] }) : connect(tcp)
  await once(socket.setNoDelay(true), alpn ? 'secureConnect' : 'connect')
  return socket
}
