// Connection pool of one HTTP/1.1 upstream. A request takes an idle connection, else opens one, and waits
// only while `socketsMax` are open, or while `ConnectionPacer` delays new ones. A released connection goes to
// the request that has waited longest. A "sweep" is the periodic timeout check.
//
// A connection carries one request at a time, so it is never idle and in use at once.
//
// The addresses of a host name are used round-robin. If the next address has no idle connection but another
// address does, the request uses that connection, and a "spare" connection to the next address is opened in
// the background. So no request waits for a dead address while a connection is idle.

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
  /** True for an upgrade request, such as WebSocket. */
  readonly isUpgrade: boolean
  /** True if the request may be sent again when the upstream closes the connection without a response. */
  readonly isRepeatable: boolean
  /** True if the request's body takes more memory while it waits than a connection would. */
  readonly holdsUpload: boolean
  /** The same object for all requests of a service. */
  readonly service: object | undefined
  /** The request's earlier failed attempts. Undefined for the first attempt. */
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
  /** The number of requests after which a connection is replaced. */
  readonly requestsMax: number
  /** The upstream's `Keep-Alive: timeout` can shorten this. */
  readonly idleMs: number
  /** Returns false while all pools together hold too many connections to keep another idle one. */
  readonly mayKeep: () => boolean
  /** Returns the time of the last sweep, which avoids reading the clock for each request. */
  readonly now: () => number
  readonly exactNow: () => number
}

const idleSocketsMax = 256
const idleSocketsMaxUnderPressure = 32

/** While this many connections cannot send, the upstream is too slow for further ones to free any memory. */
const blockedUploadsMax = 32

/** Time for a spare connection to open. */
const spareConnectMs = 5000

