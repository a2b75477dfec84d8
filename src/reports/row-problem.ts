// A stored row that a node can't run, or soon can't. Wire format: members are only ever added.
import { z } from 'zod'

export const rowProblem = z.object({
  /**
   * The name of one of Kong 3's entities, `api_…` for a table of Kong 0.8, `settings` for a file of the node,
   * or `datastore`.
   */
  entity: z.string(),
  /** Of the row, or the name of the setting or of the report of lost changes. */
  id: z.string(),
  name: z.string().nullable(),
  field: z.string().nullable(),
  /**
   * True if the requests that the row concerns get 503, or if a credential lets nobody in. False for a
   * warning.
   */
  closes: z.boolean(),
  reason: z.string(),
})
export type RowProblem = z.infer<typeof rowProblem>

/** Most problems that a node reports. Its log has the others. */
export const problemsMax = 100

/** A warning about the datastore as a whole. */
export function datastoreProblem(id: string, reason: string): RowProblem {
  return { entity: 'datastore', id, name: null, field: null, closes: false, reason }
}

/** For example `routes admin (5b1f…), paths: the regular expression …`. */
export function describeProblem({ entity, id, name, field, reason }: RowProblem): string {
  const row = name === null ? id : `${name} (${id})`
  return `${entity} ${row}${field === null ? '' : `, ${field}`}: ${reason}`
}
