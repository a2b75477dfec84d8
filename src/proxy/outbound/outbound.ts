// The interface of the upstream side: it sends a request and passes the response on chunk by chunk.
// Connections and their reuse are its own business.

import type { Socket } from 'node:net'
import type { LateReaderSource } from '../../plugins/api/late-reader.ts'
import type { Refusal } from '../../plugins/api/plugin.ts'
import type { Balancer } from '../balancing/balancer.ts'
import type { HashedRequest } from '../balancing/hash-value.ts'
import type { UpstreamFailed } from '../http/errors.ts'
import type { Headers } from '../http/headers.ts'
import type { BodyHolder, RequestStream } from '../http/request.ts'
import type { AttemptRecord, Upstream } from '../http/upstream.ts'

export interface OutboundRequest {
  /**
   * Upstreams are compared by identity: the object is the key of its connection pool. A balancer replaces the
   * service's upstream with the chosen target's.
   */
  upstream: Upstream
  /** True if the service was removed, or has left the host of `upstream`, while the body was held. */
  hasLostService?: boolean
  /**
   * True if the receiver has another place for the request. A status of `fallbackRules` is then a failure,
   * and the service's `retries` do not apply.
   */
  readonly hasFallback?: boolean
  /** The attempts at the places before this one. */
  readonly earlierAttempts?: readonly AttemptRecord[] | undefined
  readonly method: string
  /** Path and query, byte for byte. */
  readonly target: string
  /** With `Host`, without hop-by-hop fields. The outbound sets the framing headers. */
  readonly headers: Headers
  readonly body: RequestStream | null
  /** True if `body` is the client's own request stream, and no plugin has read from that stream. */
  readonly isBodyUntouched?: boolean
  /** True to read the body before a target is chosen (read-ahead.ts). */
  readonly isBuffered?: boolean
  /** Counts a body that is read ahead or kept for a retry. Undefined if its memory is counted already. */
  readonly bodyHolder?: BodyHolder | undefined
  /** Names and values in turn. Called once `body` has ended. */
  readonly trailers: () => readonly string[]
  /** The protocol that the client asks for. */
  readonly upgrade: string | null
  /** Host that TLS asks for (`preserve_host`). Default: that of `upstream`. */
  readonly tlsHost?: string | undefined
  /**
   * The client's connection, and its address behind trusted proxies, which can share a connection among
   * clients.
   */
  readonly connection?: object | undefined
  readonly clientAddress?: string
  /** Unless this is true, `Host` becomes the name of the target that a balancer chooses. */
  readonly preservesHost?: boolean
  /** For balancers that look at the request, and for late-responses.ts. */
  readonly origin?: HashedRequest & {
    readonly route?: { readonly id: string } | null
    readonly lateReader?: LateReaderSource
  }
}

export interface FailureReceiver {
  /** An attempt at `upstream` has failed, and another one follows. */
  onRetry(error: UpstreamFailed, upstream: Upstream): void
  /** Before `onHead`, there is no response; after it, the response is incomplete. */
  onFailure(error: UpstreamFailed): void
  /**
   * The body cannot go upstream, through no fault of the upstream. The receiver has to abort the exchange.
   */
  onBodyError?(error: unknown): void
  /**
   * Ends `Exchange.awaitsBody`. The receiver may change the request's upstream, and has to call `send`, which
   * throws as `Outbound.send` does.
   * @param excess  says why a body goes in chunks, if it is too large to learn its length
   */
  onBodyHeld?(send: () => void, excess: Error | undefined): void
  /** The whole body was read, and no attempt needs it any more. This can be called again, and at any time. */
  onBodyReleased?(): void
}

