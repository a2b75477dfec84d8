// Keeps the connections of a worker within `proxy.connections_max`, across its listeners. Node can't leave a
// connection in the system's backlog, so a new connection beyond the limit is accepted into a reserve, and
// connections without a request are evicted to free slots. See docs/reference/overload.md "Connections and a
// fair share".

import { type Capacity, capacityOf } from '../../base/admission.ts'
import type { Clock } from '../../base/clock.ts'
import { LogThrottle } from '../../base/logs/log-throttle.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { type Memory, unlimitedMemory } from '../../base/threads/memory-budget.ts'
import { Pressure } from '../../base/threads/memory-pressure.ts'
import { ProxyCounters } from '../stats/proxy-counters.ts'
import { ConnectionSlot, type Occupant, SlotQueue, type Slots } from './connection-slot.ts'
import { connectionsRemedy } from './limits.ts'

export interface ConnectionLimitOptions {
  readonly connectionsMax: number
  /** Connections that can be open beyond the limit until other connections have been evicted. Default 0. */
  readonly reserve?: number
  /** A worker whose memory is full counts as over its limit. Default: unlimited. */
  readonly memory?: Memory
  /** The backing array of `ProxyCounters`. */
  readonly counters: Float64Array
  readonly clock: Clock
  readonly logger: Logger
}

/**
 * A connection counts as idle after this time without a request. Until then its request may be in flight: TCP
 * retransmits a lost packet after a second.
 */
export const idleAfterMs = 2000

/**
 * The longer idle threshold, used while the reserve is not full. It applies to new connections, since a TLS
 * handshake can take this long when thousands of clients connect at once. It also applies to connections
 * between two requests, as long as only new connections cause the excess.
 */
export const lenientIdleAfterMs = 10_000

/**
 * Time between two eviction sweeps while the worker is over the limit. A client has at least as long to read
 * an early response.
 */
export const evictionSweepMs = 50

/** New connections that may wait under severe memory pressure. Each additional connection evicts one. */
export const openingMaxUnderPressure = 256

export class ConnectionLimit {
  /** Bounds the connections that have an admitted request. */
  readonly requestCapacity: Capacity
  readonly memory: Memory
  readonly #options: ConnectionLimitOptions
  readonly #slots: Slots
  readonly #counters: ProxyCounters
  readonly #logThrottle: LogThrottle
  #isSweepScheduled = false

  constructor(options: ConnectionLimitOptions) {
    const { clock } = options
    this.#options = options
    // Half of the reserve stays for new connections, which must send their request to get a slot or a 503.
    this.requestCapacity = capacityOf(options.connectionsMax, this.reserve / 2)
    this.#slots = {
      clock,
      taken: 0,
      opening: new SlotQueue(),
      idle: new SlotQueue(),
      lingering: new SlotQueue(),
    }
    this.#counters = new ProxyCounters(options.counters)
    this.#logThrottle = new LogThrottle(clock)
    this.memory = options.memory ?? unlimitedMemory
    this.memory.onPressure(() => this.#scheduleSweep())
  }

