// Charges one request's retries after an HTTP status to the retry budget, and refunds them if the request
// succeeds.
//
// In a burst, all requests need their retries before the first refund arrives, so they may overdraw the
// budget while such retries succeed. Until an outcome shows whether they do, requests beyond the budget wait.
import type { RetryBudget } from './retry-budget.ts'

/** Interval at which a waiting request checks the budget again. The outcome can come from any worker. */
export const budgetPollMs = 20

/**
 * After 5 s without an outcome, the request overdraws the budget. Failing servers respond sooner, so the
 * retries have reached a slow one.
 */
const pollsMax = 5000 / budgetPollMs

export class StatusRetries {
  readonly #budget: RetryBudget
  readonly #key: number
  #charged = 0
  #used = 0
  #polls = 0

  /** @param key  of the `ServiceConnection` */
  constructor(budget: RetryBudget, key: number) {
    this.#budget = budget
    this.#key = key
  }

  /**
   * Returns false if the budget denies the retry. After `pending`, call again in `budgetPollMs`.
   * @param untried  the number of untried servers that the request's remaining retries can reach
   */
  take(untried: number): boolean | 'pending' {
    const decision = this.#used < this.#charged || this.#charge(untried)
    if (decision === true) this.#used++
    return decision
  }

  #charge(untried: number): boolean | 'pending' {
    const isPromising = untried > 0 && this.#budget.doRetriesSucceed(this.#key)
    if (isPromising ?? this.#polls >= pollsMax) {
      this.#budget.overdraw(this.#key)
      this.#charged++
      return true
    }
    // A request pays for all untried servers at once. Otherwise a small budget would be spent on first
    // retries, and no request would reach a healthy standby behind two failing primaries.
    const count = Math.max(1, untried)
    if (this.#budget.take(this.#key, count)) {
      this.#charged += count
      return true
    }
    if (isPromising === false) return false
    this.#polls++
    return 'pending'
  }

  /** Refunds the retry budget. Call it at most once per request. */
  end(isSuccess: boolean): void {
    const refund = isSuccess ? this.#charged : this.#charged - this.#used
    for (let i = 0; i < refund; i++) this.#budget.refund(this.#key)
    // A request that never got a retry proves nothing, and must not end the wait of others.
    if (this.#used > 0) this.#budget.countOutcome(this.#key, isSuccess)
  }
}
