// The life of one request, from its head to its log record:
//
//   start       finds its match and runs the plugins' `access` phase (request-resolver.ts)
//   #forward    sends it to the upstream, unless a plugin has responded
//   onHead      runs the plugins' `headers` phase and starts the client's response
//   onData      passes the body on, through the plugins that change it and through compression
//   onEnd       ends the response
//   #finish     counts and logs the request and runs the plugins' `log` phase, exactly once, however it ended
//
// An error here, whether a plugin's or our own, must end this request and no other. So every callback catches
// what it throws and gives it to `#fail`.
import { once } from 'node:events'
import type { Duplex, Readable } from 'node:stream'
import type { Clock } from '../../base/clock.ts'
import type { ErrorTemplates } from '../../base/http/error-templates.ts'
import type { Row } from '../../base/json.ts'
import type { LogThrottle } from '../../base/logs/log-throttle.ts'
import type { LogFields, Logger } from '../../base/logs/logger.ts'
import { BodyBudgetSpent, type BodyHold, smallBodyBytes, uncountedHold } from '../../plugins/api/body-hold.ts'
import type { BodyLimit, ResponseObserver } from '../../plugins/api/request.ts'
import { InvalidResponse } from '../../plugins/api/response.ts'
import type { CompressionRule } from '../../plugins/api/shipped.ts'
import { serviceError } from '../../reports/cluster-activity.ts'
import type { AccessLog } from '../access-log/access-log.ts'
import { type AccessEntry, clientClosedRequest } from '../access-log/line-formats.ts'
import { CompressedResponse, type CompressionPlan } from '../compression/compressed-response.ts'
import type { Compressors } from '../compression/compressors.ts'
import { negotiate } from '../compression/negotiation.ts'
import { BodyAccount } from '../http/body-account.ts'
import type { BodyBudget } from '../http/body-budget.ts'
import { BufferedBody } from '../http/buffered-body.ts'
import type { ClientAddress } from '../http/client-address.ts'
import {
  BodyRefused,
  bodyBudgetSpent,
  endedByAdmin,
  http2Needed,
  loopDetected,
  PluginFailed,
  statusOf,
  UpstreamFailed,
} from '../http/errors.ts'
import { passableTrailers, upstreamResponseHeaders } from '../http/header-forwarding.ts'
import { Headers } from '../http/headers.ts'
import {
  type Client,
  type GatewayResponse,
  http2Version,
  type IncomingRequest,
  type MatchedRequest,
} from '../http/request.ts'
import { isBodilessStatus } from '../http/response-encoding.ts'
import { templatedBody } from '../http/templated-errors.ts'
import type { Upstream } from '../http/upstream.ts'
import { upstreamTarget } from '../http/url.ts'
import type { Reply, ReplyObserver } from '../inbound/inbound.ts'
import type { Exchange, Outbound, OutboundRequest, ResponseReceiver } from '../outbound/outbound.ts'
import type { ProxyCounters } from '../stats/proxy-counters.ts'
import { type Cause, type RecentRefusals, reasonOf } from '../stats/recent-refusals.ts'
import type { SubjectCounters, SubjectCounts, SubjectKind } from '../stats/subject-counters.ts'
import type { BusiestCounts } from '../stats/traffic-counts.ts'
import { BufferedResponse } from './buffered-response.ts'
import type { Ending } from './ending.ts'
import { Claim, type FairShare, http2ConnectionOf } from './fair-share.ts'
import { isLooping } from './forwarding-loop.ts'
import type { Dialect, Match, ResponseContext, Routing } from './match.ts'
import { MutableResponse } from './mutable-response.ts'
import type { OpenRequest } from './open-requests.ts'
import type { PipedResponse } from './piped-body.ts'
import type { PluginStep } from './plugin-chains.ts'
import type { ProxyRequest } from './proxy-request.ts'
import { noRoomForBodies, type RequestResolver, type Resolution } from './request-resolver.ts'
import type { UpstreamFailureLog } from './upstream-failure-log.ts'

export interface ActiveRequestDeps {
  readonly resolver: RequestResolver
  readonly fairShare: FairShare
  readonly outbound: Outbound
  readonly routing: Routing
  readonly errorTemplates: ErrorTemplates | undefined
  /** Bounds a response body that is buffered for a plugin. */
  readonly heldBytesMax: number
  /** Undefined: bodies are not counted. */
  readonly bodyBudget: BodyBudget | undefined
  /** Applies to responses for which no plugin has a rule. */
  readonly compression: CompressionRule | undefined
  readonly compressors: Compressors
  readonly counters: ProxyCounters
  readonly subjects: Readonly<Record<SubjectKind, SubjectCounters>>
  readonly routeCounts: BusiestCounts
  /** By the id of the address. Each attempt counts, up to the head of its response. */
  readonly targetCounts: BusiestCounts<number>
  readonly refusals: RecentRefusals
  readonly clock: Clock
  readonly logger: Logger
  readonly logThrottle: LogThrottle
  readonly upstreamFailures: UpstreamFailureLog
  readonly accessLog: AccessLog | undefined
  readonly clientAddress: ClientAddress
  readonly onFinish: (request: OpenRequest) => void
}