  /**
   * Returns the slot of a connection that has sent no request yet. If the reserve is exhausted, that
   * connection may be closed immediately.
   */
  admit(occupant: Occupant): ConnectionSlot {
    const { connectionsMax, reserve = 0, clock } = this.#options
    const slot = new ConnectionSlot(this.#slots, occupant)
    while (this.#slots.taken > connectionsMax + reserve)
      if (!this.#evictUnused(clock.monotonic(), idleAfterMs)) this.#evictEarly(reserve)
    if (this.memory.pressure >= Pressure.severe && this.#slots.opening.size > openingMaxUnderPressure)
      this.#evictEarly(0)
    this.#scheduleSweep()
    return slot
  }

  get reserve(): number {
    return this.#options.reserve ?? 0
  }

  get isExceeded(): boolean {
    return this.#slots.taken > this.#options.connectionsMax || this.#lacksMemory
  }

  get #lacksMemory(): boolean {
    return this.memory.isFilledBy(this.#slots.taken)
  }

  /**
   * False if a connection has to close after its response, because no other connection can be evicted
   * instead.
   */
  get canKeepAlive(): boolean {
    const { idle, clock } = this.#slots
    return !this.#isOverRequestCapacity || idle.oldestSince <= clock.monotonic() - idleAfterMs
  }

  /**
   * True if the connections with a request and the idle ones exceed the capacity for requests. If a hanging
   * service fills the entire limit, the clients of other services still keep their connections in the
   * reserve.
   */
  get #isOverRequestCapacity(): boolean {
    const { taken, opening, lingering } = this.#slots
    const { limit, reserve } = this.requestCapacity
    return (
      taken - opening.size - lingering.size > limit + reserve ||
      (this.memory.pressure >= Pressure.severe && this.#lacksMemory)
    )
  }

  /**
   * A sweep measures idle time up to the moment at which it was scheduled. The worker has read its sockets
   * since then, so a connection does not look idle only because the worker was busy.
   */
  #scheduleSweep(): void {
    const { clock } = this.#options
    if (this.#isSweepScheduled || !this.isExceeded) return
    const scheduledAt = clock.monotonic()
    this.#isSweepScheduled = true
    clock.after(evictionSweepMs, () => {
      this.#isSweepScheduled = false
      this.#sweep(scheduledAt)
      this.#scheduleSweep()
    })
  }

  #sweep(now: number): void {
    const { idle } = this.#slots
    while (this.isExceeded) {
      if (this.#evictUnused(now, lenientIdleAfterMs)) continue
      if (!(this.#isOverRequestCapacity || this.#lacksMemory) || idle.oldestSince > now - idleAfterMs) return
      this.#evictIfSilent(idle)
    }
  }

  /**
   * Evicts a connection that only lingers, or else the longest idle one. Returns false if there is no such
   * connection.
   */
  #evictUnused(now: number, idleMsMin: number): boolean {
    const { opening, idle, lingering } = this.#slots
    const longestIdle = opening.oldestSince < idle.oldestSince ? opening : idle
    if (lingering.oldestSince <= now) this.#evict(lingering)
    else if (longestIdle.oldestSince <= now - idleMsMin) this.#evictIfSilent(longestIdle)
    else return false
    return true
  }

  /**
   * Closes a connection whose request may be in flight. In a flood of new connections, the oldest of the new
   * connections are evicted, and the silent ones first.
   */
  #evictEarly(reserve: number): void {
    const { opening, idle } = this.#slots
    if (opening.size <= reserve / 2 && idle.size > 0) {
      this.#evict(idle)
      return
    }
    const slot = opening.oldestSilent ?? (opening.oldest as ConnectionSlot)
    this.#logRejection(slot.occupant.peer)
    slot.evict()
  }

  #evictIfSilent(queue: SlotQueue): void {
    const slot = queue.oldest as ConnectionSlot
    if (slot.hasUnreadRequest) slot.requeue()
    else this.#evict(queue)
  }

  #evict(queue: SlotQueue): void {
    const slot = queue.oldest as ConnectionSlot
    const activity = queue === this.#slots.idle ? slot.occupant.activity : undefined
    // Thousands of incomplete heads can exhaust the memory before their grace period as new connections ends.
    if (activity === 'sends-head' && this.memory.pressure < Pressure.critical) slot.markOpening()
    // The end of the response is lost if the connection closes. Its timeouts bound it from now on.
    else if (activity === 'reads-response') slot.markBusy()
    else {
      this.#counters.add('evicted', 1)
      slot.evict()
    }
  }

  #logRejection(peer: string | undefined): void {
    const logger = this.#options.logger.scope('proxy')
    const fields = { reason: 'connections', peer, open: this.#slots.taken, remedy: connectionsRemedy }
    this.#counters.countRejection('connections')
    this.#logThrottle.log('refused', (suppressed) =>
      logger.warn('a client was refused', { ...fields, keptBack: suppressed }),
    )
  }
}
