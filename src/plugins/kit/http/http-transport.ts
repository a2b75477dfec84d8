// Carries every HTTP request that a plugin sends: for `HttpClient`, for the senders of log records, and for
// Lua.

import type { Agent, ClientRequest, IncomingMessage, RequestOptions } from 'node:http'
import https from 'node:https'
import type { LookupFunction } from 'node:net'
import type { ConnectionOptions, TLSSocket } from 'node:tls'
import type { Clock, Timer } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { http } from '../../../base/http/http.ts'
import { watchCertificate } from '../../../base/net/rejected-certificates.ts'
import { type Dial, UnresponsiveAddresses } from '../../../base/net/unresponsive-addresses.ts'
import { ClientLeft } from '../client-wait.ts'
import { type OutgoingProxy, TunnelAgent } from './outgoing-proxy.ts'
import { sharedLookup } from './shared-lookup.ts'

export interface Exchange {
  /** The address, the method, the path and the headers. */
  readonly request: RequestOptions
  readonly body: Uint8Array | string | undefined
  /** Undefined for plain HTTP. */
  readonly tls: ConnectionOptions | undefined
  /** The proxy through which a TLS connection is made. Default: the connection is direct. */
  readonly tunnel?: OutgoingProxy | undefined
  /**
   * A server can close an idle connection just as it is reused. True sends the request once more, on a new
   * connection. The server has hardly ever read the first request then, but it may have.
   */
  readonly isRepeatable: boolean
  /** False opens a connection for this request alone. Default: true. */
  readonly keepsAlive?: boolean
  /** Aborts the exchange and closes its connection. */
  readonly signal?: AbortSignal | undefined
  /**
   * One limit for the whole exchange, one for each attempt, or limits for connecting and for each gap between
   * the server's bytes.
   */
  readonly timeout:
    | { readonly totalMs: number }
    | { readonly attemptMs: number }
    | { readonly connectMs: number; readonly silenceMs: number }
  readonly bodyBytesMax: number
  /** Gets the length of the body so far, after each chunk. It can fail the exchange by throwing. */
  readonly onBodyBytes?: ((bytes: number) => void) | undefined
  /**
   * True returns the start of a body that is too large, too slow or truncated. Default: such a body fails the
   * exchange.
   */
  readonly acceptsPartialBody?: boolean
  /** Wraps a failure that came before there was a connection, so that the server cannot have the request. */
  readonly wrapUnsent?: (cause: unknown) => Error
}

export interface Reply {
  readonly head: IncomingMessage
  readonly body: Buffer
}

export class ServerLate extends Error {
  constructor(limitMs: number) {
    super(`no response within ${limitMs} ms`)
  }
}

export class BodyTooLarge extends Error {
  constructor(bytesMax: number) {
    super(`the response exceeds ${bytesMax} bytes`)
  }
}

/** A request with one of these methods changes nothing on the server (RFC 9110, 9.2.1). */
export const repeatableMethods: ReadonlySet<string> = new Set(['GET', 'HEAD', 'OPTIONS'])

/** Below the 5 seconds after which many servers close an idle connection. */
const defaultIdleMs = 4000

export class HttpTransport {
  readonly #clock: Clock
  readonly #idleMs: number
  /**
   * The agents by kind of connection: an unverified connection must not serve a request that requires
   * verification.
   */
  readonly #agents = new Map<string, Agent>()
  readonly #unresponsive: UnresponsiveAddresses
  #timesClosed = 0

  /** @param idleMs  how long an unused connection stays open; 0 closes each connection after its request */
  constructor(clock: Clock, idleMs = defaultIdleMs, lookup?: LookupFunction) {
    this.#clock = clock
    this.#idleMs = idleMs
    this.#unresponsive = new UnresponsiveAddresses(clock, sharedLookup(lookup))
  }

