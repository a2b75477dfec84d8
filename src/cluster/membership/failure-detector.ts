// Finds out which members have failed. This is SWIM's failure detector (Das, Gupta, Motivala, 2002) with
// Lifeguard's local health awareness (Dadgar, Phillips, Currey, 2018):
//
//   1. Every `probeIntervalMs` this node probes one member, which should send an ack within `probeTimeoutMs`.
//   2. If no ack comes, helpers probe the member for this node (indirect probes), for as long again.
//   3. If there is still no ack, the member is suspected. It has failed unless it refutes that in time
//      (suspicions.ts).
//
// A member that has recently had to refute a suspicion gets more time in each step (slow-members.ts).
//
// A member that refuses connections is suspected at once. It has failed when it refuses a second node too,
// the witness (witnesses.ts).
//
// The detector only decides. Its caller passes in the time, in ms on a monotonic clock, and carries out the
// actions that it returns. `life` is the generation of a member's registration.
import type { Random } from '../../base/random.ts'
import type { Position } from '../../base/stamp.ts'
import { LocalHealth } from './local-health.ts'
import { expectedConfirmations, type Profile } from './profile.ts'
import { shuffle } from './shuffle.ts'
import { SlowMembers } from './slow-members.ts'
import { Suspicions } from './suspicions.ts'
import { type SendAction, send, Witnesses } from './witnesses.ts'

export type DetectorAction =
  | SendAction
  | { readonly kind: 'dial'; readonly name: string }
  /** An urgent suspicion is sent to many members at once; others travel with the next messages. */
  | { readonly kind: 'suspect'; readonly name: string; readonly urgent: boolean }
  | { readonly kind: 'declare-failed'; readonly name: string }
  | { readonly kind: 'ack'; readonly name: string; readonly sentAt: number; readonly roundTripMs: number }

/** Describes the members at the time of the call. Only `size` includes this node. */
export interface MemberSource {
  size(): number
  probeTargets(): readonly string[]
  isProbeTarget(name: string): boolean
  /** Returns the members that are connected to this node and not suspected. */
  helpers(): readonly string[]
}

export interface FailureDetectorOptions {
  readonly profile: Profile
  readonly random: Random
  readonly members: MemberSource
  readonly now: number
}

interface Probe {
  readonly target: string
  readonly sentAt: number
  /** Requests are sent to the helpers at this time; until then, `helpers` is undefined. */
  indirectAt: number
  helpers: ReadonlySet<string> | undefined
  hasNack: boolean
  deadlineAt: number
}

/** This node is the helper, and probes `target` for `requester`. */
interface IndirectProbe {
  readonly target: string
  readonly requester: string
  readonly requestSequence: number
  /** Becomes infinite when the nack is sent. */
  nackAt: number
  readonly deadlineAt: number
}

/** A helper sends its nack after this fraction of the probe timeout, so that it arrives in time. */
const nackTimeoutFraction = 0.8

/**
 * Bounds the memory that other nodes' requests can use here. Further requests are ignored, since a requester
 * contacts several helpers.
 */
const indirectProbesMax = 256

export class FailureDetector {
  readonly #profile: Profile
  readonly #random: Random
  readonly #members: MemberSource
  readonly #health: LocalHealth
  readonly #slowMembers = new SlowMembers()
  readonly #suspicions: Suspicions
  readonly #witnesses: Witnesses
  /**
   * Both maps are keyed by sequence number, the only thing that an ack contains. A target has at most one
   * probe.
   */
  readonly #probes = new Map<number, Probe>()
  readonly #indirectProbes = new Map<number, IndirectProbe>()
  #nextSequence = 0
  /** The targets left in this round. Each round probes every member once, in random order. */
  #round: string[] = []
  #nextProbeAt: number

  constructor({ profile, random, members, now }: FailureDetectorOptions) {
    this.#profile = profile
    this.#random = random
    this.#members = members
    this.#health = new LocalHealth(profile)
    this.#suspicions = new Suspicions(profile)
    this.#witnesses = new Witnesses(profile)
    // Nodes that start together should not probe together.
    this.#nextProbeAt = now + profile.probeIntervalMs * random.fraction()
  }

  /**
   * The timeouts of probes are multiplied by this. It is 1 for a healthy node, and more for one that is slow
   * itself.
   */
  get timeoutMultiplier(): number {
    return this.#health.timeoutMultiplier
  }

