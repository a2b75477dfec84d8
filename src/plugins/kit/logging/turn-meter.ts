// Counts the records that one turn of a worker's event loop adds. A saturated worker serves a request of each
// connection in a turn, but a send takes whole turns, however fast the receiver is.
import type { Clock } from '../../../base/clock.ts'

export class TurnMeter {
  /** The lower count of the last two measured turns, so that a single burst does not count. */
  records = 0
  readonly #clock: Clock
  #previous = 0
  /** 0 while no turn is being measured. */
  #current = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  count(records: number): void {
    if (this.#current === 0) this.#clock.after(0, () => this.#endTurn())
    this.#current += records
  }

  #endTurn(): void {
    this.records = Math.min(this.#previous, this.#current)
    this.#previous = this.#current
    this.#current = 0
  }
}
