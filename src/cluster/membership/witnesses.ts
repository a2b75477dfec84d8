// Confirms a refused dial. A port that refuses two nodes has no listener, so one round trip to a witness
// replaces the suspicion timeout.
import type { Position } from '../../base/stamp.ts'
import type { MessageBody } from './message.ts'
import type { Profile } from './profile.ts'

interface Question {
  readonly life: Position
  readonly asked: Set<string>
  rounds: number
  deadlineAt: number
}

/** A witness request that this node answers after its own dial. */
interface Request {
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
  readonly #questions = new Map<string, Question>()
  /** By target, then by requester: at most one request per pair of members. */
  readonly #requests = new Map<string, Map<string, Request>>()
  /** Time of this node's last refused dial, by target. */
  readonly #refusals = new Map<string, number>()

  constructor(profile: Profile) {
    this.#profile = profile
  }

  /** Records that `target` refused this node, and testifies to the waiting requesters. */
  onDialRefused(target: string, now: number): SendAction[] {
    this.#refusals.set(target, now)
    return this.#testify(target, true)
  }

  /**
   * Asks witnesses about `target`, once per suspicion.
   * @param others  candidates in random order
   */
  ask(target: string, life: Position, others: readonly string[], now: number): SendAction[] {
    if (this.#questions.has(target)) return []
    const question = { life, asked: new Set<string>(), rounds: 0, deadlineAt: now }
    this.#questions.set(target, question)
    return this.#askNext(target, question, others, now)
  }

  /** Handles a dial that was accepted or timed out. Neither proves anything about the port. */
  onDialNotRefused(target: string): SendAction[] {
    this.#refusals.delete(target)
    return this.#testify(target, false)
  }

  /** Returns a testimony if this node was refused recently. Otherwise the request waits for a dial. */
  handleAskWitness(target: string, life: Position, by: string, now: number): SendAction | undefined {
    const refusedAt = this.#refusals.get(target) ?? Number.NEGATIVE_INFINITY
    if (now - refusedAt < this.#profile.suspicionMs) return testimony(by, target, life, true)
    const requests = this.#requests.get(target) ?? new Map<string, Request>()
    requests.set(by, { life, untilAt: now + this.#profile.probeTimeoutMs })
    this.#requests.set(target, requests)
    return undefined
  }

  /** Returns true if this node asked `by` about this generation. Unsolicited testimonies prove nothing. */
  hasAsked(target: string, life: Position, by: string): boolean {
    const question = this.#questions.get(target)
    return question !== undefined && question.life === life && question.asked.has(by)
  }

  clear(target: string): void {
    this.#questions.delete(target)
    this.#refusals.delete(target)
  }

  postpone(byMs: number): void {
    for (const question of this.#questions.values()) question.deadlineAt += byMs
  }

  tick(now: number, others: () => readonly string[]): SendAction[] {
    const messages: SendAction[] = []
    for (const [target, question] of this.#questions) {
      if (question.deadlineAt <= now) messages.push(...this.#askNext(target, question, others(), now))
    }
    for (const [target, requests] of this.#requests) {
      for (const [by, { life, untilAt }] of requests) {
        if (untilAt > now) continue
        messages.push(testimony(by, target, life, false))
        requests.delete(by)
      }
      if (requests.size === 0) this.#requests.delete(target)
    }
    return messages
  }

  nextDueAt(): number {
    const requests = [...this.#requests.values()].flatMap((byRequester) => [...byRequester.values()])
    const deadlines = [...this.#questions.values()].map(({ deadlineAt }) => deadlineAt)
    return Math.min(...deadlines, ...requests.map(({ untilAt }) => untilAt))
  }

  #askNext(target: string, question: Question, others: readonly string[], now: number): SendAction[] {
    const next = others.filter((name) => name !== target && !question.asked.has(name))
    if (question.rounds === this.#profile.witnessRoundsMax || next.length === 0) {
      // Late testimonies still count. Without them, the suspicion timeout decides.
      question.deadlineAt = Number.POSITIVE_INFINITY
      return []
    }
    question.rounds++
    question.deadlineAt = now + this.#profile.probeTimeoutMs
    const chosen = next.slice(0, this.#profile.witnesses)
    for (const name of chosen) question.asked.add(name)
    return chosen.map((to) => send(to, { kind: 'ask-witness', target, targetLife: question.life }))
  }

  #testify(target: string, refused: boolean): SendAction[] {
    const requests = [...(this.#requests.get(target) ?? [])]
    this.#requests.delete(target)
    return requests.map(([by, { life }]) => testimony(by, target, life, refused))
  }
}

function testimony(to: string, target: string, life: Position, refused: boolean): SendAction {
  return send(to, { kind: 'testify', target, targetLife: life, refused })
}
