// Tracks the members that have recently refuted a suspicion. Such a member is low on CPU, not dead, and each
// further suspicion or declaration of failure costs all nodes messages, a connection and a revalidation. So
// its timeouts are multiplied by a factor. That does not delay the detection of a killed member, since its
// port refuses connections (witnesses.ts).

/** Bounds how late the hang of a slow member is found: 20 s in lan. */
const timeoutFactorMax = 8

/** After this time without a refutation, a member has the normal timeouts again. */
const rememberMs = 30_000

export class SlowMembers {
  readonly #members = new Map<string, { readonly refutations: number; readonly lastAt: number }>()

  /**
   * Returns the factor for the timeouts of a member. One refutation is not a pattern, and each further one
   * doubles the factor.
   */
  timeoutFactorOf(name: string, now: number): number {
    return Math.min(timeoutFactorMax, 2 ** Math.max(0, this.#refutationsOf(name, now) - 1))
  }

  recordRefutation(name: string, now: number): void {
    this.#members.set(name, { refutations: this.#refutationsOf(name, now) + 1, lastAt: now })
  }

  delete(name: string): void {
    this.#members.delete(name)
  }

  #refutationsOf(name: string, now: number): number {
    const member = this.#members.get(name)
    return member && now - member.lastAt < rememberMs ? member.refutations : 0
  }
}
