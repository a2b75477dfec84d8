// The minimum position of a flight (a cache load in progress) is the lowest log position that its result may
// have. single-flight.ts explains why it is needed.
import type { Position } from '../../base/stamp.ts'

export interface MinPosition {
  /**
   * Events raise it while the flight is open. Infinite after a reset: positions of another history cannot be
   * compared.
   */
  readonly position: Position
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] }

/** The minimum positions of all open flights of one cache, by key. */
export class MinPositions {
  readonly #open = new Map<string, Mutable<MinPosition>>()

  /** @param position  the position that is applied when the flight starts */
  open(key: string, position: Position): MinPosition {
    const minPosition = { position }
    this.#open.set(key, minPosition)
    return minPosition
  }

  close(key: string, minPosition: MinPosition): void {
    if (this.#open.get(key) === minPosition) this.#open.delete(key)
  }

  raise(key: string, position: Position): void {
    const minPosition = this.#open.get(key)
    if (minPosition) minPosition.position = Math.max(minPosition.position, position)
  }

  raiseAll(position: Position, prefix = ''): void {
    for (const [key, minPosition] of this.#open) {
      if (key.startsWith(prefix)) minPosition.position = Math.max(minPosition.position, position)
    }
  }

  discardAll(): void {
    this.raiseAll(Number.POSITIVE_INFINITY)
    this.#open.clear()
  }
}
