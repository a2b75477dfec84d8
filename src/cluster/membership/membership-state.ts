// One node's view of the cluster, as a state machine without I/O (SWIM with gossip). Its caller reports what
// happened, and carries out the effects that each call returns:
//
//   effects = state.receive(from, message, now)     a message came over an authenticated connection
//   effects = state.tick(now)                       state.nextDueAt is reached
//   effects = state.connected(peer, now)            a connection opened, dialled by either side
//   effects = state.connectionLost(name, now)       the last connection closed
//   effects = state.dialRefused(name, now)          a dial failed; also dialUnanswered
//   effects = state.reconcile(rows, asOf, now)      the registered nodes were read from the datastore
//
// `now` is in ms on one monotonic clock, which should also count while the machine sleeps. `life` is the
// generation of a member's registration.
import type { Random } from '../../base/random.ts'
import type { Position } from '../../base/stamp.ts'
import { SharedCounters } from '../../base/threads/shared-counters.ts'
import { type DetectorAction, FailureDetector } from './failure-detector.ts'
import { GossipQueue } from './gossip-queue.ts'
import { isFinal, isPresent, type Member, type MemberState, type PeerAddress, type Rumour } from './member.ts'
import {
  type MemberChange,
  type MemberEntry,
  MemberTable,
  memberOf,
  rumourOf,
  statusOf,
} from './member-table.ts'
import type { MembershipMessage, MessageBody, Outgoing } from './message.ts'
import type { Profile } from './profile.ts'
import { RedialSchedule } from './redial-schedule.ts'
import { shuffle } from './shuffle.ts'

export type MemberEvent =
  /** A new member, or a new generation of one. */
  | { readonly kind: 'joined'; readonly member: Member }
  | { readonly kind: 'failed'; readonly member: Member }
  /** A member that had failed or left responds again, in the same generation. */
  | { readonly kind: 'back'; readonly member: Member }
  | { readonly kind: 'leaving'; readonly member: Member }
  /**
   * `forced` if the member was removed by force. Otherwise it left by itself, or its row expired after it had
   * failed.
   */
  | { readonly kind: 'left'; readonly member: Member; readonly forced: boolean }
  /**
   * This node's generation has ended: it was removed by force, or another node has its name. It sends nothing
   * more until its caller registers again and calls `renew`.
   */
  | { readonly kind: 'fenced'; readonly reason: 'forced' | 'superseded' }
  /** This node refuted that it had failed. It was unreachable, so it may have missed changes. */
  | { readonly kind: 'returned'; readonly self: Member }
  /**
   * A rumour mentions a later generation of this node, which its log does not contain (yet). The caller must
   * look it up.
   */
  | { readonly kind: 'doubted' }

/**
 * Acks are listed in order of arrival. The data in an ack is no older than `sentAt`, when its probe was sent.
 */
export interface ProbeAck {
  readonly name: string
  readonly sentAt: number
  readonly roundTripMs: number
}

/** The effects are independent of each other. */
export interface MembershipEffects {
  readonly send: readonly Outgoing[]
  /** The caller reports each result by `connected`, `dialRefused` or `dialUnanswered`. */
  readonly dial: readonly PeerAddress[]
  readonly events: readonly MemberEvent[]
  readonly acks: readonly ProbeAck[]
}

export interface MemberRow {
  readonly name: string
  readonly address: string
  readonly life: Position
  readonly status: 'alive' | 'leaving' | 'left'
  /** The last heartbeat is older than the row's time to live. */
  readonly expired: boolean
  /** Time since the last heartbeat. */
  readonly silentMs: number
}

export interface MembershipStateOptions {
  readonly self: PeerAddress
  readonly profile: Profile
  readonly random: Random
  readonly now: number
  /**
   * Position up to which this node has applied the log. A later generation is either brand new or, after a
   * restore, from a lost history. So an earlier generation of the same member takes precedence over it.
   */
  readonly applied: () => Position
  /** Pass the counters of the previous `MembershipState` to continue them. By default they start at 0. */
  readonly counters?: MembershipCounters
}

