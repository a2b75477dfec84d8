// The interface of the client side: it parses requests and gives each to a `RequestHandler`, with a `Reply`
// to respond by.
import type { Socket } from 'node:net'
import type { Address } from '../../base/net/address.ts'
import type { Listener } from '../../base/net/listener.ts'
import type { Headers } from '../http/headers.ts'
import type { GatewayResponse, IncomingRequest } from '../http/request.ts'

/** Must not throw; errors end the request by `reply`. */
export type RequestHandler = (incoming: IncomingRequest, reply: Reply) => void

/** The response to one request. After it is closed, its methods do nothing. */
export interface Reply {
  /** Set before any other call. */
  observer: ReplyObserver
  /** False once the client has disconnected or the response is complete. */
  readonly isOpen: boolean
  /** True if the client speaks gRPC, and gets each error as a status of gRPC. */
  readonly isGrpc?: boolean
  /**
   * Over HTTP/2, a request can have all its declared bytes and still lack its end, or turn out malformed.
   * Over HTTP/1.1, the last declared byte completes it.
   */
  readonly requestFault?: 'unfinished' | 'malformed' | undefined
  /** Bytes of head and body sent so far. */
  readonly bytesSent: number
  /** While data waits for a peer, this grows with each byte that moves. Undefined if no data waits. */
  readonly movedBytes?: number | undefined
  /**
   * Set if the route makes the request a conversation, in which both sides send when they like. Its body has
   * no minimum rate, and nothing needs to move in either direction for this long, or for an upload's grace.
   */
  conversationIdleMs?: number | undefined
  /** Sends an informational head (1xx), unless the client can't take one at the moment. */
  writeInformational(status: number, headers: Headers): void
  /**
   * Sends status line and headers. A body without Content-Length is framed as the protocol needs it.
   * @param reason   undefined for the usual phrase
   * @param headers  without hop-by-hop fields; not changed afterwards
   * @throws {RangeError} for an invalid status; nothing was sent then
   */
  writeHead(status: number, reason: string | undefined, headers: Headers): void
  /**
   * Sends a chunk, which the caller must not change afterwards. Returns false to pause until `onDrain`.
   * @param isOwned  see base/spare-bytes.ts
   */
  write(chunk: Uint8Array, isOwned?: boolean): boolean
  /**
   * True if the next `write` would copy a chunk of this size, so that the caller may change it afterwards.
   */
  copiesChunk?(bytes: number): boolean
  /** @param trailers  names and values in turn, dropped if the framing doesn't support them */
  end(trailers?: readonly string[]): void
  /**
   * Switches to the requested protocol (101) and returns the connection. The reply closes with it.
   * @returns  undefined if the request asked for no other protocol, or its client is gone
   */
  upgrade(protocol: string, headers: Headers): Socket | undefined
  /**
   * Makes a client that closes its side before `upgrade` count as gone, as the client of any other request
   * does.
   */
  endOnHalfClose?(): void
  /**
   * Closes the connection or stream, so that the client sees that the response is incomplete.
   * @param status  the HTTP status of the failure, which a gRPC client gets as its own in the trailers
   */
  abort(status?: number): void
  /** Calls `act` once `abort` would discard no chunk. By default, that holds while `write` has room. */
  afterFlush?(act: () => void): void
  /** Passes on the reset of a service. Returns false, and does nothing, unless the client speaks gRPC. */
  resetCall?(errorCode: number): boolean
  /** Aborts for an administrator: discards unsent data, and does not wait for the client. */
  reset(): void
  /**
   * May be called within `onClose` if work for the request goes on. The request then counts against the
   * limits of its connection until the returned function is called.
   */
  retain?(): () => void
}

export interface ReplyObserver {
  /** The client can take more after `write` returned false. */
  onDrain(): void
  /**
   * The rest of the request will not arrive, or is invalid, so the upstream must not get it as complete.
   * @param answer  the response, if none has begun
   */
  onRequestAborted(answer: GatewayResponse): void
  /** Called once, at the end. `complete` is false if the client did not get the whole response. */
  onClose(complete: boolean): void
}

export const noObserver: ReplyObserver = { onDrain() {}, onRequestAborted() {}, onClose() {} }

export interface Inbound {
  /**
   * Opens the port and resolves with its actual address.
   * @throws {ListenFailed}
   */
  start(listener: Listener): Promise<Address>
  /**
   * Makes the next request of each connection its last one, and tells the client so. New connections are
   * accepted.
   */
  endKeepAlive(): void
  /** Accepts no connections or requests any more, and resolves when all open requests are complete. */
  drain(): Promise<void>
  /** As `drain`, but aborts requests that take longer than a short grace period. */
  stop(): Promise<void>
}
