// Performs the I/O of membership-state.ts: sends messages, dials members and runs the timer. `life` is the
// generation of a member's registration.

import { type Clock, type ClockReading, readClocks, type Timer } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { Histogram } from '../../base/histogram.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { formatAddress, parseAddress } from '../../base/net/address.ts'
import type { Random } from '../../base/random.ts'
import type { Position } from '../../base/stamp.ts'
import { SharedCounters } from '../../base/threads/shared-counters.ts'
import type { Peer, Transport } from '../transport/transport.ts'
import type { Departure } from './departure.ts'
import type { PeerAddress as Known, Member, MemberStatus } from './member.ts'
import {
  type MemberEvent,
  type MemberRow,
  type MembershipEffects,
  MembershipState,
  membershipCounterNames,
  type ProbeAck,
} from './membership-state.ts'
import { type MembershipMessage, membershipMessage, type Progress } from './message.ts'
import type { Profile } from './profile.ts'

export interface MembershipDeps {
  readonly transport: Transport
  readonly profile: Profile
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  /** Applied log position, sent with each ack; undefined before the first load. */
  readonly progress: () => Progress | undefined
  /** Called with the position in an ack to the probe sent at `probedAt`. */
  readonly onProgress: (member: string, progress: Progress, probedAt: ClockReading) => void
  /** This node's generation has ended, or may have. If `certain` is false, the datastore must be checked. */
  readonly onFenced: (certain: boolean) => void
  /** Another member has a new status. */
  readonly onStatus?: (member: Member) => void
  /** The connection to a node has opened or closed. */
  readonly onPeer?: (name: string) => void
  /** This node or another member failed and returned in the same generation. */
  readonly onReturned: (member: Pick<Member, 'name' | 'life'>) => void
}

export const membershipMethod = 'member'

/** Bounds `#probedAt`. A few probes are sent per second, and acks arrive within seconds. */
const probesKept = 64

/** The histogram's buckets range from the same site to other continents, and beyond for late acks. */
const roundTripBoundsMs = [0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1000]

/** Dials take milliseconds within a site. A node that is slow itself waits longer. */
const dialTimeoutMs = 3000

export class Membership {
  /** Round trips of probes, in ms. */
  readonly roundTrips = new Histogram(roundTripBoundsMs)
  readonly counters = new SharedCounters(membershipCounterNames)
  readonly #deps: MembershipDeps
  readonly #peers = new Map<string, Peer>()
  /** Holds both clocks' readings for each recent probe, keyed by the monotonic time (`ProbeAck.sentAt`). */
  readonly #probedAt = new Map<number, ClockReading>()
  #state: MembershipState | undefined
  #tick: { readonly dueAt: number; readonly timer: Timer } | undefined

  constructor(deps: MembershipDeps) {
    this.#deps = deps
  }

  /** Joins the cluster as `self`, and again after each new registration. */
  enter(self: Known): void {
    const { transport, profile, random, clock } = this.#deps
    const address = parseAddress(self.address)
    if (!address) throw new TypeError(`${self.address} is not an address`)
    transport.introduce({ name: self.name, life: self.life, address })
    const now = clock.monotonic()
    const before = this.#state
    const known = before?.get(self.name)
    // A generation that is not later belongs to another history, whose members may not exist any more.
    if (before && known && known.life < self.life) this.#carryOut(before.renew(self.life, now))
    else {
      // Before the first load, earlier registrations are known from their rows.
      const applied = () => this.#deps.progress()?.position ?? self.life
      this.#state = new MembershipState({ self, profile, random, now, applied, counters: this.counters })
      // Other members do not know the new name, so only their addresses are reused. Failed members are
      // dialled too: it may have been this node that was unreachable.
      for (const member of before?.list() ?? []) {
        if (member.name !== known?.name && member.status !== 'left') void this.#dial({ ...member, life: 0 })
      }
    }
    this.#schedule()
  }

  list(): readonly Member[] {
    return this.#state?.list() ?? []
  }

  peer(name: string): Peer | undefined {
    return this.#peers.get(name)
  }

