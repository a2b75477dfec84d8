// Sends a request to one AI provider after the other, until one serves it. To the request, all of them
// together look like a single exchange with a service.
//
// A stream can report an error in its first event, after headers with status 200. So while another provider
// remains, the headers are held back until the stream has content.
import type { Socket } from 'node:net'
import type { Clock } from '../../base/clock.ts'
import type { Refusal } from '../../plugins/api/plugin.ts'
import type { Providers, StreamStart } from '../../plugins/api/substitute.ts'
import { UpstreamFailed } from '../http/errors.ts'
import type { Headers } from '../http/headers.ts'
import type { AttemptRecord, Upstream } from '../http/upstream.ts'
import type { Exchange, Outbound, OutboundRequest, ResponseReceiver } from '../outbound/outbound.ts'
import { nextDestination } from './destination-request.ts'
import type { RequestCounters } from './finished-request.ts'
import type { Match } from './match.ts'
import type { ProxyRequest } from './proxy-request.ts'

export interface ProviderExchangeDeps extends Pick<RequestCounters, 'counters'> {
  readonly match: Match
  readonly request: ProxyRequest
  readonly providers: Providers
  readonly outbound: Outbound
  readonly clock: Clock
}

export interface ProviderReceiver extends Required<ResponseReceiver> {
  /** False once the receiver has accepted the response headers, or the client has disconnected. */
  readonly awaitsResponse: boolean
  /** Called before the request is sent to each provider. */
  onDestination(outgoing: OutboundRequest): void
  /** Aborts the exchange because of an error. After an upstream's error, the receiver calls `fallBack`. */
  fail(error: unknown): void
}

export class ProviderExchange implements Exchange, Required<ResponseReceiver> {
  readonly #deps: ProviderExchangeDeps
  readonly #receiver: ProviderReceiver
  /** The request to the current provider. */
  #outgoing: OutboundRequest
  #current: Exchange
  #heldHead: { readonly headers: Headers; readonly read: StreamStart } | undefined

  /** Sends the request to the first provider. */
  constructor(deps: ProviderExchangeDeps, receiver: ProviderReceiver) {
    this.#deps = deps
    this.#receiver = receiver
    this.#outgoing = this.#nextRequest()
    this.#current = deps.outbound.send(this.#outgoing, this)
  }

  #nextRequest(earlierAttempts?: readonly AttemptRecord[]): OutboundRequest {
    const { match, request, providers } = this.#deps
    const outgoing = { ...nextDestination(match, request, providers), earlierAttempts }
    this.#receiver.onDestination(outgoing)
    return outgoing
  }

  fallBack(error: UpstreamFailed): boolean {
    if (!this.#outgoing.hasFallback || !this.#receiver.awaitsResponse) return false
    const { counters, outbound, clock } = this.#deps
    counters.add('retries', 1)
    this.#receiver.onRetry(error, this.#outgoing.upstream)
    this.#heldHead = undefined
    // If the stream has reported the failure in an event, the attempt has no record of it.
    const failure = { error, at: clock.monotonic() }
    this.#outgoing = this.#nextRequest(this.#current.attempts.map((attempt) => ({ failure, ...attempt })))
    this.#current = outbound.send(this.#outgoing, this)
    return true
  }

  /** Drops 1xx responses, since no plugin could remove a provider's API key from them. */
  onInformational(): void {}

  onHead(status: number, _reason: string | undefined, headers: Headers): void {
    const read = this.#outgoing.hasFallback && status === 200 && this.#deps.providers.readStart(headers)
    if (read) this.#heldHead = { headers, read }
    else this.#forwardHead(status, headers)
  }

  /** Omits the reason phrase, since no plugin could remove a provider's key from it. */
  #forwardHead(status: number, headers: Headers): void {
    this.#receiver.onHead(status, undefined, headers)
    // The remaining destinations keep the request's body in memory.
    if (!this.#receiver.awaitsResponse) this.#deps.providers.destinations.splice(0)
  }

  onData(chunk: Uint8Array, isOwned?: boolean): boolean {
    if (!this.#heldHead) return this.#receiver.onData(chunk, isOwned)
    try {
      return this.#onStreamStart(this.#heldHead.headers, this.#heldHead.read(chunk))
    } catch (error) {
      this.#receiver.fail(error)
      return true
    }
  }

  /** @throws {UpstreamFailed} */
  #onStreamStart(headers: Headers, start: ReturnType<StreamStart>): boolean {
    if (start === 'waiting') return true
    if (start === 'failed') throw new UpstreamFailed('broken', 'the stream has an error before its content')
    this.#forwardHead(200, headers)
    // A plugin's `headers` phase can have aborted the exchange.
    if (!this.#heldHead) return true
    this.#heldHead = undefined
    return this.#receiver.onData(start)
  }

  onEnd(trailers: readonly string[]): void {
    if (!this.#heldHead) this.#receiver.onEnd(trailers)
    else this.#receiver.fail(new UpstreamFailed('broken', 'the stream has ended before its content'))
  }

  abort(): void {
    this.#heldHead = undefined
    this.#current.abort()
  }

  // The rest of `Exchange` goes to the current provider's exchange.

  get attempts(): readonly AttemptRecord[] {
    return this.#current.attempts
  }

  get bodyBytes(): number {
    return this.#current.bodyBytes
  }

  get cookie(): string | undefined {
    return this.#current.cookie
  }

  onOutcome(outcome: number, error?: UpstreamFailed): void {
    this.#current.onOutcome?.(outcome, error)
  }

  resume(): void {
    this.#current.resume()
  }

  finishWithoutClient(isUnfinished: boolean): Promise<void> | undefined {
    return this.#current.finishWithoutClient?.(isUnfinished)
  }

  // The rest of `ResponseReceiver` goes to the request.

  copiesChunk(bytes: number): boolean {
    return this.#receiver.copiesChunk(bytes)
  }

  onUpgrade(protocol: string, headers: Headers): Socket | undefined {
    return this.#receiver.onUpgrade(protocol, headers)
  }

  onRejection(rejection: Refusal): void {
    this.#receiver.onRejection(rejection)
  }

  onRetry(error: UpstreamFailed, upstream: Upstream): void {
    this.#receiver.onRetry(error, upstream)
  }

  onFailure(error: UpstreamFailed): void {
    this.#receiver.onFailure(error)
  }

  onBodyError(error: unknown): void {
    this.#receiver.onBodyError(error)
  }

  onBodyHeld(send: () => void, excess: Error | undefined): void {
    this.#receiver.onBodyHeld(send, excess)
  }

  onBodyReleased(): void {
    this.#receiver.onBodyReleased()
  }
}
