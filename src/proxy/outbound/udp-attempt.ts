// The socket through which one UDP session talks to its target. UDP has no handshake, so the attempt lasts
// as long as the session, and fails if the system reports that the target is unreachable.
import type { Socket } from 'node:dgram'
import type { LookupAddress } from 'node:dns'
import { isIP } from 'node:net'
import type { Clock, Timer } from '../../base/clock.ts'
import { describeError } from '../../base/errors.ts'
import { isCongested } from '../../base/os/udp-socket.ts'
import { UpstreamFailed } from '../http/errors.ts'
import type { Endpoint } from './endpoint.ts'
import { describeReason, failureReason } from './failure-reason.ts'
import type { FailureReceiver } from './outbound.ts'
import type { SourcePorts } from './source-ports.ts'
import type { AttemptOwner, Repeatable, UpstreamAttempt } from './upstream-attempt.ts'

/** `onFailure` can also follow `onOpen`. */
export interface UdpReceiver extends FailureReceiver {
  onOpen(attempt: UdpAttempt): void
  onReply(datagram: Buffer): void
  /** The system has rejected a datagram, for example because it is too large. */
  onDropped(): void
}

export interface UdpAttemptContext {
  readonly clock: Clock
  readonly ports: SourcePorts
  readonly serviceId: string
}

/** Services such as syslog never reply, so health checks count this long without an error as a success. */
export const silentSuccessMs = 2000

export class UdpAttempt implements UpstreamAttempt {
  /** Sessions have no body. */
  readonly bodyBytes = 0
  address: string | undefined
  readonly #context: UdpAttemptContext
  readonly #endpoint: Endpoint
  readonly #owner: AttemptOwner<UdpReceiver>
  #socket: Socket | undefined
  #portSlot = 0
  /** Runs until health checks have been told of a success. */
  #successTimer: Timer | undefined
  /** The number of DNS answers for the service's host when the address was chosen. */
  #answerCount = 0
  #hasReply = false
  #isClosed = false

  constructor(context: UdpAttemptContext, endpoint: Endpoint, owner: AttemptOwner<UdpReceiver>) {
    this.#context = context
    this.#endpoint = endpoint
    this.#owner = owner
  }

  /** True if the target was removed or found unhealthy, or if a newer DNS answer lacks its address. */
  get isTargetUnavailable(): boolean {
    const { rotation } = this.#endpoint
    if (!rotation) return this.#owner.isTargetUnavailable
    return rotation.answerCount !== this.#answerCount && rotation.hasDropped(this.address as string)
  }

  start(): void {
    this.#open().catch((error) => this.#fail(error, 'all'))
  }

  /** Returns false if the datagram is dropped. */
  send(datagram: Buffer): boolean {
    if (!this.#socket || isCongested(this.#socket)) return false
    this.#socket.send(datagram, this.#onError)
    return true
  }

  /** Keeps other sessions off the source port, even if this one ends early, and follows DNS. */
  onActivity(now: number, timeoutMs: number): void {
    this.#context.ports.reserve(this.#portSlot, now, timeoutMs)
    this.#endpoint.rotation?.sweep(now)
  }

  /** Does nothing: UDP has no backpressure. */
  resume(): void {}

  abort(): void {
    this.#reportSuccess()
    this.#close()
  }

  async #open(): Promise<void> {
    this.address = await this.#resolve()
    if (this.#isClosed) return
    const { clock, ports, serviceId } = this.#context
    const target = { host: this.address, port: this.#endpoint.upstream.port }
    const { socket, slot } = await ports.connect(target, serviceId)
    if (this.#isClosed) return void socket.close()
    this.#socket = socket
    this.#answerCount = this.#endpoint.rotation?.answerCount ?? 0
    if (this.isTargetUnavailable)
      throw new UpstreamFailed('refused', 'the target was removed or found unhealthy')
    this.#portSlot = slot
    this.#successTimer = clock.after(silentSuccessMs, () => this.#reportSuccess())
    const { address, port } = socket.remoteAddress()
    socket.on('error', this.#onError)
    socket.on('message', (datagram, sender) => {
      // Between its bind and its connect, the socket has accepted datagrams from anyone.
      if (sender.port === port && sender.address === address) this.#onReply(datagram)
    })
    this.#owner.receiver.onOpen(this)
  }

  #resolve(): string | Promise<string> {
    const { upstream, lookup } = this.#endpoint
    const host = upstream.target?.address ?? upstream.host
    if (isIP(host) !== 0) return host
    return new Promise((resolve, reject) =>
      lookup(host, { all: true }, (error, found) =>
        error ? reject(error) : resolve((found[0] as LookupAddress).address),
      ),
    )
  }

  #onReply(datagram: Buffer): void {
    this.#reportSuccess()
    this.#hasReply = true
    this.#owner.receiver.onReply(datagram)
  }

  #reportSuccess(): void {
    if (!this.#successTimer) return
    this.#stopSuccessTimer()
    if (!this.isTargetUnavailable) this.#owner.onStatus(200)
  }

  #stopSuccessTimer(): void {
    this.#successTimer?.cancel()
    this.#successTimer = undefined
  }

  readonly #onError = (error: Error | null): void => {
    if (!error || this.#isClosed) return
    if (failureReason(error, false, false) === 'refused') this.#onUnreachable(error)
    else this.#owner.receiver.onDropped()
  }

  #onUnreachable(error: Error): void {
    // No reply will come. Otherwise one busy client of a dead target would use up all its ports.
    if (!this.#hasReply) this.#context.ports.release(this.#portSlot)
    this.#endpoint.rotation?.onUnreachable(this.address as string)
    this.#fail(error, undefined)
  }

  #fail(cause: Error, repeatable: Repeatable): void {
    if (this.#isClosed) return
    this.#close()
    this.#owner.onFailure({ error: asFailure(cause), repeatable, isHarmless: false })
  }

  #close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#stopSuccessTimer()
    this.#socket?.close()
    this.#socket = undefined
    this.#owner.onRelease()
  }
}

function asFailure(error: Error): UpstreamFailed {
  if (error instanceof UpstreamFailed) return error
  // A bind to port 0 fails with EADDRINUSE if the system has no port left, which is not the target's fault.
  const reason =
    (error as NodeJS.ErrnoException).syscall === 'bind' ? 'exhausted' : failureReason(error, true, false)
  return new UpstreamFailed(reason, `${describeReason(reason)}: ${describeError(error)}`, error)
}
