// All HTTP/2 connections of one `HttpInbound`.
import type { Socket } from 'node:net'
import { Http2Connection, type Http2Deps } from './http2-connection.ts'

export type Http2ConnectionsOptions = Omit<Http2Deps, 'open' | 'keepsAlive'>

export class Http2Connections {
  readonly #deps: Http2Deps
  readonly #connections = new Map<Socket, Http2Connection>()
  #keepsAlive = true
  #isDraining = false

  constructor(options: Http2ConnectionsOptions) {
    this.#deps = { ...options, open: { requests: 0, uploads: 0 }, keepsAlive: () => this.#keepsAlive }
  }

  /** @param received  bytes that were read from the socket before */
  add(socket: Socket, received?: Buffer): void {
    const connection = new Http2Connection(this.#deps, socket, received)
    this.#connections.set(socket, connection)
    socket.once('close', () => this.#connections.delete(socket))
    if (this.#isDraining) connection.drain()
  }

  sockets(): Iterable<Socket> {
    return this.#connections.keys()
  }

  /** Called periodically by the listener's timeout sweep. */
  checkTimeouts(now: number): void {
    for (const connection of this.#connections.values()) connection.checkTimeouts(now)
  }

  /** Each connection gets GOAWAY with its next request. */
  endKeepAlive(): void {
    this.#keepsAlive = false
  }

  /** Stops accepting requests, and lets open ones finish. */
  drain(): void {
    this.#isDraining = true
    for (const connection of this.#connections.values()) connection.drain()
  }

  /** Returns true if a gRPC call was open. */
  interruptCalls(): boolean {
    return [...this.#connections.values()].map((connection) => connection.interruptCalls()).includes(true)
  }

  /** Resolves when all current connections are closed. */
  async waitForClose(): Promise<void> {
    await Promise.all([...this.#connections.keys()].map(closed))
  }
}

/** Unlike `once` of node:events, this also resolves after an error. */
function closed(socket: Socket): Promise<void> {
  return new Promise((resolve) => socket.once('close', () => resolve()))
}
