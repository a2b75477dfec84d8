// Schedules dials to members without a connection, with exponential backoff, and a few at a time.
//
// A handshake costs both sides CPU time, and is wasted if it ends after the dial's timeout. If many nodes
// that are low on CPU ("starved") all dialled each other at once, every handshake would end too late, in
// each round of redials.
import { backoffMs } from '../../base/backoff.ts'
import type { Random } from '../../base/random.ts'
import type { Profile } from './profile.ts'
import { shuffle } from './shuffle.ts'

interface Redial {
  readonly attempt: number
  nextAt: number
  /** Set while a dial runs: it blocks other dials until this time. */
  busyUntil?: number
  /** The member has missed a heartbeat in the datastore, so its host may be down. */
  isSilent?: boolean
}

/**
 * Dials that a healthy node runs at once. Higher connects a large cluster sooner, and a starved one later or
 * never.
 */
const concurrentDialsMax = 8

/** A member writes a heartbeat every 10 s. */
const silentAfterMs = 15_000

/**
 * When dials are prioritized, a missed heartbeat counts as this many failed dials. The member may still run,
 * so it must still be dialled eventually.
 */
const attemptsForSilence = 3

export class RedialSchedule {
  readonly #profile: Profile
  readonly #random: Random
  readonly #slowness: () => number
  readonly #redials = new Map<string, Redial>()

  /**
   * @param slowness  1 for a healthy node. A slower one runs fewer dials at once, and waits longer for each.
   */
  constructor(profile: Profile, random: Random, slowness: () => number) {
    this.#profile = profile
    this.#random = random
    this.#slowness = slowness
  }

  /** Schedules the first dial at once, unless one is scheduled or running. */
  add(name: string, now: number): void {
    if (!this.#redials.has(name)) this.#redials.set(name, { attempt: 0, nextAt: now })
  }

  /** Ignores the backoff, e.g. because a witness request waits for the result. */
  dialNow(name: string, now: number): void {
    this.#redials.set(name, { attempt: 0, ...this.#redials.get(name), nextAt: now })
  }

  failed(name: string, now: number): void {
    const { attempt = 0, isSilent = false } = this.#redials.get(name) ?? {}
    const { redialFirstMs: initialMs, redialMostMs: maxMs } = this.#profile
    const nextAt = now + backoffMs(attempt, { initialMs, maxMs }, this.#random)
    this.#redials.set(name, { attempt: attempt + 1, nextAt, isSilent })
  }

  /** Records the time since a member's last heartbeat in the datastore. */
  recordSilence(name: string, silentMs: number): void {
    const redial = this.#redials.get(name)
    if (redial) redial.isSilent = silentMs > silentAfterMs
  }

  delete(name: string): void {
    this.#redials.delete(name)
  }

  /**
   * Returns the members to dial now. Each is due again after its dial failed, or after dialLimitMs without a
   * result. A dial holds up others only as long as a probe may take, since a host that is down never
   * responds. For a starved node that time grows with the square of its slowness, to 12 s in lan: a handshake
   * waits for both sides several times.
   */
  due(now: number): string[] {
    const freeSlots = this.#freeSlots(now)
    if (freeSlots <= 0) return []
    const waiting = [...this.#redials].filter(([, { nextAt }]) => nextAt <= now)
    // In random order, since nodes that start together would otherwise all dial the same member.
    const ordered = waiting.length > freeSlots ? shuffle(waiting, this.#random).sort(byRank) : waiting
    return ordered.slice(0, freeSlots).map(([name, redial]) => {
      redial.nextAt = now + this.#profile.dialLimitMs * this.#slowness()
      redial.busyUntil = now + this.#profile.probeTimeoutMs * this.#slowness() ** 2
      return name
    })
  }

  nextDueAt(now: number): number {
    const nextAt = Math.min(...[...this.#redials.values()].map(({ nextAt }) => nextAt))
    return this.#freeSlots(now) > 0 ? nextAt : Math.max(nextAt, Math.min(...this.#busyUntil(now)))
  }

  /** Returns the number of dials that may begin now. */
  #freeSlots(now: number): number {
    return Math.ceil(concurrentDialsMax / this.#slowness()) - this.#busyUntil(now).length
  }

  #busyUntil(now: number): number[] {
    return [...this.#redials.values()].flatMap(({ busyUntil = now }) => (busyUntil > now ? busyUntil : []))
  }
}

/**
 * A member that is new, or whose connection has just ended, comes before members that are unreachable or
 * silent.
 */
function byRank([, one]: [string, Redial], [, other]: [string, Redial]): number {
  return rankOf(one) - rankOf(other)
}

function rankOf({ attempt, isSilent }: Redial): number {
  return attempt + (isSilent ? attemptsForSilence : 0)
}