/** If the first request on a connection fails for one of these reasons, its address counts as faulty. */
const addressFailureReasons: ReadonlySet<UpstreamFailureReason> = new Set([
  'tls',
  'broken',
  'protocol',
  'read-timeout',
])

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
  /** True once a request has arrived that cannot be retried. */
  #hasSeenUnrepeatable = false
  #sweptAt = 0
  /** The `answerCount` of the rotation when the connections were last compared with its addresses. */
  #answerCount = 0
  /** The result of `#findThrottled` at the last sweep. */
  #throttled: ReadonlySet<ConnectionWaiter> | undefined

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
   * expired. A retried request gets a new connection.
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
    this.#closeStaleAddresses()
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
      // A connection that is idle now is of no use to the waiter. Closing it frees a slot for a usable
      // connection.
      const [unusable] = this.#unused
      unusable?.destroy()
    }
  }

  /** False if requests wait only because new connections are throttled to save memory. */
  get isAtLimit(): boolean {
    return this.#connections.size >= this.#options.socketsMax
  }

  /** True if the last sweep found that the waiter gets no new connection, because memory is low. */
  isThrottled(waiter: ConnectionWaiter): boolean {
    return this.#throttled?.has(waiter) === true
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
   * While new connections are throttled, one service's backlog must not block other services at the same
   * address. When memory is exhausted, a long backlog gets no connections at all.
   */
  get #waitersOfSmallServicesFirst(): ConnectionWaiter[] {
    const throttled = this.#findThrottled()
    const waiters = [...this.#waiters].filter((waiter) => !throttled?.has(waiter))
    return [...Map.groupBy(waiters, ({ service }) => service).values()]
      .sort((a, b) => a.length - b.length)
      .flat()
  }

  /**
   * Returns the waiters in backlogs that are too long for the memory that is left. Uploads are exempt while
   * the upstream reads them, since only a connection frees their memory.
   */
  #findThrottled(): Set<ConnectionWaiter> | undefined {
    if (this.#waiters.size === 0 || !this.#lacksMemory) return undefined
    const backlogs = [...Map.groupBy(this.#waiters, ({ service }) => service).values()]
    const long = backlogs.filter(({ length }) => !this.#options.memory.admits(this.openRequests, length))
    const blocked = [...this.#connections].filter(({ isBlocked }) => isBlocked)
    const readsUploads = blocked.length < blockedUploadsMax
    return new Set(long.flat().filter(({ holdsUpload }) => !(readsUploads && holdsUpload)))
  }

  /** Ends the wait of a request that no longer needs a connection. */
  cancel(waiter: ConnectionWaiter): void {
    this.#waiters.delete(waiter)
    this.#awaitingLookup.delete(waiter)
  }

  /** Reports a failed request to the address rotation, so that it avoids that address. */
  onFailure({ dialled, requestCount }: UpstreamConnection, reason: UpstreamFailureReason): void {
    const { rotation } = this.#options
    if (dialled === undefined) return
    if (reason === 'connect-timeout') rotation?.onUnreachable(dialled)
    else if (requestCount === 1 && addressFailureReasons.has(reason)) rotation?.onFirstRequestFailed(dialled)
  }

  /** Applies all timeouts. One timer for all pools calls it: a timer for each request would cost more. */
  sweep(now: number): void {
    for (const connection of this.#connections) connection.checkTimeouts(now)
    this.#throttled = this.#findThrottled()
    for (const waiter of this.#waiters) waiter.checkTimeouts(now)
    // No event signals the end of the memory pressure that has throttled a backlog.
    this.#openForWaiters()
    this.#measureIdleTime(now)
    if (this.#options.upstream.target?.state.isRemoved) this.closeIdle()
    this.#options.rotation?.sweep(now)
    this.#closeStaleAddresses()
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
    // A connection with an NTLM or Negotiate login is kept, since the login would be lost with it.
    const isAtRequestLimit = connection.requestCount >= this.#options.requestsMax && !connection.loginOwner
    if (connection.hasStaleAddress || isAtRequestLimit) {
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

  /** Opens a connection even beyond `socketsMax`, since a retried request's failed connection is closing. */
  #acquireNew(waiter: ConnectionWaiter): void {
    const endpoint = avoidAddresses(this.#options, waiter.failed)
    const connection = new UpstreamConnection(this, endpoint, this.#needsStream(waiter))
    this.#connections.add(connection)
    this.#pacer.add(connection)
    waiter.onConnection(connection)
  }

  #openSpare(address: string): void {
    const { socketsMax, mayKeep, now } = this.#options
    const hasCapacity = this.#connections.size < socketsMax && this.#idle.length < idleSocketsMax && mayKeep()
    if (!hasCapacity || this.#spares.has(address)) return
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
    // The client of the oldest login may have disconnected.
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
   * Closes connections to addresses that the upstream's name no longer resolves to: steady traffic would keep
   * them open forever.
   */
  #closeStaleAddresses(): void {
    const { rotation } = this.#options
    if (!rotation || rotation.answerCount === this.#answerCount) return
    this.#answerCount = rotation.answerCount
    for (const connection of this.#connections)
      connection.hasStaleAddress = connection.dialled !== undefined && !rotation.has(connection.dialled)
    for (const connection of this.#unused) if (connection.hasStaleAddress) connection.destroy()
  }

  /**
   * Measures how long the upstream keeps an idle connection open. Only the time up to the previous sweep
   * counts, since a later close may not have been noticed yet.
   */
  #measureIdleTime(now: number): void {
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
   * The upstream may close an idle connection just when a request is sent on it. A request that cannot be
   * retried only gets a connection that the upstream is certain to keep open.
   */
  #takeIdle({ isRepeatable }: ConnectionWaiter): UpstreamConnection | undefined {
    const acceptsAnyIdle = isRepeatable || this.#connections.size >= this.#options.socketsMax
    this.#hasSeenUnrepeatable ||= !acceptsAnyIdle
    const last = this.#findIdle(acceptsAnyIdle, undefined)
    if (last < 0) return undefined
    const address = this.#options.rotation?.next()
    const atNextAddress = address === undefined ? last : this.#findIdle(acceptsAnyIdle, address)
    const i = atNextAddress < 0 ? last : atNextAddress
    const connection = i === this.#idle.length - 1 ? this.#idle.pop() : this.#idle.splice(i, 1)[0]
    if (atNextAddress < 0) this.#openSpare(address as string)
    return connection
  }

  /**
   * Returns the index of the suitable connection that was used last, or -1.
   * @param address  undefined for any
   */
  #findIdle(acceptsAnyIdle: boolean, address: string | undefined): number {
    for (let i = this.#idle.length - 1; i >= 0; i--) {
      const connection = this.#idle[i] as UpstreamConnection
      const hasAddress = address === undefined || connection.dialled === address
      if (hasAddress && (acceptsAnyIdle || this.#isSafe(connection))) return i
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
