// Charges one request's retries after a status to the retry budget, and refunds them if the request succeeds.
import type { RetryBudget } from './retry-budget.ts'

export class StatusRetries {
  readonly #budget: RetryBudget
  readonly #key: number
  #charged = 0
  #used = 0

  /** @param key  of the `ServiceConnection` */
  constructor(budget: RetryBudget, key: number) {
    this.#budget = budget
    this.#key = key
  }

  /**
   * Returns false if the budget denies the retry.
   * @param untried  the number of untried servers that the request's remaining retries can reach
   */
  take(untried: number): boolean {
    if (this.#used === this.#charged) this.#charged += this.#charge(untried)
    if (this.#used === this.#charged) return false
    this.#used++
    return true
  }

  /** Returns the number of retries that were paid for. */
  #charge(untried: number): number {
    if (untried > 0 && this.#budget.overdraw(this.#key)) return 1
    // A request pays for all untried servers at once. Otherwise a tight budget would be spent on first
    // retries, and no request would reach a healthy standby behind two failing primaries.
    const count = Math.max(1, untried)
    return this.#budget.take(this.#key, count) ? count : 0
  }

  /** Refunds the retry budget. Call it at most once per request. */
  end(isSuccess: boolean): void {
    const refund = isSuccess ? this.#charged : this.#charged - this.#used
    for (let i = 0; i < refund; i++) this.#budget.giveBack(this.#key)
    this.#budget.countOutcome(this.#key, isSuccess)
  }
}