  connectedNames(): readonly string[] {
    return [...this.#peers.keys()]
  }

  /** Returns undefined for unknown members. */
  statusOf(name: string): MemberStatus | undefined {
    return this.#state?.get(name)?.status
  }

  /** See `MembershipState.findDeparted`. */
  findDeparted(name: string): Member | undefined {
    return this.#state?.findDeparted(name)
  }

  /** See `MembershipState.hasEnded`. */
  hasEnded(name: string, life: Position): boolean {
    return this.#state?.hasEnded(name, life) ?? false
  }

  /** Adds registered nodes, and dials the unknown ones. */
  reconcile(rows: readonly MemberRow[], asOf: Position): void {
    this.#act((members, now) => members.reconcile(rows, asOf, now))
  }

  /** Returns false if the member does not exist. */
  forceLeave(name: string, prune: boolean): boolean {
    const isMember = this.statusOf(name) !== undefined
    this.#act((members, now) => members.forceLeave(name, now, prune))
    return isMember
  }

  announceLeave(): void {
    this.#act((members, now) => members.leave(now))
  }

  /**
   * Sends nothing more, after it has announced that this node has left. A node that pauses announces nothing.
   */
  stop(departure: Departure = 'left'): void {
    if (departure === 'left') this.#act((members, now) => members.left(now))
    this.#state = undefined
    this.#schedule()
  }

  /** Called by the transport for each new peer. */
  onConnected(peer: Peer): void {
    this.#peers.set(peer.name, peer)
    this.#deps.onPeer?.(peer.name)
    void peer.closed.then((end) => {
      if (this.#peers.get(peer.name) !== peer) return
      this.#peers.delete(peer.name)
      this.#deps.onPeer?.(peer.name)
      this.#deps.logger.debug('connection to member closed', { member: peer.name, ...end })
      this.#act((members, now) => members.connectionLost(peer.name, now))
    })
    const { name, life } = peer
    const address = formatAddress(peer.address)
    this.#act((members, now) => members.connected({ name, life, address }, now))
  }

  /** Called by the transport for each notice. An invalid message throws, which closes the connection. */
  receive(peer: Peer, params: unknown): void {
    const message = membershipMessage.parse(params)
    this.#act((members, now) => {
      const effects = members.receive(peer.name, message, now)
      for (const ack of effects.acks) if (ack.name === peer.name) this.#onAck(message, ack)
      return effects
    })
  }

  /** The progress in an ack is at most as old as the probe. */
  #onAck(message: MembershipMessage, { name, sentAt, roundTripMs }: ProbeAck): void {
    this.roundTrips.observe(roundTripMs)
    const probedAt = this.#probedAt.get(sentAt)
    if (message.kind === 'ack' && message.progress && probedAt) {
      this.#deps.onProgress(name, message.progress, probedAt)
    }
  }

  #act(decide: (members: MembershipState, now: number) => MembershipEffects): void {
    if (!this.#state) return
    const reading = readClocks(this.#deps.clock)
    const effects = decide(this.#state, reading.monotonic)
    if (effects.send.some(({ message }) => message.kind === 'probe')) this.#rememberProbe(reading)
    this.#carryOut(effects)
    this.#schedule()
  }

  #rememberProbe(reading: ClockReading): void {
    this.#probedAt.set(reading.monotonic, reading)
    if (this.#probedAt.size > probesKept) this.#probedAt.delete(this.#probedAt.keys().next().value as number)
  }

  #carryOut({ send, dial, events }: MembershipEffects): void {
    // Messages are dropped without a connection, or if its queue is full.
    for (const { to, message } of send) {
      const progress = message.kind === 'ack' ? this.#deps.progress() : undefined
      this.#peers.get(to)?.notify(membershipMethod, progress ? { ...message, progress } : message)
    }
    for (const known of dial) void this.#dial(known)
    for (const event of events) this.#onEvent(event)
  }

  async #dial({ name, address: text, life }: Known): Promise<void> {
    const { transport, logger } = this.#deps
    const address = parseAddress(text)
    try {
      if (!address) throw new TypeError(`${text} is not an address`)
      const timeoutMs = dialTimeoutMs * (this.#state?.timeoutMultiplier ?? 1)
      await transport.dial(address, timeoutMs, life > 0 ? { name, life } : { name })
    } catch (error) {
      logger.debug('member not connected', { member: name, address: text, error })
      const refused = codeOf(error) === 'nothing-listens'
      this.#act((members, now) =>
        refused ? members.dialRefused(name, now) : members.dialUnanswered(name, now),
      )
    }
  }

  #onEvent(event: MemberEvent): void {
    const { logger, onFenced, onReturned } = this.#deps
    switch (event.kind) {
      case 'fenced':
        logger.warn('node registration ended', { reason: event.reason })
        onFenced(true)
        break
      case 'doubted':
        onFenced(false)
        break
      case 'returned':
        logger.warn('node was considered failed by other members')
        onReturned(event.self)
        break
      default: {
        const { name, address, life } = event.member
        const line = event.kind === 'failed' ? 'warn' : 'info'
        logger[line](`member ${event.kind}`, { member: name, address, life })
        this.#deps.onStatus?.(event.member)
        if (event.kind === 'back') onReturned(event.member)
        // After a partition, TCP's backoff keeps an old connection silent for up to two minutes. A new one
        // works at once.
        if (event.kind === 'failed') this.#peers.get(name)?.close('lost', 'the node is considered failed')
      }
    }
  }

  #schedule(): void {
    const { clock } = this.#deps
    const dueAt = this.#state?.nextDueAt ?? Number.POSITIVE_INFINITY
    if (dueAt === this.#tick?.dueAt) return
    this.#tick?.timer.cancel()
    this.#tick = undefined
    if (!Number.isFinite(dueAt)) return
    const timer = clock.after(Math.max(0, dueAt - clock.monotonic()), () => {
      this.#tick = undefined
      this.#act((members, now) => members.tick(now))
    })
    this.#tick = { dueAt, timer }
  }
}
