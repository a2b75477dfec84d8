// Connection pool of one HTTP/1.1 upstream. A request takes an idle connection, else opens one, and waits
// only while `socketsMax` are open, or while `ConnectionPacer` delays new ones. A released connection goes
// to the request that has waited longest.
//
// A connection carries one request at a time, so it is never idle and in use at once.
//
// The addresses of a name take turns. If the address in turn has no idle connection and another has one, the
// request takes that, and a spare connection is opened for later turns. So no request waits for a dead
// address while a connection is idle.

import type { Clock } from '../../base/clock.ts'
import { ConnectionPacer } from '../../base/threads/connection-pacer.ts'
import { Pressure } from '../../base/threads/memory-pressure.ts'
import type { UpstreamFailureReason } from '../http/errors.ts'
import type { AttemptRecord } from '../http/upstream.ts'
import type { ProxyCounters } from '../stats/proxy-counters.ts'
import type { AddressRotation } from './address-rotation.ts'
import type { LoginOwner } from './connection-login.ts'
import { atAddress, avoidAddresses, type Endpoint } from './endpoint.ts'
import { sweepMsMax } from './timeouts.ts'
import { type ConnectionOwner, UpstreamConnection } from './upstream-connection.ts'
import type { UpstreamTraits } from './upstream-traits.ts'

export interface ConnectionWaiter {
  /** True for a request that asks for another protocol, such as WebSocket. */
  readonly isUpgrade: boolean
  /** True if the request may be sent again when the upstream closes the connection without a response. */
  readonly isRepeatable: boolean
  /** The same object for all requests of a service. */
  readonly service: object | undefined
  /** See `AttemptOwner`. */
  readonly failed: readonly AttemptRecord[] | undefined
  /** True if the request comes from this client. */
  isOwner(owner: LoginOwner): boolean
  /** Hands over a connection, which may still be connecting. The waiter has to release or destroy it. */
  onConnection(connection: UpstreamConnection): void
  /** Called by every sweep while the request waits. */
  checkTimeouts(now: number): void
}

export interface PoolOptions extends Endpoint {
  readonly clock: Clock
  readonly traits: UpstreamTraits
  readonly counters: ProxyCounters
  readonly socketsMax: number
  /** See `HttpOutboundOptions`. */
  readonly requestsMax: number
  /** The upstream's `Keep-Alive: timeout` can shorten this. */
  readonly idleMs: number
  /** Returns false while all pools together hold too many connections to keep another idle one. */
  readonly mayKeep: () => boolean
  /** Returns the time of the last sweep, which saves a look at the clock for each request. */
  readonly now: () => number
  readonly exactNow: () => number
}

const idleSocketsMax = 256
const idleSocketsMaxUnderPressure = 32

/** Time for a spare connection to open. */
const spareConnectMs = 5000

/** If the first request on a connection fails for one of these reasons, its address counts as faulty. */
const faults: ReadonlySet<UpstreamFailureReason> = new Set(['tls', 'broken', 'protocol', 'read-timeout'])

export class Pool implements ConnectionOwner {
  tlsSession: Buffer | undefined
  /** Requests that use the pool, even before they need a connection. */
  openRequests = 0
  readonly #options: PoolOptions
  readonly #pacer: ConnectionPacer
  readonly #connections = new Set<UpstreamConnection>()
  /**
   * The connection used last is taken first: the upstream is least likely to have closed it, and the others
   * expire.
   */
  readonly #idle: UpstreamConnection[] = []
  /**
   * Idle connections that NTLM or Negotiate has authenticated. Each is kept for the client that logged in.
   */
  readonly #reserved: UpstreamConnection[] = []
  /** Requests that wait for a connection, oldest first. */
  readonly #waiters = new Set<ConnectionWaiter>()
  /** Requests that wait for the lookup of an expired name. */
  readonly #awaitingLookup = new Set<ConnectionWaiter>()
  /** Spare connections that are still connecting, by address. */
  readonly #spares = new Map<string, UpstreamConnection>()
  /** True once a request has come that can't be repeated. */
  #hasSeenUnrepeatable = false
  #sweptAt = 0
  /** The `answerCount` of the rotation when the connections were last compared with its addresses. */
  #answerCount = 0
  #heldBack: ReadonlySet<ConnectionWaiter['service']> | undefined

