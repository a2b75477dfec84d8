// Suspected members, their accusers, and the time left to refute.
import { expectedConfirmations, type Profile, suspicionTimeoutMs } from './profile.ts'

interface Suspicion {
  /** Moved by pauses of this node, during which it could not receive a refutation. */
  startedAt: number
  readonly accusers: Set<string>
  /** Multiplies the timeout. See `SlowMembers`. */
  timeoutFactor: number
}

export class Suspicions {
  readonly #profile: Profile
  readonly #suspicions = new Map<string, Suspicion>()

  constructor(profile: Profile) {
    this.#profile = profile
  }

  has(name: string): boolean {
    return this.#suspicions.has(name)
  }

  /** Returns true if one more accusation by `by` would not shorten the timeout. */
  isRedundant(name: string, by: string, members: number): boolean {
    const accusers = this.#suspicions.get(name)?.accusers
    if (accusers === undefined) return false
    return accusers.has(by) || accusers.size > expectedConfirmations(this.#profile, members)
  }

  add(name: string, by: string, now: number, timeoutFactor: number): void {
    const suspicion = this.#suspicions.get(name)
    if (suspicion) suspicion.accusers.add(by)
    else this.#suspicions.set(name, { startedAt: now, accusers: new Set([by]), timeoutFactor })
  }

  /** Resets a suspected member's timeout to the normal length. */
  resetTimeoutFactor(name: string): void {
    const suspicion = this.#suspicions.get(name)
    if (suspicion) suspicion.timeoutFactor = 1
  }

  clear(name: string): void {
    this.#suspicions.delete(name)
  }

  postpone(byMs: number): void {
    for (const suspicion of this.#suspicions.values()) suspicion.startedAt += byMs
  }

  expired(now: number, members: number, multiplier: number): string[] {
    return [...this.#suspicions]
      .filter(([, suspicion]) => this.#deadline(suspicion, members, multiplier) <= now)
      .map(([name]) => name)
  }

  nextDueAt(members: number, multiplier: number): number {
    const deadlines = [...this.#suspicions.values()].map((suspicion) =>
      this.#deadline(suspicion, members, multiplier),
    )
    return Math.min(...deadlines)
  }

  #deadline({ startedAt, accusers, timeoutFactor }: Suspicion, members: number, multiplier: number): number {
    return (
      startedAt +
      suspicionTimeoutMs(this.#profile, members, accusers.size - 1) * Math.max(multiplier, timeoutFactor)
    )
  }
}
