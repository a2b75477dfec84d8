// A TCP port in front of a TLS server. A connection counts as pending from its first packet, which the TLS
// server alone would not report.
import { createServer, type ListenOptions, type Server, type ServerOpts, type Socket } from 'node:net'
import type { Server as TlsServer } from 'node:tls'
import type { Logger } from '../../base/logs/logger.ts'
import type { Address } from '../../base/net/address.ts'
import { listen } from '../../base/os/port.ts'
import type { PendingHandshakes } from './pending-handshakes.ts'

export class HandshakePort {
  readonly #handshakes: TlsServer
  readonly #pending: PendingHandshakes
  readonly #server: Server

  /** @param handshakes  must not listen itself */
  constructor(handshakes: TlsServer, pending: PendingHandshakes, options: ServerOpts = {}) {
    this.#handshakes = handshakes
    this.#pending = pending
    this.#server = createServer({ ...options, noDelay: true }, (socket) => this.#onConnection(socket))
  }

  listen(options: Address & Pick<ListenOptions, 'backlog'>, logger: Logger): Promise<Address> {
    return listen(this.#server, { ...options, exclusive: true }, logger)
  }

  /** Closes the pending connections, and resolves when their owners have closed the others. */
  async stop(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()))
    this.#pending.close()
    await closed
  }

  #onConnection(socket: Socket): void {
    // The TLS server reports errors before the end of the handshake.
    socket.on('error', () => {})
    // A socket that is closed already has lost its remote address.
    if (socket.remoteAddress === undefined) return void socket.destroy()
    this.#pending.add(socket)
    this.#handshakes.emit('connection', socket)
  }
}
