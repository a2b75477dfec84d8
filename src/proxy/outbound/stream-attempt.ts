// An attempt to open a connection for a stream route. Once it is open, the socket is handed over to the
// receiver.
import net, { type Socket } from 'node:net'
import type { Clock, Timer } from '../../base/clock.ts'
import { describeError } from '../../base/errors.ts'
import { UpstreamFailed, type UpstreamFailureReason } from '../http/errors.ts'
import type { ProxyCounters } from '../stats/proxy-counters.ts'
import { connectTls, type Endpoint, tcpOptions, watchConnectAttempts } from './endpoint.ts'
import { describeReason, failureReason } from './failure-reason.ts'
import type { StreamReceiver } from './outbound.ts'
import {
  type AttemptOwner,
  type Repeatable,
  targetsUnknown,
  type UpstreamAttempt,
} from './upstream-attempt.ts'

export interface StreamAttemptContext {
  readonly clock: Clock
  readonly counters: ProxyCounters
}

export class StreamAttempt implements UpstreamAttempt {
  /** Connections have no body. */
  readonly bodyBytes = 0
  address: string | undefined
  readonly #context: StreamAttemptContext
  readonly #endpoint: Endpoint
  readonly #owner: AttemptOwner<StreamReceiver>
  readonly #proxyHeader: string | undefined
  #socket: Socket | undefined
  #timer: Timer | undefined
  #isConnecting = true

  constructor(
    context: StreamAttemptContext,
    endpoint: Endpoint,
    owner: AttemptOwner<StreamReceiver>,
    proxyHeader: string | undefined,
  ) {
    this.#context = context
    this.#endpoint = endpoint
    this.#owner = owner
    this.#proxyHeader = proxyHeader
  }

  start(): void {
    const { connectMs } = this.#owner.timeouts
    // A service that has half-closed the connection may still read.
    const socket = this.#use(net.connect({ ...tcpOptions(this.#endpoint), allowHalfOpen: true }))
    this.#timer = this.#context.clock.after(connectMs, () => {
      if (this.address !== undefined) this.#endpoint.rotation?.onUnreachable(this.address)
      this.#fail('connect-timeout', `the upstream did not accept a connection within ${connectMs} ms`, 'all')
    })
    watchConnectAttempts(socket, this.#endpoint, (address) => {
      this.address = address
    })
    socket.once('connect', () => {
      if (this.#proxyHeader === undefined) this.#startTlsIfNeeded(socket)
      else socket.write(this.#proxyHeader, (error) => error || this.#startTlsIfNeeded(socket))
    })
  }

  /** Does nothing: the receiver pauses and resumes the socket directly. */
  resume(): void {}

  abort(): void {
    this.#giveUp()
  }

  #use(socket: Socket): Socket {
    this.#socket = socket
    return socket.on('error', (error) => {
      const reason = failureReason(error, true, this.#endpoint.upstream.encrypted)
      this.#fail(reason, `${describeReason(reason)}: ${describeError(error)}`, 'all', error)
    })
  }

  /** Starts TLS on the open connection, if the service uses TLS. */
  #startTlsIfNeeded(socket: Socket): void {
    if (!this.#isConnecting) return
    if (this.#endpoint.upstream.encrypted) {
      const secure = this.#use(connectTls(this.#endpoint, { socket }))
      secure.once('secureConnect', () => this.#onConnect(secure))
    } else this.#onConnect(socket)
  }

  /** A target that has been removed or marked unhealthy meanwhile must not get any client data. */
  #onConnect(socket: Socket): void {
    this.address = socket.remoteAddress
    if (this.#owner.isTargetUnavailable)
      this.#fail('refused', 'the target was removed or found unhealthy', 'all')
    else if (!this.#owner.hasFreshTargets) this.#fail('no-target', targetsUnknown, undefined)
    else this.#handOver(socket)
  }

  /**
   * The target counts the connection as open until it closes. For health checks, it counts as a status of
   * 200, as in Kong (kong/runloop/handler.lua).
   */
  #handOver(socket: Socket): void {
    const { counters } = this.#context
    this.#isConnecting = false
    this.#timer?.cancel()
    this.#endpoint.memory.track(socket)
    for (const counter of ['upstreamOpened', 'upstreamOpen', 'upstreamInUse'] as const)
      counters.add(counter, 1)
    socket.once('close', () => {
      counters.add('upstreamOpen', -1)
      counters.add('upstreamInUse', -1)
      this.#owner.onRelease()
    })
    this.#owner.onStatus(200)
    this.#owner.receiver.onConnect(socket)
  }

  #fail(reason: UpstreamFailureReason, message: string, repeatable: Repeatable, cause?: Error): void {
    if (!this.#giveUp()) return
    this.#context.counters.add('upstreamNotOpened', 1)
    this.#owner.onFailure({
      error: new UpstreamFailed(reason, message, cause),
      repeatable,
      isHarmless: false,
    })
  }

  /** Returns false if the attempt has already ended, or its connection has been handed over. */
  #giveUp(): boolean {
    if (!this.#isConnecting) return false
    this.#isConnecting = false
    this.#timer?.cancel()
    this.#socket?.destroy()
    this.#owner.onRelease()
    return true
  }
}
