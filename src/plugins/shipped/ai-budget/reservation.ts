// The tokens that one request holds, from before it is sent until its usage is known.
import type { Clock, Timer } from '../../../base/clock.ts'
import { type Account, type Balance, type ReservedTokens, remainingOf } from './account.ts'
import type { Demand } from './demand.ts'

/** A third of the shortest life of a reservation; see account.ts. */
const renewMs = 10_000

export interface Verdict {
  /** `spent`: the spent tokens leave too little. `reserved`: only other requests' reservations do. */
  readonly outcome: 'granted' | 'spent' | 'reserved'
  /** They include this reservation if it is granted. */
  readonly balances: readonly Balance[]
}

export class Reservation {
  readonly demand: Demand
  /** In milliseconds since 1970. */
  readonly takenAt: number
  /** Resolves with undefined if the tokens could not be counted. */
  readonly verdict: Promise<Verdict | undefined>
  readonly #account: Account
  readonly #clock: Clock
  /** The counters that have `#tokens` in their window of `#renewedAt`. */
  readonly #held: ReservedTokens[] = []
  #tokens = 0
  #renewedAt = 0
  #renewal: Timer | undefined
  #settlement: Promise<void> | undefined

  constructor(account: Account, demand: Demand, clock: Clock) {
    this.#account = account
    this.demand = demand
    this.#clock = clock
    this.takenAt = clock.now()
    this.verdict = this.#decide()
      .catch(() => undefined)
      .then((verdict) => {
        if (verdict?.outcome === 'granted') this.#renewLater()
        else this.#shrinkTo(0)
        return verdict
      })
  }

  get isSettled(): boolean {
    return this.#settlement !== undefined
  }

  /**
   * Charges the used tokens and ends the reservation. Only the first call counts. It may come before the
   * verdict, if the client leaves. Never rejects.
   */
  settle(usedTokens: number): Promise<void> {
    this.#settlement ??= this.verdict.then(async (verdict) => {
      if (verdict?.outcome !== 'granted') return
      // The reserved tokens belong to the windows that granted them, and further ones to the present windows.
      const covered = Math.min(usedTokens, this.#tokens)
      this.#account.spend(covered, this.takenAt)
      this.#account.spend(usedTokens - covered)
      // The store has the charge once it has answered a later read.
      if (usedTokens > 0) await this.#account.balances(this.#account.isAhead).catch(() => undefined)
      this.#renewal?.cancel()
      this.#shrinkTo(0)
    })
    return this.#settlement
  }

  async #decide(): Promise<Verdict> {
    const account = this.#account
    // A request that cannot fit must not block others, even for a moment. Cached counts never refuse one.
    let balances = await account.balances(true)
    if (this.#outcomeOf(balances) !== 'granted') balances = await account.balances(false)
    if (this.#outcomeOf(balances) !== 'granted') return { outcome: 'spent', balances }

    const counters = account.reservationsAt(this.takenAt)
    balances = await account.balances(account.isAhead, await this.#take(counters, this.#shareOf(balances)))
    if (account.isAhead && this.#outcomeOf(balances) !== 'granted') {
      const others = counters.map(async (counter) => (await counter.read()) - this.#tokens)
      balances = await account.balances(false, await Promise.all(others))
    }
    const outcome = this.#outcomeOf(balances)
    if (outcome !== 'granted') return { outcome, balances }
    this.#shrinkTo(Math.min(this.#tokens, this.#shareOf(balances)))
    return { outcome, balances: balances.map((one) => ({ ...one, reserved: one.reserved + this.#tokens })) }
  }

  /** Returns the tokens that other requests have reserved in each counter. */
  async #take(counters: readonly ReservedTokens[], tokens: number): Promise<number[]> {
    this.#tokens = tokens
    this.#renewedAt = this.#clock.now()
    const takes = counters.map(async (counter) => {
      const others = await counter.take(tokens)
      if (others !== undefined) this.#held.push(counter)
      return others ?? Number.POSITIVE_INFINITY
    })
    // After a failure, `#held` must still get the counters that answer later.
    await Promise.allSettled(takes)
    return Promise.all(takes)
  }

  #outcomeOf(balances: readonly Balance[]): Verdict['outcome'] {
    const { least } = this.demand
    if (balances.some(({ limit, spent }) => limit - spent < least)) return 'spent'
    return balances.some((balance) => remainingOf(balance) < least) ? 'reserved' : 'granted'
  }

  #shareOf(balances: readonly Balance[]): number {
    return Math.min(this.demand.most, ...balances.map(remainingOf))
  }

  #shrinkTo(tokens: number): void {
    for (const counter of this.#held) counter.add(tokens - this.#tokens, this.#renewedAt)
    this.#tokens = tokens
  }

  /** Moves the tokens to the present window of their counters. */
  #renewLater(): void {
    this.#renewal = this.#clock.after(renewMs, () => {
      const now = this.#clock.now()
      for (const counter of this.#held) {
        counter.add(this.#tokens, now)
        counter.add(-this.#tokens, this.#renewedAt)
      }
      this.#renewedAt = now
      this.#renewLater()
    })
  }
}