  /**
   * Resolves with a response of any status. It does not follow redirects.
   * @throws {ServerLate} {BodyTooLarge} {ClientLeft} and the errors of sockets
   */
  async send(exchange: Exchange): Promise<Reply> {
    const { timeout, isRepeatable, signal, keepsAlive = this.#idleMs > 0 } = exchange
    if (signal?.aborted) throw new ClientLeft()
    const timesClosed = this.#timesClosed
    let attempt = new HttpAttempt(
      exchange,
      this.#agentFor(exchange, keepsAlive),
      this.#unresponsive.dial(),
      this.#clock,
    )
    const timer =
      'totalMs' in timeout
        ? this.#clock.after(timeout.totalMs, () => attempt.fail(new ServerLate(timeout.totalMs)))
        : undefined
    const abort = () => attempt.fail(new ClientLeft())
    signal?.addEventListener('abort', abort)
    try {
      return await attempt.reply
    } catch (error) {
      if (!isRepeatable || !attempt.failedOnStaleConnection || this.#timesClosed > timesClosed) throw error
      if (signal?.aborted) throw new ClientLeft()
      attempt = new HttpAttempt(
        exchange,
        this.#agentFor(exchange, false),
        this.#unresponsive.dial(),
        this.#clock,
      )
      return await attempt.reply
    } finally {
      timer?.cancel()
      signal?.removeEventListener('abort', abort)
    }
  }

  /** Exchanges in flight fail, and are not repeated. */
  close(): void {
    this.#timesClosed++
    for (const agent of this.#agents.values()) agent.destroy()
  }

  #agentFor({ tls, tunnel }: Exchange, keepAlive: boolean): Agent {
    const key = tls ? `tls ${keepAlive} ${tls.rejectUnauthorized} ${tunnel !== undefined}` : `${keepAlive}`
    const known = this.#agents.get(key)
    if (known) return known
    const options = keepAlive ? { keepAlive, timeout: this.#idleMs } : {}
    const agent = tls && tunnel ? new TunnelAgent(tunnel, options) : new (tls ? https : http).Agent(options)
    this.#agents.set(key, agent)
    return agent
  }
}

/** One request on one connection. */
class HttpAttempt {
  /** True if the attempt has failed because the server closed a reused connection without a response. */
  failedOnStaleConnection = false
  readonly #outcome = Promise.withResolvers<Reply>()
  readonly #exchange: Exchange
  readonly #clock: Clock
  readonly #dial: Dial
  readonly #request: ClientRequest
  readonly #tunnelWait: AbortController | undefined
  readonly #chunks: Buffer[] = []
  #bytes = 0
  #head: IncomingMessage | undefined
  #timer: Timer | undefined
  #isConnected = false
  #isOver = false

  constructor(exchange: Exchange, agent: Agent, dial: Dial, clock: Clock) {
    const { request, tls, tunnel, body } = exchange
    this.#exchange = exchange
    this.#clock = clock
    this.#dial = dial
    this.#tunnelWait = tunnel && new AbortController()
    const options = { ...request, ...tls, agent, lookup: dial.lookup, tunnelSignal: this.#tunnelWait?.signal }
    this.#request = (tls ? https : http).request(options as https.RequestOptions)
    this.#request
      .on('socket', (socket) => {
        // Before Node 24.15, TLS sockets ignore the agent's `noDelay`.
        if (tls) socket.setNoDelay()
        if (tls && !this.#request.reusedSocket)
          watchCertificate(socket as TLSSocket, {
            host: this.#request.host,
            port: Number(request.port || 443),
          })
        if (socket.connecting) socket.once(tls ? 'secureConnect' : 'connect', () => this.#noteProgress())
        else this.#noteProgress()
      })
      .on('response', (head) => this.#read(head))
      // Some servers send stray bytes after a complete response, such as a body for HEAD.
      .on('error', (error) => this.#head?.complete || this.fail(error))
      .on('close', () => this.#head ?? this.fail(new Error('the connection was closed without a response')))
      .end(body)
    if ('attemptMs' in exchange.timeout) this.#failAfter(exchange.timeout.attemptMs)
    this.#restartTimer()
  }

  get reply(): Promise<Reply> {
    return this.#outcome.promise
  }

  fail(error: unknown): void {
    if (this.#isOver) return
    const { acceptsPartialBody, wrapUnsent } = this.#exchange
    if (error instanceof ServerLate) this.#dial.onSilent()
    const isReset = codeOf(error) === 'ECONNRESET' || codeOf(error) === 'EPIPE'
    this.failedOnStaleConnection = isReset && this.#request.reusedSocket && !this.#head
    if (this.#head && acceptsPartialBody) this.#succeed(this.#head)
    else this.#outcome.reject(wrapUnsent && !this.#isConnected ? wrapUnsent(error) : error)
    this.#end()
    this.#tunnelWait?.abort()
    this.#request.destroy()
  }

  #read(head: IncomingMessage): void {
    const { bodyBytesMax, acceptsPartialBody, onBodyBytes } = this.#exchange
    this.#head = head
    this.#noteProgress()
    head.on('data', (chunk: Buffer) => {
      if (this.#bytes < bodyBytesMax) this.#chunks.push(chunk)
      this.#bytes += chunk.length
      try {
        onBodyBytes?.(this.#bytes)
        if (this.#bytes > bodyBytesMax && !acceptsPartialBody) throw new BodyTooLarge(bodyBytesMax)
        this.#noteProgress()
      } catch (error) {
        this.fail(error)
      }
    })
    head.on('error', (error) => this.fail(error))
    head.on('end', () => this.#succeed(head))
  }

  #noteProgress(): void {
    this.#isConnected = true
    this.#restartTimer()
  }

  #restartTimer(): void {
    const { timeout } = this.#exchange
    if ('silenceMs' in timeout && !this.#isOver)
      this.#failAfter(this.#isConnected ? timeout.silenceMs : timeout.connectMs)
  }

  #failAfter(limitMs: number): void {
    this.#timer?.cancel()
    this.#timer = this.#clock.after(limitMs, () => this.fail(new ServerLate(limitMs)))
  }

  #succeed(head: IncomingMessage): void {
    this.#outcome.resolve({ head, body: Buffer.concat(this.#chunks) })
    this.#end()
  }

  #end(): void {
    this.#isOver = true
    this.#timer?.cancel()
  }
}