/** Suspicions raised by this node, rumours about itself that it refuted, and member tables that it sent. */
export const membershipCounterNames = ['accusations', 'refutations', 'syncs'] as const
export type MembershipCounters = SharedCounters<(typeof membershipCounterNames)[number]>

export class MembershipState {
  readonly counters: MembershipCounters
  readonly #profile: Profile
  readonly #random: Random
  readonly #applied: () => Position
  readonly #name: string
  readonly #table = new MemberTable()
  readonly #gossip: GossipQueue
  readonly #detector: FailureDetector
  readonly #redials: RedialSchedule
  readonly #connected = new Set<string>()
  /** False until the first `sync` message. */
  #hasSynced = false
  #nextSyncAt: number
  #nextSweepAt: number
  #nextDueAt: number
  #effects = noEffects()

  constructor({ self, profile, random, now, applied, counters }: MembershipStateOptions) {
    this.counters = counters ?? new SharedCounters(membershipCounterNames)
    this.#profile = profile
    this.#random = random
    this.#applied = applied
    this.#name = self.name
    this.#gossip = new GossipQueue(profile)
    this.#redials = new RedialSchedule(profile, random, () => this.timeoutMultiplier)
    this.#detector = new FailureDetector({ profile, random, now, members: this.#memberSource() })
    this.#nextSyncAt = now
    this.#nextSweepAt = now + sweepIntervalMs
    this.#nextDueAt = now
    this.#table.apply({ ...self, incarnation: 0, state: 'alive', by: self.name }, now)
  }

  /** Sorted by name, with this node and without pruned members. */
  list(): readonly Member[] {
    return this.#table.members
  }

  get(name: string): Member | undefined {
    const entry = this.#table.get(name)
    return entry && memberOf(entry)
  }

  /**
   * Returns the member if it announced itself that it has left. Other members also conclude `left` from
   * silence.
   */
  findDeparted(name: string): Member | undefined {
    const entry = this.#table.get(name)
    return entry?.state === 'left' && entry.by === name ? memberOf(entry) : undefined
  }

  /** Returns true if this generation has announced that it has left, or was removed by force. */
  hasEnded(name: string, life: Position): boolean {
    const entry = this.#table.get(name)
    return entry?.life === life && (isFinal(entry.state) || this.findDeparted(name) !== undefined)
  }

  /**
   * Multiplies the timeouts of probes and dials. It is 1 for a healthy node, and more for one that is slow
   * itself.
   */
  get timeoutMultiplier(): number {
    return this.#detector.timeoutMultiplier
  }

  /** Time of the next `tick`. A later call counts as lag of this node. */
  get nextDueAt(): number {
    return this.#nextDueAt
  }

