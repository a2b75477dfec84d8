// The connections to one gRPC server, and the calls that wait for one.
//
// The server's SETTINGS, its first frame, limit the calls on a connection. Calls wait for them, as in gRPC's
// own libraries: a server resets calls beyond the limit, and need not signal that it did not process them.
//
// A call that may make the server close its connection is "risky", and gets a dedicated connection
// (http2-request-head.ts).
//
// The addresses of a host name are used round-robin. As in pool.ts, a spare connection is opened in the
// background to an address that has none.
import type { AddressRotation } from './address-rotation.ts'
import { atAddress } from './endpoint.ts'
import type { Http2ConnectionSource, Http2Exchange } from './http2-exchange.ts'
import {
  Http2UpstreamConnection,
  type Http2UpstreamDeps,
  type Http2UpstreamOwner,
} from './http2-upstream-connection.ts'

export interface Http2PoolDeps extends Http2UpstreamDeps {
  readonly connectMs: number
  readonly idleMs: number
  /** The age at which a connection is replaced. See `HttpOutboundOptions`. */
  readonly ageMs: number
  readonly socketsMax: number
  readonly requestsMax: number
  /** Returns the time of the last periodic `sweep`. */
  readonly now: () => number
  /** Returns false if an idle connection should close. */
  readonly mayKeep: () => boolean
}

export class Http2Pool implements Http2ConnectionSource, Http2UpstreamOwner {
  awaitsLookup = false
  readonly #deps: Http2PoolDeps
  readonly #connections = new Set<Http2UpstreamConnection>()
  /** Maps each new connection to the old connection that it will replace. */
  readonly #replaced = new Map<Http2UpstreamConnection, Http2UpstreamConnection>()
  readonly #waiters = new Set<Http2Exchange>()
  /** Connections that are opening in the background, without a call waiting for them. */
  readonly #spares = new Set<Http2UpstreamConnection>()
  /** The `answerCount` of the rotation when the connections were last compared with its addresses. */
  #answerCount = 0
  /** Calls per connection, as the server's last SETTINGS allow. */
  #callsMax = 100

  constructor(deps: Http2PoolDeps) {
    this.#deps = deps
  }

  get site(): string | undefined {
    return this.#deps.site
  }

  get isEmpty(): boolean {
    return this.#connections.size === 0 && this.#waiters.size === 0
  }

  acquire(call: Http2Exchange): void {
    this.#waiters.add(call)
    this.#serveWaiting()
  }

  cancel(call: Http2Exchange): void {
    this.#waiters.delete(call)
  }

