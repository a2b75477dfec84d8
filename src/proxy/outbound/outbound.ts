// The interface of the upstream side: it sends a request and passes the response on chunk by chunk.
// The implementation manages connections and their reuse.

import type { Socket } from 'node:net'
import type { Address } from '../../base/net/address.ts'
import type { LateReader, LateReaderSource } from '../../plugins/api/late-reader.ts'
import type { Refusal } from '../../plugins/api/plugin.ts'
import type { Balancer } from '../balancing/balancer.ts'
import type { HashedRequest } from '../balancing/hash-value.ts'
import type { NamedService } from '../balancing/srv-hosts.ts'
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
  /**
   * True if the service was removed, or no longer uses the host of `upstream`, while the body was being
   * buffered.
   */
  hasLostService?: boolean
  /**
   * The receiver's remaining destinations for the request. While there is one, a status listed in
   * `fallbackRules` is a failure, and the service's `retries` do not apply. The list shrinks if a sign-in
   * fails. A getter in its place would carry each request into V8's old generation.
   */
  readonly fallbacks?: readonly unknown[]
  /** The attempts at earlier destinations, if this request is a fallback. */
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
  /**
   * Accounts for the memory of a body that is buffered or kept for a retry. Undefined if that memory is
   * already accounted for.
   */
  readonly bodyHolder?: BodyHolder | undefined
  /** Returns alternating names and values. Called once `body` has ended. */
  readonly trailers: () => readonly string[]
  /** The protocol that the client requests in `Upgrade`. */
  readonly upgrade: string | null
  /** The host for the TLS server name (SNI), with `preserve_host`. Default: the host of `upstream`. */
  readonly tlsHost?: string | undefined
  /**
   * The client's connection, and its address behind trusted proxies, which can share a connection among
   * clients.
   */
  readonly connection?: object | undefined
  readonly clientAddress?: string
  /** Unless this is true, `Host` becomes the name of the target that a balancer chooses. */
  readonly preservesHost?: boolean
  /** For balancers that hash on the request, and for late-responses.ts. */
  readonly origin?: HashedRequest & {
    readonly route?: { readonly id: string } | null
    readonly lateReader?: LateReaderSource
  }
  /** Returns the reader that gets the bytes of a late response in place of the origin's. */
  readonly wrapLateReader?: (reader: LateReader) => LateReader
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
   * Called when buffering has finished, which ends `Exchange.awaitsBody`. The receiver may change the
   * request's upstream, and has to call `send`, which throws as `Outbound.send` does.
   * @param excess  set if the body is too large to determine its length, and is therefore sent with chunked
   *   encoding
   */
  onBodyHeld?(send: () => void, excess: Error | undefined): void
  /**
   * The entire body was read, and no attempt needs it any more. This can be called again, and at any time.
   */
  onBodyReleased?(): void
}

/** Receives the response. Nothing is called before `send` has returned, nor after `onEnd` or `onFailure`. */
export interface ResponseReceiver extends FailureReceiver {
  /** An informational head (1xx), before `onHead`. */
  onInformational(status: number, headers: Headers): void
  onHead(status: number, reason: string | undefined, headers: Headers): void
  /**
   * Returns false to pause until `resume`.
   * @param isOwned  true if the receiver may free the chunk's memory after use; see base/spare-bytes.ts
   */
  onData(chunk: Uint8Array, isOwned?: boolean): boolean
  /**
   * True if `onData` would not keep a chunk of this size, so that its memory can be reused after the call.
   */
  copiesChunk?(bytes: number): boolean
  onEnd(trailers: readonly string[]): void
  /** The request exceeds a limit of the upstream, and was not sent. Nothing else is called afterwards. */
  onRejection?(rejection: Refusal): void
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
  /** `Set-Cookie` for the client, so that its next requests reach the same target. */
  readonly cookie?: string | undefined
  /** Reports to the balancer how the last attempt has ended (pipeline/request-outcome.ts). */
  onOutcome?(outcome: number, error?: UpstreamFailed): void
  /** Sends the request to another destination after a failure. Returns false if the failure is final. */
  fallBack?(error: UpstreamFailed): boolean
  resume(): void
  /**
   * Called when the client disconnects before the response. The upstream still gets a buffered body if it is
   * complete, or the received part of a resumable upload. The receiver gets no response and no failure.
   * @param isUnfinished  true if the request has not ended, even if it has all declared bytes
   * @returns  a promise for the end of the exchange; undefined if nothing more is sent, in which case the
   *   caller must call `abort`
   */
  finishWithoutClient?(isUnfinished: boolean): Promise<void> | undefined
  /** Aborts the exchange. The receiver is not called any more. */
  abort(): void
}

/** A dry run of target selection: the targets of an upstream, and the one that a request would go to. */
export interface TargetPreview {
  /** Where a request would go; undefined if too few are healthy. */
  readonly next: Upstream | undefined
  /** Why the upstream cannot be used, if so. See `BalancerSettings`. */
  readonly unusable?: string | undefined
  readonly targets: readonly {
    readonly address: string
    readonly isHealthy: boolean
    readonly isStandby?: boolean
    readonly zone?: string
    /** True if the target is in this node's preferred zone. */
    readonly isNear?: boolean
  }[]
}

export interface Outbound {
  /** Returns undefined if the host has no balancer, and so no targets. */
  previewTargets?(upstream: Upstream, origin: HashedRequest): TargetPreview | undefined
  /** Returns undefined unless an upstream has this name. Unlike `previewTargets`, it chooses no target. */
  upstreamNamed?(name: string): Pick<Balancer, 'addresses' | 'settings'> | undefined
  /** Returns the addresses of a service's targets or host, or none if the host does not resolve. */
  addressesOf?(service: NamedService): Promise<readonly Address[]>
  /** @throws {TypeError} for an invalid target, or a Content-Length that doesn't fit the body */
  send(request: OutboundRequest, receiver: ResponseReceiver): Exchange
  /** Opens a connection for a stream route. */
  connect(request: StreamRequest, receiver: StreamReceiver): StreamExchange
  /** Closes idle connections now, and others after their request. */
  stop(): void
}

/** A request for an upstream connection for a stream route. */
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
  /** Ends the current attempt. It has no effect after `onConnect`. */
  abort(): void
}
