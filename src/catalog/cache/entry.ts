import type { Position } from '../../base/stamp.ts'

/** Callers never change an entry or its value in place. */
export interface Entry<T> {
  /** Null if the datastore has no such row. */
  readonly value: T | null
  /** The position at which the value was read, or that of the newest event that changed it. */
  readonly position: Position
}
