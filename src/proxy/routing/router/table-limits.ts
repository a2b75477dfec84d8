/**
 * The sizes at which the router's index switches to its next data structure. Tests lower them, so that small
 * tables exercise every structure.
 */
export interface TableLimits {
  /** The most candidates of one host in a sorted list. More go into a `PathTable`. */
  readonly listMax: number
  /** The most candidates with the same path prefix in a sorted list. More go into a `HeaderTable`. */
  readonly samePathMax: number
  /** The most entries in a single `Map` before it is sharded. Growing a map of this size takes 0.3 ms. */
  readonly mapMax: number
}

export const tableLimits: TableLimits = { listMax: 8, samePathMax: 16, mapMax: 4096 }
