/** Sizes at which a table takes its next form. Tests lower them, so that small tables take all forms. */
export interface TableLimits {
  /** Candidates of one host in a sorted list. */
  readonly listMax: number
  /** Candidates with one beginning of the path in a sorted list. */
  readonly samePathMax: number
  /** Entries of one `Map`, which is copied when it grows: 0.3 ms. */
  readonly mapMax: number
}

export const tableLimits: TableLimits = { listMax: 8, samePathMax: 16, mapMax: 4096 }
