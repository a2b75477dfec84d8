// The port of a control plane for data planes: mutual TLS 1.3, and a reason for each rejection.
import type { Duplex } from 'node:stream'
import { createServer as createTlsServer, type TLSSocket, type Server as TlsServer } from 'node:tls'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { LogThrottle } from '../../base/logs/log-throttle.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Address } from '../../base/net/address.ts'
import { parentOf } from '../../base/node-internals/tls-socket.ts'
import { HandshakePort } from '../../cluster/transport/handshake-port.ts'
import { addressOf, PendingHandshakes } from '../../cluster/transport/pending-handshakes.ts'
import type { LinkListener } from '../control-plane.ts'
import { greetingOf, linkProtocol } from './greeting.ts'
import { OpenSockets } from './open-sockets.ts'
import type { Trust } from './trust.ts'

export interface LinkServerOptions {
  readonly listen: Address
  readonly trust: Trust
  readonly clock: Clock
  readonly logger: Logger
}

/**
 * All data planes of another control plane can arrive at once, and a remote one needs a second until its
 * hello.
 */
export const handshakesMax = 1024

/** Kong's data planes request a WebSocket, and log the status line of a rejection. */
const notHttp = 'This port only accepts Troop data planes'
const httpRejection = `HTTP/1.1 400 ${notHttp}\r\nConnection: close\r\nContent-Length: ${notHttp.length + 1}\r\n\r\n${notHttp}\n`

export class LinkServer implements LinkListener {
  readonly #options: LinkServerOptions
  readonly #pending: PendingHandshakes
  readonly #handshakes: TlsServer
  readonly #port: HandshakePort
  readonly #openSockets = new OpenSockets()
  readonly #throttle: LogThrottle
  #trust: Trust
  #onStream: ((stream: Duplex, from: string) => void) | undefined

  constructor(options: LinkServerOptions) {
    const { clock, trust } = options
    this.#options = options
    this.#trust = trust
    this.#throttle = new LogThrottle(clock)
    this.#pending = new PendingHandshakes(
      clock,
      (...failure) => this.#onUnfinished(...failure),
      handshakesMax,
    )
    const ALPNProtocols = [linkProtocol, 'http/1.1']
    this.#handshakes = createTlsServer({
      ...trust.context,
      ALPNProtocols,
      requestCert: true,
      rejectUnauthorized: false,
    })
      .on('secureConnection', (socket) => this.#admit(socket))
      .on('tlsClientError', (error, socket) => this.#onFailed(error, socket))
    this.#port = new HandshakePort(this.#handshakes, this.#pending)
  }

  listen({ onStream }: Parameters<LinkListener['listen']>[0]): Promise<Address> {
    this.#onStream = onStream
    return this.#port.listen({ ...this.#options.listen, backlog: handshakesMax }, this.#options.logger)
  }

  markAuthenticated(from: string): boolean {
    return this.#pending.remove(from)
  }

  /** Applies `trust` to new links and to the open ones. Call it regularly, since certificates expire. */
  enforce(trust: Trust): void {
    const { clock, logger } = this.#options
    if (trust !== this.#trust) {
      this.#handshakes.setSecureContext(trust.context)
      // A handshake that has begun would still be verified by the previous CAs.
      this.#pending.close()
    }
    this.#trust = trust
    this.#openSockets.closeUntrusted(trust, clock.now(), (socket, reason) =>
      logger.warn('link of a data plane ended', { from: peerOf(socket), reason }),
    )
  }

  stop(): Promise<void> {
    return this.#port.stop()
  }

  #admit(socket: TLSSocket): void {
    const from = peerOf(socket)
    socket.on('error', () => {})
    if (socket.alpnProtocol !== linkProtocol) {
      const reason = 'it is not a Troop data plane; Kong data planes cannot connect to Troop'
      // A load balancer that only checks the handshake sends nothing.
      return void socket.once('data', () => this.#logRejection('protocol', from, reason)).end(httpRejection)
    }
    const peer = this.#trust.admit(socket, this.#options.clock.now())
    if (typeof peer === 'string') {
      this.#logRejection('certificate', from, peer)
      return void socket.resume().end(greetingOf(peer))
    }
    socket.write(greetingOf(undefined))
    this.#openSockets.add(socket, peer)
    this.#onStream?.(socket, from)
  }

  /** Probes of load balancers connect and close, which is not worth a log line. */
  #onFailed(error: Error, socket: TLSSocket): void {
    const code = codeOf(error) ?? ''
    const reason = code.includes('WRONG_VERSION_NUMBER')
      ? 'it did not start with TLS; a load balancer must not send the PROXY protocol to this port'
      : `it did not send a data plane handshake (${code})`
    if (code.startsWith('ERR_SSL_') && !code.includes('EOF'))
      this.#logRejection('handshake', peerOf(socket), reason)
    socket.destroy()
  }

  #onUnfinished(reason: string, from: string): void {
    if (reason === 'too-many') this.#logRejection(reason, from, `${handshakesMax} handshakes are in progress`)
  }

  #logRejection(kind: string, from: string, reason: string): void {
    this.#throttle.log(kind, (suppressed) =>
      this.#options.logger.warn('link refused', { from, reason, sinceLastLine: suppressed + 1 }),
    )
  }
}

/** The TCP socket remembers the address, which the system no longer reports after a reset. */
function peerOf(socket: TLSSocket): string {
  return addressOf(parentOf(socket))
}
