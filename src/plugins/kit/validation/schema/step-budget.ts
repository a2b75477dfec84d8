import { StepsExceeded } from './errors.ts'

/**
 * Limits the work for one request. Applying a schema to a value takes one step. Other work is priced so that
 * a step takes at most about 0.3 µs, and may cost a fraction of a step.
 */
export class StepBudget {
  #left: number

  constructor(steps: number) {
    this.#left = steps
  }

  /** @throws {StepsExceeded} */
  spend(steps: number): void {
    this.#left -= steps
    if (this.#left < 0) throw new StepsExceeded()
  }
}
