// An authenticated connection between two nodes, from the opening hello message to the closing farewell
// message.
import type { Duplex } from 'node:stream'
import type { Clock } from '../../base/clock.ts'
import { codeOf, describeError } from '../../base/errors.ts'
import { RpcClosed, RpcProtocol } from '../../base/rpc/errors.ts'
import { RpcConnection } from '../../base/rpc/rpc.ts'
import {
  type EndReason,
  farewell,
  farewellTextMax,
  frameBytesMax,
  type Hello,
  hello,
  type Peer,
  type PeerEnd,
  type TransportHandlers,
} from './transport.ts'

/** Wire format: entries may only be added. */
const methods = { hello: 'transport.hello', farewell: 'transport.farewell', ping: 'transport.ping' }

/**
 * Queue limit for a peer that does not read: four of the largest messages. Lower makes healthy peers miss
 * pushed change events in a burst of writes; higher costs memory per stuck peer.
 */
const unsentBytesMax = 4 << 20

/**
 * Limit of concurrent calls in each direction, most of which push change events. Peers that are further
 * behind read the event log in Postgres.
 */
const inFlightMax = 256

/** Time for the other side to close after its farewell. */
const farewellMs = 2000

export interface PeerConnectionOptions {
  readonly clock: Clock
  /** Methods whose messages overtake all others. */
  readonly urgent: ReadonlySet<string>
  readonly handlers: TransportHandlers
  /** Returns the peer, or undefined if it was rejected. */
  readonly onHello: (received: Hello) => Peer | undefined
  /** Called once, when nothing can be sent any more. */
  readonly onEnded: (end: PeerEnd) => void
}

export class PeerConnection {
  /** Resolves when the socket is closed. */
  readonly closed: Promise<void>
  readonly stream: Duplex
  readonly #connection: RpcConnection
  readonly #options: PeerConnectionOptions
  #peer: Peer | undefined
  #isClosed = false

  constructor(socket: Duplex, options: PeerConnectionOptions) {
    this.stream = socket
    this.#options = options
    this.#connection = new RpcConnection(socket, {
      clock: options.clock,
      frameBytesMax,
      inFlightMax,
      unsentBytesMax,
      urgent: new Set([...options.urgent, methods.farewell, methods.ping]),
      handle: (method, params) => this.#handle(method, params),
      receive: (method, params) => this.#receive(method, params),
    })
    this.closed = this.#connection.closed.then((error) => this.#finish(endOf(error)))
  }

  hello(message: unknown): void {
    this.#connection.notify(methods.hello, message)
  }

  async respondsWithin(timeoutMs: number): Promise<boolean> {
    try {
      await this.#connection.call(methods.ping, undefined, timeoutMs)
      return true
    } catch {
      return false
    }
  }

  call(method: string, params: unknown, timeoutMs: number): Promise<unknown> {
    return this.#connection.call(method, params, timeoutMs)
  }

  notify(method: string, params: unknown): boolean {
    return this.#connection.notify(method, params)
  }

  /**
   * Sends the reason, then closes. Pending calls are rejected; running requests of the other side are still
   * completed.
   */
  close(reason: EndReason, message: string): void {
    if (this.#isClosed) return
    this.#connection.notify(methods.farewell, { reason, message: message.slice(0, farewellTextMax) })
    void this.#connection.stop()
    this.#finish({ by: 'us', reason, message })
  }

  #handle(method: string, params: unknown): unknown {
    if (!this.#peer || this.#isClosed) throw new RpcClosed()
    if (method === methods.ping) return null
    return this.#options.handlers.handle(this.#peer, method, params)
  }

  #receive(method: string, params: unknown): void {
    if (this.#isClosed) return
    try {
      if (method === methods.farewell) this.#handleFarewell(farewell.parse(params))
      else if (method === methods.hello) this.#handleHello(hello.parse(params))
      else if (this.#peer) this.#options.handlers.receive(this.#peer, method, params)
      else throw new RpcProtocol(`expected a hello first, got "${method}"`)
    } catch (error) {
      this.close('protocol', describeError(error))
    }
  }

  #handleHello(received: Hello): void {
    if (this.#peer) throw new RpcProtocol('expected one hello, got another')
    this.#peer = this.#options.onHello(received)
  }

  #handleFarewell({ reason, message }: { reason: string; message: string }): void {
    // This side lets the other one close the socket, since results of its own calls may still arrive.
    const timer = this.#options.clock.after(farewellMs, () => void this.#connection.stop(0))
    void this.closed.then(() => timer.cancel())
    this.#finish({ by: 'them', reason, message })
  }

  #finish(end: PeerEnd): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#options.onEnded(end)
  }
}

function endOf(error: Error | undefined): PeerEnd {
  if (!error) return { by: 'wire', reason: 'lost', message: 'the connection was closed without a reason' }
  const reason = codeOf(error) === 'rpc-protocol' ? 'protocol' : 'lost'
  return { by: 'wire', reason, message: describeError(error) }
}
