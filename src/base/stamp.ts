// Positions in the event log, which records every configuration change. They show how current a read, a cache
// entry or an acknowledgement is (docs/internals/architecture.md).

/** Number of an event: 1, 2, 3 … without gaps, in commit order. 0 is the genesis event. */
export type Position = number

/** A position and the digest up to it, which identify a history. */
export interface Stamp {
  readonly position: Position
  /** SHA-256 over the chain of events up to `position`, 64 lower-case hex digits. */
  readonly digest: string
}

/** A value with the stamp of the log's head (its latest event), read from the same snapshot. */
export interface Stamped<T> {
  readonly value: T
  readonly stamp: Stamp
}