export class ActiveRequest implements ResponseReceiver, ReplyObserver, Client, OpenRequest {
  newer: OpenRequest | undefined
  older: OpenRequest | undefined
  readonly #deps: ActiveRequestDeps
  readonly #incoming: IncomingRequest
  readonly #reply: Reply
  readonly #claim: Claim
  #isResolved = false
  #isFinished = false
  /** Set if the client has gone while plugins were still running. */
  #releaseReply: (() => void) | undefined
  #isClosed = false
  /** Both are null without a match. */
  #match: Match | null = null
  #request: ProxyRequest | null = null
  /** The request of the newest attempt, which is known while plugins still run. */
  #owners: MatchedRequest | undefined
  /** Requests of earlier attempts that have cleanups. */
  #discarded: Set<MatchedRequest> | undefined
  /** These calls came while plugins ran, and wait for their result. */
  #endings: Ending[] | undefined
  #steps: readonly PluginStep[] = []
  #upstream: Upstream | undefined
  /** Its upstream is that of the newest attempt: a target of `#upstream`, or the same. */
  #outgoing: OutboundRequest | undefined
  #exchange: Exchange | undefined
  #abortController: AbortController | undefined
  /** This is set while plugins change the response's body. */
  #bodyTransform: BufferedResponse | PipedResponse | undefined
  #compressed: CompressedResponse | undefined
  /** Undefined until the request holds a body. */
  #bodies: BodyAccount | undefined
  /** Plugins that read along. */
  #observers: readonly ResponseObserver[] = []
  /** The client got this status and these headers. */
  #status: number | undefined
  #responseHeaders: Headers | undefined
  #upstreamStatus: number | undefined
  /** Bytes of the response's body that the reply was given. */
  #bodyBytes = 0
  /** Bytes that the reply had sent when it switched to another protocol. */
  #bytesBeforeUpgrade: number | undefined
  readonly #startedAt: number
  #sentAt: number | undefined
  /** The newest attempt began then, unless it is the first. */
  #retriedAt: number | undefined
  #headAt: number | undefined

  constructor(deps: ActiveRequestDeps, incoming: IncomingRequest, reply: Reply) {
    this.#deps = deps
    this.#incoming = incoming
    this.#reply = reply
    this.#claim = new Claim(deps.fairShare, http2ConnectionOf(incoming))
    this.#startedAt = deps.clock.monotonic()
    reply.observer = this
  }

