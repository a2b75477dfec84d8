// The listener for the connections of stream routes (`stream_listen`). With `ssl`, it reads the server name
// from the ClientHello, and the route decides whether the gateway terminates TLS.
import { createServer, type Server, type Socket } from 'node:net'
import type { TLSSocket, Server as TlsServer } from 'node:tls'
import { codeOf, describeError } from '../../base/errors.ts'
import { LogThrottle } from '../../base/logs/log-throttle.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { type Address, formatAddress } from '../../base/net/address.ts'
import type { Listener } from '../../base/net/listener.ts'
import { parentOf } from '../../base/node-internals/tls-socket.ts'
import { bindOptions, listen } from '../../base/os/port.ts'
import { cutOff } from '../../base/os/socket-reset.ts'
import { WriteBatch } from '../../base/write-batch.ts'
import type { KeyPair } from '../../plugins/api/plugin.ts'
import { plainAddress } from '../http/client-address.ts'
import { ListenFailed } from '../http/errors.ts'
import { ProxyCounters } from '../stats/proxy-counters.ts'
import { readServerName } from './client-hello.ts'
import { ConnectionLimit } from './connection-limit.ts'
import { type ConnectionSlot, SocketOccupant } from './connection-slot.ts'
import type { HttpInboundOptions } from './http-inbound.ts'
import type { Inbound } from './inbound.ts'
import { backlog, defaultLimits } from './limits.ts'
import { ProxyProtocol } from './proxy-protocol.ts'
import {
  createStreamTlsServer,
  defaultHandshakeTimeoutMs,
  setCertificate,
  startStreamHandshake,
} from './tls-server.ts'

/** A connection from which no bytes have been consumed, except for a PROXY header. */
export interface IncomingStream {
  readonly socket: Socket
  readonly writes: WriteBatch
  /** The length of the PROXY header, which `socket.bytesRead` includes; 0 without a header. */
  readonly headerBytes: number
  /** The client address. With the PROXY protocol, it comes from the PROXY header. */
  readonly source: Address
  readonly destination: Address
  /** Empty if a TLS client sent no server name (SNI), and undefined on a listener without `ssl`. */
  readonly serverName: string | undefined
  /**
   * Terminates TLS at the gateway. Resolves with undefined if the handshake fails, which closes the
   * connection.
   */
  readonly decrypt: (() => Promise<TLSSocket | undefined>) | undefined
}

/** Must not throw. The handler is responsible for closing the socket. */
export type StreamHandler = (stream: IncomingStream) => void

export interface StreamInboundOptions
  extends Pick<
    HttpInboundOptions,
    | 'clock'
    | 'logger'
    | 'counters'
    | 'reusePort'
    | 'limits'
    | 'connectionLimit'
    | 'writes'
    | 'graceMs'
    | 'tls'
    | 'proxyProtocol'
  > {
  readonly handler: StreamHandler
}

export class StreamInbound implements Inbound {
  readonly #options: StreamInboundOptions
  readonly #logger: Logger
  readonly #logThrottle: LogThrottle
  readonly #counters: ProxyCounters
  readonly #connectionLimit: ConnectionLimit
  readonly #writes: WriteBatch
  readonly #server: Server
  /** This server does not listen, but gets the sockets on which the node terminates TLS. */
  readonly #tlsServer: TlsServer | undefined
  readonly #proxyProtocol: ProxyProtocol | undefined
  readonly #sockets = new Set<Socket>()
  /** Maps a TCP socket to the callback to run when its TLS handshake completes. */
  readonly #handshakes = new WeakMap<Socket, (socket: TLSSocket) => void>()