  constructor(options: PoolOptions) {
    const { memory, clock } = options
    this.#options = options
    this.#pacer = new ConnectionPacer({
      memory,
      clock,
      intervals: 1,
      onCapacity: () => this.#openForWaiters(),
    })
  }

  get site(): string | undefined {
    return this.#options.site
  }

  get traits(): UpstreamTraits {
    return this.#options.traits
  }

  get rotation(): AddressRotation | undefined {
    return this.#options.rotation
  }

  get isEmpty(): boolean {
    return this.#connections.size === 0 && this.openRequests === 0
  }

  /**
   * Calls `waiter.onConnection`, at once unless `socketsMax` are open or the upstream's addresses have
   * expired. A repeated request gets a new connection.
   */
  acquire(waiter: ConnectionWaiter): void {
    const { rotation, now } = this.#options
    if (rotation?.hasExpired(now())) this.#acquireAfterLookup(waiter, rotation)
    else this.#acquireNow(waiter)
  }

  #acquireAfterLookup(waiter: ConnectionWaiter, rotation: AddressRotation): void {
    this.#awaitingLookup.add(waiter)
    void rotation.refresh().then(() => this.#awaitingLookup.delete(waiter) && this.#acquireNow(waiter))
  }

  #acquireNow(waiter: ConnectionWaiter): void {
    this.#closeMoved()
    if (waiter.failed) {
      this.#acquireNew(waiter)
      return
    }
    const reserved = this.#reserved.length > 0 ? this.#takeReserved(waiter) : undefined
    const connection = reserved ?? (this.#needsStream(waiter) ? undefined : this.#takeIdle(waiter))
    if (connection) this.#reuse(connection, waiter)
    else if (this.#mayOpen) this.#acquireNew(waiter)
    else {
      this.#waiters.add(waiter)
      // A connection that is idle now is of no use to the waiter. Closing it makes room for one that is.
      const [unusable] = this.#unused
      unusable?.destroy()
    }
  }

  /** False if requests wait only because memory paces new connections. */
  get isAtLimit(): boolean {
    return this.#connections.size >= this.#options.socketsMax
  }

  /** True if the last sweep found that the waiter's backlog gets no connections, for lack of memory. */
  holdsBack({ service }: ConnectionWaiter): boolean {
    return this.#heldBack?.has(service) === true
  }

  /** True if new connections would take the memory that running transfers need. */
  get #lacksMemory(): boolean {
    const { memory } = this.#options
    return memory.pressure >= Pressure.severe && memory.isFilledBy(this.openRequests)
  }

  get #mayOpen(): boolean {
    return !this.isAtLimit && this.#pacer.hasCapacity
  }

  #openForWaiters(): void {
    if (this.#waiters.size === 0 || !this.#mayOpen) return
    for (const waiter of this.#options.memory.pressure >= Pressure.moderate
      ? this.#waitersOfSmallServicesFirst
      : this.#waiters) {
      if (!this.#mayOpen) return
      if (this.#waiters.delete(waiter)) this.#acquireNew(waiter)
    }
  }

  /**
   * While few connections open, one service's backlog must not hold up the others at the same address.
   * Without memory, a long backlog gets no connections at all.
   */
  get #waitersOfSmallServicesFirst(): ConnectionWaiter[] {
    const heldBack = this.#findHeldBack()
    const waiters = [...this.#waiters].filter(({ service }) => !heldBack?.has(service))
    return [...Map.groupBy(waiters, ({ service }) => service).values()]
      .sort((a, b) => a.length - b.length)
      .flat()
  }

  /** Returns the services with a backlog that is too long for the memory that is left. */
  #findHeldBack(): Set<ConnectionWaiter['service']> | undefined {
    if (this.#waiters.size === 0 || !this.#lacksMemory) return undefined
    const backlogs = [...Map.groupBy(this.#waiters, ({ service }) => service)]
    const long = backlogs.filter(([, { length }]) => !this.#options.memory.admits(this.openRequests, length))
    return new Set(long.map(([service]) => service))
  }

  /** Ends the wait of a request that no longer needs a connection. */
  cancel(waiter: ConnectionWaiter): void {
    this.#waiters.delete(waiter)
    this.#awaitingLookup.delete(waiter)
  }

  /** Learns from a failed request which address to avoid. */
  onFailure({ dialled, requestCount }: UpstreamConnection, reason: UpstreamFailureReason): void {
    const { rotation } = this.#options
    if (dialled === undefined) return
    if (reason === 'connect-timeout') rotation?.onUnreachable(dialled)
    else if (requestCount === 1 && faults.has(reason)) rotation?.onFaulty(dialled)
  }

  /** Applies all timeouts. One timer for all pools calls it: a timer for each request would cost more. */
  sweep(now: number): void {
    for (const connection of this.#connections) connection.checkTimeouts(now)
    this.#heldBack = this.#findHeldBack()
    for (const waiter of this.#waiters) waiter.checkTimeouts(now)
    // No event signals the end of the memory pressure that has held back a backlog.
    this.#openForWaiters()
    this.#learnIdleTime(now)
    if (this.#options.upstream.target?.memory.isGone) this.closeIdle()
    this.#options.rotation?.sweep(now)
    this.#closeMoved()
    for (const spare of this.#spares.values()) if (now - spare.idleSince >= spareConnectMs) spare.destroy()
    for (const connection of this.#unused) {
      const idleMs = Math.min(connection.parser.idleMs, this.#options.idleMs)
      if (now - connection.idleSince >= idleMs) connection.destroy()
    }
  }

  closeIdle(): void {
    for (const connection of [...this.#unused, ...this.#spares.values()]) connection.destroy()
  }

  onOpen(connection: UpstreamConnection): void {
    this.#options.counters.add('upstreamOpened', 1)
    this.#options.counters.add('upstreamOpen', 1)
    if (this.#endSpare(connection) !== undefined) this.onRelease(connection)
  }

  onRelease(connection: UpstreamConnection): void {
    this.#pacer.remove(connection)
    // A login would be lost with its connection.
    const isSpent = connection.requestCount >= this.#options.requestsMax && !connection.loginOwner
    if (connection.isMoved || isSpent) {
      connection.destroy()
      return
    }
    const next = this.#nextWaiter()
    if (!next) {
      this.#keep(connection)
    } else if (connection.loginOwner || this.#needsStream(next)) {
      connection.destroy()
      this.#acquireNew(next)
    } else {
      this.#reuse(connection, next)
    }
  }

  onUnusable(connection: UpstreamConnection): void {
    for (const idle of [this.#idle, this.#reserved]) {
      const i = idle.lastIndexOf(connection)
      if (i >= 0) idle.splice(i, 1)
    }
  }

  onUpstreamClose(connection: UpstreamConnection): void {
    if (!this.#idle.includes(connection)) return
    const { rotation, exactNow } = this.#options
    const idleMs = exactNow() - connection.idleSince
    if (connection.requestCount > 0) this.traits.onClosedIdle(idleMs)
    // A port forwarder without a server behind it accepts a spare connection, and closes it at once.
    else if (idleMs < 2 * sweepMsMax) rotation?.onUnreachable(connection.dialled as string)
  }

  onClose(connection: UpstreamConnection, wasOpen: boolean): void {
    const { counters } = this.#options
    if (wasOpen) counters.add('upstreamOpen', -1)
    else counters.add('upstreamNotOpened', 1)
    this.#connections.delete(connection)
    this.#pacer.remove(connection)
    const unreached = this.#endSpare(connection)
    if (unreached !== undefined) this.#options.rotation?.onUnreachable(unreached)
    this.#openForWaiters()
  }

  /** Opens a connection even beyond `socketsMax`, since a repeated request's failed connection is closing. */
  #acquireNew(waiter: ConnectionWaiter): void {
    const endpoint = avoidAddresses(this.#options, waiter.failed)
    const connection = new UpstreamConnection(this, endpoint, this.#needsStream(waiter))
    this.#connections.add(connection)
    this.#pacer.add(connection)
    waiter.onConnection(connection)
  }

  #openSpare(address: string): void {
    const { socketsMax, mayKeep, now } = this.#options
    const hasRoom = this.#connections.size < socketsMax && this.#idle.length < idleSocketsMax && mayKeep()
    if (!hasRoom || this.#spares.has(address)) return
    const spare = new UpstreamConnection(this, atAddress(this.#options, address), false)
    spare.idleSince = now()
    this.#spares.set(address, spare)
    this.#connections.add(spare)
  }

  /** Returns the address of a connection that was a spare until now. */
  #endSpare(connection: UpstreamConnection): string | undefined {
    for (const [address, spare] of this.#spares)
      if (spare === connection && this.#spares.delete(address)) return address
    return undefined
  }

  #reuse(connection: UpstreamConnection, waiter: ConnectionWaiter): void {
    if (connection.requestCount > 0) this.#options.counters.add('upstreamReused', 1)
    waiter.onConnection(connection)
  }

  #keep(connection: UpstreamConnection): void {
    const { mayKeep, now, exactNow } = this.#options
    const idle = connection.loginOwner ? this.#reserved : this.#idle
    // The client of the oldest login may have gone.
    if (idle === this.#reserved && idle.length >= idleSocketsMax) idle[0]?.destroy()
    const idleMax =
      this.#options.memory.pressure >= Pressure.moderate ? idleSocketsMaxUnderPressure : idleSocketsMax
    if (idle.length >= idleMax || connection.parser.idleMs <= 0 || !mayKeep()) {
      connection.destroy()
      return
    }
    const needsExactTime = this.#hasSeenUnrepeatable && this.traits.safeIdleMs < 2 * sweepMsMax
    connection.idleSince = needsExactTime ? exactNow() : now()
    idle.push(connection)
  }

  /**
   * Closes connections to addresses that the upstream's name no longer has: steady traffic would keep them
   * for good.
   */
  #closeMoved(): void {
    const { rotation } = this.#options
    if (!rotation || rotation.answerCount === this.#answerCount) return
    this.#answerCount = rotation.answerCount
    for (const connection of this.#connections)
      connection.isMoved = connection.dialled !== undefined && !rotation.has(connection.dialled)
    for (const connection of this.#unused) if (connection.isMoved) connection.destroy()
  }

  /**
   * Learns how long the upstream keeps an idle connection open. Only the time up to the previous sweep
   * counts, since a later close may not have been noticed yet.
   */
  #learnIdleTime(now: number): void {
    const [oldest] = this.#idle
    if (oldest) {
      oldest.seenIdleAt ??= now
      this.traits.onKeptIdle(this.#sweptAt - oldest.seenIdleAt)
    }
    this.#sweptAt = now
  }

  get #unused(): UpstreamConnection[] {
    return [...this.#idle, ...this.#reserved]
  }

  /**
   * The upstream may close an idle connection just when a request is sent on it. A request that can't be
   * repeated only gets a connection that the upstream is sure to keep.
   */
  #takeIdle({ isRepeatable }: ConnectionWaiter): UpstreamConnection | undefined {
    const takesAny = isRepeatable || this.#connections.size >= this.#options.socketsMax
    this.#hasSeenUnrepeatable ||= !takesAny
    const last = this.#findIdle(takesAny, undefined)
    if (last < 0) return undefined
    const address = this.#options.rotation?.next()
    const inTurn = address === undefined ? last : this.#findIdle(takesAny, address)
    const i = inTurn < 0 ? last : inTurn
    const connection = i === this.#idle.length - 1 ? this.#idle.pop() : this.#idle.splice(i, 1)[0]
    if (inTurn < 0) this.#openSpare(address as string)
    return connection
  }

  /**
   * Returns the index of the fitting connection that was used last, or -1.
   * @param address  undefined for any
   */
  #findIdle(takesAny: boolean, address: string | undefined): number {
    for (let i = this.#idle.length - 1; i >= 0; i--) {
      const connection = this.#idle[i] as UpstreamConnection
      const hasAddress = address === undefined || connection.dialled === address
      if (hasAddress && (takesAny || this.#isSafe(connection))) return i
    }
    return -1
  }

  #isSafe({ parser: { method, idleMs }, idleSince }: UpstreamConnection): boolean {
    // Some upstreams close after a response to HEAD without announcing it.
    if (method === 'HEAD') return false
    const { now, exactNow } = this.#options
    const safeMs = Number.isFinite(idleMs) ? idleMs : this.traits.safeIdleMs
    return now() + sweepMsMax - idleSince <= safeMs || exactNow() - idleSince <= safeMs
  }

  #takeReserved(waiter: ConnectionWaiter): UpstreamConnection | undefined {
    const needsStream = this.#needsStream(waiter)
    const i = this.#reserved.findLastIndex(
      ({ loginOwner, sharesBuffer }) =>
        waiter.isOwner(loginOwner as LoginOwner) && !(needsStream && sharesBuffer),
    )
    return i < 0 ? undefined : this.#reserved.splice(i, 1)[0]
  }

  #nextWaiter(): ConnectionWaiter | undefined {
    if (this.#waiters.size === 0) return undefined
    const [next] = this.#waiters
    if (next) this.#waiters.delete(next)
    return next
  }

  /**
   * An upgraded connection is piped to the client's. That needs a Node stream: a TLS socket is one, and a
   * plain connection must be opened as one.
   */
  #needsStream({ isUpgrade }: ConnectionWaiter): boolean {
    return isUpgrade && !this.#options.upstream.encrypted
  }
}
