// The tokens that one request holds, from before it is sent until its usage is known or it times out.
import type { Clock, Timer } from '../../../base/clock.ts'
import { type Account, type Balance, type ReservedTokens, remainingOf } from './account.ts'
import type { Demand } from './demand.ts'
import type { WaitingRequests } from './waiting-requests.ts'

/** A third of the shortest life of a reservation; see account.ts. */
const renewMs = 10_000

/**
 * A blocked request reads the counters again after each of these pauses. The caller's previous request
 * releases its tokens two round trips after its response. Longer pauses would delay every justified 429.
 */
const pausesMs = [10, 25, 50, 100, 150, 165]

/** With `sync_rate`, a reservation above this share of the unspent tokens is released without delay. */
const largeShare = 0.05

interface ReservationOptions {
  readonly clock: Clock
  readonly waiting: WaitingRequests
  /** Aborts when the client leaves. */
  readonly signal: AbortSignal
}

export interface Verdict {
  /** `spent`: the spent tokens leave too little. `reserved`: only other requests' reservations do. */
  readonly outcome: 'granted' | 'spent' | 'reserved'
  /** They include this reservation if it is granted. */
  readonly balances: readonly Balance[]
}

export class Reservation {
  readonly demand: Demand
  /** The start of the latest attempt to reserve, in milliseconds since 1970. */
  takenAt = 0
  /** Resolves with undefined if the tokens could not be counted. */
  readonly verdict: Promise<Verdict | undefined>
  readonly #account: Account
  readonly #clock: Clock
  /** The counters that have `#tokens` in their window of `#renewedAt`. */
  #held: ReservedTokens[] = []
  #tokens = 0
  #renewedAt = 0
  #renewal: Timer | undefined
  #grantedTokens = 0
  #chargedTokens = 0
  readonly #attemptEnds: Promise<void>[] = []
  #ending: Promise<void> | undefined

  constructor(account: Account, demand: Demand, { clock, waiting, signal }: ReservationOptions) {
    this.#account = account
    this.demand = demand
    this.#clock = clock
    this.verdict = this.#decide(waiting, signal)
      .catch(() => undefined)
      .then((verdict) => {
        if (verdict?.outcome === 'granted') this.#renewLater()
        else this.#release()
        return verdict
      })
  }

  /** Charges the tokens of one attempt. Call it only after a grant. The reservation may have ended since. */
  charge(usedTokens: number): void {
    // The reserved tokens belong to the windows that granted them, and further ones to the present windows.
    const covered = Math.max(0, Math.min(usedTokens, this.#grantedTokens - this.#chargedTokens))
    this.#account.spend(covered, this.takenAt)
    this.#account.spend(usedTokens - covered)
    this.#chargedTokens += usedTokens
  }

  /** Delays the effect of `end` for an attempt that outlasts its request. */
  holdUntil(attemptEnd: Promise<void>): void {
    this.#attemptEnds.push(attemptEnd)
  }

  /** Releases the tokens. It may be called again, or before the verdict. Never rejects. */
  end(): Promise<void> {
    this.#ending ??= this.verdict.then(async (verdict) => {
      if (verdict?.outcome !== 'granted') return
      await Promise.all(this.#attemptEnds)
      const isLarge = verdict.balances.some(({ limit, spent }) => this.#tokens > largeShare * (limit - spent))
      const mayLag = this.#account.isAhead && !isLarge
      // The store has a change once it has answered a later read.
      if (this.#chargedTokens > 0) await this.#account.balances(mayLag).catch(() => undefined)
      const counters = this.#held
      this.#release()
      if (this.#account.isAhead && isLarge) await Promise.allSettled(counters.map((one) => one.read()))
    })
    return this.#ending
  }

  /**
   * A failed attempt holds its tokens for a moment, and can block a request that fits. So a waiting request
   * holds nothing, and reserves again only after a read has shown enough free tokens.
   */
  async #decide(waiting: WaitingRequests, signal: AbortSignal): Promise<Verdict> {
    let verdict = await this.#reserve()
    if (verdict.outcome !== 'reserved') return verdict
    using entry = waiting.enter(this.#account.id)
    if (!entry) return verdict
    for (const pauseMs of pausesMs) {
      this.#release()
      await this.#clock.sleep(pauseMs, signal)
      if (signal.aborted) break
      verdict = await this.#read()
      if (verdict.outcome === 'granted') verdict = await this.#reserve()
      if (verdict.outcome !== 'reserved') break
    }
    return verdict
  }

  /** Returns the verdict that an attempt would get now, and reserves nothing. */
  async #read(): Promise<Verdict> {
    this.takenAt = this.#clock.now()
    const reserved = await Promise.all(this.#account.reservationsAt(this.takenAt).map((one) => one.read()))
    const balances = await this.#account.balances(false, reserved)
    return { outcome: this.#outcomeOf(balances), balances }
  }

  async #reserve(): Promise<Verdict> {
    const account = this.#account
    this.takenAt = this.#clock.now()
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
    this.#grantedTokens = Math.min(this.#tokens, this.#shareOf(balances))
    this.#shrinkTo(this.#grantedTokens)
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

  #release(): void {
    this.#renewal?.cancel()
    this.#shrinkTo(0)
    this.#held = []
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
