// The floor of a flight is the lowest position that its result may have; single-flight.ts says why there is
// one.
import type { Position } from '../../base/stamp.ts'

export interface Floor {
  /**
   * Events raise it while the flight is open. Infinite after a reset: positions of another history cannot be
   * compared.
   */
  readonly position: Position
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] }

/** The floors of all open flights of one cache, by key. */
export class Floors {
  readonly #open = new Map<string, Mutable<Floor>>()

  /** @param position  the position that is applied when the flight starts */
  open(key: string, position: Position): Floor {
    const floor = { position }
    this.#open.set(key, floor)
    return floor
  }

  close(key: string, floor: Floor): void {
    if (this.#open.get(key) === floor) this.#open.delete(key)
  }

  raise(key: string, position: Position): void {
    const floor = this.#open.get(key)
    if (floor) floor.position = Math.max(floor.position, position)
  }

  raiseAll(position: Position, prefix = ''): void {
    for (const [key, floor] of this.#open) {
      if (key.startsWith(prefix)) floor.position = Math.max(floor.position, position)
    }
  }

  discardAll(): void {
    this.raiseAll(Number.POSITIVE_INFINITY)
    this.#open.clear()
  }
}