  /** `tick` has to be called at this time, or before. */
  get nextDueAt(): number {
    let dueAt = this.#suspicions.nextDueAt(this.#members.size(), this.#health.suspicionMultiplier)
    for (const { helpers, deadlineAt, indirectAt } of this.#probes.values())
      dueAt = Math.min(dueAt, helpers ? deadlineAt : indirectAt)
    dueAt = Math.max(dueAt, this.#health.pausedUntil)
    for (const { nackAt, deadlineAt } of this.#indirectProbes.values())
      dueAt = Math.min(dueAt, nackAt, deadlineAt)
    return Math.min(dueAt, this.#nextProbeAt, this.#witnesses.nextDueAt())
  }

  tick(now: number): DetectorAction[] {
    const actions = this.#startProbe(now)
    if (now >= this.#health.pausedUntil)
      actions.push(...this.#checkProbes(now), ...this.#checkSuspicions(now))
    const shuffledHelpers = () => shuffle(this.#members.helpers(), this.#random)
    return [...actions, ...this.#checkIndirectProbes(now), ...this.#witnesses.tick(now, shuffledHelpers)]
  }

  /**
   * Records that this node's event loop was blocked for `lagMs` until `now`. Acks may have arrived and not
   * been read. So all deadlines move by that time, and no member is suspected before the acks are read.
   */
  recordLag(lagMs: number, now: number): void {
    const postponedMs = this.#health.recordLag(lagMs, now)
    if (postponedMs === 0) return
    for (const probe of this.#probes.values()) {
      probe.indirectAt += postponedMs
      probe.deadlineAt += postponedMs
    }
    this.#suspicions.postpone(postponedMs)
    this.#witnesses.postpone(postponedMs)
  }

  /** Probes `target` now, unless a probe of it is running. */
  probe(target: string, now: number): DetectorAction[] {
    if (this.#sequenceOf(target) !== undefined) return []
    const multiplier = Math.max(this.timeoutMultiplier, this.#slowMembers.timeoutFactorOf(target, now))
    const timeoutMs = this.#profile.probeTimeoutMs * multiplier
    const sequence = this.#nextSequence++
    this.#probes.set(sequence, {
      target,
      sentAt: now,
      indirectAt: now + timeoutMs,
      deadlineAt: now + 2 * timeoutMs,
      helpers: undefined,
      hasNack: false,
    })
    return [send(target, { kind: 'probe', sequence })]
  }

  /**
   * Probes a member that has just connected. A running probe is sent again, as it may have found no
   * connection.
   */
  onConnected(target: string, now: number): DetectorAction[] {
    const sequence = this.#sequenceOf(target)
    return sequence === undefined ? this.probe(target, now) : [send(target, { kind: 'probe', sequence })]
  }

  /** Handles the ack of a target, or of a helper that has received the target's ack. */
  handleAck(sequence: number, from: string, now: number): DetectorAction[] {
    const indirect = this.#indirectProbes.get(sequence)
    if (indirect?.target === from) {
      this.#indirectProbes.delete(sequence)
      return [send(indirect.requester, { kind: 'ack', sequence: indirect.requestSequence })]
    }
    const probe = this.#probes.get(sequence)
    if (probe?.target === from) {
      this.#probes.delete(sequence)
      this.#health.recordAck()
      return [{ kind: 'ack', name: from, sentAt: probe.sentAt, roundTripMs: now - probe.sentAt }]
    }
    if (probe?.helpers?.has(from)) {
      this.#probes.delete(sequence)
      this.#health.recordHelperReply()
    }
    return []
  }

  /** Handles the nack of a helper that has no ack from the target either. */
  handleNack(sequence: number, from: string): void {
    const probe = this.#probes.get(sequence)
    if (probe?.helpers?.has(from)) probe.hasNack = true
  }

  /** Handles a request to probe `target` as a helper. */
  handleProbeFor(target: string, requester: string, requestSequence: number, now: number): DetectorAction[] {
    if (this.#indirectProbes.size >= indirectProbesMax) return []
    const { probeTimeoutMs, healthScoreMax } = this.#profile
    const sequence = this.#nextSequence++
    this.#indirectProbes.set(sequence, {
      target,
      requester,
      requestSequence,
      nackAt: now + probeTimeoutMs * nackTimeoutFraction,
      // The requester may wait as long as this, since its own timeouts can be multiplied.
      deadlineAt: now + probeTimeoutMs * (1 + healthScoreMax),
    })
    return [send(target, { kind: 'probe', sequence })]
  }

  /** @param isSuspectable  false for a member that has left or failed, or that is still connected */
  onDialRefused(target: string, life: Position, isSuspectable: boolean, now: number): DetectorAction[] {
    const witnessReplies = this.#witnesses.onDialRefused(target, now)
    if (!isSuspectable) return witnessReplies
    // A member that is only low on CPU still accepts connections, so this one gets no extra time.
    this.#slowMembers.delete(target)
    this.#suspicions.resetTimeoutFactor(target)
    const helpers = shuffle(this.#members.helpers(), this.#random)
    const witnessRequests = this.#witnesses.requestWitnesses(target, life, helpers, now)
    return [{ kind: 'suspect', name: target, urgent: false }, ...witnessReplies, ...witnessRequests]
  }

  onDialNotRefused(target: string): DetectorAction[] {
    return this.#witnesses.onDialNotRefused(target)
  }

  /** Handles a witness request: whether `target` refuses this node's connections too. */
  handleAskWitness(
    target: string,
    life: Position,
    by: string,
    connected: boolean,
    now: number,
  ): DetectorAction[] {
    const reply = this.#witnesses.handleAskWitness(target, life, by, now)
    if (reply) return [reply]
    // This node dials the target to find out. If it is still connected, it waits: the loss of that connection
    // causes a dial anyway.
    return connected ? [] : [{ kind: 'dial', name: target }]
  }

  /** Handles a witness's reply. */
  handleTestify(target: string, life: Position, by: string, refused: boolean): DetectorAction[] {
    const hasFailed =
      refused && this.#suspicions.has(target) && this.#witnesses.hasRequested(target, life, by)
    return hasFailed ? [{ kind: 'declare-failed', name: target }] : []
  }

  /** Returns true if a suspicion by `by` would not shorten the timeout of `name`. */
  isSuspicionRedundant(name: string, by: string): boolean {
    return this.#suspicions.isRedundant(name, by, this.#members.size())
  }

  /**
   * Records that the member table now shows that `by` suspects `name`. This starts the timeout in which
   * `name` can refute the suspicion. Each further member that confirms it shortens the timeout.
   * @param mayProbe  allows this node to probe `name`, in order to confirm the suspicion or to end it
   */
  suspect(name: string, by: string, mayProbe: boolean, now: number): DetectorAction[] {
    const isNew = !this.#suspicions.has(name)
    this.#suspicions.add(name, by, now, this.#slowMembers.timeoutFactorOf(name, now))
    if (!isNew || !mayProbe) return []
    const members = this.#members.size()
    // Twice as many members probe as have to confirm, since some are late. More would flood `name` in a large
    // cluster.
    const probability = (2 * expectedConfirmations(this.#profile, members)) / Math.max(1, members - 2)
    return this.#random.fraction() < probability ? this.probe(name, now) : []
  }

  /** Ends the suspicion and the probe of a member that has refuted, failed or left. */
  clearSuspicion(name: string): void {
    this.#suspicions.clear(name)
    this.#witnesses.clear(name)
    const sequence = this.#sequenceOf(name)
    if (sequence !== undefined) this.#probes.delete(sequence)
  }

  /** Records that a member has refuted a suspicion or a declaration of failure. */
  onRefuted(name: string, now: number): void {
    this.#slowMembers.recordRefutation(name, now)
  }

  /** Clears the record of how slow a member was, since its process has exited. */
  forget(name: string): void {
    this.#slowMembers.delete(name)
  }

  onSelfSuspected(): void {
    this.#health.recordSuspicion()
  }

  #sequenceOf(target: string): number | undefined {
    for (const [sequence, probe] of this.#probes) if (probe.target === target) return sequence
    return undefined
  }

  #startProbe(now: number): DetectorAction[] {
    if (now < this.#nextProbeAt) return []
    // This counts from now, so probes that were missed during a pause are not made up for.
    this.#nextProbeAt = now + this.#health.nextProbeIntervalMs()
    const target = this.#nextTarget()
    return target === undefined ? [] : this.probe(target, now)
  }

  #nextTarget(): string | undefined {
    for (let target = this.#round.pop(); target !== undefined; target = this.#round.pop())
      if (this.#members.isProbeTarget(target)) return target
    this.#round = shuffle(this.#members.probeTargets(), this.#random)
    return this.#round.pop()
  }

  #checkProbes(now: number): DetectorAction[] {
    const actions: DetectorAction[] = []
    for (const [sequence, probe] of this.#probes) {
      if (!this.#members.isProbeTarget(probe.target)) this.#probes.delete(sequence)
      else if (probe.helpers === undefined) {
        if (probe.indirectAt <= now) actions.push(...this.#probeIndirectly(sequence, probe))
      } else if (probe.deadlineAt <= now) {
        this.#probes.delete(sequence)
        if (this.#isTargetAtFault(probe)) actions.push({ kind: 'suspect', name: probe.target, urgent: true })
      }
    }
    return actions
  }

  #probeIndirectly(sequence: number, probe: Probe): DetectorAction[] {
    const others = this.#members.helpers().filter((name) => name !== probe.target)
    const helpers = shuffle(others, this.#random).slice(0, this.#profile.indirectProbes)
    probe.helpers = new Set(helpers)
    return helpers.map((to) => send(to, { kind: 'probe-for', sequence, target: probe.target }))
  }

  /** If no helper has replied either, this node is probably the one that is cut off (Lifeguard). */
  #isTargetAtFault({ hasNack, helpers }: Probe): boolean {
    if (hasNack) this.#health.recordHelperReply()
    return hasNack || helpers?.size === 0 || !this.#health.blameSelf()
  }

  #checkSuspicions(now: number): DetectorAction[] {
    const expired = this.#suspicions.expired(now, this.#members.size(), this.#health.suspicionMultiplier)
    return expired.map((name) => ({ kind: 'declare-failed', name }))
  }

  #checkIndirectProbes(now: number): DetectorAction[] {
    const actions: DetectorAction[] = []
    for (const [sequence, probe] of this.#indirectProbes) {
      if (probe.deadlineAt <= now) this.#indirectProbes.delete(sequence)
      else if (probe.nackAt <= now) {
        probe.nackAt = Number.POSITIVE_INFINITY
        actions.push(send(probe.requester, { kind: 'nack', sequence: probe.requestSequence }))
      }
    }
    return actions
  }
}
