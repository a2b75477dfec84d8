// The tokens that one request holds, from before it is sent until its usage is known or it times out.
import type { Clock, Timer } from '../../../base/clock.ts'
import { type Account, type Balance, type ReservedTokens, remainingOf } from './account.ts'
import type { Demand } from './demand.ts'
import type { WaitingRequests } from './waiting-requests.ts'

/** A third of the shortest lifetime of a reservation; see account.ts. */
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
  /** Aborts when the client disconnects. */
  readonly signal: AbortSignal
}

export interface ReservationResult {
  /**
   * `spent`: too little is left after the spent tokens. `reserved`: too little is left only because of other
   * requests' reservations.
   */
  readonly outcome: 'granted' | 'spent' | 'reserved'
  /** The balances include this reservation if it is granted. */
  readonly balances: readonly Balance[]
}

export class Reservation {
  readonly demand: Demand
  /** The start of the latest attempt to reserve, in milliseconds since 1970. */
  takenAt = 0
  /** Resolves with undefined if the tokens could not be counted. */
  readonly result: Promise<ReservationResult | undefined>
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
    this.result = this.#decide(waiting, signal)
      .catch(() => undefined)
      .then((result) => {
        if (result?.outcome === 'granted') this.#renewLater()
        else this.#release()
        return result
      })
  }

  /** Charges the tokens of one attempt. Call it only after a grant. The reservation may have ended since. */
  charge(usedTokens: number): void {
    // The reserved tokens belong to the windows that granted them, and any further tokens to the current
    // windows.
    const covered = Math.max(0, Math.min(usedTokens, this.#grantedTokens - this.#chargedTokens))
    this.#account.spend(covered, this.takenAt)
    this.#account.spend(usedTokens - covered)
    this.#chargedTokens += usedTokens
  }

  /** Delays the effect of `end` for an attempt that outlasts its request. */
  holdUntil(attemptEnd: Promise<void>): void {
    this.#attemptEnds.push(attemptEnd)
  }

  /** Releases the tokens. It may be called again, or before `result` has resolved. Never rejects. */
  end(): Promise<void> {
    this.#ending ??= this.result.then(async (result) => {
      if (result?.outcome !== 'granted') return
      await Promise.all(this.#attemptEnds)
      const isLarge = result.balances.some(({ limit, spent }) => this.#tokens > largeShare * (limit - spent))
      const mayLag = this.#account.usesCachedCounts && !isLarge
      // A read flushes the charge: the store has applied a change once it has replied to a later read.
      if (this.#chargedTokens > 0) await this.#account.balances(mayLag).catch(() => undefined)
      const counters = this.#held
      this.#release()
      if (this.#account.usesCachedCounts && isLarge)
        await Promise.allSettled(counters.map((one) => one.read()))
    })
    return this.#ending
  }

  /**
   * A failed attempt holds its tokens for a moment, and can block a request that fits. So a waiting request
   * holds nothing, and reserves again only after a read has shown enough free tokens.
   */
  async #decide(waiting: WaitingRequests, signal: AbortSignal): Promise<ReservationResult> {
    let result = await this.#reserve()
    if (result.outcome !== 'reserved') return result
    using entry = waiting.enter(this.#account.id)
    if (!entry) return result
    for (const pauseMs of pausesMs) {
      this.#release()
      await this.#clock.sleep(pauseMs, signal)
      if (signal.aborted) break
      result = await this.#read()
      if (result.outcome === 'granted') result = await this.#reserve()
      if (result.outcome !== 'reserved') break
    }
    return result
  }

  /** Returns the result that an attempt would get now, and reserves nothing. */
  async #read(): Promise<ReservationResult> {
    this.takenAt = this.#clock.now()
    const reserved = await Promise.all(this.#account.reservationsAt(this.takenAt).map((one) => one.read()))
    const balances = await this.#account.balances(false, reserved)
    return { outcome: this.#outcomeOf(balances), balances }
  }

  async #reserve(): Promise<ReservationResult> {
    const account = this.#account
    this.takenAt = this.#clock.now()
    // A request that cannot fit must not block others, even for a moment. A request is never rejected from
    // cached counts alone.
    let balances = await account.balances(true)
    if (this.#outcomeOf(balances) !== 'granted') balances = await account.balances(false)
    if (this.#outcomeOf(balances) !== 'granted') return { outcome: 'spent', balances }

    const counters = account.reservationsAt(this.takenAt)
    balances = await account.balances(
      account.usesCachedCounts,
      await this.#take(counters, this.#tokensToReserve(balances)),
    )
    if (account.usesCachedCounts && this.#outcomeOf(balances) !== 'granted') {
      const others = counters.map(async (counter) => (await counter.read()) - this.#tokens)
      balances = await account.balances(false, await Promise.all(others))
    }
    const outcome = this.#outcomeOf(balances)
    if (outcome !== 'granted') return { outcome, balances }
    this.#grantedTokens = Math.min(this.#tokens, this.#tokensToReserve(balances))
    this.#shrinkTo(this.#grantedTokens)
    return { outcome, balances: balances.map((one) => ({ ...one, reserved: one.reserved + this.#tokens })) }
  }

  /** Reserves the tokens, and returns those that other requests have reserved in each counter. */
  async #take(counters: readonly ReservedTokens[], tokens: number): Promise<number[]> {
    this.#tokens = tokens
    this.#renewedAt = this.#clock.now()
    const takes = counters.map(async (counter) => {
      const others = await counter.take(tokens)
      if (others !== undefined) this.#held.push(counter)
      return others ?? Number.POSITIVE_INFINITY
    })
    // After a failure, `#held` must still get the counters that reply later.
    await Promise.allSettled(takes)
    return Promise.all(takes)
  }

  #outcomeOf(balances: readonly Balance[]): ReservationResult['outcome'] {
    const { minTokens } = this.demand
    if (balances.some(({ limit, spent }) => limit - spent < minTokens)) return 'spent'
    return balances.some((balance) => remainingOf(balance) < minTokens) ? 'reserved' : 'granted'
  }

  #tokensToReserve(balances: readonly Balance[]): number {
    return Math.min(this.demand.maxTokens, ...balances.map(remainingOf))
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

  /** Moves the tokens to the current window of their counters. */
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
