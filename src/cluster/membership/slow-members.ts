// Remembers the members that have recently refuted a suspicion. Such a member is short of CPU, not dead, and
// each further suspicion or verdict costs all nodes messages, a connection and a revalidation. So its
// timeouts are multiplied by a factor, called patience. A killed member is detected no later for that, since
// its port refuses connections (witnesses.ts).

/** Bounds how late the hang of a slow member is found: 20 s in lan. */
const patienceMax = 8

/** After this time without a refutation, a member has the usual timeouts again. */
const rememberMs = 30_000

export class SlowMembers {
  readonly #members = new Map<string, { readonly refutations: number; readonly lastAt: number }>()

  /**
   * Returns the factor for the timeouts of a member. One refutation is no pattern, and each further one
   * doubles the factor.
   */
  patienceWith(name: string, now: number): number {
    return Math.min(patienceMax, 2 ** Math.max(0, this.#refutationsOf(name, now) - 1))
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
