import { StepsExceeded } from './errors.ts'

/**
 * Limits the work for one request. Applying a simple schema to a value takes about one step. All work is
 * charged, often in fractions, so that a step takes at most about 0.3 µs.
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