/** Receives the response. Nothing is called before `send` has returned, nor after `onEnd` or `onFailure`. */
export interface ResponseReceiver extends FailureReceiver {
  /** An informational head (1xx), before `onHead`. */
  onInformational(status: number, headers: Headers): void
  onHead(status: number, reason: string | undefined, headers: Headers): void
  /**
   * Returns false to pause until `resume`.
   * @param isOwned  see base/spare-bytes.ts
   */
  onData(chunk: Uint8Array, isOwned?: boolean): boolean
  /**
   * True if `onData` would not keep a chunk of this size, so that its memory can be reused after the call.
   */
  copiesChunk?(bytes: number): boolean
  onEnd(trailers: readonly string[]): void
  /** The request exceeds a limit of the upstream, and was held back. Nothing else is called afterwards. */
  onRefusal?(refusal: Refusal): void
  /**
   * Called instead of `onHead` when the upstream switches protocols. Nothing else is called afterwards.
   * @returns  the client's connection, which is joined with the upstream's; undefined closes the latter
   */
  onUpgrade(protocol: string, headers: Headers): Socket | undefined
}

export interface Exchange {
  /** The attempts to send the request, oldest first. */
  readonly attempts: readonly AttemptRecord[]
  /** Bytes of the request's body read so far. */
  readonly bodyBytes: number
  /** True if `send` has only begun to read the body. */
  readonly awaitsBody?: boolean
  /** `Set-Cookie` for the client, by which its next requests reach the same target. */
  readonly cookie?: string | undefined
  /** Tells the balancer how the last attempt has ended (pipeline/request-outcome.ts). */
  onOutcome?(outcome: number, error?: UpstreamFailed): void
  /** Sends the request to another destination after a failure. Returns false if the failure is final. */
  fallBack?(error: UpstreamFailed): boolean
  resume(): void
  /**
   * The client has left before the response. The upstream still gets a buffered body if it is complete, or
   * the received part of a resumable upload. The receiver gets no response and no failure.
   * @param isUnfinished  true if the request lacks its end, even if it has all declared bytes
   * @returns  a promise for the end of the exchange; undefined if nothing goes on, and `abort` is due
   */
  breakOff?(isUnfinished: boolean): Promise<void> | undefined
  /** The receiver is not called any more. */
  abort(): void
}

/** The targets of an upstream. */
export interface TargetForecast {
  /** Where a request would go; undefined if too few are healthy. */
  readonly next: Upstream | undefined
  /** See `BalancerSettings`. */
  readonly unusable?: string | undefined
  readonly targets: readonly {
    readonly address: string
    readonly isHealthy: boolean
    readonly isStandby?: boolean
    readonly zone?: string
    readonly isNear?: boolean
  }[]
}

export interface Outbound {
  /** Returns undefined if the host has no balancer, and so no targets. */
  forecast?(upstream: Upstream, origin: HashedRequest): TargetForecast | undefined
  /** Returns undefined unless an upstream has this name. Unlike `forecast`, it chooses no target. */
  upstreamNamed?(name: string): Pick<Balancer, 'addresses' | 'settings'> | undefined
  /** @throws {TypeError} for an invalid target, or a Content-Length that doesn't fit the body */
  send(request: OutboundRequest, receiver: ResponseReceiver): Exchange
  /** Opens a connection for a stream route. */
  connect(request: StreamRequest, receiver: StreamReceiver): StreamExchange
  /** Closes idle connections now, and others after their request. */
  stop(): void
}

/** Asks for a connection of a stream route. */
export interface StreamRequest extends Pick<OutboundRequest, 'upstream' | 'tlsHost'> {
  /** For balancers that hash on it. */
  readonly clientAddress: string
  /** The service gets this line first, before any TLS handshake. */
  readonly proxyHeader?: string | undefined
}

/** Gets either `onConnect` or `onFailure`, and nothing before `connect` has returned. */
export interface StreamReceiver extends FailureReceiver {
  /** The receiver has to close the socket. */
  onConnect(socket: Socket): void
}

export interface StreamExchange extends Pick<Exchange, 'attempts'> {
  /** The upstream of the newest attempt: the balancer's target, or else the request's own upstream. */
  readonly upstream: Upstream
  /** Gives up connecting. It has no effect after `onConnect`. */
  abort(): void
}