  start(): void {
    this.#deps.counters.add('open', 1)
    const resolution = this.#deps.resolver.resolve(this.#incoming, this, this.#claim)
    if (resolution instanceof Promise) void resolution.then((resolution) => this.#onResolved(resolution))
    else this.#onResolved(resolution)
  }

  get abortSignal(): AbortSignal {
    this.#abortController ??= new AbortController()
    if (this.#isClosed) this.#abortController.abort()
    return this.#abortController.signal
  }

  endOnHalfClose(): void {
    this.#reply.endOnHalfClose?.()
  }

  onMatch(request: MatchedRequest): void {
    if (this.#owners?.cleanups) this.#discarded = new Set(this.#discarded).add(this.#owners)
    // The request of the phase `rewrite` comes again, with its route.
    this.#discarded?.delete(request)
    this.#owners = request
  }

  endIfSelected(ending: Ending): void {
    if (this.#isClosed) return
    if (ending.selects(this.#owners)) this.#guard(() => this.#end(ending))
    else if (!this.#isResolved) {
      this.#endings = [...(this.#endings ?? []), ending]
      ending.expectVerdict()
    }
  }

  /** The error page bypasses the plugins, since they could hold it back. */
  #end(ending: Ending): void {
    const closed = once(this.abortSignal, 'abort')
    ending.add(this.#status === 101 ? 'websockets' : 'requests', closed)
    this.#abortExchange()
    if (this.#status === undefined && this.#reply.isOpen) {
      ending.limitPage(closed, () => this.#reply.reset())
      this.#respondWithoutPlugins(endedByAdmin, { reason: 'ended' })
    } else this.#reply.reset()
  }

  #askEndings(endings: readonly Ending[]): void {
    for (const ending of endings) {
      if (this.#reply.isOpen) this.endIfSelected(ending)
      ending.onDecided()
    }
  }

  holdBodyFor(route: string): BodyHold {
    const { bodyBudget } = this.#deps
    if (!bodyBudget) return uncountedHold
    this.#bodies ??= new BodyAccount(bodyBudget, route)
    if (this.#isFinished) this.#bodies.close()
    return this.#bodies.hold()
  }

  #holdBody(): BodyHold {
    return this.#request?.holdBody() ?? uncountedHold
  }

  #onResolved({ match, request, steps, response, plugin, error }: Resolution): void {
    this.#isResolved = true
    this.#match = match
    this.#request = request
    this.#steps = steps
    try {
      if (match && !match.answer) this.#deps.counters.add('routed', 1)
      if (this.#endings) this.#askEndings(this.#endings)
      if (!this.#reply.isOpen) this.#finish()
      else if (response?.isSilent) this.#hangUp(response.status)
      else if (response) this.#respond(response, { plugin, reason: reasonOf(error) })
      else if (request?.bodyLimit && request.isOverLimit)
        this.#respond(this.#bodyRefusal(request.bodyLimit.answer))
      else if (match && request) this.#forward(match, request)
    } catch (error) {
      this.#fail(error)
    }
  }

  #hangUp(status: number): void {
    this.#status = status
    this.#abortReply()
  }

  #forward(match: Match, request: ProxyRequest): void {
    const upstream = match.upstreamOf(request)
    if (!upstream) {
      const response = this.#dialect.withoutUpstream(request)
      // A route may do without a service.
      if (response.status === 500)
        this.#log('error', 'requests answered 500: the upstream_url of their API cannot be used')
      this.#respond(response, { reason: 'no-service' })
      return
    }
    if (upstream.isGrpc && !upstream.service && this.#incoming.httpVersion !== http2Version) {
      this.#respond(http2Needed)
      return
    }
    if (isLooping(this.#incoming)) {
      this.#log('error', 'requests answered 508: their upstream leads back to the gateway')
      this.#respond(this.#dialect.refusal(loopDetected(), request), { reason: 'loop' })
      return
    }
    this.#upstream = upstream
    this.#sentAt = this.#deps.clock.monotonic()
    this.#deps.counters.observeLatency('proxy', this.#sentAt - this.#startedAt)
    try {
      const outgoing = outboundRequest(match, request, upstream)
      if (request.isBodyPiped) outgoing.body?.on('error', (error) => this.#onPipeError(error))
      else this.#limitBody(outgoing.body, request.bodyLimit)
      this.#outgoing = outgoing
      this.#exchange = this.#deps.outbound.send(outgoing, this)
    } catch (error) {
      this.#log('warn', 'a request cannot be encoded for its upstream', { error })
      this.#respondWithError(error)
    }
  }

  /** Ends the request when its body exceeds `limit`. Plugins' own and buffered bodies were checked before. */
  #limitBody(body: Readable | null, limit: BodyLimit | undefined): void {
    if (!limit || !body || body !== this.#incoming.body) return
    let bytes = 0
    const count = (chunk: Buffer) => {
      bytes += chunk.length
      if (bytes <= limit.bytesMax) return
      body.off('data', count)
      this.onRequestAborted(this.#bodyRefusal(limit.answer))
    }
    // Called before the exchange listens, so that the upstream never gets the excess, nor the end of the
    // body. Unlike `on`, this does not begin to read.
    body.prependListener('data', count)
  }

  /** Handles the error of a plugin that changes the request's body. */
  #onPipeError(error: unknown): void {
    const { body } = this.#incoming
    const isClientGone = body?.destroyed && !body.readableEnded
    if (error instanceof BodyRefused) this.onRequestAborted(this.#bodyRefusal(error.answer))
    // The inbound reports a client that closed the connection.
    else if (!isClientGone) this.#fail(error)
  }

  /** Clients of routes get it in the format that they accept. */
  #bodyRefusal(answer: GatewayResponse): GatewayResponse {
    return this.#request ? this.#dialect.refusal(new BodyRefused(answer), this.#request) : answer
  }

  onRequestAborted(response: GatewayResponse): void {
    this.#guard(() => {
      if (!this.#reply.isOpen) return
      this.#abortExchange()
      if (this.#status === undefined) this.#respond(response)
      else this.#abortReply()
    })
  }

  onInformational(status: number, headers: Headers): void {
    this.#guard(() => this.#reply.writeInformational(status, upstreamResponseHeaders(status, headers)))
  }

  onHead(status: number, upstreamReason: string, headers: Headers): void {
    try {
      if (status > 599 && this.#incoming.httpVersion === http2Version)
        throw new UpstreamFailed(
          'protocol',
          `the upstream responded with status ${status}, unknown to HTTP/2`,
        )
      const response = this.#runHeadersPhase(status, this.#receiveHead(status, headers), 'service')
      if (status >= 500 && response.status >= 500)
        this.#recordRefusal(response.status, response.headers, { reason: serviceError })
      const reason = response.status === status ? upstreamReason : undefined
      // A plugin has changed the method: the client waits for a body that does not come.
      const lacksBody = this.#outgoing?.method === 'HEAD' && this.#incoming.method !== 'HEAD'
      if (lacksBody && !response.replacement) response.dropBody()
      if (response.holds && (lacksBody || this.#incoming.method === 'HEAD' || isBodilessStatus(status))) {
        this.#collect(this.#holdBody(), () => void this.#sendHeld(response, upstreamReason))
      } else if (response.replacement) {
        this.#abortExchange()
        this.#sendWhole(response, response.replacement)
      } else if (!response.isBodyChanged) {
        this.#sendHead(response, reason)
      } else if (this.#incoming.method === 'HEAD' || isBodilessStatus(status)) {
        response.removeContentFields()
        this.#sendHead(response, reason)
      } else if (response.isBodyBuffered) {
        this.#buffer(response, reason)
      } else {
        this.#pipe(response, reason)
      }
    } catch (error) {
      this.#fail(error)
    }
  }

  onUpgrade(protocol: string, upstreamHeaders: Headers): Duplex | undefined {
    return this.#guard(() => {
      const headers = this.#receiveHead(101, upstreamHeaders)
      this.#runHeadersPhase(101, headers, 'service')
      const client = this.#reply.upgrade(protocol, headers)
      this.#bytesBeforeUpgrade = this.#reply.bytesSent
      this.#claim.endWait()
      this.#status = 101
      this.#responseHeaders = headers
      return client
    })
  }

  onData(chunk: Uint8Array): boolean {
    try {
      for (const observer of this.#observers) observer.onData(chunk)
      return this.#bodyTransform ? this.#bodyTransform.write(chunk) : this.#sendChunk(chunk)
    } catch (error) {
      this.#fail(error)
      return true
    }
  }

  copiesChunk(bytes: number): boolean {
    if (this.#bodyTransform || this.#compressed) return false
    return this.#observers.length === 0 && this.#reply.copiesChunk?.(bytes) === true
  }

  onDrain(): void {
    this.#guard(() => (this.#compressed ? this.#compressed.onDrain() : this.#resumeBody()))
  }

  #resumeBody(): void {
    if (this.#bodyTransform) this.#bodyTransform.onDrain()
    else this.#exchange?.resume()
  }

  onEnd(trailers: readonly string[]): void {
    try {
      if (this.#outgoing) this.#deps.upstreamFailures.recovered(this.#outgoing.upstream)
      for (const observer of this.#observers) observer.onEnd(trailers)
      if (this.#bodyTransform) this.#bodyTransform.end()
      else this.#sendEnd(passableTrailers(trailers))
    } catch (error) {
      this.#fail(error)
    }
  }

  onBodyError(error: unknown): void {
    this.#fail(error)
  }

  onRetry(error: UpstreamFailed, upstream: Upstream): void {
    this.#guard(() => {
      this.#logUpstreamFailure(error, upstream)
      this.#countFailedAttempt(error, upstream)
      this.#retriedAt = this.#deps.clock.monotonic()
    })
  }

  onFailure(error: UpstreamFailed): void {
    this.#guard(() => {
      this.#bodyTransform?.destroy()
      this.#bodyTransform = undefined
      this.#deps.counters.countFailure(error.reason)
      this.#logUpstreamFailure(error, this.#outgoing?.upstream)
      if (this.#headAt === undefined) this.#countFailedAttempt(error, this.#outgoing?.upstream)
      if (this.#status === undefined) this.#respondWithError(error)
      // Part of the response is sent. Closing the connection is the only way to say that the rest is missing.
      else if (this.#compressed) this.#compressed.breakOff(() => this.#abortReply())
      else this.#abortReply()
    })
  }

  onClose(isComplete: boolean): void {
    try {
      if (!isComplete) this.#abortExchange()
      this.#isClosed = true
      this.#abortController?.abort()
      // Otherwise `#onResolved` finishes the request.
      if (this.#isResolved) this.#finish()
      else if (!this.#isFinished) this.#releaseReply = this.#reply.retain?.()
    } catch (error) {
      this.#fail(error)
    }
  }

  /**
   * Catches errors of `act`. Callbacks that every request runs have a `try` of their own, which saves the
   * closure.
   */
  #guard<T>(act: () => T): T | undefined {
    try {
      return act()
    } catch (error) {
      this.#fail(error)
      return undefined
    }
  }

  /** Ends the request with an error page, or by closing the connection if the response has begun. */
  #fail(error: unknown): void {
    this.#abortExchange()
    if (error instanceof UpstreamFailed) this.onFailure(error)
    else if (error instanceof BodyBudgetSpent) this.#guard(() => this.#refuseBody(error))
    else if (error instanceof InvalidResponse)
      this.onFailure(new UpstreamFailed('unchangeable', error.message))
    else this.#failWithoutPlugins(error)
  }

  /** Ends a request whose body, or whose response's body, got no room in the worker's budget. */
  #refuseBody(error: BodyBudgetSpent): void {
    if (!this.#reply.isOpen) return
    this.#bodyTransform = undefined
    this.#log('warn', noRoomForBodies, { error })
    if (this.#status === undefined) this.#respond(bodyBudgetSpent, { reason: error.code })
    else this.#abortReply()
  }

  /** Sends an error page past the plugins, since one of them may have failed. */
  #failWithoutPlugins(error: unknown): void {
    try {
      const plugin = error instanceof PluginFailed ? error.plugin : undefined
      this.#log('error', 'a request failed in the gateway', { error, plugin })
      if (this.#status === undefined) {
        const page = this.#dialect.errorPage(error, this.#incoming, this.#request)
        this.#respondWithoutPlugins(page, { plugin, reason: reasonOf(error) })
      } else {
        this.#abortReply()
      }
    } catch {
      this.#abortReply()
    }
  }

  #respondWithoutPlugins(page: GatewayResponse, cause: Cause): void {
    const { body, headers } = this.#dialect.encode(page, this.#context)
    this.#recordRefusal(page.status, headers, cause)
    this.#sendWhole(
      new MutableResponse(page.status, headers, 'error'),
      this.#templated(page, headers) ?? body,
    )
  }

  #templated(response: GatewayResponse, headers: Headers): Buffer | undefined {
    const { errorTemplates } = this.#deps
    return errorTemplates && templatedBody(errorTemplates, response, headers, this.#request ?? this.#context)
  }

  #abortExchange(): void {
    this.#bodyTransform?.destroy()
    this.#exchange?.abort()
  }

  #respondWithError(error: unknown): void {
    this.#respond(this.#dialect.errorPage(error, this.#incoming, this.#request), { reason: reasonOf(error) })
  }

  /** Sends a response of the gateway or of a plugin. */
  #respond(gatewayResponse: GatewayResponse, cause: Cause = {}): void {
    const { body: usual, headers } = this.#dialect.encode(gatewayResponse, this.#context)
    const hold = usual.length > smallBodyBytes ? this.#holdBody() : undefined
    if (hold?.needNow(usual.length) === false) {
      this.#refuseBody(new BodyBudgetSpent())
      return
    }
    // A template needs no room in the budget, since it also makes the page that says that there is no room.
    const body = this.#templated(gatewayResponse, headers) ?? usual
    this.#recordRefusal(gatewayResponse.status, headers, cause)
    const response = this.#runHeadersPhase(gatewayResponse.status, headers, this.#upstream ? 'error' : 'exit')
    if (response.isBodyChanged && body.length > 0)
      void this.#sendChanged(response, body, hold ?? this.#holdBody())
    else this.#sendWhole(response, response.replacement ?? body)
  }

  #recordRefusal(status: number, headers: Headers, { plugin, reason }: Cause): void {
    if (status < 400) return
    this.#deps.refusals.record({
      incoming: this.#incoming,
      id: headers.get('x-kong-request-id') ?? this.#request?.id,
      route: this.#request?.route,
      consumer: this.#request?.consumer,
      attempt: this.#exchange?.attempts.at(-1),
      crowdedBy: this.#claim.crowdedBy,
      status,
      plugin,
      reason,
    })
  }

  #countFailedAttempt(error: UpstreamFailed, upstream: Upstream | undefined): void {
    if (!upstream?.target) return
    const { targetCounts, clock } = this.#deps
    targetCounts.count(upstream.target.id, statusOf(error), clock.monotonic() - this.#attemptedAt)
  }

  get #attemptedAt(): number {
    return this.#retriedAt ?? (this.#sentAt as number)
  }

  #buffer(response: MutableResponse, reason: string | undefined): void {
    const hold = this.#holdBody()
    const buffered = this.#collect(hold, (body) => void this.#sendChanged(response, body, hold, reason))
    buffered.expect(Number(response.headers.get('content-length') ?? 0))
  }

  #collect(hold: BodyHold, end: (body: Buffer) => void): BufferedResponse {
    this.#bodyTransform = new BufferedResponse(this.#deps.heldBytesMax, hold, {
      end,
      onError: (error) => this.#fail(error),
      resume: () => this.#exchange?.resume(),
    })
    return this.#bodyTransform
  }

  #pipe(response: MutableResponse, reason: string | undefined): void {
    const startPipe = response.preparePipe()
    const sendHeadOnce = () => {
      if (this.#status === undefined) this.#sendHead(response, reason)
    }
    if (!response.isHeadHeld) sendHeadOnce()
    this.#bodyTransform = startPipe({
      write: (chunk) =>
        this.#guard(() => {
          sendHeadOnce()
          return this.#sendChunk(chunk)
        }) ?? true,
      end: (isWhole) =>
        this.#guard(() => {
          if (!isWhole) this.#abortExchange()
          sendHeadOnce()
          this.#sendEnd()
        }),
      onError: (error) => this.#fail(error),
      resume: () => this.#guard(() => this.#exchange?.resume()),
    })
  }

  /**
   * Never rejects.
   * @param hold  counts `body`, and then the changed body until the client has taken it
   */
  async #sendChanged(
    response: MutableResponse,
    body: Buffer,
    hold: BodyHold,
    reason?: string,
  ): Promise<void> {
    try {
      const decoded = this.#holdBody()
      const changed = await response.change(body, this.#deps.heldBytesMax, decoded)
      hold.count(changed.length)
      decoded.release()
      this.#bodyTransform = undefined
      this.#sendWhole(response, changed, reason)
    } catch (error) {
      // A page of the gateway can't be replaced by another: the same plugin would fail again.
      if (this.#bodyTransform || error instanceof BodyBudgetSpent) this.#fail(error)
      else this.#failWithoutPlugins(error)
    }
  }

  /** Sends a response that came without a body, once the plugins let its head go. Never rejects. */
  async #sendHeld(response: MutableResponse, upstreamReason: string): Promise<void> {
    try {
      for (const act of response.holds ?? []) await act()
      this.#bodyTransform = undefined
      const reason = response.status === response.originalStatus ? upstreamReason : undefined
      if (response.replacement) return this.#sendWhole(response, response.replacement)
      if (response.isBodyChanged) response.removeContentFields()
      this.#sendHead(response, reason)
      this.#sendEnd()
    } catch (error) {
      this.#fail(error)
    }
  }

  #sendWhole(response: MutableResponse, body: Uint8Array, reason?: string): void {
    // A response to HEAD may have the length that GET would get.
    const hasLength = this.#incoming.method === 'HEAD' && response.headers.has('content-length')
    if (!isBodilessStatus(response.status) && !hasLength)
      response.headers.set('Content-Length', String(body.length))
    this.#sendHead(response, reason)
    if (body.length > 0) this.#sendChunk(body)
    this.#sendEnd()
  }

  /** @throws {RangeError} if a plugin has set a status that HTTP does not have */
  #sendHead(response: MutableResponse, reason: string | undefined): void {
    const { status, headers } = response
    const plan = this.#planCompression(response)
    if (plan) this.#compress(plan, status, reason)
    else this.#reply.writeHead(status, reason, headers)
    this.#claim.endWait()
    this.#status = status
    this.#responseHeaders = plan?.headers ?? headers
  }

  #planCompression({ status, headers, compression }: MutableResponse): CompressionPlan | undefined {
    const rule = compression ?? this.#deps.compression
    if (!rule || !this.#reply.isOpen) return undefined
    const coding = negotiate(rule, this.#incoming, status, headers)
    // Plugins that still change the body keep the headers that describe it as they see it.
    return coding && { coding, level: rule.level, headers: headers.copy() }
  }

  #compress(plan: CompressionPlan, status: number, reason: string | undefined): void {
    this.#compressed = new CompressedResponse(this.#deps.compressors, plan, {
      writeHead: () => this.#reply.writeHead(status, reason, plan.headers),
      write: (chunk) => this.#writeChunk(chunk),
      end: (trailers) => this.#reply.end(trailers),
      onError: (error) => this.#fail(error),
      resume: () => this.#resumeBody(),
    })
  }

  #sendChunk(chunk: Uint8Array): boolean {
    return this.#compressed ? this.#compressed.write(chunk) : this.#writeChunk(chunk)
  }

  #sendEnd(trailers: readonly string[] = []): void {
    if (this.#compressed) this.#compressed.end(trailers)
    else this.#reply.end(trailers)
  }

  #abortReply(): void {
    this.#compressed?.destroy()
    this.#reply.abort()
  }

  #writeChunk(chunk: Uint8Array): boolean {
    this.#bodyBytes += chunk.length
    return this.#reply.write(chunk)
  }

  /** Measures the upstream's latency, and returns the headers that the client gets. */
  #receiveHead(status: number, upstreamHeaders: Headers): Headers {
    const sentAt = this.#sentAt as number
    this.#headAt = this.#deps.clock.monotonic()
    this.#upstreamStatus = status
    this.#deps.counters.observeLatency('upstream', this.#headAt - sentAt)
    const target = this.#outgoing?.upstream.target
    if (target) this.#deps.targetCounts.count(target.id, status, this.#headAt - this.#attemptedAt)
    const headers = upstreamResponseHeaders(status, upstreamHeaders)
    this.#observers = this.#request?.responseObservers ?? []
    for (const observer of this.#observers) observer.onHead(status, headers)
    this.#dialect.addResponseHeaders(headers, this.#context, status)
    const cookie = this.#exchange?.cookie
    if (cookie !== undefined) headers.append('Set-Cookie', cookie)
    return headers
  }

  /** @throws {PluginFailed} */
  #runHeadersPhase(status: number, headers: Headers, source: MutableResponse['source']): MutableResponse {
    const response = new MutableResponse(status, headers, source)
    if (!this.#request) return response
    for (const { plugin, phases, config } of this.#steps) {
      if (!phases.headers) continue
      response.noteCoding()
      let result: unknown
      try {
        result = phases.headers(response, config, this.#request)
      } catch (error) {
        throw new PluginFailed(plugin.name, 'headers', error)
      }
      this.#logRejection(result, 'a plugin failed after the head had gone', plugin.name)
    }
    return response
  }

  #finish(): void {
    if (this.#isFinished) return
    this.#isFinished = true
    this.#claim.release()
    this.#releaseReply?.()
    this.#compressed?.destroy()
    if (this.#bodies) this.#releaseBodies(this.#bodies)
    for (const observer of this.#observers) observer.onClose?.()
    const { clock, counters, onFinish } = this.#deps
    const endedAt = clock.monotonic()
    counters.add('open', -1)
    counters.countResponse(this.#status ?? clientClosedRequest)
    counters.observeLatency('request', endedAt - this.#startedAt)
    this.#countForSubjects(endedAt)
    try {
      this.#deps.accessLog?.write(this.#accessEntry(endedAt))
      this.#runLogPhase(endedAt)
      if (this.#discarded) for (const request of this.#discarded) runCleanups(request)
      if (this.#owners) runCleanups(this.#owners)
    } finally {
      onFinish(this)
    }
  }

  #releaseBodies(account: BodyAccount): void {
    account.close()
    if (this.#incoming.body) BufferedBody.find(this.#incoming.body)?.dropPart()
  }

  #countForSubjects(endedAt: number): void {
    const match = this.#match
    const { counters, subjects, routeCounts } = this.#deps
    if (!match || !this.#request || match.answer) {
      if ((this.#status ?? 0) >= 400) counters.add('unrouted', 1)
      return
    }
    this.#countFor(subjects[match.dialect.subject].of(match.subject.id as string))
    const { route, service } = this.#request
    if (route)
      routeCounts.count(route.id as string, this.#status ?? clientClosedRequest, endedAt - this.#startedAt)
    if (service) this.#countFor(subjects.service.of(service.id as string))
  }

  #countFor(counts: SubjectCounts): void {
    counts.countResponse(this.#status ?? clientClosedRequest)
    if (this.#sentAt === undefined) return
    counts.observeLatency('proxy', this.#sentAt - this.#startedAt)
    if (this.#headAt !== undefined) counts.observeLatency('upstream', this.#headAt - this.#sentAt)
  }

  #accessEntry(endedAt: number): AccessEntry {
    const { method, target, httpVersion, headers, receivedAt } = this.#incoming
    const request = this.#request
    const subject = this.#match?.answer ? undefined : this.#match?.subject
    // An empty list of plugins is certain only if the request has passed it.
    const knowsPlugins = subject && (this.#steps.length > 0 || this.#sentAt !== undefined)
    return {
      endedAt: receivedAt + endedAt - this.#startedAt,
      client: request?.clientAddress ?? this.#deps.clientAddress(this.#incoming, headers),
      user: nameOf(request?.consumer, 'username'),
      method,
      target,
      httpVersion,
      host: headers.get('host'),
      referer: headers.get('referer'),
      userAgent: headers.get('user-agent'),
      status: this.#status ?? clientClosedRequest,
      bodyBytes: this.#bodyBytesSent,
      durationMs: endedAt - this.#startedAt,
      upstreamStatus: this.#upstreamStatus,
      upstreamMs: this.#headAt === undefined ? undefined : this.#headAt - (this.#sentAt as number),
      requestId: request?.id,
      traceId: request?.trace?.id,
      route: nameOf(request?.route),
      service: nameOf(request?.service),
      api: request?.route ? undefined : nameOf(subject),
      plugins: knowsPlugins ? this.#steps : undefined,
    }
  }

  get #bodyBytesSent(): number {
    if (this.#bytesBeforeUpgrade !== undefined) return this.#reply.bytesSent - this.#bytesBeforeUpgrade
    const isBodiless = this.#incoming.method === 'HEAD' || isBodilessStatus(this.#status ?? 0)
    return isBodiless ? 0 : this.#bodyBytes
  }

  #runLogPhase(endedAt: number): void {
    const request = this.#request
    if (!request) return
    const steps = this.#steps.filter((step) => hasLogPhase(step, request))
    if (steps.every(({ plugin }) => plugin.addsToRecord)) return
    const completed = {
      request,
      bodyBytes: request.bodyBytes(this.#exchange?.bodyBytes ?? 0),
      exchange: this.#exchange,
      status: this.#status ?? clientClosedRequest,
      responseHeaders: this.#responseHeaders ?? new Headers(),
      bytesSent: this.#reply.bytesSent,
      upstreamStatus: this.#upstreamStatus,
      startedAt: this.#startedAt,
      sentAt: this.#sentAt,
      headAt: this.#headAt,
      endedAt,
    }
    const record = this.#dialect.logRecord(completed)
    for (const edit of request.recordEdits ?? []) edit(record)
    for (const { plugin, phases, config } of steps) {
      const sentence = 'a plugin failed to log'
      try {
        this.#logRejection(phases.log?.(record, config, request, completed), sentence, plugin.name)
      } catch (error) {
        this.#log('warn', sentence, { error, plugin: plugin.name })
      }
    }
  }

  /** Logs what a plugin's promise rejects with. Unhandled, the rejection would end the thread. */
  #logRejection(result: unknown, sentence: string, plugin: string): void {
    if (!(result instanceof Promise)) return
    result.catch((error) => this.#guard(() => this.#log('warn', sentence, { error, plugin })))
  }

  #logUpstreamFailure(error: UpstreamFailed, upstream: Upstream | undefined): void {
    if (upstream) this.#deps.upstreamFailures.failed(upstream, error, this.#match)
  }

  #log(level: 'warn' | 'error', sentence: string, fields: LogFields = {}): void {
    const { logThrottle, logger } = this.#deps
    const subject = this.#match?.subject.id
    const trace = this.#request?.trace
    logThrottle.log(`${sentence} ${subject} ${fields.plugin}`, (keptBack) =>
      logger[level](sentence, {
        ...fields,
        [this.#dialect.subject]: subject,
        ...(trace && { traceId: trace.id }),
        keptBack,
      }),
    )
  }

  get #context(): ResponseContext {
    const sentAt = this.#sentAt
    const doneAt = this.#headAt ?? this.#deps.clock.monotonic()
    return {
      incoming: this.#incoming,
      request: this.#request,
      upstream: this.#upstream,
      proxyMs: (sentAt ?? doneAt) - this.#startedAt,
      upstreamMs: doneAt - (sentAt ?? doneAt),
    }
  }

  get #dialect(): Dialect {
    return (this.#match ?? this.#deps.routing).dialect
  }
}

function runCleanups({ cleanups }: MatchedRequest): void {
  if (cleanups) for (const cleanUp of cleanups) cleanUp()
}

function nameOf(row: Row | null | undefined, field = 'name'): string | undefined {
  return (row?.[field] ?? row?.id) as string | undefined
}

function hasLogPhase({ phases, config }: PluginStep, request: ProxyRequest): boolean {
  return phases.log !== undefined && phases.logs?.(config, request) !== false
}

/** @throws {TypeError} if a plugin has set a host that cannot stand in a header */
function outboundRequest(match: Match, request: ProxyRequest, upstream: Upstream): OutboundRequest {
  const { incoming, clientAddress, method, path, query, host } = request
  return {
    upstream,
    method,
    target: upstreamTarget(upstream, path, query),
    headers: match.dialect.upstreamHeaders(request),
    body: request.takeBody(),
    needsLength: match.buffersRequest === true,
    bodyHolder: request.isBodyHeld ? undefined : request,
    trailers: () => passableTrailers(request.trailers()),
    upgrade: incoming.upgrade,
    connection: incoming.connection,
    clientAddress,
    preservesHost: match.preservesHost,
    origin: request,
    tlsHost: upstream.encrypted && match.preservesHost ? host : undefined,
  }
}
