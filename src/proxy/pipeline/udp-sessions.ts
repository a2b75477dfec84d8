// The UDP sessions of one gateway, by listener and client. The longest idle ones are evicted to keep their
// number and memory bounded. Sessions take no slot of `proxy.connections_max`, so they never displace HTTP.

import { Pressure } from '../../base/threads/memory-pressure.ts'
import type { Sender, UdpPort } from '../inbound/udp-inbound.ts'
import { SourcePorts, type SourcePortTable, serviceKeyOf } from '../outbound/source-ports.ts'
import type { Termination } from './termination.ts'
import {
  defaultTimeoutMs,
  type SessionOwner,
  sessionTimeoutOf,
  UdpSession,
  type UdpSessionDeps,
} from './udp-session.ts'

export interface UdpSessionsOptions {
  /** Each session takes a file descriptor and a source port. */
  readonly sessionsMax: number
  /** The kernel's receive buffer for each session. */
  readonly bufferBytes: number
  readonly sourcePorts: SourcePortTable
}

export class UdpSessions implements SessionOwner {
  readonly sourcePorts: SourcePorts
  readonly #deps: UdpSessionDeps
  readonly #activeMax: number
  readonly #openingMax: number
  readonly #byKey = new Map<string, UdpSession>()
  /** The sessions that have forwarded a datagram, the longest idle first. */
  readonly #active = new Set<UdpSession>()
  /** The others, oldest first. They are bounded apart, so that a denied client evicts no admitted one. */
  readonly #opening = new Set<UdpSession>()
  /** The session timeouts by `serviceKeyOf`, at a revision of the routing tables. */
  #timeouts = { revision: -1, byService: new Map<number, number>() }

  constructor(deps: UdpSessionDeps, { sessionsMax, bufferBytes, sourcePorts }: UdpSessionsOptions) {
    this.#deps = deps
    this.#activeMax = sessionsMax
    this.#openingMax = Math.ceil(sessionsMax / 4)
    this.sourcePorts = new SourcePorts({
      table: sourcePorts,
      clock: deps.clock,
      bufferBytes,
      timeoutOf: (serviceKey) => this.#timeoutOf(serviceKey),
    })
  }

  receive(datagram: Buffer, sender: Sender, port: UdpPort): void {
    const key = `${port.key} ${sender.address} ${sender.port}`
    const session = this.#byKey.get(key) ?? this.#add(new UdpSession(this.#deps, this, key, sender, port))
    session.receive(datagram)
    this.#evictIfFull(this.#opening, this.#openingMax)
  }

  /**
   * Under memory pressure, a session that gets replies is evicted rather than an idle one, since only its
   * buffer can be full.
   */
  onActive(session: UdpSession, isReply: boolean): void {
    if (!this.#active.delete(session)) this.#opening.delete(session)
    this.#active.add(session)
    this.#evictIfFull(this.#active, this.#activeMax, isReply ? session : undefined)
  }

  onEnd(session: UdpSession): void {
    this.#byKey.delete(session.key)
    this.#active.delete(session)
    this.#opening.delete(session)
    this.#deps.counters.add('udpSessions', -1)
  }

  endSelected(termination: Termination): void {
    for (const session of this.#byKey.values()) {
      if (!termination.selects(session.match)) continue
      session.end()
      termination.add('connections', Promise.resolve())
    }
  }

  stop(): void {
    for (const session of this.#byKey.values()) session.end()
  }

  /** The reservations of a deleted service last for the default timeout at most. */
  #timeoutOf(serviceKey: number): number {
    const { tables } = this.#deps
    if (this.#timeouts.revision !== tables.revision) {
      const byService = new Map<number, number>()
      for (const service of tables.services) {
        if (service.protocol !== 'udp' && service.protocol !== 'tcp') continue
        const key = serviceKeyOf(service.id)
        byService.set(key, Math.max(byService.get(key) ?? 0, sessionTimeoutOf(service)))
      }
      this.#timeouts = { revision: tables.revision, byService }
    }
    return this.#timeouts.byService.get(serviceKey) ?? defaultTimeoutMs
  }

  #add(session: UdpSession): UdpSession {
    this.#byKey.set(session.key, session)
    this.#opening.add(session)
    this.#deps.counters.add('udpSessions', 1)
    return session
  }

  #evictIfFull(sessions: ReadonlySet<UdpSession>, max: number, chosen?: UdpSession): void {
    if (sessions.size <= max && !this.#lacksMemoryFor(sessions.size)) return
    const { counters, logger, logThrottle } = this.#deps
    const [evicted] = chosen ? [chosen] : sessions
    evicted?.end()
    counters.add('udpEvicted', 1)
    logThrottle.log('udp eviction', (suppressed) =>
      logger.warn('UDP sessions evicted: the worker is full', {
        open: this.#byKey.size,
        keptBack: suppressed,
      }),
    )
  }

  #lacksMemoryFor(count: number): boolean {
    const { memory } = this.#deps
    if (count === 0) return false
    memory.check()
    return memory.pressure >= Pressure.high && memory.isFilledBy(count)
  }
}
