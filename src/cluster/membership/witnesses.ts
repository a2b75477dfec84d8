// Confirms a refused connection with a witness: another member that dials the same target. A port that
// refuses two nodes has no listener, so one round trip to a witness replaces the suspicion timeout. `life` is
// the generation of the target's registration.
import type { Position } from '../../base/stamp.ts'
import type { MessageBody } from './message.ts'
import type { Profile } from './profile.ts'

interface OutgoingRequest {
  readonly life: Position
  readonly asked: Set<string>
  rounds: number
  deadlineAt: number
}

/** A witness request that this node replies to after its own dial. */
interface IncomingRequest {
  readonly life: Position
  readonly untilAt: number
}

export interface SendAction {
  readonly kind: 'send'
  readonly to: string
  readonly body: MessageBody
}

export function send(to: string, body: MessageBody): SendAction {
  return { kind: 'send', to, body }
}

export class Witnesses {
  readonly #profile: Profile
  readonly #outgoing = new Map<string, OutgoingRequest>()
  /** By target, then by requester: at most one request per pair of members. */
  readonly #incoming = new Map<string, Map<string, IncomingRequest>>()
  /** Time of this node's last refused dial, by target. */
  readonly #refusedAt = new Map<string, number>()

  constructor(profile: Profile) {
    this.#profile = profile
  }

  /** Records that `target` refused this node, and replies to the waiting requesters. */
  onDialRefused(target: string, now: number): SendAction[] {
    this.#refusedAt.set(target, now)
    return this.#replyToRequesters(target, true)
  }

  /**
   * Sends witness requests about `target`, once per suspicion.
   * @param others  candidates in random order
   */
  requestWitnesses(target: string, life: Position, others: readonly string[], now: number): SendAction[] {
    if (this.#outgoing.has(target)) return []
    const outgoing = { life, asked: new Set<string>(), rounds: 0, deadlineAt: now }
    this.#outgoing.set(target, outgoing)
    return this.#sendNextRound(target, outgoing, others, now)
  }

  /** Handles a dial that was accepted or timed out. Neither proves anything about the port. */
  onDialNotRefused(target: string): SendAction[] {
    this.#refusedAt.delete(target)
    return this.#replyToRequesters(target, false)
  }

  /** Returns a reply if this node was refused recently. Otherwise the request waits for a dial. */
  handleAskWitness(target: string, life: Position, by: string, now: number): SendAction | undefined {
    const refusedAt = this.#refusedAt.get(target) ?? Number.NEGATIVE_INFINITY
    if (now - refusedAt < this.#profile.suspicionMs) return witnessReply(by, target, life, true)
    const requests = this.#incoming.get(target) ?? new Map<string, IncomingRequest>()
    requests.set(by, { life, untilAt: now + this.#profile.probeTimeoutMs })
    this.#incoming.set(target, requests)
    return undefined
  }

  /**
   * Returns true if this node sent `by` a request about this generation. Unsolicited replies prove nothing.
   */
  hasRequested(target: string, life: Position, by: string): boolean {
    const outgoing = this.#outgoing.get(target)
    return outgoing !== undefined && outgoing.life === life && outgoing.asked.has(by)
  }

  clear(target: string): void {
    this.#outgoing.delete(target)
    this.#refusedAt.delete(target)
  }

  postpone(byMs: number): void {
    for (const outgoing of this.#outgoing.values()) outgoing.deadlineAt += byMs
  }

  tick(now: number, others: () => readonly string[]): SendAction[] {
    const messages: SendAction[] = []
    for (const [target, outgoing] of this.#outgoing) {
      if (outgoing.deadlineAt <= now) messages.push(...this.#sendNextRound(target, outgoing, others(), now))
    }
    for (const [target, requests] of this.#incoming) {
      for (const [by, { life, untilAt }] of requests) {
        if (untilAt > now) continue
        messages.push(witnessReply(by, target, life, false))
        requests.delete(by)
      }
      if (requests.size === 0) this.#incoming.delete(target)
    }
    return messages
  }

  nextDueAt(): number {
    const requests = [...this.#incoming.values()].flatMap((byRequester) => [...byRequester.values()])
    const deadlines = [...this.#outgoing.values()].map(({ deadlineAt }) => deadlineAt)
    return Math.min(...deadlines, ...requests.map(({ untilAt }) => untilAt))
  }

  #sendNextRound(
    target: string,
    outgoing: OutgoingRequest,
    others: readonly string[],
    now: number,
  ): SendAction[] {
    const next = others.filter((name) => name !== target && !outgoing.asked.has(name))
    if (outgoing.rounds === this.#profile.witnessRoundsMax || next.length === 0) {
      // Late replies still count. Without them, the suspicion timeout decides.
      outgoing.deadlineAt = Number.POSITIVE_INFINITY
      return []
    }
    outgoing.rounds++
    outgoing.deadlineAt = now + this.#profile.probeTimeoutMs
    const chosen = next.slice(0, this.#profile.witnesses)
    for (const name of chosen) outgoing.asked.add(name)
    return chosen.map((to) => send(to, { kind: 'ask-witness', target, targetLife: outgoing.life }))
  }

  #replyToRequesters(target: string, refused: boolean): SendAction[] {
    const requests = [...(this.#incoming.get(target) ?? [])]
    this.#incoming.delete(target)
    return requests.map(([by, { life }]) => witnessReply(by, target, life, refused))
  }
}

function witnessReply(to: string, target: string, life: Position, refused: boolean): SendAction {
  return send(to, { kind: 'testify', target, targetLife: life, refused })
}