  /** Applies all timeouts. */
  sweep(now: number): void {
    const { connectMs, idleMs, upstream, rotation } = this.#deps
    rotation?.sweep(now)
    if (upstream.target?.state.isRemoved) this.closeIdle()
    for (const connection of this.#connections) {
      connection.adjustWindow()
      if (connection.isOpening && now - connection.since >= connectMs) connection.destroy()
      // A retired connection stays open until the server closes its side, which a silent server never does.
      else if (connection.isIdle && now - connection.idleSince >= 2 * idleMs) connection.destroy()
      else if (connection.isIdle && now - connection.idleSince >= idleMs) connection.retire()
      else if (connection.acceptsRequests && this.#needsReplacement(connection, now))
        this.#replace(connection, now)
    }
    this.#serveWaiting()
  }

  closeIdle(): void {
    for (const connection of this.#connections) if (connection.isIdle) connection.retire()
    for (const spare of this.#spares) spare.destroy()
  }

  onOpen(connection: Http2UpstreamConnection): void {
    this.#spares.delete(connection)
    this.#replaced.get(connection)?.retire()
    this.#replaced.delete(connection)
    this.#callsMax = Math.max(1, connection.requestsMax)
    this.onRelease(connection)
  }

  onRelease(connection: Http2UpstreamConnection): void {
    this.#serveWaiting()
    if (connection.isIdle && !this.#deps.mayKeep()) connection.retire()
  }

  /** Calls continue to wait while another connection may open. */
  onClose(connection: Http2UpstreamConnection): void {
    this.#connections.delete(connection)
    this.#replaced.delete(connection)
    const wasSpare = this.#spares.delete(connection)
    if (connection.hasFailed) this.#reportUnreachable(connection)
    if (wasSpare || !connection.hasFailed) this.#serveWaiting()
    // Iterate over a copy, since a call can retry and rejoin the waiters synchronously.
    else if (this.#opening.length === 0)
      for (const call of [...this.#waiters]) call.onConnectError(connection)
  }

  /** The connections that calls wait for. */
  get #opening(): Http2UpstreamConnection[] {
    return [...this.#connections].filter((one) => one.isOpening && !this.#spares.has(one))
  }

  #reportUnreachable({ dialled }: Http2UpstreamConnection): void {
    if (dialled !== undefined) this.#deps.rotation?.onUnreachable(dialled)
  }

  #serveWaiting(): void {
    const { rotation, now } = this.#deps
    if (this.awaitsLookup) return
    if (this.#waiters.size > 0 && rotation?.hasExpired(now())) void this.#serveAfterLookup(rotation)
    else this.#serveNow()
  }

  async #serveAfterLookup(rotation: AddressRotation): Promise<void> {
    this.awaitsLookup = true
    await rotation.refresh()
    this.awaitsLookup = false
    this.#serveNow()
  }

  #serveNow(): void {
    this.#retireMoved()
    let canServeRisky = true
    for (const call of this.#waiters) {
      if (call.head.isRisky() && !canServeRisky) continue
      const connection = this.#chooseConnection(call)
      if (connection) {
        this.#waiters.delete(call)
        call.onConnection(connection)
      } else if (call.head.isRisky()) canServeRisky = false
      else break
    }
    if (this.#waiters.size > 0) this.#connectForWaiting()
  }

  /**
   * Retires the connections to addresses that the upstream's name no longer resolves to. They close once
   * their calls end.
   */
  #retireMoved(): void {
    const { rotation } = this.#deps
    if (!rotation || rotation.answerCount === this.#answerCount) return
    this.#answerCount = rotation.answerCount
    for (const connection of this.#connections)
      if (connection.isOpen && !rotation.has(connection.dialled as string)) connection.retire()
  }

  #chooseConnection({ head }: Http2Exchange): Http2UpstreamConnection | undefined {
    const available = this.#connections.values().find((one) => one.hasCapacityFor(head))
    const address = available && this.#deps.rotation?.next()
    if (address === undefined) return available
    for (const one of this.#connections) if (one.dialled === address && one.hasCapacityFor(head)) return one
    this.#openSpare(address)
    return available
  }

  #openSpare(address: string): void {
    const isOpening = this.#connections.values().some((one) => one.isOpening && one.dialled === address)
    if (isOpening || !this.#mayConnect || !this.#deps.mayKeep()) return
    const spare = this.#connect(atAddress(this.#deps, address))
    spare.dialled = address
    this.#spares.add(spare)
  }

  get #mayConnect(): boolean {
    return this.#connections.size < this.#deps.socketsMax
  }

  #needsReplacement(
    { since, requestCount, requestCountBefore }: Http2UpstreamConnection,
    now: number,
  ): boolean {
    return now - since >= this.#deps.ageMs || requestCount - requestCountBefore >= this.#deps.requestsMax
  }

  /**
   * A connection that has been opening for more than a tenth of the connect timeout is not counted on:
   * another attempt may reach the next address, or a new one in DNS.
   */
  #connectForWaiting(): void {
    const { connectMs, exactNow } = this.#deps
    const recentSince = exactNow() - connectMs / 10
    let capacity = 0
    for (const connection of this.#opening) {
      if (connection.since > recentSince) capacity += this.#callsMax
      else this.#reportUnreachable(connection)
    }
    let needed = 0
    for (const call of this.#waiters) needed += call.head.isRisky() ? this.#callsMax : 1
    for (; capacity < needed && this.#mayConnect; capacity += this.#callsMax) this.#connect()
  }

  /**
   * The old connection serves until the new one is open, so no call waits for handshakes. If none opens, it
   * serves for `ageMs` more.
   */
  #replace(old: Http2UpstreamConnection, now: number): void {
    old.since = now
    old.requestCountBefore = old.requestCount
    this.#replaced.set(this.#connect(), old)
  }

  #connect(deps = this.#deps): Http2UpstreamConnection {
    const connection = new Http2UpstreamConnection(this, deps)
    this.#connections.add(connection)
    return connection
  }
}