  constructor(options: StreamInboundOptions) {
    const { clock, tls, proxyProtocol } = options
    const { connectionsMax, headMs: timeoutMs } = { ...defaultLimits, ...options.limits }
    this.#options = options
    this.#logger = options.logger.scope('proxy')
    this.#logThrottle = new LogThrottle(clock)
    this.#counters = new ProxyCounters(options.counters)
    const connectionLimit = options.connectionLimit ?? new ConnectionLimit({ ...options, connectionsMax })
    this.#connectionLimit = connectionLimit
    this.#writes = options.writes ?? new WriteBatch(clock)
    // A client that has half-closed the connection may still be waiting for a response.
    this.#server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => this.#onAccept(socket))
    this.#tlsServer = tls && createStreamTlsServer(tls)
    this.#tlsServer?.on('secureConnection', (socket) => this.#onHandshake(socket))
    this.#tlsServer?.on('tlsClientError', (error, socket) => this.#onHandshakeError(error, socket))
    this.#proxyProtocol =
      proxyProtocol &&
      new ProxyProtocol(this.#server, {
        ...proxyProtocol,
        clock,
        logger: this.#logger,
        timeoutMs,
        connectionLimit,
      })
    // `#onAccept` receives a connection only after its PROXY header.
    this.#server.on('connection', () => {
      if (!connectionLimit.isExceeded) this.#writes.onAccept()
    })
  }

  async start(address: Listener): Promise<Address> {
    const options = { backlog, ...bindOptions(address), reusePort: this.#options.reusePort ?? false }
    const { port } = await listen(this.#server, options, this.#logger).catch((cause) => {
      throw new ListenFailed(formatAddress(address), cause)
    })
    return { host: address.host, port }
  }

  /**
   * Replaces the certificate from the next handshake on, if `tls` is set.
   * @throws {Error} for the same reasons as `contextOf`
   */
  present(pair: KeyPair): void {
    if (this.#tlsServer) setCertificate(this.#tlsServer, pair, this.#options.tls?.policy)
  }

  /**
   * Does nothing: the application protocol is unknown, so there is no way to signal a client to disconnect.
   */
  endKeepAlive(): void {}

  drain(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()))
    this.#proxyProtocol?.stop()
    return closed
  }

  async stop(): Promise<void> {
    const { clock, graceMs = 1000 } = this.#options
    const graceTimer = clock.after(graceMs, () => {
      for (const socket of this.#sockets) cutOff(socket)
    })
    await this.drain()
    graceTimer.cancel()
  }

  #onAccept(socket: Socket): void {
    // An error is followed by `close`.
    socket.on('error', () => {})
    const slot = this.#connectionLimit.admit(new SocketOccupant(socket))
    if (socket.destroyed) return
    this.#count(socket, slot)
    const { clock, tls } = this.#options
    if (!tls) this.#serve(socket, slot, undefined)
    else
      readServerName(socket, clock, tls.handshakeTimeoutMs ?? defaultHandshakeTimeoutMs).then(
        (serverName) => this.#serve(socket, slot, serverName),
        (error) => this.#onHandshakeError(error, socket),
      )
  }

  #count(socket: Socket, slot: ConnectionSlot): void {
    this.#sockets.add(socket)
    this.#connectionLimit.memory.track(socket)
    for (const counter of ['accepted', 'handled', 'active', 'writing'] as const)
      this.#counters.add(counter, 1)
    socket.once('close', () => {
      this.#sockets.delete(socket)
      slot.release()
      this.#counters.add('active', -1)
      this.#counters.add('writing', -1)
    })
  }

  #serve(socket: Socket, slot: ConnectionSlot, serverName: string | undefined): void {
    const { remoteAddress, remotePort = 0, localAddress, localPort = 0 } = socket
    // A connection that its client has reset has no address any more.
    if (remoteAddress === undefined || localAddress === undefined) return void socket.destroy()
    // The application protocol is unknown, so the gateway cannot detect whether the connection is idle.
    slot.markBusy()
    const tlsServer = this.#tlsServer
    this.#options.handler({
      socket,
      writes: this.#writes,
      headerBytes: socket.bytesRead - socket.readableLength,
      source: { host: plainAddress(remoteAddress), port: remotePort },
      destination: { host: plainAddress(localAddress), port: localPort },
      serverName,
      decrypt: tlsServer && (() => this.#decrypt(tlsServer, socket, slot, serverName)),
    })
  }

  #decrypt(
    server: TlsServer,
    socket: Socket,
    slot: ConnectionSlot,
    name = '',
  ): Promise<TLSSocket | undefined> {
    return new Promise((resolve) => {
      if (socket.destroyed) return resolve(undefined)
      slot.markOpening()
      this.#handshakes.set(socket, (decrypted) => {
        slot.markBusy()
        resolve(decrypted)
      })
      socket.once('close', () => resolve(undefined))
      // Otherwise a client that gives up would hold the connection until the handshake times out.
      socket.allowHalfOpen = false
      startStreamHandshake(server, socket, name)
    })
  }

  #onHandshake(socket: TLSSocket): void {
    socket.allowHalfOpen = true
    socket.on('error', () => {})
    this.#handshakes.get(parentOf(socket))?.(socket)
  }

  #onHandshakeError(error: Error, socket: Socket): void {
    const code = codeOf(error) ?? ''
    const fields = { reason: describeError(error), peer: socket.remoteAddress }
    this.#counters.add('handshakesFailed', 1)
    // Port checks connect and disconnect.
    const level = code === 'ECONNRESET' ? 'debug' : 'warn'
    this.#logThrottle.log(code, (suppressed) =>
      this.#logger[level]('a TLS handshake failed', { ...fields, keptBack: suppressed }),
    )
    socket.destroy()
  }
}