  tick(now: number): MembershipEffects {
    return this.#act(now, () => {
      this.#detector.recordLag(now - this.#nextDueAt, now)
      this.#nextDueAt = now
      this.#carryOut(this.#detector.tick(now), now)
      if (now >= this.#nextSweepAt) this.#sweep(now)
    })
  }

  /** @param from  the sender, as authenticated by the transport */
  receive(from: string, message: MembershipMessage, now: number): MembershipEffects {
    return this.#act(now, () => {
      if (from === this.#name || !this.#checkSender(from, message, now)) return
      for (const rumour of message.rumours ?? []) this.#handleRumour(rumour, now)
      if (this.#isActive) this.#handleBody(from, message, now)
    })
  }

  /** Records a connection. A peer whose generation has ended is notified of that in reply to each message. */
  connected(peer: PeerAddress, now: number): MembershipEffects {
    // Connections are tracked even after this node's generation has ended.
    this.#connected.add(peer.name)
    this.#redials.delete(peer.name)
    return this.#act(now, () => {
      this.#onChange(this.#table.confirm(peer.name, now), now)
      const known = this.#findValid(peer)
      if (known === undefined || known.life < peer.life) {
        this.#handleRumour({ ...peer, incarnation: 0, state: 'alive', by: peer.name }, now)
      }
      this.#carryOut(this.#detector.onDialNotRefused(peer.name), now)
      // The ack contains the hash of the peer's table, which shows whether the views differ.
      if (this.#hasSynced) this.#carryOut(this.#detector.onConnected(peer.name, now), now)
      else this.#sendTable(peer.name, true, now)
    })
  }

  connectionLost(name: string, now: number): MembershipEffects {
    this.#connected.delete(name)
    return this.#act(now, () => this.#scheduleDial(name, now))
  }

  /** The host is reachable, but the port has no listener. */
  dialRefused(name: string, now: number): MembershipEffects {
    return this.#act(now, () => {
      const entry = this.#onDialFailed(name, now)
      if (!entry) return
      const isSuspectable = isPresent(entry.state) && !this.#connected.has(name)
      this.#carryOut(this.#detector.onDialRefused(name, entry.life, isSuspectable, now), now)
    })
  }

  /** The dial failed in another way: a timeout, no route or no hello. */
  dialUnanswered(name: string, now: number): MembershipEffects {
    return this.#act(now, () => {
      const entry = this.#onDialFailed(name, now)
      this.#carryOut(this.#detector.onDialNotRefused(name), now)
      if (entry && isPresent(entry.state)) this.#carryOut(this.#detector.probe(name, now), now)
    })
  }

  /**
   * Compares the members with the registered nodes: adds unknown nodes and new generations, and removes
   * members that left, or that failed and expired. Not called if `cluster.auto-join` is off.
   *
   * @param rows  all registered nodes
   * @param asOf  the rows contain every change up to this position; a later member may be missing
   */
  reconcile(rows: readonly MemberRow[], asOf: Position, now: number): MembershipEffects {
    return this.#act(now, () => {
      for (const row of rows) {
        if (row.name === this.#name) this.#reconcileOwnRow(row)
        else this.#reconcileRow(row, now)
        this.#redials.recordSilence(row.name, row.silentMs)
      }
      const registered = new Set(rows.map(({ name }) => name))
      for (const entry of [...this.#table.all()]) {
        const isUnregistered = !registered.has(entry.name) && entry.life <= asOf
        if (isUnregistered && entry.state === 'failed')
          this.#handleRumour(this.#createRumour(entry, 'left'), now)
      }
    })
  }

  /**
   * Removes a member by force. If it still runs, it detects that its generation has ended and registers
   * again.
   * @param prune  also hides it from the list
   */
  forceLeave(name: string, now: number, prune = false): MembershipEffects {
    return this.#act(now, () => {
      const entry = this.#table.get(name)
      const state = prune ? 'pruned' : 'forced'
      if (!entry) return
      if (name === this.#name) this.#fence('forced')
      else if (prune || statusOf(entry) !== 'left') this.#handleRumour(this.#createRumour(entry, state), now)
      else return
      this.#broadcast(name, now)
    })
  }

  /** Announces that this node is leaving. */
  leave(now: number): MembershipEffects {
    return this.#act(now, () => {
      if (this.#self.state === 'alive') this.#announceSelf('leaving', this.#self.incarnation + 1, now)
    })
  }

  /** Announces that this node has left. Later calls have no effects. */
  left(now: number): MembershipEffects {
    return this.#act(now, () => {
      if (isPresent(this.#self.state)) this.#announceSelf('left', this.#self.incarnation + 1, now)
    })
  }

  /** Continues with a new generation of this node. */
  renew(life: Position, now: number): MembershipEffects {
    this.#table.apply({ ...this.#createRumour(this.#self, 'alive'), life, incarnation: 0 }, now)
    return this.#act(now, () => {
      this.#broadcast(this.#name, now)
      for (const { name } of this.#table.all()) if (name !== this.#name) this.#scheduleDial(name, now)
    })
  }

  get #self(): MemberEntry {
    return this.#table.get(this.#name) as MemberEntry
  }

  /** False after this node left or its generation ended. */
  get #isActive(): boolean {
    return isPresent(this.#self.state)
  }

  #memberSource() {
    const isProbeTarget = (name: string) => name !== this.#name && this.#table.present.has(name)
    const probeTargets = () => [...this.#table.present].filter(isProbeTarget)
    return {
      // An inactive node still counts, since it takes part in decisions.
      size: () => this.#size + (this.#isActive ? 0 : 1),
      probeTargets,
      isProbeTarget,
      helpers: () =>
        probeTargets().filter(
          (name) => this.#table.get(name)?.state !== 'suspect' && this.#connected.has(name),
        ),
    }
  }

  #act(now: number, work: () => void): MembershipEffects {
    if (this.#isActive) work()
    if (this.#isActive) this.#effects.dial.push(...this.#dueDials(now))
    const effects = this.#effects
    this.#effects = noEffects()
    this.#nextDueAt = this.#isActive ? this.#findNextDueAt(now) : Number.POSITIVE_INFINITY
    return effects
  }

  /**
   * A confirmation or a smaller cluster can move the end of a suspicion into the past. That must not count as
   * lag of this node, which would multiply its timeouts. A tick that was overdue before stays so.
   */
  #findNextDueAt(now: number): number {
    const dueAt = Math.min(this.#detector.nextDueAt, this.#redials.nextDueAt(now), this.#nextSweepAt)
    return Math.max(dueAt, Math.min(now, this.#nextDueAt))
  }

  #dueDials(now: number): PeerAddress[] {
    return this.#redials.due(now).flatMap((name) => {
      const entry = this.#table.get(name)
      return entry ? [{ name, address: entry.address, life: entry.life }] : []
    })
  }

  /**
   * Handles the sender's own state, which every message carries. Returns false if the message must be
   * ignored.
   */
  #checkSender(from: string, message: MembershipMessage, now: number): boolean {
    const known = this.#findValid({ name: from, life: message.life })
    if (known === undefined) {
      // The sender is unknown, so this node requests its member table, which contains its address.
      if (message.kind !== 'sync' && message.kind !== 'gossip') this.#sendTable(from, true, now)
      return true
    }
    const isOver = message.life < known.life || (message.life === known.life && isFinal(known.state))
    if (isOver) {
      // Gossip gets no reply. Otherwise two nodes that each consider the other's generation ended would
      // never stop.
      if (message.kind !== 'gossip') this.#send(from, { kind: 'gossip' }, now)
      return false
    }
    const { life, incarnation } = message
    const state = message.leaving ? 'leaving' : 'alive'
    this.#handleRumour({ name: from, address: known.address, life, incarnation, state, by: from }, now)
    return true
  }

  #handleBody(from: string, message: MembershipMessage, now: number): void {
    switch (message.kind) {
      case 'probe':
        this.#send(from, { kind: 'ack', sequence: message.sequence }, now)
        break
      case 'ack':
        this.#carryOut(this.#detector.handleAck(message.sequence, from, now), now)
        this.#syncIfDifferent(from, message.view, now)
        break
      case 'nack':
        this.#detector.handleNack(message.sequence, from)
        break
      case 'probe-for':
        this.#carryOut(this.#detector.handleProbeFor(message.target, from, message.sequence, now), now)
        break
      case 'ask-witness':
        this.#handleAskWitness(message.target, message.targetLife, from, now)
        break
      case 'testify': {
        const { target, targetLife, refused } = message
        this.#carryOut(this.#detector.handleTestify(target, targetLife, from, refused), now)
        break
      }
      case 'sync':
        this.#hasSynced = true
        if (message.answer) this.#sendTable(from, false, now)
        break
      case 'gossip':
        break
    }
  }

  #handleAskWitness(target: string, life: Position, by: string, now: number): void {
    const entry = this.#table.get(target)
    // Only a member that has this generation in its table can be a witness. The requester will try again.
    if (entry?.life !== life) return
    if (entry.state === 'failed')
      this.#send(by, { kind: 'testify', target, targetLife: life, refused: true }, now)
    else
      this.#carryOut(this.#detector.handleAskWitness(target, life, by, this.#connected.has(target), now), now)
  }

  /** Exchanges full tables if the hashes differ, but not more often than `syncIntervalMs`. */
  #syncIfDifferent(from: string, theirs: string, now: number): void {
    if (theirs === this.#table.hash || now < this.#nextSyncAt) return
    this.#nextSyncAt = now + this.#profile.syncIntervalMs * (0.5 + this.#random.fraction() / 2)
    this.#sendTable(from, true, now)
  }

  #handleRumour(rumour: Rumour, now: number): void {
    if (rumour.name === this.#name) this.#handleRumourOfSelf(rumour, now)
    else if ((rumour.ageMs ?? 0) < this.#profile.rememberMs) this.#handleRumourOfOther(rumour, now)
  }

  #handleRumourOfOther(rumour: Rumour, now: number): void {
    const { name, life, state, by } = rumour
    if (this.#findValid(rumour)?.life === life && isPresent(state) && by !== this.#name) {
      this.#onChange(this.#table.confirm(name, now), now)
    }
    const known = this.#table.get(name)
    if (known && this.#isOnlySuspicion(rumour, known)) {
      this.#handleRumourOfOther({ ...rumour, state: 'suspect' }, now)
      // Informs the member at once, so that it can refute.
      this.#send(name, { kind: 'gossip' }, now)
    } else if (state === 'suspect' && known && isSameStatement(rumour, known)) {
      if (this.#detector.isSuspicionRedundant(name, by)) return
      this.#table.addAccuser(name, by)
      this.#gossip.enqueue(name)
      this.#carryOut(this.#detector.suspect(name, by, false, now), now)
    } else this.#onChange(this.#table.apply(rumour, now), now)
  }

  /**
   * Returns true if another node's `failed` rumour counts only as a suspicion, since this node is connected
   * to the member. Otherwise a node that returns from a partition would spread its `failed` rumours about all
   * other members.
   */
  #isOnlySuspicion({ state, by, life, incarnation, name }: Rumour, known: MemberEntry): boolean {
    if (state !== 'failed' || by === this.#name || !this.#connected.has(name)) return false
    const isPresentHere = known.state === 'alive' || known.state === 'suspect'
    return isPresentHere && life === known.life && incarnation >= known.incarnation
  }

  /** Refutes false rumours, and stops if this generation has ended. */
  #handleRumourOfSelf(rumour: Rumour, now: number): void {
    const { life, incarnation, state } = this.#self
    if (!this.#isActive || rumour.life < life) return
    const isTrue = rumour.state === state && rumour.incarnation === incarnation
    if (rumour.life > life) {
      if (rumour.life > this.#applied()) this.#effects.events.push({ kind: 'doubted' })
      else this.#fence('superseded')
    } else if (isFinal(rumour.state)) this.#fence('forced')
    else if (!isTrue && rumour.incarnation >= incarnation) {
      if (rumour.state === 'suspect') this.#detector.onSelfSuspected()
      if (rumour.state === 'failed')
        this.#effects.events.push({ kind: 'returned', self: memberOf(this.#self) })
      this.counters.add('refutations')
      this.#announceSelf(state, rumour.incarnation + 1, now)
    }
  }

  #announceSelf(state: MemberState, incarnation: number, now: number): void {
    this.#table.apply({ ...this.#createRumour(this.#self, state), incarnation }, now)
    this.#broadcast(this.#name, now)
  }

  /** Ends this generation. Members ignore its messages from now on. */
  #fence(reason: 'forced' | 'superseded'): void {
    const self = this.#self
    this.#table.apply(this.#createRumour(self, 'forced'), self.sinceMs)
    this.#effects.events.push({ kind: 'fenced', reason })
  }

  /**
   * Returns the entry of a member. Deletes it first if its generation belongs to a lost history (see
   * `applied`).
   */
  #findValid({ name, life }: Pick<Rumour, 'name' | 'life'>): MemberEntry | undefined {
    const known = this.#table.get(name)
    if (known === undefined || known.life <= Math.max(life, this.#applied())) return known
    this.#delete(name)
    return undefined
  }

  #delete(name: string): void {
    this.#table.delete(name)
    this.#gossip.delete(name)
    this.#redials.delete(name)
    this.#detector.clearSuspicion(name)
    this.#detector.forget(name)
  }

  #onChange(change: MemberChange | undefined, now: number): void {
    if (change === undefined) return
    const { before, after } = change
    const { name, state, confirmed } = after
    if (confirmed) this.#gossip.enqueue(name)
    if (before?.life !== after.life || state !== 'suspect') this.#detector.clearSuspicion(name)
    if (before?.life !== after.life) this.#detector.forget(name)
    else if (before.confirmed && after.incarnation > before.incarnation) this.#detector.onRefuted(name, now)
    if (state === 'suspect') {
      this.#carryOut(this.#detector.suspect(name, after.by, after.by !== this.#name, now), now)
    }
    this.#scheduleDial(name, now)
    const event = eventOf(change)
    if (event) this.#effects.events.push(event)
  }

  #scheduleDial(name: string, now: number): void {
    const state = this.#table.get(name)?.state
    const isWanted = state !== undefined && (isPresent(state) || state === 'failed')
    if (isWanted && !this.#connected.has(name)) this.#redials.add(name, now)
    else this.#redials.delete(name)
  }

  #onDialFailed(name: string, now: number): MemberEntry | undefined {
    const entry = this.#table.get(name)
    if (!this.#connected.has(name)) {
      if (entry) this.#redials.failed(name, now)
      this.#scheduleDial(name, now)
    }
    return entry
  }

  #reconcileRow(row: MemberRow, now: number): void {
    const known = this.#findValid(row)
    if (known && known.life > row.life) return
    const { name, address, life } = row
    const incarnation = known?.life === life ? known.incarnation : 0
    const statement = { name, address, life, incarnation, by: this.#name }
    if (row.status === 'left') {
      const isChange = known && (statusOf(known) !== 'left' || known.life < life)
      // The member announced its leave, and its last message may still arrive.
      const state = known?.state === 'leaving' ? 'left' : 'forced'
      if (isChange) this.#handleRumour({ ...statement, state }, now)
    } else if (row.expired) {
      if (known?.state === 'failed') this.#handleRumour({ ...statement, state: 'left' }, now)
    } else if (!known || known.life < life) {
      this.#onChange(this.#table.apply({ ...statement, state: row.status }, now, false), now)
    } else if (statusOf(known) === 'failed' && row.silentMs < now - known.sinceMs) this.#contact(name, now)
  }

  /**
   * A failed member has written a heartbeat since, so a partition may have ended. It can refute once it
   * receives the rumour.
   */
  #contact(name: string, now: number): void {
    if (this.#connected.has(name)) this.#send(name, { kind: 'gossip' }, now)
    else this.#redials.dialNow(name, now)
  }

  #reconcileOwnRow({ life, status }: MemberRow): void {
    const self = this.#self
    if (!this.#isActive || life < self.life) return
    if (life > self.life) this.#fence('superseded')
    else if (status === 'left' && self.state === 'alive') this.#fence('forced')
  }

  #createRumour({ name, address, life, incarnation }: MemberEntry, state: MemberState): Rumour {
    return { name, address, life, incarnation, state, by: this.#name }
  }

  #carryOut(actions: readonly DetectorAction[], now: number): void {
    for (const action of actions) {
      if (action.kind === 'send') this.#send(action.to, action.body, now)
      else if (action.kind === 'dial') this.#redials.dialNow(action.name, now)
      else if (action.kind === 'suspect') this.#suspect(action.name, action.urgent, now)
      else if (action.kind === 'declare-failed') this.#declareFailed(action.name, now)
      else this.#effects.acks.push(action)
    }
  }

  #suspect(name: string, urgent: boolean, now: number): void {
    const entry = this.#table.get(name)
    if (entry === undefined || !isPresent(entry.state)) return
    // The member announced its leave, so it needs no time to refute.
    if (entry.state === 'leaving') this.#declareFailed(name, now)
    else if (!this.#detector.isSuspicionRedundant(name, this.#name)) {
      this.counters.add('accusations')
      this.#handleRumour(this.#createRumour(entry, 'suspect'), now)
      if (urgent && entry.confirmed) this.#broadcast(name, now)
    }
  }

  #declareFailed(name: string, now: number): void {
    const entry = this.#table.get(name)
    if (entry === undefined || !isPresent(entry.state)) return
    this.#handleRumour(this.#createRumour(entry, entry.state === 'leaving' ? 'left' : 'failed'), now)
  }

  /** Deletes members that left or failed more than `rememberMs` ago. */
  #sweep(now: number): void {
    this.#nextSweepAt = now + sweepIntervalMs
    for (const { name, state, sinceMs } of [...this.#table.all()]) {
      if (!isPresent(state) && now - sinceMs >= this.#profile.rememberMs) this.#delete(name)
    }
  }

  /** Sends the rumour to `name` itself and to `urgentFanout` other members. Gossip reaches the rest. */
  #broadcast(name: string, now: number): void {
    this.#gossip.enqueue(name)
    const others = [...this.#connected].filter((other) => other !== name)
    const chosen = shuffle(others, this.#random).slice(0, this.#profile.urgentFanout)
    if (this.#connected.has(name)) chosen.unshift(name)
    const entry = this.#table.get(name) as MemberEntry
    for (const to of chosen) this.#sendWith(to, { kind: 'gossip' }, [rumourOf(entry, now)])
  }

  #sendTable(to: string, wantsReply: boolean, now: number): void {
    this.counters.add('syncs')
    const rumours = [...this.#table.all()]
      .filter(({ confirmed }) => confirmed)
      .map((entry) => rumourOf(entry, now))
    for (let i = 0; i < rumours.length; i += this.#profile.syncMembersMax) {
      const part = rumours.slice(i, i + this.#profile.syncMembersMax)
      // One request is enough for all parts.
      this.#sendWith(to, { kind: 'sync', answer: wantsReply && i === 0 }, part)
    }
  }

  #send(to: string, body: MessageBody, now: number): void {
    const names = new Set(this.#gossip.dequeue(this.#size))
    // A member that is not considered alive must receive that rumour first, so that it can refute.
    const accused = this.#table.get(to)
    if (accused && accused.state !== 'alive' && accused.confirmed) names.add(to)
    const entries = [...names].flatMap((name) => this.#table.get(name) ?? [])
    this.#sendWith(
      to,
      body,
      entries.filter(({ confirmed }) => confirmed).map((entry) => rumourOf(entry, now)),
    )
  }

  #sendWith(to: string, body: MessageBody, rumours: readonly Rumour[]): void {
    const { life, incarnation, state } = this.#self
    // Without `leaving`, the receiver would treat the sender of the last message, `left`, as alive.
    const isLeaving = state === 'leaving' || state === 'left'
    const head = { life, incarnation, view: this.#table.hash, ...(isLeaving && { leaving: true }) }
    const message = { ...body, ...head, ...(rumours.length > 0 && { rumours: [...rumours] }) }
    this.#effects.send.push({ to, message })
  }

  get #size(): number {
    return this.#table.present.size
  }
}

/** Members are deleted after a day, so 5 minutes are precise enough. */
const sweepIntervalMs = 300_000

function noEffects() {
  return {
    send: [] as Outgoing[],
    dial: [] as PeerAddress[],
    events: [] as MemberEvent[],
    acks: [] as ProbeAck[],
  }
}

function isSameStatement(one: Rumour, other: MemberEntry): boolean {
  return one.life === other.life && one.incarnation === other.incarnation && one.state === other.state
}

/**
 * Returns undefined if the public status is unchanged, or if this node first hears of a member when it is
 * already leaving, failed or left.
 */
function eventOf({ before, after }: MemberChange): MemberEvent | undefined {
  if (!after.confirmed) return undefined
  const member = memberOf(after)
  const known = before?.confirmed ? before : undefined
  const was = known?.life === after.life ? statusOf(known) : undefined
  if (was === member.status) return undefined
  switch (member.status) {
    case 'alive':
      return { kind: was === undefined ? 'joined' : 'back', member }
    case 'left':
      return known && { kind: 'left', member, forced: isFinal(after.state) }
    default:
      return known && { kind: member.status, member }
  }
}
